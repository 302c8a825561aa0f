/** Reads ksqlDB's validation cases, and converts between their logical records and bytes. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { JsonNumber, parseJson, printJson } from '../../../../src/serde/json.ts'
import { Decimal } from '../../../../src/serde/values.ts'
import { columnsOf, layoutOf } from '../../../../src/services/sql/catalog/source.ts'
import { wrappingOf } from '../../../../src/services/sql/formats/format.ts'
import { openReader, openWriter, typeOfSchema } from '../../../../src/services/sql/formats/serializers.ts'
import { jsonReader } from '../../../../src/services/sql/types/json-readers.ts'
import { jsonWriter } from '../../../../src/services/sql/types/json-writers.ts'

/** Numbers stay as they were written. */
export function readCases(file: string, filter = /./) {
  const lines = gunzipSync(readFileSync(file)).toString().trim().split('\n')
  return lines
    .map((line) => parseJson(line, 200))
    .filter(({ id, outOfScope }) => outOfScope === null && filter.test(id))
}

export const numberOf = (number?: JsonNumber) => (number === undefined ? undefined : Number(number.text))
export const textOf = (json) => (typeof json === 'string' ? json : printJson(json))
const CONTEXT = { topic: '', field: 'value' } as const

function schemaOf(topic, side: string) {
  const [schema, format] = [
    topic[`${side}Schema`],
    (topic[`${side}Format`] ?? topic.format ?? 'AVRO').toUpperCase(),
  ]
  if (schema === undefined || !['AVRO', 'PROTOBUF', 'JSON_SR', 'JSON'].includes(format)) return null
  const isName = format === 'AVRO' && /^\w+$/.test(textOf(schema))
  const dependencies = (topic[`${side}SchemaReferences`] ?? []).map((reference) => ({
    name: reference.name,
    schema: textOf(reference.schema),
  }))
  return {
    type: format.replace('_SR', ''),
    text: isName ? `"${schema}"` : textOf(schema),
    id: numberOf(topic[`${side}SchemaId`]),
    dependencies,
  }
}

/** The topics and schemas that exist beforehand. A schema without an id gets the next one that the statements mention. */
export function fixturesOf({ topics = [], statements }) {
  const sql = statements.join(' ')
  const ids = [...new Set([...sql.matchAll(/schema_id\s*=\s*(\d+)/gi)].map(([, id]) => Number(id)))].sort()
  const schemas = topics
    .flatMap((topic) =>
      ['key', 'value'].map((side) => ({ subject: `${topic.name}-${side}`, ...schemaOf(topic, side) })),
    )
    .filter(({ text }) => text)
  const partitionsInSql = (name) => new RegExp(`'${name}'[^)]*partitions\\s*=\\s*(\\d+)`, 'i').exec(sql)?.[1]
  return {
    topics: topics.map(({ name, partitions, replicas }) => ({
      name,
      partitions: numberOf(partitions) ?? Number(partitionsInSql(name) ?? 1),
      replicas: numberOf(replicas) ?? 1,
    })),
    schemas: schemas.map((schema) => ({ ...schema, id: schema.id ?? ids.shift() })),
  }
}

/** Avro and Protobuf are written with the topic's registered schema, whatever columns the source declares. */
async function registeredLayout(source, side, schemas) {
  const layout = layoutOf(source, side)
  const { format } = layout
  const schema =
    ['AVRO', 'PROTOBUF'].includes(format.name) &&
    (await (format.schemaId === undefined ? schemas.latest(layout.subject) : schemas.byId(format.schemaId)))
  if (!schema) return layout
  const type = typeOfSchema(schema, {
    ...format,
    schemaId: schema.id,
    schemaName: format.name === 'AVRO' ? undefined : format.schemaName,
  })
  return {
    ...layout,
    format: { ...format, schemaId: schema.id, isUnwrapped: true },
    fields: [{ name: 'VALUE', type }],
  }
}

/** Matches names in any case. */
function inCaseOf(json, type) {
  if (json === null || json instanceof JsonNumber || typeof json !== 'object') return json
  if (Array.isArray(json)) return json.map((item) => inCaseOf(item, type.item ?? type))
  if (type.kind === 'ARRAY')
    return Object.entries(json).map(([key, value]) => inCaseOf({ key, value }, type.item))
  return Object.fromEntries(
    Object.entries(json).map(([name, value]) => {
      const field =
        type.fields?.find((each) => each.name === name) ??
        type.fields?.find((each) => each.name.toUpperCase() === name.toUpperCase())
      return [field?.name ?? name, inCaseOf(value, field?.type ?? type.value ?? type)]
    }),
  )
}

async function encodePart(json, source, side, schemas): Promise<Buffer | null> {
  if (json === null || json === undefined) return null
  const layout = await registeredLayout(source, side, schemas)
  const { name } = layout.format
  if (name === 'DELIMITED' || layout.fields.length === 0) return Buffer.from(textOf(json))
  if (name === 'JSON' || name === 'JSON_SR')
    return Buffer.concat([Buffer.alloc(name === 'JSON' ? 0 : 5), Buffer.from(printJson(json))])
  const { type, toRow } = wrappingOf(layout.format, layout.fields)
  return (await openWriter(layout, schemas, 'latest')).serialize(
    toRow(jsonReader(type)(inCaseOf(json, type))),
    CONTEXT,
  )
}

export async function encodeRecord(record, source, schemas) {
  let key = await encodePart(record.key, source, 'key', schemas)
  if (key !== null && record.window) {
    const times = [...(source.window?.kind === 'SESSION' ? [record.window.end] : []), record.window.start]
    key = Buffer.concat([
      key,
      ...times.map(({ text }) => Buffer.from(BigInt(text).toString(16).padStart(16, '0'), 'hex')),
    ])
  }
  const headers = (record.headers ?? []).map(({ KEY, VALUE }) => ({
    key: KEY,
    value: VALUE === null ? null : Buffer.from(VALUE, 'base64'),
  }))
  return {
    key,
    value: await encodePart(record.value, source, 'value', schemas),
    timestampMs: numberOf(record.timestamp) ?? 0,
    headers,
  }
}

/** ksqlDB's runner reads it with Connect's converter, which gives a struct every field of its schema. */
async function decodeJsonSr(bytes: Buffer, format, schemas) {
  const json = parseJson(bytes.subarray(5).toString(), 200)
  const schemaId = bytes.readInt32BE(1)
  const { fields } = typeOfSchema(await schemas.byId(schemaId), { ...format, schemaId })
  return fields && json ? { ...Object.fromEntries(fields.map(({ name }) => [name, null])), ...json } : json
}

async function decodePart(bytes: Buffer | null, source, side, schemas) {
  if (bytes === null) return null
  const layout = await registeredLayout(source, side, schemas)
  const { name } = layout.format
  if (name === 'DELIMITED' || layout.fields.length === 0) return bytes.toString()
  if (name === 'JSON') return parseJson(bytes.toString(), 200)
  if (name === 'JSON_SR') return await decodeJsonSr(bytes, layout.format, schemas)
  const { type, fromRow } = wrappingOf(layout.format, layout.fields)
  return parseJson(
    jsonWriter(type, 'numbers')(fromRow(await openReader(layout, schemas).deserialize(bytes, CONTEXT))),
    200,
  )
}

export async function decodeRecord({ key, value, timestampMs, headers }, source, schemas) {
  const suffixSize = key === null || source.window === null ? 0 : source.window.kind === 'SESSION' ? 16 : 8
  const start = suffixSize > 0 && Number(key.readBigInt64BE(key.length - 8))
  return {
    key:
      columnsOf(source, 'key').length === 0 && key === null
        ? null
        : await decodePart(key?.subarray(0, key.length - suffixSize) ?? null, source, 'key', schemas),
    value: await decodePart(value, source, 'value', schemas),
    window:
      suffixSize > 0
        ? {
            start,
            end:
              suffixSize === 16 ? Number(key.readBigInt64BE(key.length - 16)) : start + source.window.sizeMs,
          }
        : undefined,
    timestampMs,
    headers: headers.map((header) => ({ KEY: header.key, VALUE: header.value?.toString('base64') ?? null })),
  }
}

/** Where a column's type is known, a double may differ by 0.000001, and a decimal must have the same scale. */
export function matches(expected, actual, type): boolean {
  if (expected instanceof JsonNumber || actual instanceof JsonNumber) {
    const [a, b] = [expected?.text ?? expected, actual?.text ?? actual]
    if (a === b || typeof a !== 'string' || typeof b !== 'string' || Number.isNaN(Number(a) - Number(b)))
      return a === b
    if (type?.kind === 'DOUBLE') return Math.abs(Number(a) - Number(b)) <= 1e-6
    const [first, second] = [Decimal.from(a), Decimal.from(b)]
    return first.compare(second) === 0 && (type?.kind !== 'DECIMAL' || first.scale === second.scale)
  }
  if (expected === null || actual === null || typeof expected !== 'object' || typeof actual !== 'object')
    return expected === actual
  if (
    Array.isArray(expected) !== Array.isArray(actual) ||
    Object.keys(expected).length !== Object.keys(actual).length
  )
    return false
  return Object.entries(expected).every(([name, value]) => {
    const own = name in actual ? name : name.toUpperCase()
    const inner =
      type?.item ??
      type?.value ??
      (Array.isArray(expected) ? type?.fields?.[name] : type?.fields?.find((field) => field.name === own))
        ?.type
    // As in ksqlDB's runner, a name that the record lacks is null.
    return matches(value, actual[own] ?? null, inner)
  })
}

/** Compares the records of one topic. Returns the first difference. */
export async function compareRecords(run, expected, records, source, schemas): Promise<string | null> {
  const typeOf = (side) => wrappingOf(source[`${side}Format`], columnsOf(source, side)).type
  const actual = await Promise.all(records.map((record) => decodeRecord(record, source, schemas)))
  const differs = (wanted, index) => {
    const got = actual[index]
    const timestamp = numberOf(wanted.timestamp)
    const isAnyTime = timestamp === undefined || (timestamp === 0 && !run.inputs?.length)
    const isWindowEqual =
      !wanted.window ||
      ['start', 'end'].every((bound) => numberOf(wanted.window[bound]) === got?.window?.[bound])
    const same = (side) =>
      matches(
        source[`${side}Format`].name === 'DELIMITED' && (wanted[side] ?? null) !== null
          ? textOf(wanted[side])
          : (wanted[side] ?? null),
        got[side],
        typeOf(side),
      )
    return !(
      got &&
      same('key') &&
      same('value') &&
      isWindowEqual &&
      (isAnyTime || timestamp === got.timestampMs) &&
      matches(wanted.headers ?? [], got.headers, null)
    )
  }
  const at = expected.findIndex(differs)
  if (at < 0 && actual.length === expected.length) return null
  const index = at < 0 ? expected.length : at
  const print = (record) =>
    JSON.stringify(record, (name, value) =>
      name === 'topic' ? undefined : value instanceof JsonNumber ? `#${value.text}` : value,
    )?.replaceAll('"', '')
  return `record ${index} of ${expected.length} (got ${actual.length}): expected ${print(expected[index])}, got ${print(actual[index])}`
}
