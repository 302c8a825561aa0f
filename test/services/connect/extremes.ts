/**
 * Zero, empty and both extremes of every Connect type. Each value is given as JSON that no code of Sluice has produced, so that
 * another implementation can compare what it reads: numbers as text, times as their count of units, bytes in hex, maps as pairs.
 */
import { Decimal, logicalTypeOf, schemas, Timestamp } from '../../../src/services/connect/api/index.ts'
import { struct } from './values.ts'

const NANOS = { days: 86_400_000_000_000n, millis: 1_000_000n, micros: 1_000n, nanos: 1n }
const optional = { optional: true }
const signed = (bits) => ['0', '-1', String(-(2n ** BigInt(bits - 1))), String(2n ** BigInt(bits - 1) - 1n)]

function decimals(precision, scale) {
  const pointed = (digits) =>
    scale === 0 ? digits : `${digits.slice(0, -scale) || '0'}.${digits.slice(-scale)}`
  const largest = pointed('9'.repeat(precision))
  const values = [
    pointed('0'.repeat(scale + 1)),
    `-${pointed('1'.padStart(scale + 1, '0'))}`,
    largest,
    `-${largest}`,
  ]
  return [schemas.decimal(scale, { precision }), values]
}

/** The dates and timestamps named `calendar` are the years 1 and 9999, which is all that many readers can hold. */
export const EXTREMES = {
  int8: [schemas.int8(), signed(8)],
  int16: [schemas.int16(), signed(16)],
  int32: [schemas.int32(), signed(32)],
  int64: [schemas.int64(), signed(64)],
  float32: [schemas.float32(), ['0', '-0', '0.1', '1e-45', '3.4028235e38', '-3.4028235e38']],
  float64: [
    schemas.float64(),
    ['0', '-0', '0.1', '5e-324', '1.7976931348623157e308', '-1.7976931348623157e308'],
  ],
  infinite32: [schemas.float32(), ['NaN', 'Infinity', '-Infinity']],
  infinite64: [schemas.float64(), ['NaN', 'Infinity', '-Infinity']],
  boolean: [schemas.boolean(), [false, true]],
  string: [schemas.string(), ['', ' ', 'a ', '\0', '\uFEFFé😀\u{10FFFF}', '"\\', 'x'.repeat(70_000)]],
  lines: [schemas.string(), ['\n', 'a\r\nb']],
  bytes: [schemas.bytes(), ['', '00', 'ff', `0a${'ff'.repeat(300)}`]],
  decimal1: decimals(1, 0),
  decimal5: decimals(5, 2),
  decimal9: decimals(9, 9),
  decimal10: decimals(10, 2),
  decimal18: decimals(18, 4),
  decimal19: decimals(19, 0),
  decimal38: decimals(38, 10),
  decimal65: decimals(65, 30),
  decimal100: decimals(100, 2),
  decimalOfAnyPrecision: [schemas.decimal(2), decimals(38, 2)[1]],
  decimalOfHundreds: [schemas.decimal(-2, { precision: 3 }), ['0', '99900', '-99900']],
  calendarDate: [schemas.date(), ['0', '-1', '-719162', '2932896']],
  date: [schemas.date(), signed(32)],
  timeMillis: [schemas.time('millis'), ['0', '86399999']],
  timeMicros: [schemas.time('micros'), ['0', '86399999999']],
  timeNanos: [schemas.time('nanos'), ['0', '86399999999999']],
  calendarMillis: [schemas.timestamp('millis'), ['0', '-1', '-62135596800000', '253402300799999']],
  calendarMicros: [schemas.timestamp('micros'), ['0', '-1', '-62135596800000000', '253402300799999999']],
  millis: [schemas.timestamp('millis'), signed(64)],
  micros: [schemas.timestamp('micros'), signed(64)],
  nanos: [schemas.timestamp('nanos'), signed(64)],
  array: [
    schemas.array(schemas.array(schemas.int8(optional), optional)),
    [[], [[]], [null], [[null]], [['0', null], [], null]],
  ],
  map: [
    schemas.map(schemas.string(), schemas.int8(optional)),
    [
      [],
      [['a', null]],
      [
        ['constructor', '0'],
        ['é', '-128'],
      ],
    ],
  ],
  mapOfEmptyKey: [schemas.map(schemas.string(), schemas.string()), [[['', '']]]],
  mapOfNumbers: [
    schemas.map(schemas.int64(), schemas.array(schemas.int8())),
    [
      [],
      [
        ['0', []],
        ['-9223372036854775808', ['1']],
      ],
    ],
  ],
  struct: [
    struct(
      {
        a: schemas.string(optional),
        b: struct({ c: schemas.int8(optional) }, { name: 'B', optional: true }),
      },
      { name: 'A' },
    ),
    [
      { a: null, b: null },
      { a: '', b: { c: null } },
      { a: 'x', b: { c: '0' } },
    ],
  ],
}

/** The Connect value that `json` stands for. */
export function toData(schema, json) {
  const logical = logicalTypeOf(schema)
  if (json === null) return null
  if (logical?.kind === 'decimal') return Decimal.from(json).withScale(logical.scale)
  if (logical !== null) return new Timestamp(BigInt(json) * NANOS[logical.unit])

  switch (schema.type) {
    case 'boolean':
    case 'string':
      return json
    case 'int64':
      return BigInt(json)
    case 'float32':
      return Math.fround(Number(json))
    case 'bytes':
      return Buffer.from(json, 'hex')
    case 'array':
      return json.map((item) => toData(schema.items, item))
    case 'map':
      return new Map(json.map(([key, value]) => [toData(schema.keys, key), toData(schema.values, value)]))
    case 'struct':
      return Object.fromEntries(
        schema.fields.map((field) => [field.name, toData(field.schema, json[field.name])]),
      )
    default:
      return Number(json)
  }
}

/** Puts each value in a required field, an optional one and a list, and null in the last two. */
export function rowsOf([schema, values]) {
  const nullable = { ...schema, optional: true }
  return {
    schema: struct({ required: schema, optional: nullable, list: schemas.array(nullable) }),
    rows: [
      { required: values[0], optional: null, list: [] },
      ...values.map((value) => ({ required: value, optional: value, list: [value, null] })),
    ],
  }
}
