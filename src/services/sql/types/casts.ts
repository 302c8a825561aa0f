/** CAST. */

import { Decimal } from '../../../serde/values.ts'
import { DAY_MS, floorModulo } from '../../common/java/time-zone.ts'
import { exactDecimal, fitDecimal, rescale } from './decimals.ts'
import { bigintOfDouble, checkedBigint, checkedInteger, doubleOfText, overflow } from './ranges.ts'
import {
  type DecimalType,
  isNumeric,
  type SqlMap,
  type SqlType,
  type SqlValue,
  type Struct,
  sameType,
} from './sql-types.ts'
import { checkedDate } from './temporal.ts'
import {
  parseBase64,
  parseDate,
  parseDouble,
  parseInteger,
  parseTime,
  parseTimestamp,
  printValue,
  requireBoolean,
} from './text.ts'

export type Conversion = (value: SqlValue) => SqlValue
/** Receives a value that is not null. */
type Converter = (value: never) => SqlValue

export const unchanged: Conversion = (value) => value

export function unlessNull(convert: Converter): Conversion {
  return (value) => (value === null ? null : convert(value as never))
}

const wholePart = (value: Decimal): bigint => rescale(value, 0, 'down').unscaled

function integerOfBigint(value: bigint): number {
  return BigInt.asIntN(32, value) === value ? Number(value) : overflow(value, 'INTEGER')
}

const PRIMITIVE_CASTS: Readonly<Record<string, Converter>> = {
  'INTEGER BIGINT': (value: number) => BigInt(value),
  'INTEGER DOUBLE': (value: number) => value,
  'BIGINT INTEGER': integerOfBigint,
  'BIGINT DOUBLE': (value: bigint) => Number(value),
  'DOUBLE INTEGER': (value: number) => checkedInteger(Math.trunc(value)),
  'DOUBLE BIGINT': (value: number) => bigintOfDouble(Math.trunc(value)),
  'DECIMAL INTEGER': (value: Decimal) => integerOfBigint(wholePart(value)),
  'DECIMAL BIGINT': (value: Decimal) => checkedBigint(wholePart(value)),
  'DECIMAL DOUBLE': (value: Decimal) => doubleOfText(`${value.unscaled}e${-value.scale}`),
  'STRING BOOLEAN': requireBoolean,
  'STRING INTEGER': (text: string) => Number(parseInteger(text, 32)),
  'STRING BIGINT': (text: string) => parseInteger(text, 64),
  'STRING DOUBLE': parseDouble,
  'STRING DATE': (text: string) => parseDate(text.trim()),
  'STRING TIME': (text: string) => parseTime(text.trim()),
  'STRING TIMESTAMP': (text: string) => parseTimestamp(text.trim()),
  'DATE TIMESTAMP': (days: number) => days * DAY_MS,
  'TIMESTAMP DATE': (ms: number) => checkedDate(Math.floor(ms / DAY_MS)),
  'TIMESTAMP TIME': (ms: number) => (Number.isFinite(ms) ? floorModulo(ms, DAY_MS) : null),
}

/** Converts nested values part by part. A field that `from` lacks is null. Returns null if the types do not correspond. */
export function nestedConversion(
  from: SqlType,
  to: SqlType,
  convert: (from: SqlType, to: SqlType) => Conversion | null,
  isSameField: (from: string, to: string) => boolean = () => false,
): Conversion | null {
  if (from.kind === 'ARRAY' && to.kind === 'ARRAY') {
    const item = convert(from.item, to.item)
    return item && unlessNull((items: SqlValue[]) => items.map((value) => item(value)))
  }
  if (from.kind === 'MAP' && to.kind === 'MAP') {
    const key = convert(from.key, to.key)
    const value = convert(from.value, to.value)
    return key && value && unlessNull((map: SqlMap) => new Map([...map].map(([k, v]) => [key(k), value(v)])))
  }
  if (from.kind !== 'STRUCT' || to.kind !== 'STRUCT') return null
  const fields: { name: string; read: (struct: Struct) => SqlValue }[] = []
  for (const { name, type } of to.fields) {
    const source =
      from.fields.find((field) => field.name === name) ??
      from.fields.find((field) => isSameField(field.name, name))
    const field = source && convert(source.type, type)
    if (field === null) return null
    fields.push({ name, read: source && field ? (struct) => field(struct[source.name] ?? null) : () => null })
  }
  return unlessNull((struct: Struct) => {
    const result: Struct = {}
    for (const { name, read } of fields) result[name] = read(struct)
    return result
  })
}

function toDecimal(type: DecimalType, convert = fitDecimal): Conversion {
  return unlessNull((value: Decimal | string | number | bigint) =>
    convert(Decimal.from(typeof value === 'string' ? value.trim() : value), type),
  )
}

/** Returns null if SQL has no such cast. */
export function castOf(from: SqlType, to: SqlType): Conversion | null {
  if (from.kind === 'NULL' || sameType(from, to)) return unchanged
  if (to.kind === 'STRING')
    return from.kind === 'BYTES' ? null : unlessNull((value: SqlValue) => printValue(value, from))
  if (to.kind === 'DECIMAL') return isNumeric(from) || from.kind === 'STRING' ? toDecimal(to) : null
  const primitive = PRIMITIVE_CASTS[`${from.kind} ${to.kind}`]
  return primitive ? unlessNull(primitive) : nestedConversion(from, to, castOf)
}

/** Like `castOf`, for a value on its way into a column. It never rounds a decimal, and reads text as base64 for BYTES. */
export function assignmentOf(from: SqlType, to: SqlType): Conversion | null {
  if (from.kind === 'STRING' && to.kind === 'BYTES') return unlessNull(parseBase64)
  // Even between equal types, because the scale of a value may differ from its schema's.
  if (to.kind === 'DECIMAL' && castOf(from, to) !== null) return toDecimal(to, exactDecimal)
  return nestedConversion(from, to, assignmentOf) ?? castOf(from, to)
}
