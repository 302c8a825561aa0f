/** The values of the data model that JavaScript lacks: exact decimals, and timestamps in nanoseconds. */
import { DECIMAL_DIGITS_MAX } from './limits.ts'
import { SerdeError } from './schema.ts'
import { quote } from './schema-text.ts'

const DECIMAL = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/
const INSTANT = /^((?:[+-]\d{6}|\d{4})-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/
const NANOS_PER_MS = 1_000_000n
const NANOS_PER_SECOND = 1_000_000_000n

/** The number `unscaled` × 10^-`scale`. */
export class Decimal {
  readonly unscaled: bigint
  readonly scale: number

  constructor(unscaled: bigint, scale = 0) {
    if (!Number.isInteger(scale) || Math.abs(scale) > DECIMAL_DIGITS_MAX)
      throw new SerdeError(`the scale of a decimal must be an integer within ±${DECIMAL_DIGITS_MAX}`)
    this.unscaled = unscaled
    this.scale = scale
  }

  /** A number counts as its shortest decimal text, so 0.1 is exactly one tenth. */
  static from(value: Decimal | string | number | bigint): Decimal {
    if (value instanceof Decimal) return value
    const text = String(value)
    if (text.length > DECIMAL_DIGITS_MAX)
      throw new SerdeError(`a decimal has more than ${DECIMAL_DIGITS_MAX} digits`)
    const [, sign, whole = '', fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? []
    if (whole + fraction === '') throw new SerdeError(`${quote(text)} is not a decimal number`)
    return new Decimal(BigInt(`${sign}${whole}${fraction}`), fraction.length - Number(exponent))
  }

  /** From big-endian two's complement, as Avro and Confluent's Protobuf type store it. */
  static fromBytes(bytes: Uint8Array, scale: number): Decimal {
    if (bytes.length * 2 > DECIMAL_DIGITS_MAX)
      throw new SerdeError(`a decimal has more than ${DECIMAL_DIGITS_MAX} digits`)
    return new Decimal(
      BigInt.asIntN(bytes.length * 8, BigInt(`0x0${Buffer.from(bytes).toString('hex')}`)),
      scale,
    )
  }

  /** The number of digits of `unscaled`. */
  get precision(): number {
    return String(this.unscaled < 0n ? -this.unscaled : this.unscaled).length
  }

  /** Throws instead of rounding. */
  withScale(scale: number): Decimal {
    const factor = 10n ** BigInt(Math.abs(scale - this.scale))
    if (scale >= this.scale) return new Decimal(this.unscaled * factor, scale)
    if (this.unscaled % factor !== 0n) throw new SerdeError(`${this} has more than ${scale} decimal places`)
    return new Decimal(this.unscaled / factor, scale)
  }

  /** -1, 0 or 1. The scale does not matter: 1.0 equals 1.00. */
  compare(other: Decimal): number {
    const scale = Math.max(this.scale, other.scale)
    return Math.sign(Number(this.withScale(scale).unscaled - other.withScale(scale).unscaled))
  }

  /** `unscaled` in big-endian two's complement, in as few bytes as possible unless `sizeBytes` is given. */
  toBytes(sizeBytes?: number): Buffer {
    const magnitude = this.unscaled < 0n ? ~this.unscaled : this.unscaled
    const needed = Math.floor(magnitude.toString(2).length / 8) + 1
    const size = sizeBytes ?? needed
    if (needed > size) throw new SerdeError(`${this} does not fit in ${size} bytes`)
    return Buffer.from(
      BigInt.asUintN(size * 8, this.unscaled)
        .toString(16)
        .padStart(size * 2, '0'),
      'hex',
    )
  }

  /** The nearest double. */
  toNumber(): number {
    return Number(`${this.unscaled}e${-this.scale}`)
  }

  /** Plain notation with every digit of the scale, such as `9.90`. */
  toString(): string {
    if (this.scale <= 0) return String(this.withScale(0).unscaled)
    const digits = String(this.unscaled < 0n ? -this.unscaled : this.unscaled).padStart(this.scale + 1, '0')
    return `${this.unscaled < 0n ? '-' : ''}${digits.slice(0, -this.scale)}.${digits.slice(-this.scale)}`
  }

  /** A string, because a JSON number would lose digits in most parsers. */
  toJSON(): string {
    return this.toString()
  }
}

/** An instant, exact to the nanosecond. */
export class Timestamp {
  readonly epochNanos: bigint

  constructor(epochNanos: bigint) {
    this.epochNanos = epochNanos
  }

  /** A string is in ISO 8601 with an offset, such as `2026-01-02T03:04:05.123456789Z`. */
  static from(value: Timestamp | Date | string): Timestamp {
    if (value instanceof Timestamp) return value
    if (value instanceof Date) {
      if (Number.isNaN(value.getTime())) throw new SerdeError('the Date is invalid')
      return new Timestamp(BigInt(value.getTime()) * NANOS_PER_MS)
    }
    const [, date, time, fraction = '', offset] = INSTANT.exec(value) ?? []
    const ms = Date.parse(`${date}T${time}${offset}`)
    // Date.parse reads February 30 as a day in March.
    if (Number.isNaN(ms) || !new Date(`${date}T00:00:00Z`).toJSON()?.startsWith(`${date}T`))
      throw new SerdeError(`${quote(value)} is not a timestamp such as 2026-01-02T03:04:05.678Z`)
    return new Timestamp(BigInt(ms) * NANOS_PER_MS + BigInt(fraction.padEnd(9, '0')))
  }

  /** The whole seconds since 1970, rounded down. */
  get seconds(): bigint {
    return (this.epochNanos - BigInt(this.nanos)) / NANOS_PER_SECOND
  }

  /** The nanoseconds after `seconds`. Never negative. */
  get nanos(): number {
    return Number(((this.epochNanos % NANOS_PER_SECOND) + NANOS_PER_SECOND) % NANOS_PER_SECOND)
  }

  /** Rounded down to the millisecond. */
  toDate(): Date {
    return new Date(Number(this.seconds) * 1000 + Math.floor(this.nanos / 1e6))
  }

  /** ISO 8601 with 3, 6 or 9 decimal places. Beyond the years of a Date, the nanoseconds since 1970. */
  toString(): string {
    const date = this.toDate()
    if (Number.isNaN(date.getTime())) return `${this.epochNanos} ns`
    const fraction = String(this.nanos)
      .padStart(9, '0')
      .replace(/(000){1,2}$/, '')
    return `${date.toISOString().slice(0, -4)}${fraction}Z`
  }

  /** The ISO 8601 text of `toString`. */
  toJSON(): string {
    return this.toString()
  }
}

/** What a codec decodes. */
export type Value =
  | null
  | boolean
  | number
  | bigint
  | string
  | Buffer
  | Decimal
  | Timestamp
  | Value[]
  | { [key: string]: Value }
