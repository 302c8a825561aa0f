/** The JDBC sink on Debezium's change events, in real databases. */
import { expect, it } from 'vitest'
import { schemas, Timestamp, testSink } from '../../../src/services/connect/api/index.ts'
import { jdbcSink } from '../../../src/services/connect/connectors/jdbc/sink/connector.ts'
import { struct } from '../../services/connect/values.ts'

const PLACEHOLDER = '__debezium_unavailable_value'
const KEY = struct({ id: schemas.int32() })
const COPY = {
  'insert.mode': 'upsert',
  'pk.mode': 'record_key',
  'delete.enabled': 'true',
  'auto.create': 'true',
}

const named = (name, more = {}) => ({ name: `io.debezium.${name}`, optional: true, ...more })

/** Returns a function that makes the events of one table. */
function eventsOf(topic, columns) {
  const row = { ...struct({ id: schemas.int32(), ...columns }), optional: true }
  const envelope = struct({ before: row, after: row, op: schemas.string() })
  const valueSchema = { ...envelope, name: `${topic}.Envelope` }
  return (op, id, values = {}) => ({
    topic,
    key: { id },
    keySchema: KEY,
    valueSchema,
    value: { before: null, after: 'dt'.includes(op) ? null : { id, ...values }, op },
  })
}

export function changeEventCases(server, dialect) {
  const isPostgres = dialect === 'postgresql'
  const rows = async (text) => (await server().print(text)).map((row) => row.join('|'))
  const sink = (configs = {}, options?) =>
    testSink(jdbcSink, { ...server().config, ...COPY, ...configs }, options)

  it("applies Debezium's envelopes, and keeps a null that has a default", async () => {
    const event = eventsOf('dbz_rows', { name: schemas.string({ optional: true, defaultValue: 'none' }) })
    await using writer = await sink()
    await writer.put([
      ...[1, 2, 3].map((id) => event('r', id, { name: 'a' })),
      event('u', 1, { name: 'b' }),
      event('u', 3, { name: null }),
      event('d', 2),
    ])
    await writer.put([{ ...event('d', 2), value: null, valueSchema: null }, event('t', 0)])
    expect(await rows("SELECT id, COALESCE(name, 'null') FROM dbz_rows ORDER BY id")).toEqual([
      '1|b',
      '3|null',
    ])
    expect(writer.halts.map(({ error }) => error.message)).toEqual([expect.stringContaining('truncate')])
  })

  it("never writes Debezium's placeholder over a value", async () => {
    const bytes = Buffer.from(PLACEHOLDER)
    const arrays = { tags: schemas.array(schemas.string()), ids: schemas.array(schemas.int64()) }
    const columns = { n: schemas.int32(), body: schemas.string(), data: schemas.bytes() }
    const event = eventsOf('dbz_large', { ...columns, ...(isPostgres && arrays) })
    const real = { body: 'long', data: Buffer.from('abc'), tags: ['a'], ids: [1n] }
    const absent = { body: PLACEHOLDER, data: bytes, tags: [PLACEHOLDER], ids: [...bytes].map(BigInt) }
    const selectAll = () => rows('SELECT * FROM dbz_large')

    await using writer = await sink({}, { toleratesErrors: true })
    await writer.put([event('c', 1, { n: 7, ...real })])
    const [before] = await selectAll()
    await writer.put([event('u', 1, { n: 7, ...real }), event('u', 1, { n: 8, ...absent })])
    expect([await selectAll(), writer.warnings.size]).toEqual([[before.replace('|7|', '|8|')], 0])

    const headers = [{ key: '__debezium.oldkey', value: { id: 1 } }]
    await writer.put([event('u', 2, { n: 1, ...absent }), { ...event('c', 3, { n: 1, ...absent }), headers }])
    expect(await selectAll()).toHaveLength(1)
    expect([...writer.warnings.values()]).toEqual([
      expect.stringContaining('no row for the update at offset 3'),
    ])
    expect(writer.errors.map(({ error }) => error.message)).toEqual([expect.stringContaining('key changed')])
  })

  it("creates columns for Debezium's logical types", async () => {
    const decimal = struct({ scale: schemas.int32(), value: schemas.bytes() })
    const point = struct({ x: schemas.float64(), y: schemas.float64() })
    const event = eventsOf('dbz_types', {
      born: schemas.int32(named('time.Date', { defaultValue: 1 })),
      opens: schemas.int32(named('time.Time')),
      wall: schemas.int64(named('time.Timestamp', { defaultValue: 0n })),
      utc: schemas.string(named('time.ZonedTimestamp', { defaultValue: '1970-01-01T00:00:00Z' })),
      amount: { ...decimal, ...named('data.VariableScaleDecimal') },
      place: { ...point, ...named('data.geometry.Point') },
      span: schemas.int64(named('time.MicroDuration')),
      doc: schemas.string(named('data.Json')),
    })
    await using writer = await sink()
    await writer.put([
      event('c', 1, {
        born: 18_263,
        opens: 3_723_004,
        wall: 1_577_934_245_123n,
        utc: '2020-01-02T03:04:05.123456Z',
        amount: { scale: 2, value: Buffer.from('BNI=', 'base64') },
        place: { x: 1.5, y: -2 },
        span: 90_000_001n,
        doc: '{"n": 9007199254740993}',
      }),
    ])
    const [utc, place] = isPostgres ? ["utc AT TIME ZONE 'UTC'", 'place'] : ['utc', 'ST_AsText(place)']
    const own = isPostgres
      ? '12.34|(1.5,-2)|00:01:30.000001'
      : `12.34${'0'.repeat(28)}|POINT(1.5 -2)|90000001`
    expect(writer.halts).toEqual([])
    expect(
      await rows(`SELECT born, opens, wall, ${utc}, amount, ${place}, span, doc FROM dbz_types`),
    ).toEqual([
      `2020-01-02|01:02:03.004|2020-01-02 03:04:05.123|2020-01-02 03:04:05.123456|${own}|{"n": 9007199254740993}`,
    ])
  })

  it("writes Debezium's bits in their order", async () => {
    await server().sql('CREATE TABLE dbz_bits (id INT PRIMARY KEY, flags BIT(10))')
    const event = eventsOf('dbz_bits', {
      flags: schemas.bytes(named('data.Bits', { parameters: { length: '10' } })),
    })
    await using writer = await sink()
    await writer.put([event('c', 1, { flags: Buffer.from([2, 1]) })])
    expect(await rows("SELECT id FROM dbz_bits WHERE flags = b'0100000010'")).toEqual(['1'])
  })

  it("writes Debezium's infinity, or refuses it where there is none", async () => {
    const event = eventsOf('dbz_ends', { ends: schemas.timestamp('micros') })
    await using writer = await sink({}, { toleratesErrors: true })
    await writer.put([event('c', 1, { ends: new Timestamp((2n ** 63n - 1n) * 1000n) })])
    expect([await rows('SELECT ends FROM dbz_ends'), writer.errors.length]).toEqual(
      isPostgres ? [['infinity'], 0] : [[], 1],
    )
  })
}
