/** Reads JSON as the values of columns, without rounding. */

import { excerpt } from '../../../common/errors.ts'
import { isJsonObject, type Json, JsonNumber, parseJson, printJson } from '../../../serde/json.ts'
import { VALUE_DEPTH_MAX } from '../../../serde/limits.ts'
import { Decimal } from '../../../serde/values.ts'
import { EvaluationError, inColumn } from '../errors.ts'
import { assignmentOf } from './casts.ts'
import { exactDecimal } from './decimals.ts'
import { doubleOfText } from './ranges.ts'
import { type Field, printType, type SqlType, type SqlValue, STRING, typesIn } from './sql-types.ts'
import { TEMPORAL_READERS } from './temporal.ts'
import { parseBase64, parseInteger } from './text.ts'

export type JsonReader = (json: Json | undefined) => SqlValue
/** For a type that is not nested, and JSON that is not null. */
type LeafReader = (type: SqlType) => (json: Json) => SqlValue

export function readJson(text: string): Json {
  return parseJson(text, VALUE_DEPTH_MAX)
}

function mismatch(json: Json, type: SqlType): never {
  throw new EvaluationError(`Cannot read ${excerpt(printJson(json))} as ${printType(type)}`)
}

function numberReader(type: SqlType): (text: string) => SqlValue {
  if (type.kind === 'DOUBLE') return doubleOfText
  if (type.kind === 'DECIMAL') return (text) => exactDecimal(Decimal.from(text), type)
  const whole = (text: string): string => {
    if (/^-?\d+$/.test(text)) return text
    const [digits = '', fraction = ''] = String(Decimal.from(text)).split('.')
    return /[1-9]/.test(fraction) ? mismatch(new JsonNumber(text), type) : digits
  }
  if (type.kind === 'BIGINT') return (text) => parseInteger(whole(text), 64)
  const readCount = TEMPORAL_READERS[type.kind]
  if (readCount !== undefined) return (text) => readCount(parseInteger(whole(text), 64))
  return (text) => Number(parseInteger(whole(text), 32))
}

/** For the result of `readJson`. */
const exactLeaf: LeafReader = (type) => {
  if (type.kind === 'STRING') return (json) => (typeof json === 'string' ? json : printJson(json))
  if (type.kind === 'BOOLEAN') return (json) => (typeof json === 'boolean' ? json : mismatch(json, type))
  if (type.kind === 'BYTES')
    return (json) => (typeof json === 'string' ? parseBase64(json) : mismatch(json, type))
  const fromNumber = numberReader(type)
  const fromText = assignmentOf(STRING, type)
  return (json) => {
    if (json instanceof JsonNumber) return fromNumber(json.text)
    if (typeof json !== 'string' || fromText === null) return mismatch(json, type)
    return /^-?\d+$/.test(json) ? fromNumber(json) : fromText(json)
  }
}

const MAY_BE_ROUNDED = new Error('JSON.parse may have changed a number')

/** For the result of `JSON.parse`. It throws unless the value is sure to be what the text says. */
const parsedLeaf: LeafReader = (type) => {
  const { kind } = type
  const exact = exactLeaf(type)
  return (json: unknown) => {
    if (typeof json === 'string' || typeof json === 'boolean') return exact(json)
    if (
      typeof json === 'number' &&
      ((kind === 'DOUBLE' && Number.isFinite(json)) || (kind === 'INTEGER' && Object.is(json | 0, json)))
    )
      return json
    if (!Number.isSafeInteger(json) || kind === 'STRING') throw MAY_BE_ROUNDED
    return kind === 'BIGINT' ? BigInt(json as number) : exact(new JsonNumber(String(json)))
  }
}

/** A property matches the field of its own name, or else of its name in upper case. */
function objectReader(fields: readonly Field[], leaf: LeafReader): (json: Json) => SqlValue[] {
  const readers = fields.map(({ type }) => jsonReader(type, leaf))
  const indexes = new Map(fields.map(({ name }, index) => [name, index]))
  return (json) => {
    if (!isJsonObject(json)) return mismatch(json, { kind: 'STRUCT', fields })
    const values: SqlValue[] = fields.map(() => null)
    for (const property in json) {
      const index = indexes.get(property) ?? indexes.get(property.toUpperCase())
      if (index === undefined) continue
      const { name } = fields[index] as Field
      if (name !== property && Object.hasOwn(json, name)) continue
      try {
        values[index] = (readers[index] as JsonReader)(json[property])
      } catch (error) {
        throw inColumn(name, error)
      }
    }
    return values
  }
}

function presentReader(type: SqlType, leaf: LeafReader): (json: Json) => SqlValue {
  switch (type.kind) {
    case 'ARRAY': {
      const read = jsonReader(type.item, leaf)
      return (json) => (Array.isArray(json) ? json.map((item) => read(item)) : mismatch(json, type))
    }
    case 'MAP': {
      const readKey = jsonReader(type.key)
      const read = jsonReader(type.value, leaf)
      return (json) =>
        isJsonObject(json)
          ? new Map(Object.entries(json).map(([key, item]) => [readKey(key), read(item)]))
          : mismatch(json, type)
    }
    case 'STRUCT': {
      const read = objectReader(type.fields, leaf)
      return (json) => Object.fromEntries(read(json).map((value, index) => [type.fields[index]?.name, value]))
    }
    default:
      return leaf(type)
  }
}

export function jsonReader(type: SqlType, leaf = exactLeaf): JsonReader {
  const read = presentReader(type, leaf)
  return (json) => (json === null || json === undefined ? null : read(json))
}

/** Reads an object as a row, or with `isUnwrapped` any JSON as the one column. */
export function rowJsonReader(
  fields: readonly Field[],
  isUnwrapped: boolean,
  leaf = exactLeaf,
): (json: Json) => SqlValue[] | null {
  const single = jsonReader((fields[0] as Field).type, leaf)
  const read = isUnwrapped ? (json: Json) => [single(json)] : objectReader(fields, leaf)
  return (json) => (json === null ? null : read(json))
}

/** Matches a fraction that a double may round away: one very near to an integer, or after ten digits. */
const FINE_FRACTION = /\.(?:0{7}|9{7}|(?<=\d{10}\.))/

/** `rowJsonReader` for text. `JSON.parse` is several times faster, so it is tried first. */
export function rowParser(
  fields: readonly Field[],
  isUnwrapped: boolean,
): (text: string) => SqlValue[] | null {
  const exact = rowJsonReader(fields, isUnwrapped)
  const parsed = rowJsonReader(fields, isUnwrapped, parsedLeaf)
  const kinds = new Set(fields.flatMap(({ type }) => [...typesIn(type)].map(({ kind }) => kind)))
  if (kinds.has('DECIMAL')) return (text) => exact(readJson(text))
  const hasIntegers = kinds.has('INTEGER') || kinds.has('BIGINT')
  return (text) => {
    if (hasIntegers && text.includes('.') && FINE_FRACTION.test(text)) return exact(readJson(text))
    try {
      return parsed(JSON.parse(text))
    } catch {
      // If the record is invalid, this fails too, with the better message.
      return exact(readJson(text))
    }
  }
}
