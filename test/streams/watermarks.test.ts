/** Event time across repartition topics, with instances on a simulated cluster. */
import { describe, expect, it } from 'vitest'
import { defineTopic, serializers, windows } from '../../src/streams/index.ts'
import { clicks, names, out, simulated, topologyOf } from './support.ts'

const TOPICS = [{ name: 'clicks', partitions: 2 }, { name: 'names', partitions: 2 }, 'out']
const CONFIGS = {
  'group.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
}

const at = (partition: number, ...times: number[]) =>
  times.map((timestampMs) => ({ key: 'k', value: timestampMs, partition, timestampMs }))
const times = (count: number, stepMs: number) => Array.from({ length: count }, (_, index) => index * stepMs)

/** Emits the count of each window of 10 ms when it closes. `inspect` sees each input, and `onResult` each count. */
const finalCounts = ({ inspect = () => {}, onResult = () => {} } = {}) =>
  topologyOf((builder) =>
    builder
      .stream(clicks)
      .peek((_key, value) => inspect(value))
      .groupBy(() => 'all')
      .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }))
      .count()
      .suppress({ until: 'window-closes' })
      .toStream()
      .peek(({ startMs }) => onResult(startMs))
      .selectKey(({ startMs }) => String(startMs))
      .to(out),
  )

describe('a window after a repartitioning', () => {
  it('counts a backlog whose partitions are read in the order of time', async () => {
    const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
    await send(clicks, ...at(0, ...times(1_000, 1)), ...at(1, ...times(101, 10)))
    const order = []
    const { streams } = start(finalCounts({ inspect: (timeMs) => order.push(timeMs) }))

    await until(() => received.length === 100)
    expect(received).toEqual(times(100, 10).map((startMs) => `${startMs}=11`))
    expect(streams.metrics().dropped.late).toBe(0)
    // The sparse partition waits after its first turn, which has taken it to 630.
    expect(order.indexOf(1_000)).toBeGreaterThan(order.indexOf(599))
  })

  it('stays open while a partition has unread input, also over a restart', async () => {
    const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
    await send(clicks, ...at(0, 1, 11, 21, 31), ...at(1, 2, 12, 13))
    const inspect = (timeMs) => {
      if (timeMs === 13) throw new Error('not yet')
    }
    const first = start(finalCounts({ inspect }), { onError: 'halt' })
    await until(() => received.length > 0)
    await world.advance('2s')
    expect(received).toEqual(['0=2'])
    expect(first.streams.metrics().tasks).toContainEqual(
      expect.objectContaining({ streamTimeMs: 31, watermarkMs: 12 }),
    )

    await first.close()
    start(finalCounts())
    await until(() => received.length === 3)
    expect(received).toEqual(['0=2', '10=3', '20=1'])
  })

  it('closes within a second beside an empty partition, and then reports a late record', async () => {
    const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
    const instance = start(finalCounts())
    await until(() => instance.streams.state === 'running')
    await send(clicks, ...at(0, 1, 11))
    await world.advance('1s')
    expect(received).toEqual(['0=1'])

    await send(clicks, ...at(0, 2))
    await until(() => instance.warnings().length > 0)
    expect(instance.eventsOf('warning')).toMatchObject([
      { kind: 'records-dropped', reason: 'late', count: 1 },
    ])
  })

  it('closes within a second with at-least-once too', async () => {
    const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
    start(finalCounts(), { processingGuarantee: 'at-least-once' })
    await send(clicks, ...at(0, 1, 11))
    await until(() => received.length === 1)
    // The instance has just committed, so the next commit is a whole interval away.
    await send(clicks, ...at(0, 21))
    await world.advance('700ms')
    expect(received).toEqual(['0=1', '10=1'])
  })

  it('closes by the clock with idleTimeoutMs', async () => {
    const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
    await send(clicks, ...at(0, 1), ...at(1, 2))
    start(finalCounts(), { idleTimeoutMs: 500 })
    await until(() => received.length > 0)
    expect(received).toEqual(['0=2'])
  })

  it.each([
    ['skip', ['0=1', '20=1']],
    ['halt', ['0=1', '10=1', '20=1']],
  ])('follows onError %s if its result fails', async (onError, expected) => {
    const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
    await send(clicks, ...at(0, 1, 11), ...at(1, 21, 31))
    let hasFailed = false
    const onResult = (startMs) => {
      if (startMs !== 10 || hasFailed) return
      hasFailed = true
      throw new Error('once')
    }
    const { problems } = start(finalCounts({ onResult }), { onError })
    await until(() => received.length === expected.length && problems().length === 0)
    expect(received).toEqual(expected)
  })

  it("says why it stays open if the group's offsets cannot be fetched", async () => {
    const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
    const { streams, problems } = start(finalCounts())
    await until(() => streams.state === 'running')
    world.fail('OffsetFetch', { code: 'GROUP_AUTHORIZATION_FAILED', times: 130 })
    await send(clicks, ...at(0, 1, 11))
    await until(() => problems().length > 0)
    expect([received, problems()[0].message]).toEqual([[], expect.stringContaining('so no window closes')])
    await until(() => received.length > 0 && problems().length === 0)
  })
})

describe('a window whose task gets no later record', () => {
  // The key `a` belongs in partition 0, and `d` in partition 1.
  const click = (value, timestampMs) => ({ key: 'k', value, partition: 0, timestampMs })
  const finalsOf = (grouped) =>
    grouped
      .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }))
      .count()
      .suppress({ until: 'window-closes' })
      .toStream()
  const counting = (next = (finals) => finals) =>
    topologyOf((builder) =>
      next(finalsOf(builder.stream(clicks).groupBy((_key, value) => value)))
        .selectKey(({ key, startMs }) => `${key}@${startMs}`)
        .to(out),
    )

  it('closes when a task of another instance has passed it, and is not late downstream', async () => {
    const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
    const topology = counting((finals) => finalsOf(finals.groupBy(() => 'all')))
    const instances = [start(topology), start(topology)]
    await send(clicks, click('a', 1), click('d', 2))
    await until(() =>
      instances.every(({ streams }) => streams.metrics().tasks.some(({ watermarkMs }) => watermarkMs > 0)),
    )

    await send(clicks, click('a', 11), click('a', 21))
    await until(() => received.length > 0)
    expect(received).toEqual(['all@0=2'])
  })

  it('stays open if the task also reads an input without a repartitioning', async () => {
    const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
    start(
      topologyOf((builder) => {
        const copied = builder.stream(names).repartition()
        finalsOf(builder.stream(clicks).merge(copied).groupByKey())
          .selectKey(({ key }) => key)
          .to(out)
      }),
    )
    const keyed = (key, ...timestamps) => timestamps.map((timestampMs) => ({ key, value: 1, timestampMs }))
    await send(clicks, ...keyed('a', 1, 11), ...keyed('d', 2))
    await until(() => received.length > 0)
    await world.advance('500ms')

    await send(clicks, ...keyed('d', 3, 12))
    await until(() => received.length === 2)
    expect(received).toEqual(['a=1', 'd=2'])
  })

  it('is not closed by a task that follows the clock, with idleTimeoutMs', async () => {
    const { world, start, send, until, received } = await simulated(TOPICS, CONFIGS)
    start(counting(), { idleTimeoutMs: 60_000 })
    await send(clicks, click('a', 1), click('d', 2), click('a', 11))
    await until(() => received.length > 0)
    await world.advance('500ms')

    await send(clicks, click('d', 3), click('d', 12))
    await until(() => received.length === 2)
    expect(received).toEqual(['a@0=1', 'd@0=2'])
  })
})

it('joins a stream with its own repartitioned copy, and emits what has no match', async () => {
  const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
  const record = (partition, key, value, timestampMs) => ({ partition, key, value, timestampMs })
  // The key `a` belongs in partition 0, and `d` in partition 1.
  await send(
    clicks,
    record(0, 'a', 'd', 10),
    record(0, 'a', 'a', 900),
    record(0, 'a', 'x', 2_000),
    record(1, 'd', 'x', 11),
  )
  const topology = topologyOf((builder) => {
    const stream = builder.stream(clicks)
    stream
      .leftJoin(
        stream.selectKey((_key, value) => value),
        (_own, other) => other ?? 'none',
        { withinMs: 5, graceMs: 0 },
      )
      .to(out)
  })
  start(topology)
  await until(() => received.length === 3)
  expect(received.toSorted()).toEqual(['a=a', 'a=none', 'd=d'])
})

describe('a key in another partition, of a topic that the application has read before it joined it', () => {
  const keys = Array.from({ length: 40 }, (_, index) => `k${index}`)
  const rows = (partition?) => keys.map((key) => ({ key, value: key, partition }))
  const rekeyed = (stream) => stream.selectKey((_key, value) => value)

  it.each([
    ['is reported if the other side is repartitioned', rekeyed, 0, 0, ['names']],
    ["is reported if the other side has Sluice's partitions", (stream) => stream, undefined, 0, ['names']],
    ['is accepted if the other side deviates too', (stream) => stream, 0, 0, []],
    ['is not suspected where there is none', rekeyed, 0, undefined, []],
  ])('%s', async (_, prepare, clickPartition, namePartition, topics) => {
    const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
    const before = start(topologyOf((builder) => builder.table(names)))
    await until(() => before.streams.state === 'running')
    await before.close()
    await send(names, ...rows(namePartition))
    await send(clicks, ...rows(clickPartition))
    const { eventsOf } = start(
      topologyOf((builder) =>
        prepare(builder.stream(clicks))
          .leftJoin(builder.table(names), () => 1)
          .to(out),
      ),
    )
    await until(() => received.length === keys.length)
    expect(eventsOf('warning')).toMatchObject(
      topics.map((topic) => ({
        kind: 'misplaced-key',
        topic,
        partition: 0,
        message: expect.stringContaining('repartition()'),
      })),
    )
  })
})

it('warns of dropped records ever more rarely, and a last time when it stops', async () => {
  const { world, start, send, until } = await simulated(TOPICS, CONFIGS)
  const { streams, eventsOf, close } = start(
    topologyOf((builder) => builder.table(clicks).toStream().to(out)),
  )
  await until(() => streams.state === 'running')
  for (let round = 0; round < 7; round++) {
    await send(clicks, { value: 1, partition: 1 })
    await world.advance('3s')
  }
  await close()
  expect(eventsOf('warning')).toMatchObject(
    [1, 4, 7].map((count) => ({
      reason: 'null-key',
      count,
      topic: 'clicks',
      partition: 1,
      offset: count - 1,
    })),
  )
})

it('warns of the records that a global table drops', async () => {
  const { start, send, until } = await simulated(TOPICS, CONFIGS)
  const raw = defineTopic('names', { key: serializers.string, value: serializers.string })
  await send(raw, { value: '1', partition: 0 }, { key: 'k', value: '{', partition: 0 })
  const topology = topologyOf((builder) =>
    builder
      .stream(clicks)
      .joinGlobal(
        builder.globalTable(names),
        (key) => key,
        () => 1,
      )
      .to(out),
  )
  const { eventsOf } = start(topology, { onError: 'skip' })
  await until(() => eventsOf('warning').length > 0)
  expect(eventsOf('warning')).toMatchObject([
    { reason: 'null-key', offset: 0 },
    { reason: 'undecodable', offset: 1 },
  ])
})
