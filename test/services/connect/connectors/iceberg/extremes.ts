/** Zero, empty, null and both extremes of every type, before and after a change of the schema. */
import { Decimal, schemas, Timestamp } from '../../../../../src/services/connect/api/index.ts'

export const optional = { optional: true }
export const struct = (fields, options = {}) =>
  schemas.struct(
    Object.entries(fields).map(([name, schema]) => ({ name, schema })),
    options,
  )

const LONGS = [0n, -(2n ** 63n), 2n ** 63n - 1n, -1n]
const SPECIAL = [0, -0, Number.NaN, Infinity, -Infinity]
const DAY = 86_400_000_000_000n

const decimals = (precision, scale) => [
  schemas.decimal(scale, { precision, ...optional }),
  [0n, 1n - 10n ** BigInt(precision), 10n ** BigInt(precision) - 1n, -1n].map((n) => new Decimal(n, scale)),
]
const instants = (counts, unit) => counts.map((count) => new Timestamp(BigInt(count) * unit))
const point = { x: schemas.int32(optional), tags: schemas.array(schemas.string(optional), optional) }

const BEFORE = {
  flag: [schemas.boolean(optional), [false, true, true]],
  tiny: [schemas.int8(optional), [0, -128, 127]],
  count: [schemas.int32(optional), [0, -(2 ** 31), 2 ** 31 - 1]],
  big: [schemas.int64(optional), LONGS],
  ratio: [schemas.float32(optional), [...SPECIAL, 3.4028234663852886e38, -3.4028234663852886e38, 2 ** -149]],
  real: [schemas.float64(optional), [...SPECIAL, Number.MAX_VALUE, -Number.MAX_VALUE, Number.MIN_VALUE]],
  text: [schemas.string(optional), ['', 'a ', '\0', '\uffff', '😀'.repeat(20), '\u{10ffff}'.repeat(20)]],
  data: [schemas.bytes(optional), [Buffer.alloc(0), Buffer.alloc(1), Buffer.alloc(50, 0xff)]],
  price: decimals(9, 2),
  total: decimals(18, 18),
  huge: decimals(38, 10),
  day: [schemas.date(optional), instants([0, -(2 ** 31), 2 ** 31 - 1, -1], DAY)],
  clock: [schemas.time('micros', optional), instants([0, 86_399_999_999], 1_000n)],
  instant: [schemas.timestamp('micros', optional), instants(LONGS, 1_000n)],
  grid: [
    schemas.array(schemas.array(schemas.int32(optional), optional), optional),
    [[], [[]], [null], [[1, null], [], [2, 3]]],
  ],
  // Not a map of structs, whose null pyiceberg 0.12 reads as empty.
  lookup: [
    schemas.map(schemas.int32(), point.tags, optional),
    [
      new Map(),
      new Map([
        [0, null],
        [-1, ['a', 'b']],
      ]),
    ],
  ],
  point: [
    struct(point, optional),
    [
      { x: null, tags: null },
      { x: 0, tags: [null, ''] },
    ],
  ],
  'größe €': [schemas.string(optional), ['x']],
}

const { tiny: _, ...kept } = BEFORE
const AFTER = {
  ...kept,
  count: BEFORE.big,
  ratio: BEFORE.real,
  price: decimals(20, 2),
  point: [struct({ ...point, y: schemas.string() }, optional), [{ x: 1, tags: [], y: 'new' }]],
  added: BEFORE.text,
}

/** The form that `readers.py` prints: numbers as text, floats as the bytes of a double, and structs without their nulls. */
function canonical(schema, value) {
  if (value === null) return null
  if (value instanceof Decimal) return String(value.unscaled)
  if (value instanceof Timestamp) return String(value.epochNanos / (schema.type === 'int32' ? DAY : 1_000n))
  if (Number.isNaN(value)) return 'NaN'
  if (schema.type.startsWith('float')) return Buffer.from(Float64Array.of(value).buffer).toString('hex')
  if (schema.type === 'bytes') return value.toString('hex')
  if (schema.type === 'array') return value.map((item) => canonical(schema.items, item))
  if (schema.type === 'map')
    return [...value].map(([key, item]) => [canonical(schema.keys, key), canonical(schema.values, item)])
  if (schema.type !== 'struct') return schema.type === 'boolean' ? value : String(value)
  const fields = schema.fields.map((field) => [field.name, canonical(field.schema, value[field.name])])
  return Object.fromEntries(fields.filter(([, item]) => item !== null))
}

/** The last rows of each generation have only nulls. */
export function generations(without = []) {
  return [BEFORE, AFTER].map((all, generation) => {
    const columns = Object.entries(all).filter(([name]) => !without.includes(name))
    const schema = struct({
      id: schemas.int32(),
      ...Object.fromEntries(columns.map(([name, [own]]) => [name, own])),
    })
    const values = Array.from({ length: 9 }, (_, index) => ({
      id: generation * 9 + index,
      ...Object.fromEntries(columns.map(([name, [, samples]]) => [name, samples[index] ?? null])),
    }))
    return { schema, values, expected: values.map((value) => canonical(schema, value)) }
  })
}
