/** The parts of a table's metadata that the sink uses, under their names in version 2 of Iceberg's specification. */

import { parseExactJson } from '../../../converters/exact-json.ts'

/** Such as `long` or `decimal(9, 2)`. */
export type Primitive = string
export type Type = Primitive | StructType | ListType | MapType

export interface Field {
  readonly id: number
  readonly name: string
  readonly required: boolean
  readonly type: Type
}

export interface StructType {
  readonly type: 'struct'
  readonly fields: readonly Field[]
}

interface ListType {
  readonly type: 'list'
  readonly 'element-id': number
  readonly 'element-required': boolean
  readonly element: Type
}

interface MapType {
  readonly type: 'map'
  readonly 'key-id': number
  readonly key: Type
  readonly 'value-id': number
  readonly 'value-required': boolean
  readonly value: Type
}

export interface TableSchema extends StructType {
  readonly 'schema-id': number
  readonly 'identifier-field-ids'?: readonly number[]
}

export interface PartitionSpec {
  readonly 'spec-id': number
  readonly fields: readonly {
    readonly 'source-id': number
    readonly 'field-id': number
    readonly name: string
    readonly transform: string
  }[]
}

/** What a data file and its manifest are written with. */
export interface Layout {
  readonly schema: TableSchema
  readonly spec: PartitionSpec
}

/** A bigint only if a number would change it, so `===` compares two ids. */
export type SnapshotId = number | bigint
type Strings = Readonly<Record<string, string>>

export interface Snapshot {
  readonly 'snapshot-id': SnapshotId
  readonly 'parent-snapshot-id'?: SnapshotId | undefined
  readonly 'sequence-number': number
  readonly 'timestamp-ms': number
  readonly 'manifest-list': string
  readonly 'schema-id'?: number
  readonly summary?: Strings
}

interface Ref {
  readonly 'snapshot-id': SnapshotId
  readonly type: 'branch' | 'tag'
  readonly 'min-snapshots-to-keep'?: number
  readonly 'max-snapshot-age-ms'?: number
}

export interface Metadata {
  readonly 'format-version': number
  readonly 'table-uuid': string
  readonly location: string
  readonly 'last-sequence-number': number
  readonly 'last-updated-ms': number
  readonly 'last-column-id': number
  readonly schemas: readonly TableSchema[]
  readonly 'current-schema-id': number
  readonly 'partition-specs': readonly PartitionSpec[]
  readonly 'default-spec-id': number
  readonly properties: Strings
  readonly snapshots: readonly Snapshot[]
  readonly 'current-snapshot-id'?: SnapshotId
  readonly refs: Readonly<Record<string, Ref>>
  readonly 'snapshot-log'?: readonly Pick<Snapshot, 'snapshot-id' | 'timestamp-ms'>[]
  readonly 'metadata-log'?: readonly { readonly 'metadata-file': string; readonly 'timestamp-ms': number }[]
}

/** Keeps 64-bit ids exact. Null for other text, because the parser's error would blame a record. */
export function parseJson<Json>(text: string): Json | null {
  try {
    return parseExactJson(text) as Json
  } catch {
    return null
  }
}

/** Fills in what a writer may omit, and keeps the fields that the sink does not know. */
export function readMetadata(json: unknown, source: string): Metadata {
  const given = (json ?? {}) as Metadata
  const version = given['format-version']
  if (typeof version !== 'number') throw new Error(`${source} is not the metadata of an Iceberg table`)
  if (version !== 2)
    throw new Error(`${source} has format version ${version}, and the sink writes only version 2`)

  const id = given['current-snapshot-id'] ?? -1
  const snapshots = (given.snapshots ?? []).map((one) => ({
    ...one,
    'sequence-number': one['sequence-number'] ?? 0,
  }))
  if (id !== -1 && !snapshots.some((one) => one['snapshot-id'] === id))
    throw new Error(`${source} lacks its current snapshot ${id}`)
  const refs: Metadata['refs'] = {
    ...(id !== -1 && { main: { 'snapshot-id': id, type: 'branch' } }),
    ...given.refs,
  }
  return { ...given, properties: given.properties ?? {}, snapshots, refs }
}

export function currentLayout(metadata: Metadata): Layout {
  const schema = metadata.schemas.find((one) => one['schema-id'] === metadata['current-schema-id'])
  const spec = metadata['partition-specs'].find((one) => one['spec-id'] === metadata['default-spec-id'])
  if (!schema || !spec) throw new Error(`${metadata.location} lacks its current schema or partition spec`)
  return { schema, spec }
}

/** The head of a branch and its ancestors, up to the first that has expired. */
export function historyOf({ snapshots, refs }: Metadata, branch = 'main'): Snapshot[] {
  const unvisited = new Map<SnapshotId | undefined, Snapshot>(
    snapshots.map((one) => [one['snapshot-id'], one]),
  )
  const history: Snapshot[] = []
  for (
    let next = unvisited.get(refs[branch]?.['snapshot-id']);
    next;
    next = unvisited.get(next['parent-snapshot-id'])
  ) {
    history.push(next)
    unvisited.delete(next['snapshot-id'])
  }
  return history
}

/** A struct's fields, a list's element, or a map's key and value. */
export function childrenOf(type: Type): readonly Field[] {
  if (typeof type === 'string') return []
  if (type.type === 'struct') return type.fields
  if (type.type === 'list')
    return [
      { id: type['element-id'], name: 'element', required: type['element-required'], type: type.element },
    ]
  return [
    { id: type['key-id'], name: 'key', required: true, type: type.key },
    { id: type['value-id'], name: 'value', required: type['value-required'], type: type.value },
  ]
}

/** Every field at any depth, named by its path. */
export function descendantsOf(type: Type, prefix = ''): Field[] {
  return childrenOf(type).flatMap((field) => {
    const name = prefix + field.name
    return [{ ...field, name }, ...descendantsOf(field.type, `${name}.`)]
  })
}

/** The reverse of `childrenOf`. */
export function nestedType(type: 'struct' | 'list' | 'map', children: readonly Field[]): Type {
  if (type === 'struct') return { type, fields: children }
  const [first, second] = children as [Field, Field]
  if (type === 'list')
    return { type, 'element-id': first.id, 'element-required': first.required, element: first.type }
  return {
    type,
    'key-id': first.id,
    key: first.type,
    'value-id': second.id,
    'value-required': second.required,
    value: second.type,
  }
}

export function decimalOf(type: Primitive): { precision: number; scale: number } | null {
  const match = /^decimal\( *(\d+) *, *(\d+) *\)$/.exec(type)
  return match && { precision: Number(match[1]), scale: Number(match[2]) }
}

export function fixedLengthOf(type: Primitive): number | null {
  const match = /^fixed\[ *(\d+) *]$/.exec(type)
  return match && Number(match[1])
}
