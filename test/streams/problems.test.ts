/** Tasks that halt or stall alone, and what the instance says about them, in virtual time. */
import { describe, expect, it } from 'vitest'
import { Streams, TestDriver, windows } from '../../src/streams/index.ts'
import { faultyRegistry, framed, OUTAGE, SETUP_FAULTS } from '../serde/faulty-registry.ts'
import { clicks, counting, names, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const TWO_PARTITIONS = [{ name: 'clicks', partitions: 2 }, 'names', 'out']
const at = (partition, key, value) => ({ partition, key, value })
const containing = (text) => expect.stringContaining(text)

describe.each(['exactly-once', 'at-least-once'])('%s, a halt', (processingGuarantee) => {
  it('stops one task before its record, without that record’s effects, until the cause has gone', async () => {
    const { world, start, send, received, until, committed } = await simulated(TWO_PARTITIONS)
    let isBroken = true
    const topology = topologyOf((builder) =>
      builder
        .stream(clicks)
        .groupByKey()
        .count({ name: 'counts' })
        .toStream()
        .peek((key, count) => isBroken && key === 'a' && count === 3 && JSON.parse('{'))
        .to(out),
    )
    const { streams, problems, eventsOf } = start(topology, { processingGuarantee, onError: 'halt' })
    await send(clicks, at(0, 'a', 1), at(1, 'b', 1))
    await until(() => streams.metrics().processed === 2)
    await send(clicks, ...Array(3).fill(at(0, 'a', 1)))
    await world.advance('20s')
    await send(clicks, at(0, 'a', 1), at(1, 'b', 1))
    await world.advance('6s')

    expect(problems()).toMatchObject([
      { kind: 'halted', task: '0_0', topic: 'clicks', partition: 0, offset: 2 },
    ])
    expect([(await committed()).offset, streams.metrics().lag]).toEqual([2, 3])
    expect([...new Set(received)].sort()).toEqual(['a=1', 'a=2', 'b=1', 'b=2'])
    expect(await world.settled(streams.query('counts').get('a', { partition: 'all' }))).toBe(2)

    isBroken = false
    await until(() => problems().length === 0, 61_000)
    await world.advance('1s')
    const delivered = processingGuarantee === 'exactly-once' ? received : [...new Set(received)]
    expect(delivered.toSorted()).toEqual(['a=1', 'a=2', 'a=3', 'a=4', 'a=5', 'b=1', 'b=2'])
    expect([eventsOf('problem').length, eventsOf('recovered')]).toEqual([
      1,
      [{ type: 'recovered', task: '0_0' }],
    ])
  })
})

it('takes back the outputs that a halting task has already sent in the transaction', async () => {
  const { world, start, send, received, until } = await simulated(TWO_PARTITIONS)
  const { streams, close } = start(counting(), { onError: 'halt', commitIntervalMs: 5_000 })
  await until(() => streams.metrics().commits > 0)
  await send(clicks, at(0, 'a', 1), at(1, 'b', 1))
  await until(() => streams.metrics().processed === 2)
  await send('clicks', at(0, 'a', '{'))
  await world.advance('20s')
  await close()
  expect(received.toSorted()).toEqual(['a=1', 'b=1'])
})

describe('a schema registry', () => {
  async function reading(fault, options, build = (builder, topic) => builder.stream(topic).to(out)) {
    const cluster = await simulated(ONE_PARTITION)
    const registry = Object.assign(faultyRegistry(cluster.world.client().world.clock), { fault })
    const topology = topologyOf((builder) => {
      build(builder, registry.topic('clicks'))
      builder.stream(names).to(out)
    })
    await cluster.send('clicks', at(0, 'a', framed(1)), at(0, 'bad', framed(1, 99)), at(0, 'c', framed(3)))
    return { ...cluster, registry, ...cluster.start(topology, { onError: 'skip', ...options }) }
  }

  it.each(SETUP_FAULTS)('that %s stops the instance, whatever the policy', async (_, fault) => {
    const { ended, streams } = await reading(fault, {})
    expect([await ended(), streams.metrics().failed]).toMatchObject([{ name: 'RecordError', offset: 0 }, 0])
  })

  it.each([
    ['refuses the login', () => SETUP_FAULTS[0][1], 'halted', 'Unauthorized'],
    ['is down', () => OUTAGE, 'stalled', 'HTTP 503'],
    ['is silent', (silence) => silence, 'stalled', 'waits for a deserializer of clicks-0'],
  ])('that %s holds up only its task, and costs no record', async (_, faultOf, kind, reason) => {
    const silence = Promise.withResolvers()
    const test = await reading(faultOf(silence.promise), { onTaskError: 'halt' })
    await test.send(names, { key: 'n', value: 1 })
    await test.world.advance('25s')
    expect([test.received, test.streams.metrics().lag]).toEqual([['n=1'], 3])
    expect(test.problems()).toMatchObject([{ kind, task: '0_0', message: containing(reason) }])

    test.registry.fault = null
    silence.resolve(null)
    await test.until(() => test.problems().length === 0 && test.received.length === 3, 61_000)
    expect(test.received).toEqual(['n=1', 'a=1', 'c=3'])
  })

  it('that is down for an output loses no result, and repeats none', async () => {
    const { world, start, send, until, read } = await simulated([...ONE_PARTITION, 'avro'])
    const registry = Object.assign(faultyRegistry(world.client().world.clock), { fault: OUTAGE })
    const topology = topologyOf((builder) =>
      builder
        .stream(clicks)
        .groupByKey()
        .count()
        .toStream()
        .to(registry.topic('avro', { id: 1 })),
    )
    const { problems } = start(topology, { onError: 'skip' })
    await send(clicks, at(0, 'a', 1), at(0, 'a', 1))
    await world.advance('10s')
    expect(problems()).toMatchObject([{ kind: 'stalled', offset: 0, message: containing('HTTP 503') }])
    registry.fault = null
    await until(() => problems().length === 0)
    expect((await read('avro')).map(({ value }) => value)).toEqual([framed(1), framed(2)])
  })

  it('that is down delays a global table, which says so', async () => {
    const test = await reading(OUTAGE, {}, (builder, topic) => builder.globalTable(topic, { name: 'g' }))
    await test.world.advance('25s')
    expect(test.problems()).toMatchObject([{ task: null, message: containing('HTTP 503') }])
    test.registry.fault = null
    const rows = await test.world.settled(test.streams.query('g').range())
    expect(rows.map(({ key }) => key)).toEqual(['a', 'c'])
  })
})

it("follows the policy for a user's own error, also for a refused connection", () => {
  const refused = Object.assign(new Error('down'), { code: 'ECONNREFUSED' })
  const failing = () => {
    throw refused
  }
  const driver = new TestDriver(
    topologyOf((builder) => builder.stream(clicks).peek(failing)),
    { onError: 'skip' },
  )
  driver.pipe(clicks, { value: 1 })
  expect(driver.counts.failed).toBe(1)
})

describe('a stall', () => {
  it.each([
    ['a full disk', 'Produce', { code: 'KAFKA_STORAGE_ERROR' }, 'disk failed or is full'],
    ['fetches that fail', 'Fetch', { code: 'UNKNOWN_SERVER_ERROR' }, 'waits for the records of clicks-0'],
    ['commits that are fenced', 'EndTxn', { code: 'PRODUCER_FENCED' }, 'after the error'],
  ])('by %s shows within 30 s, with its reason and the lag', async (_, api, fault, reason) => {
    const { world, start, send, received, until } = await simulated(ONE_PARTITION)
    const { streams, problems } = start(counting())
    await world.advance('40s')
    expect(problems()).toEqual([])

    const topic = { Produce: 'app-counts-changelog', Fetch: 'clicks' }[api]
    const failure = world.fail(api, { ...fault, ...(topic && { topic }) })
    await world.advance('1s')
    await send(clicks, { key: 'a', value: 1 })
    await world.advance('29s')
    expect(problems()).toMatchObject([{ kind: 'stalled', task: '0_0', message: containing(reason) }])
    expect(streams.metrics().lag).toBe(1)

    failure.end()
    await until(() => problems().length === 0 && received.length > 0)
    expect(received).toEqual(['a=1'])
  })

  it('by a cluster that is down shows without any input, and as a warning without onEvent', async () => {
    const { world, until } = await simulated(ONE_PARTITION)
    const warnings = []
    const client = world.client()
    client.world.warn = (message) => warnings.push(message)
    const streams = new Streams(counting(), { applicationId: 'app', client, storage: 'memory' })
    void streams.run()
    await until(() => streams.state === 'running')
    await world.kill(1)
    await world.advance('30s')
    expect(warnings[0]).toMatch(/^Application app: The instance makes no progress: it /)
    await world.restart(1)
    await until(() => streams.metrics().problems.length === 0)
  })
})

describe('an event time far in the future', () => {
  async function windowing(options) {
    const cluster = await simulated(ONE_PARTITION)
    const { nowMs } = cluster.world
    const topology = () =>
      topologyOf((builder) =>
        builder
          .stream(clicks, { timestamp: ({ value }) => value })
          .groupByKey()
          .windowedBy(windows.tumbling({ sizeMs: 1_000, graceMs: 0 }))
          .count({ name: 'counts' }),
      )
    await cluster.send(clicks, ...[nowMs, 2 * nowMs, nowMs].map((value) => ({ key: 'a', value })))
    const instance = cluster.start(topology(), options)
    await cluster.world.advance('2s')
    return { ...cluster, ...instance, topology }
  }

  it('is reported, and makes no record of the present late, also after a restart', async () => {
    const { world, streams, eventsOf, close, start, send, topology } = await windowing({})
    expect(eventsOf('warning')).toMatchObject([{ kind: 'future-timestamp', topic: 'clicks', offset: 1 }])
    expect(streams.metrics()).toMatchObject({ dropped: { late: 0 }, warnings: { 'future-timestamp': 1 } })
    await close()
    const second = start(topology())
    await send(clicks, { key: 'a', value: world.nowMs })
    await world.advance('2s')
    expect(second.warnings()).toEqual([containing('An earlier record has an event time in the future')])
    expect(second.streams.metrics()).toMatchObject({ processed: 1, dropped: { late: 0 } })
  })

  it('follows the policy past maxFutureMs, and makes no record late', async () => {
    const failures = []
    const onError = ({ offset, cause }) => failures.push([offset, cause.name]) && 'skip'
    const { streams, warnings } = await windowing({ maxFutureMs: 60_000, onError })
    expect([failures, streams.metrics().dropped.late, warnings()]).toEqual([
      [[1, 'FutureTimestampError']],
      0,
      ['1 record was dropped for a failure in decoding; the last is at offset 1 of clicks-0'],
    ])
  })
})
