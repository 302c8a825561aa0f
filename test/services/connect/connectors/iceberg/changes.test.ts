/** With a change column, the table says which event of a row is the last, and follows its columns to other types. */
import { expect, it } from 'vitest'
import { Decimal, schemas, Timestamp } from '../../../../../src/services/connect/api/index.ts'
import { hashesOf } from '../../../../../src/services/connect/connectors/cdc/verify/row-image.ts'
import { descendantsOf } from '../../../../../src/services/connect/connectors/iceberg/format/metadata.ts'
import { declaredType } from '../../../../../src/services/connect/connectors/iceberg/rows/evolution.ts'
import { withFormerTypes } from '../../../../../src/services/connect/connectors/iceberg/rows/retyping.ts'
import { TABLE_DEFAULTS } from './documents.ts'
import { struct } from './extremes.ts'
import { FakeLake } from './fake-lake.ts'

const CONFIGS = { ...TABLE_DEFAULTS, 'iceberg.tables.change-column': '_change' }
const PLACEHOLDER = '__debezium_unavailable_value'
const INT = schemas.int32()
const TEXT = schemas.string()
const ZONED = { type: 'string', name: 'io.debezium.time.ZonedTimestamp' }
const LOCAL = { type: 'int64', name: 'io.debezium.time.Timestamp' }
const WIDE = schemas.decimal(30, { precision: 65 })
const AMOUNT = Decimal.from('150000000').withScale(30)

function envelopeOf(type) {
  const row = { ...struct({ id: INT, v: type }), optional: true }
  const source = struct({ lsn: schemas.int64(), file: TEXT, pos: schemas.int64() })
  return struct({ before: row, after: row, source, op: TEXT, ts_ms: schemas.int64() })
}

async function start(configs = {}) {
  const lake = new FakeLake()
  const startSink = () => lake.start({ ...CONFIGS, ...configs }, {}, [0, 1])
  const envelopes = new Map()
  let nowMs = 0
  const stage = {
    lake,
    sink: await startSink(),
    async restart() {
      stage.sink = await startSink()
    },
    /** Each in a commit of its own, and by default later than the one before. An `op` of null is a tombstone. */
    async send(op, v, { type = TEXT, source = {}, timeMs = nowMs + 1_000, ...options } = {}) {
      if (!envelopes.has(type)) envelopes.set(type, envelopeOf(type))
      const value = op && {
        [op === 'd' ? 'before' : 'after']: op === 't' ? null : { id: 1, v },
        source,
        op,
        ts_ms: BigInt(timeMs),
      }
      const key = op === 't' ? null : { id: 1 }
      lake.topic.send([value], {
        schema: op && envelopes.get(type),
        timestampMs: (nowMs += 1_000),
        ...options,
      })
      const { partition = 0 } = options
      lake.topic.partitions[partition].at(-1).key = 'decodedKey' in options ? options.decodedKey : key
      await stage.sink.commit()
    },
    async rows() {
      expect(stage.sink.halts).toEqual([])
      return (await lake.rows()).sort((a, b) => Number(a._kafka.timestamp - b._kafka.timestamp))
    },
    /** Exact, unlike the decimals that the rows are read with. */
    orders: () =>
      Object.values(
        Object.values(JSON.parse(lake.table.properties['sluice.positions']).topics)[0].orders,
      ).map(BigInt),
    types: () =>
      Object.fromEntries(
        descendantsOf(lake.table.schemas.at(-1)).flatMap(({ name, type }) =>
          /^after\..*v/.test(name) && typeof type === 'string' ? [[name.slice(6), type]] : [],
        ),
      ),
  }
  return stage
}

it('stores the key as text, the operation, and the columns that an update omits', async () => {
  const { send, rows, sink } = await start()
  await send('c', PLACEHOLDER)
  await send('u', PLACEHOLDER, { decodedKey: { id: '1' } })
  await send('u', btoa(PLACEHOLDER))
  await send('u', 'a', { decodedKey: { id: 1n, part: Decimal.from('2.50') } })
  await send(null, null, { decodedKey: 'plain' })
  await send('t')
  expect(
    (await rows()).map(({ _change: { key, op, unchanged } }) => [key ?? null, op, unchanged ?? null]),
  ).toEqual([
    ['["1"]', 'c', null],
    ['["1"]', 'u', ['v']],
    ['["1"]', 'u', ['v']],
    ['["1","2.50"]', 'u', null],
    ['["plain"]', 'd', null],
    [null, 't', null],
  ])
  expect([...sink.warnings]).toEqual([])
})

it('names the columns of the key, and orders a tombstone right after its predecessor', async () => {
  const { send, rows, orders } = await start()
  await send('d', 'a', { decodedKey: { tenant: 1, id: 1 }, timeMs: 2 })
  await send(null, null, { decodedKey: 'plain' })
  expect((await rows()).map(({ _change }) => _change.key_columns)).toEqual(['tenant,id', ''])
  expect(orders()).toEqual([2n * 10n ** 20n + 1n])
})

it('refuses a table whose rows lack the column', async () => {
  const { lake, send } = await start({ 'iceberg.tables.change-column': '' })
  await send('c', 'a')
  await expect(lake.start(CONFIGS)).rejects.toThrow('has rows without the column _change')
})

it('follows a column whose name changes its case, but not one of two such columns', async () => {
  const { lake, sink } = await start()
  let timeMs = 0n
  const send = async (...names) => {
    const after = struct(Object.fromEntries(names.map((name) => [name, TEXT])))
    const value = { after: Object.fromEntries(names.map((name) => [name, 'x'])), op: 'c', ts_ms: ++timeMs }
    await sink.commit([value], { schema: struct({ after, op: TEXT, ts_ms: schemas.int64() }) })
    return lake.table.schemas.at(-1).fields[0].type.fields.map(({ name }) => name)
  }
  await send('Email')
  expect(await send('email')).toEqual(['_former1_Email', 'email'])
  expect(await send('Email')).toEqual(['Email', '_former1_email'])
  expect(await send('Email', 'EMAIL')).toEqual(['Email', '_former1_email'])
  expect(sink.halts).toEqual([])
})

it.each([
  ['no key', (stage) => stage.send('c', 'a', { decodedKey: null })],
  ['no operation', ({ sink }) => sink.commit([{ a: 1 }], { key: Buffer.from('k') })],
])('warns of a record with %s', async (_, send) => {
  const stage = await start()
  await send(stage)
  expect(stage.sink.warnings.get('changes')).toContain('leaves them out')
})

it('orders a partition by its offsets when the clock goes back, also after a restart', async () => {
  const { send, restart, orders } = await start()
  await send('c', 'a', { timeMs: 5, source: { lsn: 7n } })
  await send('c', 'a', { partition: 1, timeMs: 1 })
  await restart()
  await send('u', 'b', { timeMs: 4 })
  await send('u', 'c', { timeMs: 5, source: { lsn: 8n } })
  expect(orders()).toEqual([5n * 10n ** 20n + 9n, 10n ** 20n])
})

it.each([
  [{ lsn: 2n ** 63n - 1n }, 2n ** 63n - 1n],
  [{ file: 'bin1.000012', pos: 4n }, 12n * 2n ** 32n + 4n],
  [{ file: '', pos: -1n }, 0n],
])('orders the events of one millisecond by their position %o', async (source, position) => {
  const { send, orders } = await start()
  await send('c', 'a', { timeMs: 1, source })
  expect(orders()).toEqual([10n ** 20n + position])
})

it.each([
  [INT, 1, TEXT, 'a', { _former1_v: 'int', v: 'string' }],
  [schemas.decimal(2, { precision: 9 }), 1, TEXT, 'a', { _former1_v: 'decimal(9, 2)', v: 'string' }],
  [
    schemas.decimal(2, { precision: 9 }),
    1,
    schemas.decimal(4, { precision: 9 }),
    2,
    { _former1_v: 'decimal(9, 2)', v: 'decimal(9, 4)' },
  ],
  [
    schemas.array(INT),
    [1],
    schemas.array(TEXT),
    ['a'],
    { '_former1_v.element': 'int', 'v.element': 'string' },
  ],
  [struct({ x: INT }), { x: 1 }, TEXT, 'a', { '_former1_v.x': 'int', v: 'string' }],
  [struct({ x: INT }), { x: 1 }, struct({ y: TEXT }), { y: 'a' }, { 'v.x': 'int', 'v.y': 'string' }],
  [INT, 1, schemas.int64(), 2n ** 40n, { v: 'long' }],
  [schemas.int64(), 2n ** 40n, INT, 1, { v: 'long' }],
])('follows a column to another type: %#', async (first, firstValue, second, secondValue, expected) => {
  const { send, types, rows } = await start()
  await send('c', firstValue, { type: first })
  await send('u', secondValue, { type: second })
  expect(types()).toEqual(expected)
  expect((await rows()).map(({ _overflow }) => _overflow ?? null)).toEqual([null, null])
})

it('stores a decimal of more than 38 digits as text', async () => {
  const { send, types, rows } = await start()
  await send('c', AMOUNT, { type: WIDE })
  const [{ after, _overflow = null }] = await rows()
  expect({ types: types(), value: after.v, _overflow }).toEqual({
    types: { v: 'string' },
    value: `150000000.${'0'.repeat(30)}`,
    _overflow: null,
  })
})

it.each([
  [LOCAL, 3n, 'timestamp'],
  [schemas.timestamp('micros'), new Timestamp(3_000_000n), 'timestamp'],
  [schemas.timestamp(), new Timestamp(3_000_000n), 'timestamp'],
  [ZONED, '1970-01-01T00:00:00.003Z', 'timestamptz'],
])('gives a time a zone only if its source has one: %j', async (type, value, expected) => {
  const { lake, send, restart, types, rows } = await start()
  await send('c', value, { type })
  await restart()
  await send('u', value, { type })
  expect(types()).toEqual({ v: expected })
  expect((await rows()).map(({ after }) => after.v)).toEqual([new Date(3), new Date(3)])
  const recordTime = descendantsOf(lake.table.schemas.at(-1)).find(({ name }) => name === '_kafka.timestamp')
  expect(recordTime.type).toBe('timestamptz')
})

it.each([
  ['timestamptz', ZONED, '1970-01-01T00:00:00Z', LOCAL, 3n],
  ['decimal(38, 30)', schemas.decimal(30, { precision: 38 }), 5, WIDE, Decimal.from(5)],
])('continues the %s column of a table from 0.4.0', async (stored, first, firstValue, type, value) => {
  const { lake, send, restart, types, rows } = await start()
  // This is the table that 0.4.0 created for `type`.
  await send('c', firstValue, { type: first })
  delete lake.table.properties['sluice.captured-types']
  await restart()
  await send('u', value, { type })
  expect({ types: types(), schemas: lake.table.schemas.length }).toEqual({ types: { v: stored }, schemas: 1 })
  expect((await rows())[1]._overflow ?? null).toBeNull()
})

it('starts a new column for exactly those changes of type after which a repair sends the rows again', () => {
  const primitives = [
    ...['int16', 'int32', 'int64', 'float32', 'float64', 'boolean', 'string', 'bytes', 'date', 'time'].map(
      (name) => schemas[name](),
    ),
    ...[ZONED, LOCAL, schemas.timestamp('micros'), { type: 'string', name: 'io.debezium.data.Json' }],
    ...[9, 38, 39].map((precision) => schemas.decimal(2, { precision })),
    schemas.decimal(4, { precision: 9 }),
  ]
  const all = [...primitives, ...primitives.map((one) => schemas.array(one))]
  const tableOf = (type) => declaredType(envelopeOf(type), true, 'event')
  const hashOf = (type) => hashesOf({ value: { v: 'alike' }, valueSchema: struct({ v: type }) }, ['v'])[0]
  const isMoved = (from, to) =>
    JSON.stringify(withFormerTypes(tableOf(from), tableOf(to), [])).includes('_former')
  const disagreements = all.flatMap((from) =>
    all.filter((to) => isMoved(from, to) !== (hashOf(from) !== hashOf(to))).map((to) => ({ from, to })),
  )
  expect(disagreements).toEqual([])
  expect(isMoved(TEXT, ZONED)).toBe(true)
})

it('returns to the field that a type had before', async () => {
  const { send, types, rows } = await start()
  await send('c', 1, { type: INT })
  await send('u', 'a')
  await send('u', true, { type: schemas.boolean() })
  await send('u', 2, { type: INT })
  expect(types()).toEqual({ v: 'int', _former2_v: 'string', _former1_v: 'boolean' })
  expect((await rows()).at(-1).after.v).toBe(2)
})

it('keeps the current type when an older event or a delete has another, also after a restart', async () => {
  const { send, restart, types, rows } = await start()
  const point = struct({ x: INT })
  await send('c', { x: 0 }, { type: point, timeMs: 1 })
  await send('c', 'a', { timeMs: 5 })
  await restart()
  await send('u', { x: 1 }, { type: point, partition: 1, timeMs: 4 })
  await send('u', 'b', { timeMs: 9 })
  await send('u', { x: 2 }, { type: point, partition: 1, timeMs: 8 })
  await send('d', { x: 2 }, { type: point, timeMs: 10 })
  expect(types().v).toBe('string')
  expect((await rows()).flatMap(({ _overflow }) => _overflow ?? [])).toEqual([
    '{"/after/v":{"x":1}}',
    '{"/after/v":{"x":2}}',
    '{"/before/v":{"x":2}}',
  ])

  await send('u', { x: 3 }, { type: point, timeMs: 11 })
  expect(types()).toEqual({ 'v.x': 'int', _former1_v: 'string' })
})

it.each([{ 'iceberg.tables.default-partition-by': 'after.v' }, { 'iceberg.tables.change-column': '' }])(
  'keeps a column with %j',
  async (configs) => {
    const { send, types, rows } = await start(configs)
    await send('c', 1, { type: INT })
    await send('u', 'a')
    expect([types(), (await rows())[1]._overflow]).toEqual([{ v: 'int' }, '{"/after/v":"a"}'])
  },
)

it.each([
  { 'iceberg.tables.overflow-column': '' },
  { 'iceberg.tables.change-column': '_KAFKA' },
  { 'iceberg.tables.change-column': '_overflow' },
])('refuses %j', (configs) => expect(start(configs)).rejects.toThrow('iceberg.tables.change-column'))
