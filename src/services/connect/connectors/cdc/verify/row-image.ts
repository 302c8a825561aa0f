/**
 * A row as a consumer of its topic sees it. Rows of the table pass through the connector's transforms and converters and back,
 * so that both sides of the comparison have the same form.
 */

import {
  type Awaitable,
  type ConnectRecord,
  type Data,
  Decimal,
  type Field,
  getField,
  isStruct,
  type Schema,
  type Struct,
} from '../../../api/index.ts'
import type { RecordCodec } from '../../../api/verification.ts'
import { printExactJson } from '../../../converters/exact-json.ts'
import { perSchema } from '../../../converters/values.ts'
import { storedTypeOf } from '../../common/stored-type.ts'
import { tableOfEvent } from '../common/events.ts'

export interface Image {
  readonly topic: string
  readonly key: Data
  readonly keySchema: Schema | null
  readonly keyBytes: Buffer | null
  readonly value: Data
  readonly valueSchema: Schema | null
}

/** The fields that `ExtractNewRecordState` adds. */
const METADATA_PREFIX = '__'
const WIDER_TYPES = new Map([
  ['int', 'long'],
  ['float', 'double'],
])

/** Makes a promise only if a converter does. */
function then<Input, Output>(
  input: Awaitable<Input>,
  next: (input: Input) => Awaitable<Output>,
): Awaitable<Output> {
  return input instanceof Promise ? input.then(next) : next(input)
}

const toBytes = (data: Buffer | string | null): Buffer | null =>
  typeof data === 'string' ? Buffer.from(data) : data

export function decodeImage(
  { converters }: RecordCodec,
  topic: string,
  key: Buffer | null,
  value: Buffer | null,
): Awaitable<Image> {
  return then(converters.key.deserialize(topic, key), (first) =>
    then(converters.value.deserialize(topic, value), (second) => ({
      topic,
      key: first.value,
      keySchema: first.schema,
      keyBytes: key,
      value: second.value,
      valueSchema: second.schema,
    })),
  )
}

/** Null if a transform drops the event. */
export function imageOf(codec: RecordCodec, event: ConnectRecord): Awaitable<Image | null> {
  const record = codec.transform(event)
  if (record === null) return null
  const { topic, keySchema = null, key = null, valueSchema = null, value } = record
  const { converters } = codec
  return then(converters.key.serialize(topic, keySchema, key), (first) =>
    then(converters.value.serialize(topic, valueSchema, value), (second) =>
      decodeImage(codec, topic, toBytes(first), toBytes(second)),
    ),
  )
}

/** The columns in an envelope or in a flattened event. Null if it deletes the row. */
export function rowOf(value: Data): Struct | null {
  if (value === null) return null
  if (!isStruct(value)) throw new Error('its values have no fields to compare')
  if (tableOfEvent(value) !== null) return isStruct(value.after) ? value.after : null
  return String(value.__deleted) === 'true' ? null : value
}

export function columnsOf(value: Data): string[] {
  const names = Object.keys(rowOf(value) ?? {})
  return tableOfEvent(value) === null ? names.filter((name) => !name.startsWith(METADATA_PREFIX)) : names
}

/** Keys with different shapes may name the same row. */
export function shapeOf(key: Data): string {
  if (isStruct(key)) return `{${Object.entries(key).map(([name, field]) => `${name}:${shapeOf(field)}`)}}`
  if (key instanceof Decimal) return `decimal ${key.scale}`
  return typeof key === 'bigint' ? 'number' : typeof key
}

/** FNV-1a, with a last step that spreads the high bits. */
export function hashOf(text: string, seed = 0): number {
  let hash = 0x811c9dc5 ^ Math.imul(seed, 0x9e3779b1)
  for (let index = 0; index < text.length; index++)
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  return hash ^ (hash >>> 16)
}

/** The type of a consumer's column, which can differ although the values print alike. A wider type of the same kind is no other. */
function kindOf(schema: Schema): string {
  if (schema.type === 'array') return `${kindOf(schema.items)} array`
  const type = storedTypeOf(schema, true) ?? schema.type
  return WIDER_TYPES.get(type) ?? type.replace(/(?<=^decimal\()\d+/, '')
}

const kindHashesOf = perSchema((schema: Schema) => {
  const fieldsIn = (struct: Schema | undefined): readonly Field[] =>
    struct?.type === 'struct' ? struct.fields : []
  const named = (name: string): Schema | undefined =>
    fieldsIn(schema).find((field) => field.name === name)?.schema
  const row = named('op') && named('source')?.type === 'struct' ? named('after') : schema
  return new Map(fieldsIn(row).map((field) => [field.name, hashOf(kindOf(field.schema))]))
})

/** Of the values and their types. A column that an older record lacks counts as null. Null if the image deletes its row. */
export function hashesOf({ value, valueSchema }: Image, columns: readonly string[]): number[] | null {
  const row = rowOf(value)
  if (row === null) return null
  const kinds = valueSchema && kindHashesOf(valueSchema)
  return columns.map((name) => {
    const cell = getField(row, name)
    return hashOf(printExactJson(cell), cell === null ? 0 : kinds?.get(name))
  })
}

/** Of the values in all other columns than the `known` ones. A consumer that keeps a dropped column shows them if its name returns. */
export function hashOfOthers({ value }: Image, known: ReadonlySet<string>): number {
  const row = rowOf(value) ?? {}
  const names = columnsOf(value).filter((name) => !known.has(name) && getField(row, name) !== null)
  return hashOf(
    names
      .sort()
      .map((name) => printExactJson([name, getField(row, name)]))
      .join(),
  )
}
