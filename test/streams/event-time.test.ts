/** The parts that carry event time across a repartition topic, without a cluster. */
import { describe, expect, it } from 'vitest'
import { committedDrops, encodeCommitMetadata } from '../../src/streams/runtime/commit-metadata.ts'
import { InputQueue, nextQueue } from '../../src/streams/runtime/input-queues.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { BufferedStore } from '../../src/streams/state/buffered-store.ts'
import { HistoryStore } from '../../src/streams/state/history-store.ts'
import { stores } from '../../src/streams/state/store-definition.ts'
import { TimeQueue } from '../../src/streams/state/time-queue.ts'
import { describeDrops } from '../../src/streams/tasks/drops.ts'
import { needsWatermark } from '../../src/streams/topology/upstream.ts'
import { Pacer } from '../../src/streams/watermarks/pacer.ts'
import { NO_TIME } from '../../src/streams/watermarks/round.ts'
import { TaskWatermark } from '../../src/streams/watermarks/task-watermark.ts'
import { windows } from '../../src/streams/windows.ts'
import { clicks, out, topologyOf } from './support.ts'

const DAY_MS = 86_400_000
const metadataOf = (streamTimeMs, watermarkMs = streamTimeMs, drops = []) =>
  encodeCommitMetadata({ streamTimeMs, watermarkMs, drops, changelogs: {} })
const inWindows = (stream) =>
  stream
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }))
    .count()
const through = (stream, name) => stream.repartition({ name })

function bytesWith(watermarkMs: number) {
  const bytes = new BufferedStore(new MemoryBackend())
  bytes.setWatermark(watermarkMs)
  return bytes
}

describe('a store with a watermark', () => {
  it('keeps its windows until the watermark has passed them, however far apart they are', () => {
    const bytes = bytesWith(-1)
    const definition = stores.window('s', { sizeMs: 10, retentionMs: 10 })
    const store = definition.open(bytes, definition.codecs)
    const starts = () => Array.from(store.fetch('k'), ({ key }) => key.startMs)
    for (const startMs of [20_000 * DAY_MS, 0, 60_000, DAY_MS]) store.put('k', startMs, 1)
    expect(starts()).toEqual([0, 60_000, DAY_MS, 20_000 * DAY_MS])

    bytes.setWatermark(DAY_MS + 9)
    expect(starts()).toEqual([DAY_MS, 20_000 * DAY_MS])
    bytes.setWatermark(Number.POSITIVE_INFINITY)
    expect(starts()).toEqual([20_000 * DAY_MS])
  })

  it('finds a long session that ends ahead of it', () => {
    const definition = stores.session('s', { retentionMs: 10 })
    const store = definition.open(bytesWith(5), definition.codecs)
    for (const [startMs, endMs] of [
      [100, DAY_MS],
      [3 * DAY_MS, 3 * DAY_MS],
    ])
      store.put({ key: 'k', startMs, endMs }, 1)
    const ends = (toMs) => Array.from(store.fetch('k', { fromMs: 90, toMs }), ({ key }) => key.endMs)
    expect([ends(99), ends(100), ends(3 * DAY_MS)]).toEqual([[], [DAY_MS], [DAY_MS, 3 * DAY_MS]])
  })

  it('releases a long queue in steps', () => {
    const queue = new TimeQueue(bytesWith(-1))
    for (let timeMs = 1; timeMs <= 6_000; timeMs++) queue.put(timeMs, 'id', '')
    expect([9_000, 5_011, 5_009].map((targetMs) => queue.stepTowards(targetMs, 10))).toEqual([
      5_010, 5_010, 5_009,
    ])
  })
})

describe("a table's history", () => {
  function history(asOf) {
    const bytes = bytesWith(-1)
    const store = new HistoryStore(bytes, stores.keyValue('s').codecs, () => 0, asOf)
    for (const [value, timestampMs] of [
      ['a', 10],
      ['b', 20],
      ['c', 20],
      [null, 30],
      ['d', 40],
    ])
      store.put('k', value, timestampMs)
    const rowsAt = (...times) => times.map((timeMs) => store.getAsOf('k', timeMs)?.value ?? null)
    return { bytes, store, rowsAt }
  }

  it.each([
    ['exact', null],
    ['or-first', 'a'],
  ])('has the row of each time, if it is %s', (asOf, before) => {
    expect(history(asOf).rowsAt(9, 10, 19, 20, 30, 39, 40)).toEqual([before, 'a', 'a', 'c', null, null, 'd'])
  })

  it('has a row that was deleted last', () => {
    const { store, rowsAt } = history('exact')
    store.put('k', null, 50)
    expect(rowsAt(49, 50)).toEqual(['d', null])
  })

  it('ends where the stream has passed it, and leaves only the rows', () => {
    const { bytes, store, rowsAt } = history('exact')
    bytes.setWatermark(20)
    expect(rowsAt(0)).toEqual(['c'])

    bytes.setWatermark(DAY_MS)
    store.put('k', 'e', DAY_MS)
    expect(bytes.pendingWrites().filter(([key]) => !key.startsWith('m'))).toHaveLength(1)
  })
})

it.each([
  ['a window after several tasks', (input) => inWindows(through(input, 'a')), 2, [false, true]],
  ['a window after one task', (input) => inWindows(through(input, 'a')), 1, [false, false]],
  [
    'a window two single tasks on',
    (input) => inWindows(through(through(input, 'a'), 'b')),
    1,
    [false, false, false],
  ],
  [
    'a join of two single tasks',
    (input) => inWindows(through(input, 'a').merge(through(input, 'b'))),
    1,
    [false, true],
  ],
  ['no window', (input) => through(input, 'a').groupByKey().count(), 2, [false, false]],
  ['a window two steps on', (input) => inWindows(through(through(input, 'a'), 'b')), 2, [false, true, true]],
  [
    'a window before the repartitioning',
    (input) => through(inWindows(input).toStream(), 'a').to(out),
    2,
    [false, false],
  ],
])('knows where a watermark is needed for %s', (_, build, taskCount, expected) => {
  const { subTopologies: all } = topologyOf((builder) => build(builder.stream(clicks)))
  expect(all.map((one) => needsWatermark(all, one, () => taskCount))).toEqual(expected)
})

describe("a task's watermark", () => {
  /** It has fetched all its records. */
  function queueOf(name: string, times: number[], isLookup = false) {
    const queue = new InputQueue({ ...clicks, name }, name, 0, undefined, isLookup)
    queue.add({
      records: times.map((timestampMs, offset) => ({ offset, timestampMs, key: null, value: null })),
    })
    queue.onProgress({ position: times.length, lag: 0 })
    return queue
  }
  const endsOf = (ends) => new Map(Object.entries(ends).map(([name, end]) => [`${name}-0`, end]))
  const progressOf = (ends, timeMs, joinable = null) => ({
    ends: endsOf(ends),
    watermarks: { windows: timeMs, history: timeMs },
    joinable: joinable && endsOf(joinable),
    shared: NO_TIME,
    isAhead: false,
    cause: { offset: timeMs },
  })
  const isFuture = (timeMs) => timeMs > 1_000
  const watermarkOf = (queues, watermarkMs, time = { hasPresent: true, isFuture }) =>
    new TaskWatermark(queues, new Set(['~a', '~t']), time, { watermarkMs })

  it('rises when the task has read what was written before, and not beyond its stream time', () => {
    const queue = queueOf('~a', [1, 2])
    const watermark = watermarkOf([queue], 5)
    for (const [ends, timeMs] of [
      [{}, 99],
      [{ '~a': 1 }, 20],
      [{ '~a': 2 }, 40],
    ])
      watermark.onProgress(progressOf(ends, timeMs))

    const steps = [0, 1, 2].map(() => {
      const step = { ...watermark.updateTargets(30), needsProgress: watermark.needsProgress(30) }
      queue.shift()
      return step
    })
    expect(steps).toEqual([
      { windows: 5, history: -1, needsProgress: true },
      { windows: 20, history: 20, needsProgress: true },
      { windows: 30, history: 40, needsProgress: false },
    ])
  })

  it('holds a stream until its table is ready, and the history until the stream has passed it', () => {
    const stream = queueOf('s', [1, 2])
    const table = queueOf('~t', [50], true)
    const watermark = watermarkOf([stream, table], -1)
    const next = () => {
      watermark.updateJoinable()
      const queue = watermark.nextQueue()
      queue?.shift()
      return queue?.topic ?? null
    }
    expect([next(), next(), watermark.needsProgress(-1)]).toEqual(['~t', null, true])

    for (const timeMs of [50, 2_000, 40]) watermark.onLookup(timeMs)
    watermark.onProgress(progressOf({ '~t': 1 }, 50, { s: 1 }))
    expect([next(), next(), watermark.updateTargets(1).history]).toEqual(['s', null, 1])

    watermark.onProgress(progressOf({ '~t': 1 }, 50, { s: 2 }))
    expect([next(), watermark.needsProgress(1), watermark.updateTargets(2).history]).toEqual(['s', true, 50])
    expect(watermark.needsProgress(2)).toBe(false)
  })

  it('reaches a shared time, and remembers the record that has raised it', () => {
    const watermark = watermarkOf([queueOf('~a', [])], 5)
    const apply = (timeMs, offset) => {
      watermark.onProgress({ ...progressOf({ '~a': 0 }, timeMs), shared: { timeMs: 50 }, cause: { offset } })
      return [watermark.updateTargets(1).windows, watermark.advancedBy, watermark.needsProgress(1)]
    }
    expect([apply(20, 1), apply(20, 2), apply(50, 3)]).toEqual([
      [20, { offset: 1 }, true],
      [20, { offset: 1 }, true],
      [50, { offset: 3 }, false],
    ])
  })

  it.each([
    [false, 2_000],
    [true, 5],
  ])(
    'takes a time that is ahead of the clock unless it has read the present (%s)',
    (hasPresent, expected) => {
      const watermark = watermarkOf([queueOf('~a', [])], 5, { hasPresent, isFuture })
      const shared = { timeMs: 2_000, isAhead: true }
      watermark.onProgress({ ...progressOf({ '~a': 0 }, 2_000), shared, isAhead: true })
      expect([watermark.updateTargets(5).windows, watermark.needsProgress(5)]).toEqual([expected, false])
    },
  )

  it("keeps a table's history for an unread stream that has begun in the future", () => {
    const watermark = watermarkOf([queueOf('s', [1])], -1, { hasPresent: false, isFuture })
    watermark.onProgress(progressOf({}, 50))
    expect(watermark.updateTargets(2_000).history).toBe(-1)
  })

  it('takes a record from the future in the turn of the next one of the present', () => {
    const first = (...times) => nextQueue([queueOf('a', times), queueOf('b', [7])], isFuture).topic
    expect([first(2_000, 3_000, 5), first(2_000, 9), first(2_000)]).toEqual(['a', 'b', 'b'])
  })

  it("takes a table's row before a stream's record of the same time", () => {
    const [stream, table] = [queueOf('s', [7]), queueOf('t', [7], true)]
    expect([
      nextQueue([stream, table]),
      nextQueue([table, stream]),
      nextQueue([queueOf('t', [], true)]),
    ]).toEqual([table, table, null])
  })
})

it('paces a task behind an earlier one with unread input, for half a second at a time', () => {
  const taskOf = (id, streamTimeMs, hasUnread, subTopology = 'paced') => ({
    id,
    subTopology,
    queues: [{ hasUnread }],
    processor: { streamTimeMs, acceptsInput: true },
  })
  const tasks = [
    taskOf('idle', 1, false),
    taskOf('early', 2, true),
    taskOf('ahead', 3, true),
    taskOf('other', 4, true, 'free'),
  ]
  const pacer = new Pacer([['paced']])
  const waiting = (nowMs) =>
    tasks.filter((task) => !pacer.select(tasks, nowMs).includes(task)).map(({ id }) => id)

  expect(waiting(1_000)).toEqual(['ahead'])
  pacer.onTurn(tasks[1], 1_400)
  expect([waiting(1_499), waiting(1_500)]).toEqual([['ahead'], []])
})

it('adds up what the tasks have dropped, each once, with the last example', () => {
  const dropsOf = (partition, count, wallMs) => [
    { reason: 'late', count, topic: 'a', partition, offset: 7, timestampMs: 0, wallMs },
  ]
  const offsets = [dropsOf(0, 1_000, 2), dropsOf(0, 1_000, 2), dropsOf(1, 3, 1), []].map((drops) => ({
    metadata: metadataOf(0, 0, drops),
  }))
  expect(committedDrops([...offsets, {}]).map(describeDrops)).toEqual([
    '1,003 records were dropped for arriving after the grace period; the last is at offset 7 of a-0, with the event time 1970-01-01T00:00:00.000Z',
  ])
})
