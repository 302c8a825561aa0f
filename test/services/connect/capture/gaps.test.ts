import { describe, expect, it } from 'vitest'
import { Ledger } from '../../../../src/services/connect/connectors/cdc/common/ledger.ts'
import { column, diverge, flat, listed, PATH, startCapture } from './support.ts'

const SIGNALS = { 'signal.enabled.channels': 'source,kafka' }
const TOPIC = { topics: ['p-signal'] }
const SNAPSHOT = { type: 'execute-snapshot', data: { 'data-collections': ['db.t'] } }

async function signal({ virtual, client }, value, key = 'p', topic = 'p-signal') {
  await virtual.run(() =>
    client.producer().send(topic, { key, value: value?.type ? JSON.stringify(value) : value }),
  )
  await virtual.pass(1_000)
}

const countReads = async (capture) => (await capture.events()).filter(({ value }) => value?.op === 'r').length

describe('a truncate', () => {
  async function truncate({ database, virtual }) {
    database.silently(() => [1, 2, 3, 4].map((id) => database.write('t', id)))
    database.log.push({ table: database.tables.get('t'), op: 't', before: null, after: null })
    database.write('t', 1, 'new', 'large')
    await virtual.pass(2_000)
  }

  it('has an event, and a repair then deletes exactly the older rows', async () => {
    await using capture = await startCapture()
    await truncate(capture)
    await capture.verify({ repair: true })
    const events = (await capture.events()).flatMap(({ key, value }) =>
      value ? `${value.op}${key?.id ?? ''}` : [],
    )
    expect(events.slice(4).sort()).toEqual(['c1', 'd2', 'd3', 'd4', 't'])
  })

  it('leaves a repair unproven if the records of old rows have expired', async () => {
    await using capture = await startCapture()
    await truncate(capture)
    await capture.virtual.run(() =>
      capture.client.admin.deleteRecords([{ topic: 'p.db.t', partition: 0, offset: 2 }]),
    )
    const { totals, notes } = await capture.verify({ repair: true })
    expect(totals.unproven).toBe(1)
    expect(notes[0]).toContain('cannot delete the oldest rows')
  })

  const COMPACTED = Object.fromEntries(
    Object.entries({ 'cleanup.policy': 'compact', partitions: 1, 'replication.factor': 1 }).map(
      ([name, value]) => [`topic.creation.default.${name}`, value],
    ),
  )
  const AFTER = { transforms: 'a', 'transforms.a.type': 'ExtractField$Value', 'transforms.a.field': 'after' }

  it.each([
    ['has no row to extract', flat('delete-to-tombstone')],
    ['into an empty record', AFTER],
    ['cannot go to a compacted topic', COMPACTED],
  ])('stops a tolerant capture until it is left out: %s', async (reason, config) => {
    await using capture = await startCapture({ ...config, 'errors.tolerance': 'all' })
    await truncate(capture)
    const [task] = (await capture.worker.status('c')).tasks
    expect(task).toMatchObject({ state: 'FAILED', trace: expect.stringContaining(reason) })
    await capture.configure({ 'skipped.operations': 't' })
    expect((await capture.events()).at(-1).key).toEqual({ id: 1 })
  })
})

describe('a gap', () => {
  it.each([
    ['rows', 0],
    ['deletes', 1],
  ])('in the %s outlasts a restart, and a snapshot leaves %i', async (kind, left) => {
    await using capture = await startCapture(SIGNALS, {}, TOPIC)
    capture.database.ledger.openGap(['db.t'], kind, 'it was replaced')
    capture.database.wake()
    await capture.virtual.pass(1_000)
    await capture.restart()
    const [warning] = await capture.warnings()
    expect(warning).toMatch(
      /^The events of db.t may be incomplete: it was replaced\. .*sluice connector verify c --repair$/,
    )
    expect(warning.includes('incremental snapshot')).toBe(kind === 'rows')

    await signal(capture, {
      ...SNAPSHOT,
      data: { ...SNAPSHOT.data, 'additional-conditions': [{ 'data-collection': 'db.t', filter: 'x' }] },
    })
    expect(await capture.warnings()).toHaveLength(1)
    await signal(capture, SNAPSHOT)
    expect(await capture.warnings()).toHaveLength(left)
  })

  it('is closed for good by a verification that leaves no difference', async () => {
    await using capture = await startCapture()
    capture.database.ledger.openGap(['db.t', 'db.dropped'], 'deletes', 'why')
    diverge(capture.database)
    expect((await capture.verify()).notes).toEqual([expect.stringContaining('db.dropped had a gap')])
    expect(await capture.warnings()).toHaveLength(2)
    await capture.verify({ repair: true, tables: ['db.t'] })
    expect(await capture.warnings()).toHaveLength(1)
    await capture.verify({ repair: true })
    await capture.restart()
    expect(await capture.warnings()).toEqual([])
  })

  it('is not closed by an event from before its cause, which a lagging stream sends late', async () => {
    await using capture = await startCapture({ 'incremental.snapshot.chunk.size': 50 })
    const { database, worker, virtual } = capture
    database.define('u')
    await worker.call(`POST ${PATH}`, { rowsPerSecond: 1 })
    await virtual.pass(2_000)

    database.log.push({ table: database.tables.get('u'), op: 'c', before: null, after: [1, 'a', 'b'] })
    database.ledger.openGap(['db.u'], 'deletes', 'a partition was dropped')
    expect(listed(await capture.awaitReport())).toEqual(['surplus {"id":1}'])
    expect(await capture.warnings()).toHaveLength(1)
  })

  it('stays if it opens again while the table is being read', async () => {
    await using capture = await startCapture(SIGNALS, {}, TOPIC)
    const { database } = capture
    database.onChunk = ({ after }) => after && database.ledger.openGap(['db.t'], 'rows', 'why')
    for (const read of [() => signal(capture, SNAPSHOT), () => signal(capture, SNAPSHOT), capture.verify]) {
      await read()
      expect(await capture.warnings()).toHaveLength(1)
    }
  })
})

describe('the ledger', () => {
  const context = { connectorName: 'c', setWarning() {} }

  it('is in the offset only while it has something, and reports changes', () => {
    const ledger = new Ledger(context, null)
    ledger.remember('a', null)
    expect([ledger.hasChanged, ledger.addTo({ n: 1, ledger: 'old' })]).toEqual([false, { n: 1 }])
    ledger.remember('a', '1')
    expect(ledger.hasChanged).toBe(true)
    const copy = new Ledger(context, ledger.addTo({}))
    copy.remember('a', '1')
    expect([ledger.hasChanged, copy.hasChanged, copy.recall('a'), copy.addTo({})]).toEqual([
      false,
      false,
      '1',
      ledger.addTo({}),
    ])
    copy.remember('a', null)
    expect(copy.addTo({})).toEqual({})
  })

  it('keeps the worse kind of gap, and never reuses an id', () => {
    const first = new Ledger(context, null)
    first.openGap(['a', 'b'], 'deletes', 'once')
    expect(first.addTo({}).ledger.match(/once/g)).toHaveLength(1)
    const ledger = new Ledger(context, first.addTo({}))
    ledger.openGap(['a'], 'rows', 'later')
    ledger.closeGap('a', ledger.gapIdOf('a'), 'rows')
    for (const table of 'ab') ledger.closeGap(table, first.gapIdOf(table), 'deletes')
    expect(ledger.tables).toEqual(['a'])
  })

  it.each(['{', 'null', '{"gaps":[{}]}'])('refuses the field %s', (ledger) => {
    expect(() => new Ledger(context, { ledger })).toThrow('malformed')
  })
})

describe("a change of the keys' bytes", () => {
  const SCHEMALESS = { 'key.converter.schemas.enable': false }
  const withKey =
    (...key) =>
    ({ database }) =>
      database.define('t', [column(...key), column('v'), column('body')], [key[0]])

  it.each([
    ['a new column', {}, ({ database }) => database.define('t', [column('id', 'int32'), column('w')]), 0],
    ['a restart', {}, ({ restart }) => restart(), 0],
    ['a wider key with its schema', {}, withKey('id', 'int64'), 1],
    ['a wider key without a schema', SCHEMALESS, withKey('id', 'int64'), 0],
    ['another type without a schema', SCHEMALESS, withKey('id', 'float64'), 1],
    ['a renamed key', { 'key.converter': 'StringConverter' }, withKey('number', 'int32'), 1],
    ['another converter', {}, ({ configure }) => configure(SCHEMALESS), 1],
  ])('after %s', async (_, config, change, count) => {
    await using capture = await startCapture(config)
    await change(capture)
    capture.database.write('t', 9, 'a', 'b')
    await capture.virtual.pass(1_000)
    await capture.restart()
    expect(await capture.warnings()).toEqual(Array(count).fill(expect.stringMatching(/db.t .* other bytes/)))
  })

  it.each([
    ['{"id":77}', 0],
    ['{"uid":77}', 1],
    ['Struct{id=77}', 1],
  ])('from the key %s of an earlier writer', async (key, count) => {
    const records = { 'p.db.t': [{ key: 'older', value: 'v' }, { key, value: 'v' }, 'without a key'] }
    await using capture = await startCapture(SCHEMALESS, {}, { records })
    expect(await capture.warnings()).toHaveLength(count)
  })

  it('is no concern of two tables with one topic, which have their own warning', async () => {
    await using capture = await startCapture()
    for (const name of ['订单', '客户']) {
      capture.database.define(name)
      capture.database.write(name, 1, 'a', 'b')
    }
    expect(await capture.warnings()).toEqual([
      expect.stringContaining('db.订单 and db.客户 share the topic p.db.__'),
    ])
  })
})

describe('signals through Kafka', () => {
  it('run once, and only for their own prefix', async () => {
    await using capture = await startCapture(SIGNALS, {}, TOPIC)
    await signal(capture, SNAPSHOT, 'other')
    await signal(capture, null)
    await signal(capture, SNAPSHOT)
    await capture.restart()
    expect([await countReads(capture), await capture.warnings()]).toEqual([4, []])
    await signal(capture, SNAPSHOT)
    expect(await countReads(capture)).toBe(8)
  })

  it('are off by default', async () => {
    await using capture = await startCapture({}, {}, TOPIC)
    await signal(capture, SNAPSHOT)
    expect(await countReads(capture)).toBe(0)
  })

  it('warn of a missing topic, and of a malformed record', async () => {
    await using capture = await startCapture({ ...SIGNALS, 'signal.kafka.topic': 's' })
    expect(await capture.warnings()).toEqual([expect.stringMatching(/from s .* does not exist/)])
    await signal(capture, '{', 'p', 's')
    await capture.virtual.pass(6_000)
    expect(await capture.warnings()).toEqual([expect.stringContaining('not JSON')])
  })

  it('stop a snapshot whose chunk is being read, without harm to the next', async () => {
    await using capture = await startCapture(SIGNALS, {}, TOPIC)
    const reading = Promise.withResolvers()
    capture.database.onChunk = ({ after }) => after && reading.promise
    for (const one of [SNAPSHOT, { type: 'stop-snapshot' }, SNAPSHOT]) await signal(capture, one)
    reading.resolve()
    await capture.virtual.pass(1_000)
    expect(await countReads(capture)).toBe(6)
  })
})

it.each([
  [{}, 'delete'],
  [{ 'topic.creation.default.cleanup.policy': 'compact' }, 'compact'],
])('with %j, the topic of a table has the cleanup policy %s', async (config, policy) => {
  await using capture = await startCapture(config)
  const [{ configs }] = await capture.virtual.run(
    capture.client.admin.describeConfigs([{ type: 'topic', name: 'p.db.t' }]),
  )
  expect([configs['cleanup.policy'].value, configs['retention.ms'].value]).toEqual([policy, '604800000'])
  expect(await capture.events()).toHaveLength(4)
})
