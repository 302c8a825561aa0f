/** How each primitive type is stored in Parquet, ordered, and written as a bound. */
import type { SchemaElement } from 'hyparquet-writer'
import { unconvertMinMax } from 'hyparquet-writer/src/unconvert.js'
import { Decimal } from '../../../api/index.ts'
import { decimalOf, fixedLengthOf, type Primitive } from './metadata.ts'

/** A date is a number of days. Times, timestamps and decimals are bigints: microseconds, or the unscaled value. */
export type Scalar = boolean | number | bigint | string | Buffer
/** A struct is an array of its fields. A list is an array of `[element]`, and a map an array of `[key, value]`. */
export type Cell = Scalar | null | Row
export type Row = readonly Cell[]

export type ParquetType = Omit<SchemaElement, 'name'> & Required<Pick<SchemaElement, 'type'>>

const BOUND_BYTES_MAX = 32

const micros = (type: 'TIME' | 'TIMESTAMP', isAdjustedToUTC: boolean): ParquetType => ({
  type: 'INT64',
  converted_type: `${type}_MICROS`,
  logical_type: { type, isAdjustedToUTC, unit: 'MICROS' },
})

const PARQUET_TYPES = new Map<Primitive, ParquetType>([
  ['boolean', { type: 'BOOLEAN' }],
  ['int', { type: 'INT32' }],
  ['long', { type: 'INT64' }],
  ['float', { type: 'FLOAT' }],
  ['double', { type: 'DOUBLE' }],
  ['date', { type: 'INT32', converted_type: 'DATE' }],
  ['time', micros('TIME', false)],
  ['timestamp', micros('TIMESTAMP', false)],
  ['timestamptz', micros('TIMESTAMP', true)],
  ['string', { type: 'BYTE_ARRAY', converted_type: 'UTF8' }],
  ['binary', { type: 'BYTE_ARRAY' }],
  ['uuid', { type: 'FIXED_LEN_BYTE_ARRAY', type_length: 16, logical_type: { type: 'UUID' } }],
])

export function parquetTypeOf(type: Primitive): ParquetType {
  const known = PARQUET_TYPES.get(type)
  if (known) return known
  const length = fixedLengthOf(type)
  if (length !== null) return { type: 'FIXED_LEN_BYTE_ARRAY', type_length: length }
  const decimal = decimalOf(type)
  if (decimal === null) throw new Error(`The sink cannot write columns of type ${type}`)

  const annotation = { converted_type: 'DECIMAL', ...decimal } as const
  if (decimal.precision <= 18) return { type: decimal.precision <= 9 ? 'INT32' : 'INT64', ...annotation }
  const largest = new Decimal(10n ** BigInt(decimal.precision) - 1n)
  return { type: 'FIXED_LEN_BYTE_ARRAY', type_length: largest.toBytes().length, ...annotation }
}

type Ordered = Exclude<Scalar, string>

const isLess = (a: Ordered, b: Ordered): boolean =>
  typeof a === 'object' ? a.compare(b as Buffer) < 0 : a < b

/** Iceberg serializes a bound as Parquet does, except for a decimal. */
function serialize(value: Ordered, type: ParquetType, isUpper = false): Buffer {
  if (type.converted_type === 'DECIMAL') return new Decimal(value as bigint).toBytes()
  return Buffer.from(unconvertMinMax(value, { name: '', ...type }, isUpper, BOUND_BYTES_MAX) as Uint8Array)
}

/** The least and the greatest of some values. Strings are ordered by their UTF-8 bytes, unlike in JavaScript. */
export class Range {
  nanCount = 0
  #min: Ordered | undefined
  #max: Ordered | undefined

  add(given: Scalar): void {
    const value = typeof given === 'string' ? Buffer.from(given) : given
    if (Number.isNaN(value)) this.nanCount++
    if (this.#min === undefined || isLess(value, this.#min)) this.#min = value
    if (this.#max === undefined || isLess(this.#max, value)) this.#max = value
  }

  /**
   * Empty with a NaN, because readers disagree about its place. A zero stands for both zeros. Bytes are copied, long ones are
   * truncated, and the greatest is then rounded up.
   */
  ends(type: ParquetType): [] | [Ordered, Ordered] {
    if (this.#min === undefined || this.#max === undefined || this.nanCount > 0) return []
    const end = (value: Ordered, isUpper: boolean): Ordered => {
      if (value === 0) return isUpper ? 0 : -0
      return typeof value === 'object' ? serialize(value, type, isUpper) : value
    }
    return [end(this.#min, false), end(this.#max, true)]
  }

  bounds(type: ParquetType): { lower: Buffer | null; upper: Buffer | null } {
    const [lower = null, upper = null] = this.ends(type).map((value) =>
      typeof value === 'object' ? value : serialize(value, type),
    )
    return { lower, upper }
  }
}
