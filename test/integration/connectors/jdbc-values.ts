/** Zero, empty, null and both extremes of every type go through the JDBC sink, and the database's own client reads them. */
import { expect, it } from 'vitest'
import { Decimal, schemas, Timestamp, testSink } from '../../../src/services/connect/api/index.ts'
import { jdbcSink } from '../../../src/services/connect/connectors/jdbc/sink/connector.ts'
import { struct } from '../../services/connect/values.ts'

const optional = { optional: true }
const FLOAT32_MAX = Math.fround(3.4028235e38)
const instants = (...texts) => texts.map((text) => Timestamp.from(`${text}Z`))
const isoOf = (printed) => Timestamp.from(`${printed}Z`)

/** `select` has the expression that each database prints, and `parse` reads that. */
const integers = (type, bits, of = Number) => ({
  schema: schemas[type](optional),
  values: [0n, -(2n ** (bits - 1n)), 2n ** (bits - 1n) - 1n].map(of),
  parse: of,
})

const decimals = (scale, ...texts) => ({
  schema: schemas.decimal(scale, optional),
  values: texts.map((text) => Decimal.from(text).withScale(scale)),
  parse: (printed) => Decimal.from(printed).withScale(scale),
})

const times = (unit, last) => ({
  schema: schemas.time(unit, optional),
  values: instants('1970-01-01T00:00:00', `1970-01-01T23:59:59.${last}`),
  parse: (printed) => isoOf(`1970-01-01T${printed}`),
})

const timestamps = (unit, last) => ({
  schema: schemas.timestamp(unit, optional),
  values: instants(
    '1970-01-01T00:00:00',
    '0001-01-01T00:00:00',
    `1969-12-31T23:59:59.${last}`,
    `9999-12-31T23:59:59.${last}`,
  ),
  parse: isoOf,
})

const TYPES = {
  int8: integers('int8', 8n),
  int16: integers('int16', 16n),
  int32: integers('int32', 32n),
  int64: integers('int64', 64n, BigInt),
  float32: {
    schema: schemas.float32(optional),
    values: [0, -FLOAT32_MAX, FLOAT32_MAX, 2 ** -149, Math.fround(0.1)],
    // MySQL prints only six digits of a FLOAT.
    select: { mysql: 'v + 0e0' },
    parse: (printed) => Math.fround(Number(printed)),
  },
  float64: {
    schema: schemas.float64(optional),
    values: [0, -Number.MAX_VALUE, Number.MAX_VALUE, Number.MIN_VALUE, 0.1 + 0.2],
    parse: Number,
  },
  boolean: {
    schema: schemas.boolean(optional),
    values: [false, true],
    parse: (printed) => /1|t/.test(printed),
  },
  string: {
    schema: schemas.string(optional),
    values: ['', ' ', 'a ', 'NULL', '\t\n\\\'"é😀\u{10ffff}', 'é'.repeat(600_000)],
    select: { mysql: 'HEX(v)', postgresql: "encode(convert_to(v, 'UTF8'), 'hex')" },
    parse: (printed) => Buffer.from(printed, 'hex').toString(),
  },
  bytes: {
    schema: schemas.bytes(optional),
    values: [Buffer.of(), Buffer.of(0), Buffer.from(Array.from({ length: 256 }, (_, byte) => byte))],
    select: { mysql: 'HEX(v)', postgresql: "encode(v, 'hex')" },
    parse: (printed) => Buffer.from(printed, 'hex'),
  },
  decimal: decimals(2, '0', '-0.01', `${'9'.repeat(63)}.99`, `-${'9'.repeat(63)}.99`),
  fine_decimal: decimals(30, '0', '1e-30', `-${'9'.repeat(35)}.${'9'.repeat(30)}`),
  coarse_decimal: decimals(-2, '0', '1200'),
  date: {
    schema: schemas.date(optional),
    values: instants(
      ...['1970-01-01', '0001-01-01', '1582-10-10', '9999-12-31'].map((day) => `${day}T00:00:00`),
    ),
    parse: (printed) => isoOf(`${printed}T00:00:00`),
  },
  time_millis: times('millis', '999'),
  time_micros: times('micros', '999999'),
  time_nanos: times('nanos', '999999'),
  timestamp_millis: timestamps('millis', '999'),
  timestamp_micros: timestamps('micros', '999999'),
  timestamp_nanos: timestamps('nanos', '999999'),
}

/** What the column that the sink creates cannot hold. Some depend on the database. */
const BEYOND = [
  ['timestamp_millis', new Timestamp((2n ** 63n - 1n) * 1_000_000n)],
  ['timestamp_millis', new Timestamp(-(2n ** 63n) * 1_000_000n)],
  ['timestamp_nanos', new Timestamp(2n ** 63n - 1n)],
  ['time_nanos', new Timestamp(86_399_999_999_999n)],
  ['date', new Timestamp(2n ** 31n * -86_400_000_000_000n)],
  ['date', new Timestamp((2n ** 31n - 1n) * 86_400_000_000_000n)],
  ['string', 'a\0b', 'postgresql'],
  ['decimal', Decimal.from('1e63').withScale(2), 'mysql'],
  ...['float32', 'float64'].flatMap((name) =>
    [NaN, Infinity, -Infinity].map((value) => [name, value, 'mysql']),
  ),
]

export function valueCases(server, dialect: 'mysql' | 'postgresql') {
  const sink = (options?) => testSink(jdbcSink, { ...server().config, 'auto.create': 'true' }, options)
  const recordsOf = (topic, schema, values) => {
    const valueSchema = struct({ id: schemas.int32(), v: schema })
    return values.map((v, id) => ({ topic, valueSchema, value: { id, v } }))
  }
  const readBack = async (table, { select = {}, parse }) => {
    const rows = await server().print(`SELECT ${select[dialect] ?? 'v'} FROM ${table} ORDER BY id`)
    return rows.map(([printed]) => (printed === 'NULL' ? null : parse(printed)))
  }

  it.each(Object.keys(TYPES))('stores null, zero and the extremes of %s', async (name) => {
    const values = [null, ...TYPES[name].values]
    await using writer = await sink()
    await writer.put(recordsOf(`of_${name}`, TYPES[name].schema, values))
    expect(writer.halts).toEqual([])
    expect(await readBack(`of_${name}`, TYPES[name])).toEqual(values)
  })

  it('stores or refuses, and never alters, what only one database or neither can hold', async () => {
    for (const [index, [name, value, refusing = dialect]] of BEYOND.entries()) {
      await using writer = await sink()
      await writer.put(recordsOf(`beyond${index}`, TYPES[name].schema, [value]))
      const stored = await readBack(`beyond${index}`, TYPES[name])
      expect([name, stored, writer.halts.length]).toEqual(
        refusing === dialect ? [name, [], 1] : [name, [value], 0],
      )
    }
  })

  it('stores arrays in PostgreSQL only, and refuses maps and structs', async () => {
    const texts = ['', 'NULL', ' ,{}"\\', null]
    const nested = {
      texts: [schemas.array(schemas.string(optional), optional), [null, [], texts]],
      maps: [schemas.map(schemas.string(), schemas.string()), [new Map()]],
      structs: [struct({}), [{}]],
    }
    await using writer = await sink()
    await writer.put(
      Object.entries(nested).flatMap(([topic, [schema, values]]) => recordsOf(topic, schema, values)),
    )
    const halted = writer.halts.map(({ record }) => record.original.topic)
    if (dialect === 'mysql') return expect(halted).toEqual(['texts', 'maps', 'structs'])

    expect(halted).toEqual(['maps', 'structs'])
    expect(await readBack('texts', { select: { postgresql: 'to_json(v)' }, parse: JSON.parse })).toEqual(
      nested.texts[1],
    )
  })
}
