/** What advances event time, how it passes between applications, and what an application says while it waits. In virtual time. */
import { describe, expect, it } from 'vitest'
import { TestDriver, windows } from '../../src/streams/index.ts'
import { clicks, names, ONE_PARTITION, out, simulated, topic, topologyOf } from './support.ts'

const middle = topic('middle')
const TOPICS = [...['clicks', 'names', 'middle'].map((name) => ({ name, partitions: 2 })), 'out']
const CONFIGS = {
  'group.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
}
const MINUTE_MS = 60_000

const at = (partition: number, value, ...times: number[]) =>
  times.map((timestampMs) => ({ key: `k${partition}`, value, partition, timestampMs }))
const errors = (stream) => stream.filter((_key, value) => value === 'error')
/** Writes the count of each window of 10 ms, by its start after `baseMs`. */
const count = (grouped, baseMs = 0) =>
  grouped
    .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }))
    .count()
    .suppress({ until: 'window-closes' })
    .toStream()
    .selectKey(({ startMs }) => String(startMs - baseMs))
    .to(out)
const countAll = (stream, baseMs?) =>
  count(
    stream.groupBy(() => 'all'),
    baseMs,
  )
const writer = (step = errors, input = clicks, options = {}) =>
  topologyOf((builder) => step(builder.stream(input, options)).to(middle))
const reader = (writtenBy, baseMs?) =>
  topologyOf((builder) => count(builder.stream(middle, { writtenBy }).groupByKey(), baseMs))

/** Each starts applications that count the errors of `clicks`, and returns the last. */
const LAYOUTS = [
  [
    'in its partition',
    (start, baseMs) =>
      start(topologyOf((builder) => count(errors(builder.stream(clicks)).groupByKey(), baseMs))),
  ],
  [
    'after a repartitioning',
    (start, baseMs) => start(topologyOf((builder) => countAll(errors(builder.stream(clicks)), baseMs))),
  ],
  [
    'in another application',
    (start, baseMs) => start(writer(), { applicationId: 'first' }) && start(reader('first', baseMs)),
  ],
]

describe.each(LAYOUTS)('a window %s', (layout, startAll) => {
  async function started() {
    const cluster = await simulated(TOPICS, CONFIGS)
    const baseMs = Math.floor(cluster.world.nowMs / MINUTE_MS - 1) * MINUTE_MS
    const send = async (value, ...times) => {
      await cluster.send(clicks, ...at(0, value, ...times.map((timeMs) => baseMs + timeMs)))
      await cluster.world.advance('1500ms')
    }
    const instance = startAll(cluster.start, baseMs)
    await cluster.until(() => instance.streams.state === 'running')
    return { ...cluster, ...instance, baseMs, send }
  }

  it('closes for a record that is filtered out, and names that record if another is late', async () => {
    const { send, received, eventsOf, until, baseMs } = await started()
    await send('error', 1, 2)
    await send('ok', 15)
    expect(received).toEqual(['0=2'])

    await send('error', 3)
    await until(() => eventsOf('warning').length > 0)
    const time = new Date(baseMs + 15).toJSON()
    expect(eventsOf('warning')).toMatchObject([
      {
        reason: 'late',
        message: expect.stringContaining(
          `advanced by the record at offset 2 of clicks-0, with the event time ${time}`,
        ),
      },
    ])
  })

  it.each([
    ['first', [], [0, 1]],
    ['among them', [1], [2]],
  ])('counts the present although a fast clock writes %s', async (_, before, after) => {
    const { send, received, streams } = await started()
    if (before.length > 0) await send('error', ...before)
    await send('error', 20 * MINUTE_MS, 20 * MINUTE_MS + 1)
    for (const timeMs of [...after, 11]) await send('error', timeMs)
    expect([received, streams.metrics().dropped.late]).toEqual([['0=2'], 0])
  })

  it('closes for a record from the future once the clock has passed that', async () => {
    const { send, received, world, baseMs } = await started()
    await send('error', 1)
    const aheadMs = world.nowMs - baseMs + 4_000
    await send('ok', aheadMs, 20 * MINUTE_MS)
    await world.advance('2s')
    expect(received).toEqual([])
    await world.advance('3s')
    expect(received).toEqual(['0=1'])
  })

  it('closes at once if the input is wholly in the future', async () => {
    const { send, received } = await started()
    await send('error', 20 * MINUTE_MS, 20 * MINUTE_MS + 1)
    await send('ok', 20 * MINUTE_MS + 10)
    expect(received).toEqual([`${20 * MINUTE_MS}=2`])
  })

  it('reports an open transaction that it waits for', async () => {
    const { send, received, world, client, until, problems, baseMs } = await started()
    const end = Promise.withResolvers()
    const producer = client.producer({ transactionalId: 'slow', transactionTimeoutMs: MINUTE_MS })
    await send('error', 1)
    const done = producer.transaction(async (transaction) => {
      await transaction.send(clicks, at(0, 'error', baseMs + 2))
      await end.promise
    })
    await world.advance('1s')
    await send('ok', 15)

    const name = layout === 'in its partition' ? 'an open transaction' : 'the open transaction "slow"'
    await until(() => problems().length > 0)
    expect(problems()).toMatchObject([
      {
        kind: 'stalled',
        message: expect.stringContaining(`${name} at offset 1 of clicks-0`),
      },
    ])
    end.resolve()
    await world.settled(done)
    await until(() => received.length > 0 && problems().length === 0)
    expect(received).toEqual(['0=2'])
  })
})

describe('the test driver', () => {
  it.each([
    ['in place', (stream) => count(errors(stream).groupByKey())],
    ['after a repartitioning', (stream) => countAll(errors(stream))],
  ])('closes a window %s for a record that is filtered out', (_, build) => {
    const driver = new TestDriver(topologyOf((builder) => build(builder.stream(clicks))))
    driver.pipe(clicks, ...at(0, 'error', 1, 2), ...at(0, 'ok', 10))
    expect(driver.read(out)).toMatchObject([{ key: '0', value: 2 }])
  })

  it("closes none for a table's row, or behind a processor that sets timestamps", () => {
    const shifting = (context) => ({ process: (record) => context.forward({ ...record, timestampMs: 1 }) })
    const topology = topologyOf((builder) => {
      const stream = builder.stream(clicks)
      count(
        stream
          .filter((_key, value) => value === 'old')
          .leftJoin(builder.table(names), () => 1)
          .groupByKey(),
      )
      count(builder.stream(middle).processValues(shifting).groupByKey())
    })
    const driver = new TestDriver(topology)
    driver.pipe(clicks, ...at(0, 'old', 1))
    for (const source of [names, middle]) driver.pipe(source, ...at(0, 1, 500, 600))
    expect([driver.read(out), driver.counts.dropped.late]).toEqual([[], 0])
  })

  it('emits an unmatched record for one that is filtered out', () => {
    const driver = new TestDriver(
      topologyOf((builder) =>
        errors(builder.stream(clicks))
          .leftJoin(builder.stream(names), () => 'none', { withinMs: 5, graceMs: 0 })
          .to(out),
      ),
    )
    driver.pipe(clicks, ...at(0, 'error', 1), ...at(0, 'ok', 7))
    expect(driver.read(out)).toMatchObject([{ value: 'none' }])
  })
})

it('closes a window after a single task at once, and also for a record that this task has dropped', async () => {
  const { start, send, until, received } = await simulated(ONE_PARTITION, CONFIGS)
  await send(clicks, ...at(0, 'error', 1, 11, 2), ...at(0, 'ok', 20))
  const { streams } = start(topologyOf((builder) => countAll(errors(builder.stream(clicks)))))
  await until(() => received.length === 2)
  expect([received, streams.metrics().dropped.late]).toEqual([['0=1', '10=1'], 1])
})

it('lets no time overtake the records in an asynchronous call', async () => {
  const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
  const gate = Promise.withResolvers()
  await send(clicks, ...at(0, 'error', 1, 2), ...at(0, 'ok', 15))
  const slow = (stream) => stream.mapValuesAsync((value) => gate.promise.then(() => value))
  const { streams } = start(topologyOf((builder) => count(slow(errors(builder.stream(clicks))).groupByKey())))
  await until(() => streams.metrics().processed === 3)
  await world.advance('200ms')
  gate.resolve()
  await until(() => received.length > 0)
  expect(received).toEqual(['0=2'])
})

describe('the reader of another application', () => {
  const messageOf = async ({ problems }, until) => {
    await until(() => problems().length > 0)
    return problems()
      .map(({ message }) => message)
      .join()
  }
  const rekeyed = (stream) => stream.selectKey(() => 'k0')

  it('waits for a writer that has never run, or has stopped, and names it', async () => {
    const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
    await send(middle, { key: 'k0', value: 'outside', timestampMs: 25 })
    await send(clicks, ...at(0, 1, 1, 11), ...at(1, 1, 2))
    const instance = start(reader('first'))
    expect(await messageOf(instance, until)).toBe(
      'Event time stands still: it waits for application first to start for the first time',
    )

    const first = start(writer(rekeyed), { applicationId: 'first' })
    await until(() => received.length === 2 && instance.problems().length === 0)
    await first.close()
    await send(clicks, ...at(1, 1, 26))
    await send(middle, { key: 'k0', value: 'outside', timestampMs: 35 })
    expect(await messageOf(instance, until)).toBe(
      'Event time stands still: it waits for application first to read clicks-1 from offset 1',
    )

    start(writer(rekeyed), { applicationId: 'first' })
    await until(() => received.length === 3 && instance.problems().length === 0)
    expect(received).toEqual(['0=2', '10=1', '20=2'])
  })

  it('waits for each of several writers, and for theirs', async () => {
    const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
    const feeder = topologyOf((builder) => builder.stream(topic('early')).to(names))
    await send(topic('early'), { key: 'k', value: 1, timestampMs: 0 })
    const root = start(feeder, { applicationId: 'root' })
    start(writer(rekeyed), { applicationId: 'first' })
    start(writer(rekeyed, names, { writtenBy: 'root' }), { applicationId: 'second' })
    const instance = start(reader(['first', 'second']))
    await until(() => instance.streams.metrics().processed === 1)

    await root.close()
    await send(topic('early'), { key: 'k', value: 1, timestampMs: 2 })
    await send(clicks, ...at(0, 1, 1, 11))
    await world.advance('2s')
    start(feeder, { applicationId: 'root' })
    await until(() => received.length > 0)
    expect(received).toEqual(['0=3'])
  })

  it('follows a writer of release 0.5.0, whose manifest has no stages', async () => {
    const { world, start, send, until, received, read } = await simulated(TOPICS, CONFIGS)
    const old = writer((stream) => rekeyed(stream).repartition())
    await send(clicks, ...at(0, 1, 1), ...at(1, 1, 2))
    const first = start(old, { applicationId: 'first' })
    await until(() => first.streams.metrics().processed === 4)
    await world.advance('1s')
    await first.close()
    const { stages: _, ...manifest } = JSON.parse((await read('first-topology')).at(-1).value)
    await send('first-topology', { key: 'manifest', value: JSON.stringify(manifest) })

    start(reader('first'))
    await send(middle, { key: 'k0', value: 'outside', timestampMs: 15 })
    await until(() => received.length === 1)
    await send(clicks, ...at(1, 1, 16))
    await send(middle, { key: 'k0', value: 'outside', timestampMs: 25 })
    await world.advance('2s')
    start(old, { applicationId: 'first' })
    await until(() => received.length === 2)
    expect(received).toEqual(['0=2', '10=2'])
  })

  it('waits for a partition that a writer has got since, and names one whose end it cannot list', async () => {
    const { world, start, send, until, admin, received } = await simulated(TOPICS, CONFIGS)
    await send(clicks, ...at(0, 1, 1))
    const first = start(writer(rekeyed), { applicationId: 'first' })
    const instance = start(reader('first'))
    await until(() => instance.streams.metrics().processed === 1)
    await first.close()
    await admin('createPartitions', [{ topic: 'clicks', count: 3 }])
    await world.advance('6s')
    await send(clicks, ...at(2, 1, 2))
    await send(middle, { key: 'k0', value: 'outside', timestampMs: 15 })
    await world.advance('2s')
    expect(received).toEqual([])

    await admin('deleteTopics', ['clicks'])
    await until(() => instance.problems().some(({ message }) => message.includes('cannot list')))
    expect(await messageOf(instance, until)).toContain('the end of clicks-0, an input of application first')
  })

  it('names a stopped writer although it holds no results, but no transaction of its own input', async () => {
    const { world, client, start, send, until } = await simulated(TOPICS, CONFIGS)
    const first = start(writer(rekeyed), { applicationId: 'first' })
    const updates = (builder) =>
      builder
        .stream(middle, { writtenBy: 'first' })
        .groupByKey()
        .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }))
        .count()
    const instance = start(topologyOf(updates))
    await until(() => first.streams.state === 'running' && instance.streams.state === 'running')
    await first.close()
    const producer = client.producer({ transactionalId: 'slow', transactionTimeoutMs: MINUTE_MS })
    const end = Promise.withResolvers()
    const done = producer.transaction((open) => open.send(middle, at(0, 1, 1)).then(() => end.promise))
    await world.advance('25s')
    expect(instance.problems()).toEqual([])

    await send(clicks, ...at(1, 1, 2))
    await world.advance('15s')
    expect(instance.problems()).toEqual([])
    expect(await messageOf(instance, until)).toContain('application first to read clicks-1 from offset 0')
    end.resolve()
    await world.settled(done)
  })

  it('refuses an invalid name', () => {
    expect(() => reader('no name')).toThrow('writtenBy must have 1 to 150 letters')
  })
})
