/** Values as JSON and back, with exact numbers. */
import { isJsonObject, type Json, JsonNumber, parseJson, printJson } from '../../../serde/json.ts'
import { VALUE_DEPTH_MAX } from '../../../serde/limits.ts'
import { Decimal } from '../../../serde/values.ts'
import { EvaluationError, excerpt } from '../errors.ts'
import { castOf } from './casts.ts'
import { fitDecimal } from './decimals.ts'
import {
  type Field,
  isTemporal,
  printType,
  type SqlMap,
  type SqlType,
  type SqlValue,
  STRING,
  type Struct,
} from './sql-types.ts'
import { parseBase64, parseInteger, printDouble, printValue } from './text.ts'
import { DAY_MS } from './time-zones.ts'

export type JsonWriter = (value: SqlValue) => string
export type JsonReader = (json: Json | undefined) => SqlValue

/** How a schema spells a field, and the fields inside it. */
export type Spelling = (field: string) => { readonly name: string; readonly inner: Spelling }

const asDeclared: Spelling = (name) => ({ name, inner: asDeclared })

export function readJson(text: string): Json {
  return parseJson(text, VALUE_DEPTH_MAX)
}

/** Topics have dates and times as numbers, and the API has them as text. */
export function jsonWriter(type: SqlType, times: 'numbers' | 'text', spell = asDeclared): JsonWriter {
  const write = presentWriter(type, times, spell)
  return (value) => (value === null ? 'null' : write(value as never))
}

export function objectWriter(
  fields: readonly Field[],
  times: 'numbers' | 'text',
  spell = asDeclared,
): (values: readonly SqlValue[]) => string {
  const writers = fields.map(({ name, type }, index) => ({
    prefix: `${index === 0 ? '' : ','}${JSON.stringify(spell(name).name)}:`,
    write: jsonWriter(type, times, spell(name).inner),
  }))
  return (values) =>
    `{${writers.reduce((text, { prefix, write }, index) => text + prefix + write(values[index] ?? null), '')}}`
}

function presentWriter(type: SqlType, times: 'numbers' | 'text', spell: Spelling): (value: never) => string {
  switch (type.kind) {
    case 'STRING':
      return JSON.stringify
    case 'DOUBLE':
      return (value: number) => (Number.isFinite(value) ? printDouble(value) : `"${value}"`)
    case 'BYTES':
      return (value: Buffer) => `"${value.toString('base64')}"`
    case 'ARRAY': {
      const write = jsonWriter(type.item, times, spell)
      return (items: SqlValue[]) => `[${items.map((item) => write(item)).join()}]`
    }
    case 'MAP': {
      const write = jsonWriter(type.value, times, spell)
      return (map: SqlMap) =>
        `{${[...map].map(([key, value]) => `${JSON.stringify(printValue(key, type.key))}:${write(value)}`).join()}}`
    }
    case 'STRUCT': {
      const write = objectWriter(type.fields, times, spell)
      return (struct: Struct) => write(type.fields.map(({ name }) => struct[name] ?? null))
    }
    default:
      return isTemporal(type) && times === 'text' ? (value: number) => `"${printValue(value, type)}"` : String
  }
}

function mismatch(json: Json, type: SqlType): never {
  throw new EvaluationError(`Cannot read ${excerpt(printJson(json))} as ${printType(type)}`)
}

/** A property matches the field of its own name, or else of its name in upper case. */
export function objectReader(fields: readonly Field[]): (json: Json) => SqlValue[] {
  const readers = fields.map(({ type }) => jsonReader(type))
  const indexes = new Map(fields.map(({ name }, index) => [name, index]))
  return (json) => {
    if (!isJsonObject(json)) return mismatch(json, { kind: 'STRUCT', fields })
    const values: SqlValue[] = fields.map(() => null)
    for (const property in json) {
      const index = indexes.get(property) ?? indexes.get(property.toUpperCase())
      const name = fields[index ?? -1]?.name
      if (index === undefined || (name !== property && Object.hasOwn(json, name as string))) continue
      values[index] = (readers[index] as JsonReader)(json[property])
    }
    return values
  }
}

export function jsonReader(type: SqlType): JsonReader {
  const read = presentReader(type)
  return (json) => (json === null || json === undefined ? null : read(json))
}

function numberReader(type: SqlType): (text: string) => SqlValue {
  if (type.kind === 'DOUBLE') return Number
  if (type.kind === 'DECIMAL')
    // Rounding would lose data silently.
    return (text) => fitDecimal(Decimal.from(text).withScale(type.scale), type)
  const whole = (text: string): string =>
    /^-?\d+$/.test(text) ? text : String(Decimal.from(text)).replace(/\..*/, '')
  if (type.kind === 'BIGINT') return (text) => parseInteger(whole(text), 64)
  return (text) => {
    const value = Number(parseInteger(whole(text), type.kind === 'TIMESTAMP' ? 64 : 32))
    return type.kind === 'TIME' && (value < 0 || value >= DAY_MS)
      ? mismatch(new JsonNumber(text), type)
      : value
  }
}

function presentReader(type: SqlType): (json: Json) => SqlValue {
  switch (type.kind) {
    case 'STRING':
      return (json) => (typeof json === 'string' ? json : printJson(json))
    case 'BOOLEAN':
      return (json) => (typeof json === 'boolean' ? json : mismatch(json, type))
    case 'BYTES':
      return (json) => (typeof json === 'string' ? parseBase64(json) : mismatch(json, type))
    case 'ARRAY': {
      const read = jsonReader(type.item)
      return (json) => (Array.isArray(json) ? json.map((item) => read(item)) : mismatch(json, type))
    }
    case 'MAP': {
      const [readKey, read] = [jsonReader(type.key), jsonReader(type.value)]
      return (json) =>
        isJsonObject(json)
          ? new Map(Object.entries(json).map(([key, item]) => [readKey(key), read(item)]))
          : mismatch(json, type)
    }
    case 'STRUCT': {
      const read = objectReader(type.fields)
      return (json) => Object.fromEntries(read(json).map((value, index) => [type.fields[index]?.name, value]))
    }
    default: {
      const [fromNumber, fromText] = [numberReader(type), castOf(STRING, type)]
      return (json) =>
        json instanceof JsonNumber
          ? fromNumber(json.text)
          : typeof json === 'string' && fromText
            ? /^-?\d+$/.test(json)
              ? fromNumber(json)
              : fromText(json)
            : mismatch(json, type)
    }
  }
}
