/** The formats JSON, JSON_SR and JSON_CONNECT. A record that has a schema is read in that schema's units. */
import { isFramed, readFrame } from '../../../serde/framing.ts'
import { isJsonObject, type Json, JsonNumber } from '../../../serde/json.ts'
import { EvaluationError, inColumn } from '../errors.ts'
import { jsonReader, readJson, rowJsonReader, rowParser } from '../types/json-readers.ts'
import { jsonWriter, objectWriter } from '../types/json-writers.ts'
import { type Field, isNested, type Row, type SqlType } from '../types/sql-types.ts'
import { printCount } from '../types/temporal.ts'
import { decodeText } from '../types/text.ts'
import { envelopeReader, envelopeWriter } from './envelope.ts'
import { eventTimeField, noteIfUnmatched, soleKeyField } from './field-matching.ts'
import { type RowLayout, type RowSerializer, refuseTypes, wrappingOf } from './format.ts'
import { fieldFor, inferType, meaningFor, type Shape } from './shape.ts'

/** It may change its argument. */
type Adapter = (json: Json) => Json

const unlessNull =
  (adapt: Adapter): Adapter =>
  (json) =>
    json === null ? null : adapt(json)

function leafAdapter(shape: Shape, type: SqlType): Adapter | null {
  // Otherwise a column of integers would take the base64 of a decimal, such as "1234", for its digits.
  const isDecimal = shape.meaning?.kind === 'leaf' && shape.meaning.type.kind === 'DECIMAL'
  const meaning = isDecimal && type.kind !== 'BYTES' ? shape.meaning : meaningFor(shape, type)
  if (meaning === undefined) return null
  const readStored = jsonReader(inferType(shape, true))
  return (json) => {
    if (isDecimal && json instanceof JsonNumber) return json
    const value = meaning.decode?.(readStored(json) as never)
    return new JsonNumber(typeof value === 'number' ? printCount(value) : String(value))
  }
}

/** Rewrites the values that have a meaning as plain JSON has them. Null if there are none. */
function adapterOf(shape: Shape, type: SqlType): Adapter | null {
  if (!isNested(type)) return leafAdapter(shape, type)
  if (shape.kind === 'array' && type.kind === 'ARRAY') {
    const adapt = adapterOf(shape.item, type.item)
    return adapt && ((json) => (Array.isArray(json) ? json.map(unlessNull(adapt)) : json))
  }
  if (shape.kind === 'array' && type.kind === 'MAP') {
    const values = shape.item.kind === 'struct' ? shape.item.fields()[1] : undefined
    const adapt = values && adapterOf(values.shape, type.value)
    if (!adapt) return null
    return (json) =>
      isJsonObject(json)
        ? Object.fromEntries(Object.entries(json).map(([key, item]) => [key, unlessNull(adapt)(item)]))
        : json
  }

  if (shape.kind !== 'struct' || type.kind !== 'STRUCT') return null
  const written = shape.fields()
  const adapters = new Map<string, Adapter>()
  for (const column of type.fields) {
    const field = fieldFor(written, column.name)
    const adapt = field && adapterOf(field.shape, column.type)
    if (field && adapt) adapters.set(field.name, unlessNull(adapt))
  }
  if (adapters.size === 0) return null
  return (json) => {
    if (!isJsonObject(json)) return json
    for (const [name, adapt] of adapters)
      try {
        if (Object.hasOwn(json, name)) json[name] = adapt(json[name] ?? null)
      } catch (error) {
        throw inColumn(name, error)
      }
    return json
  }
}

const propertiesOf = (json: Json): string[] => (isJsonObject(json) ? Object.keys(json) : [])

/** Whether a column's values are not in the record as plain JSON has them. */
export function hasOtherUnits({ format, fields }: RowLayout, shape: Shape): boolean {
  return adapterOf(shape, wrappingOf(format, fields).type) !== null
}

/** Reads the JSON of records that were written with `shape`. */
export function schemaJsonReader(layout: RowLayout, shape: Shape): (json: Json) => Row | null {
  const { format, fields } = layout
  const { type } = wrappingOf(format, fields)
  const sole = soleKeyField(layout, shape)
  if (sole !== undefined) {
    const read = schemaJsonReader(layout, sole.shape)
    return (json) => read(isJsonObject(json) ? (json[sole.name] ?? null) : json)
  }

  const adapt = adapterOf(shape, type)
  const read = rowJsonReader(fields, format.isUnwrapped)
  const time = eventTimeField(layout, shape)
  const readTime = time && jsonReader(inferType(time.shape, true))
  return (json) => {
    const stored = time && isJsonObject(json) ? readTime?.(json[time.name]) : null
    const row = read(adapt === null || json === null ? json : adapt(json))
    if (row === null) return null
    noteIfUnmatched(row, layout, () => propertiesOf(json))
    if (time) row.push(time.read(stored))
    return row
  }
}

/** It also reads JSON_SR without its schema. A frame cannot be the start of JSON. */
export function jsonSerializer(layout: RowLayout): RowSerializer {
  const { format, fields } = layout
  refuseTypes(
    format,
    fields,
    'maps whose keys are not STRING',
    (type) => type.kind === 'MAP' && type.key.kind !== 'STRING',
  )
  const hasEnvelope = format.name === 'JSON_CONNECT'
  const writeValue = format.isUnwrapped ? jsonWriter((fields[0] as Field).type, 'numbers') : null
  const writeRow = hasEnvelope ? envelopeWriter(fields) : objectWriter(fields, 'numbers')

  const parseRow = rowParser(fields, format.isUnwrapped)
  const readPlain = (text: string): Row | null => {
    const row = parseRow(text)
    if (row !== null) noteIfUnmatched(row, layout, () => propertiesOf(readJson(text)))
    return row
  }
  const readText =
    hasEnvelope || layout.usesJsonSchemas
      ? envelopeReader((shape) => schemaJsonReader(layout, shape), readPlain)
      : readPlain

  return {
    serialize: (row) => Buffer.from(writeValue ? writeValue(row?.[0] ?? null) : writeRow(row as Row)),
    deserialize(bytes) {
      if (!isFramed(bytes)) return readText(decodeText(bytes))
      try {
        return readPlain(decodeText(readFrame(bytes).payload))
      } catch (cause) {
        if (!(cause instanceof SyntaxError)) throw cause
        throw new EvaluationError(
          'It starts with a schema id, and is not JSON. Its format may be AVRO or PROTOBUF.',
          { cause },
        )
      }
    },
  }
}
