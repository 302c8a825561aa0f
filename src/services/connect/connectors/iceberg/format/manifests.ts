/** Manifests, which list data files, and manifest lists, which list the manifests of a snapshot. */
import { printExactJson } from '../../../converters/exact-json.ts'
import { type AvroField, type AvroRecord, decodeContainer, encodeContainer } from './avro.ts'
import type { Layout, Snapshot } from './metadata.ts'
import { type Partition, partitionFieldsOf } from './partitions.ts'
import { parquetTypeOf, Range } from './values.ts'

type ById<Value> = readonly { readonly key: number; readonly value: Value }[]

export interface Metrics {
  readonly record_count: bigint
  readonly file_size_in_bytes: bigint
  readonly value_counts: ById<bigint>
  readonly null_value_counts: ById<bigint>
  readonly nan_value_counts: ById<bigint>
  readonly lower_bounds: ById<Buffer>
  readonly upper_bounds: ById<Buffer>
}

export interface DataFile extends Metrics {
  readonly content: number
  readonly file_path: string
  readonly file_format: string
  readonly partition: Partition
}

/** The `content` of a file or a manifest with rows. The others hold deletes. */
export const DATA = 0
export const STATUS = { existing: 0, added: 1, deleted: 2 } as const

export interface Entry {
  readonly status: number
  readonly snapshot_id: bigint
  /** An added file inherits both from the manifest list, so that each attempt of a commit can use the same manifest. */
  readonly sequence_number: bigint | null
  readonly file_sequence_number: bigint | null
  readonly data_file: DataFile
}

export interface LiveEntry extends Entry {
  readonly sequence_number: bigint
}

/** An item of a manifest list. */
export interface Manifest {
  readonly manifest_path: string
  readonly manifest_length: bigint
  readonly content: number
  readonly sequence_number: bigint
  readonly min_sequence_number: bigint
  readonly added_files_count: number
  readonly existing_files_count: number
}

export interface ManifestList {
  readonly manifests: readonly Manifest[]
  /** What another writer has added to the format. The next list keeps these fields. */
  readonly unknownFields: readonly AvroField[]
}

const required = (id: number, name: string, type: unknown): AvroField => ({ 'field-id': id, name, type })
const optional = (id: number, name: string, type: unknown): AvroField => ({
  ...required(id, name, ['null', type]),
  default: null,
})
const record = (name: string, fields: readonly AvroField[]): AvroRecord => ({ type: 'record', name, fields })
const byId = (keyId: number, type: string): object => ({
  type: 'array',
  logicalType: 'map',
  items: record(`k${keyId}_v${keyId + 1}`, [
    required(keyId, 'key', 'int'),
    required(keyId + 1, 'value', type),
  ]),
})

function entrySchema(layout: Layout): AvroRecord {
  const partition = partitionFieldsOf(layout).map(({ avro }) => avro)
  const file = record('r2', [
    required(134, 'content', 'int'),
    required(100, 'file_path', 'string'),
    required(101, 'file_format', 'string'),
    required(102, 'partition', record('r102', partition)),
    required(103, 'record_count', 'long'),
    required(104, 'file_size_in_bytes', 'long'),
    optional(109, 'value_counts', byId(119, 'long')),
    optional(110, 'null_value_counts', byId(121, 'long')),
    optional(137, 'nan_value_counts', byId(138, 'long')),
    optional(125, 'lower_bounds', byId(126, 'bytes')),
    optional(128, 'upper_bounds', byId(129, 'bytes')),
  ])
  return record('manifest_entry', [
    required(0, 'status', 'int'),
    optional(1, 'snapshot_id', 'long'),
    optional(3, 'sequence_number', 'long'),
    optional(4, 'file_sequence_number', 'long'),
    required(2, 'data_file', file),
  ])
}

const PARTITION_SUMMARY = record('r508', [
  required(509, 'contains_null', 'boolean'),
  optional(518, 'contains_nan', 'boolean'),
  optional(510, 'lower_bound', 'bytes'),
  optional(511, 'upper_bound', 'bytes'),
])

const LIST_FIELDS = [
  required(500, 'manifest_path', 'string'),
  required(501, 'manifest_length', 'long'),
  required(502, 'partition_spec_id', 'int'),
  required(517, 'content', 'int'),
  required(515, 'sequence_number', 'long'),
  required(516, 'min_sequence_number', 'long'),
  required(503, 'added_snapshot_id', 'long'),
  required(504, 'added_files_count', 'int'),
  required(505, 'existing_files_count', 'int'),
  required(506, 'deleted_files_count', 'int'),
  required(512, 'added_rows_count', 'long'),
  required(513, 'existing_rows_count', 'long'),
  required(514, 'deleted_rows_count', 'long'),
  optional(507, 'partitions', { type: 'array', 'element-id': 508, items: PARTITION_SUMMARY }),
  optional(519, 'key_metadata', 'bytes'),
]
const LIST_NAMES = new Map(LIST_FIELDS.map((field) => [field['field-id'], field.name]))
/** A table that was upgraded may still have a list of format version 1. */
const VERSION_1_DEFAULTS = { content: DATA, sequence_number: 0n, min_sequence_number: 0n }

export const liveCountOf = (manifest: Manifest): number =>
  manifest.added_files_count + manifest.existing_files_count

export function sumOf(entries: readonly Entry[], metric: 'record_count' | 'file_size_in_bytes'): bigint {
  return entries.reduce((sum, entry) => sum + entry.data_file[metric], 0n)
}

export function addedEntry(snapshotId: bigint, file: DataFile): Entry {
  return {
    status: STATUS.added,
    snapshot_id: snapshotId,
    sequence_number: null,
    file_sequence_number: null,
    data_file: file,
  }
}

export function encodeManifest(layout: Layout, entries: readonly Entry[]): Buffer {
  const header = {
    schema: printExactJson(layout.schema),
    'schema-id': String(layout.schema['schema-id']),
    'partition-spec': JSON.stringify(layout.spec.fields),
    'partition-spec-id': String(layout.spec['spec-id']),
    'format-version': '2',
    content: 'data',
  }
  return encodeContainer({ schema: entrySchema(layout), header, items: entries })
}

/** Returns the live files, as a later manifest would list them. */
export function decodeManifest(bytes: Buffer, manifest: Manifest): { layout: Layout; entries: LiveEntry[] } {
  const { header, items } = decodeContainer<Entry>(bytes)
  const entries = items
    .filter(({ status }) => status !== STATUS.deleted)
    .map((entry) => ({
      ...entry,
      status: STATUS.existing,
      sequence_number: entry.sequence_number ?? manifest.sequence_number,
      file_sequence_number: entry.file_sequence_number ?? manifest.sequence_number,
    }))
  if (entries.length !== liveCountOf(manifest))
    throw new Error('it does not have as many files as its manifest list says')

  const spec = {
    'spec-id': Number(header['partition-spec-id']),
    fields: JSON.parse(header['partition-spec'] as string),
  }
  return { layout: { schema: JSON.parse(header.schema as string), spec }, entries }
}

/** A manifest that is stored, and not yet in a snapshot. */
export interface NewManifest {
  readonly path: string
  readonly sizeBytes: number
  readonly layout: Layout
  readonly entries: readonly Entry[]
}

function listItemOf({ path, sizeBytes, layout, entries }: NewManifest, snapshot: Snapshot): object {
  const sequence = BigInt(snapshot['sequence-number'])
  const counts = Object.entries(STATUS).flatMap(([name, status]) => {
    const matching = entries.filter((entry) => entry.status === status)
    return [
      [`${name}_files_count`, matching.length],
      [`${name}_rows_count`, sumOf(matching, 'record_count')],
    ]
  })
  const partitions = partitionFieldsOf(layout).map(({ avro, type }) => {
    const values = entries.map((entry) => entry.data_file.partition[avro.name] ?? null)
    const range = new Range()
    for (const value of values) if (value !== null) range.add(value)
    const { lower, upper } = range.bounds(parquetTypeOf(type))
    return {
      contains_null: values.includes(null),
      contains_nan: false,
      lower_bound: lower,
      upper_bound: upper,
    }
  })
  const existing = entries.filter(({ status }) => status === STATUS.existing) as LiveEntry[]

  return {
    manifest_path: path,
    manifest_length: BigInt(sizeBytes),
    partition_spec_id: layout.spec['spec-id'],
    content: DATA,
    sequence_number: sequence,
    min_sequence_number: existing.reduce(
      (min, { sequence_number: own }) => (own < min ? own : min),
      sequence,
    ),
    added_snapshot_id: BigInt(snapshot['snapshot-id']),
    ...Object.fromEntries(counts),
    partitions,
  }
}

export function encodeManifestList(
  snapshot: Snapshot,
  added: readonly NewManifest[],
  kept: ManifestList,
): Buffer {
  return encodeContainer({
    schema: record('manifest_file', [...LIST_FIELDS, ...kept.unknownFields]),
    header: {
      'snapshot-id': String(snapshot['snapshot-id']),
      'parent-snapshot-id': String(snapshot['parent-snapshot-id'] ?? null),
      'sequence-number': String(snapshot['sequence-number']),
      'format-version': '2',
    },
    items: [...added.map((manifest) => listItemOf(manifest, snapshot)), ...kept.manifests],
  })
}

/** Matches fields by id, because writers differ in their names. */
export function decodeManifestList(bytes: Buffer): ManifestList {
  const { schema, items } = decodeContainer<Record<string, unknown>>(bytes)
  const nameOf = (field: AvroField): string => LIST_NAMES.get(field['field-id']) ?? field.name
  const manifests = items.map((item) => ({
    ...VERSION_1_DEFAULTS,
    ...Object.fromEntries(schema.fields.map((field) => [nameOf(field), item[field.name]])),
  }))
  const unknownFields = schema.fields.filter(
    (field) => !LIST_FIELDS.some(({ name }) => name === nameOf(field)),
  )
  return { manifests: manifests as Manifest[], unknownFields }
}
