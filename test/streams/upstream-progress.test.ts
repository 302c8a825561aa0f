/** What a reader concludes from the commits upstream, without a cluster. */
import { describe, expect, it } from 'vitest'
import { Blockers } from '../../src/streams/watermarks/blockers.ts'
import { Round } from '../../src/streams/watermarks/round.ts'
import { linkStages, shapesOf } from '../../src/streams/watermarks/stages.ts'
import { UpstreamProgress } from '../../src/streams/watermarks/upstream-progress.ts'
import { windows } from '../../src/streams/windows.ts'
import { clicks, names, topic, topologyOf } from './support.ts'

const NOW_MS = 1_000
const [a, b] = ['a', 'b'].map(topic)
const inWindows = (stream) =>
  stream
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 2 }))
    .count()
const finals = (stream) => inWindows(stream).suppress({ until: 'window-closes' }).toStream()
const through = (stream, name) => stream.repartition({ name })
const from = (builder, source, writtenBy, options = {}) => builder.stream(source, { writtenBy, ...options })

/**
 * `builds` has the applications by id, and the last stage with a watermark in `own` is followed. Each topic has two partitions and one
 * reader. A round has, by topic, each partition's end, committed offset, stream time, watermark and time, and the partitions that its task has written to.
 */
function follow(builds) {
  const applications = Object.entries(builds).map(([applicationId, build]) => ({
    applicationId,
    name: applicationId,
    shapes: shapesOf(topologyOf(build), { applicationId }, () => 2),
  }))
  const stage = linkStages(applications, undefined, () => 2)
    .get('own')
    .findLast(({ hasWatermark }) => hasWatermark)
  const topics = applications.flatMap(({ shapes }) =>
    shapes.flatMap(({ inputs }) => inputs.map((one) => one.topic)),
  )
  const roundOf = (facts, running = new Map()) => {
    const commits = new Map()
    const ends = new Map()
    for (const name of topics)
      for (const partition of [0, 1]) {
        const [
          end = 0,
          offset,
          streamTimeMs,
          watermarkMs = streamTimeMs,
          time = { at: [streamTimeMs, offset - 1] },
          written = 0b11n,
        ] = facts[name.replace(/^\w+-|-repartition$/g, '')]?.[partition] ?? []
        if (end !== null) ends.set(`${name}-${partition}`, end)
        if (offset !== undefined)
          commits.set(`${name}-${partition}`, {
            offset,
            streamTimeMs,
            watermarkMs,
            time: time ?? undefined,
            written,
          })
      }
    const byId = new Map(applications.map(({ applicationId }) => [applicationId, commits]))
    return new Round({ commits: byId, running: new Map([['own', running]]), ends, wallMs: NOW_MS })
  }
  const progress = new UpstreamProgress(stage)
  const next = (facts, lookupMs = -1, task = 0) => progress.onRound(roundOf(facts), lookupMs)(task)
  /** The watermark once a probe has had the time of these facts. */
  const settled = (facts) => [0, 1].map(() => next(facts)).at(-1).watermarks.windows
  return { stage, roundOf, next, settled }
}

const DONE = [5, 5, 100]
const direct = { own: (builder) => inWindows(through(builder.stream(clicks), 'a')) }
const copy = (builder) => builder.stream(clicks).to(a)
const joiningWriter = (builder) =>
  builder
    .stream(clicks)
    .join(builder.table(names), () => 1)
    .to(a)
const reader = (options?) => (builder) => finals(from(builder, a, 'first', options))

describe.each([
  ['a repartitioning', direct],
  ['another application', { first: copy, own: reader() }],
])('the watermark after %s', (_, builds) => {
  it.each([
    ['has caught up', [3, 3, 20], 100],
    ['is empty', [0], 100],
    ['has unread input', [4, 3, 20], 20],
    ['has not started', [1], -1],
    ['is offline', [null, 3, 20], 20],
    ['has unread input, and is at the time of the clock', [4, 3, NOW_MS], NOW_MS],
    [
      'has read only the future so far',
      [
        4,
        3,
        5_000,
        5_000,
        {
          ahead: [
            [5_000, 2],
            [5_000, 2],
          ],
          isAhead: true,
        },
      ],
      -1,
    ],
  ])('rises a round after it has seen a time, if another partition %s', (_, other, expected) => {
    const { next } = follow(builds)
    expect([0, 1].map(() => next({ clicks: [DONE, other] }).watermarks.windows)).toEqual([-1, expected])
  })

  it('passes a partition that has committed what it had at an earlier probe, and names the record of that probe', () => {
    const { next } = follow(builds)
    next({ clicks: [DONE, [3, 3, 20]] })
    expect(
      next({
        clicks: [
          [6, 6, 200],
          [4, 3, 20],
        ],
      }).watermarks.windows,
    ).toBe(20)
    expect(
      next({
        clicks: [
          [7, 7, 300],
          [5, 4, 21],
        ],
      }),
    ).toMatchObject({
      watermarks: { windows: 100 },
      cause: { topic: 'clicks', partition: 0, offset: 4, timestampMs: 100 },
    })
  })

  it('keeps the history of a table until a probe has had its time', () => {
    const { next } = follow(builds)
    expect([0, 1].map(() => next({ clicks: [DONE] }, 200).watermarks)).toEqual([
      { windows: -1, history: -1 },
      { windows: 100, history: 200 },
    ])
  })

  it('follows an input that is wholly in the future, until a record of the present takes that back', () => {
    const { next } = follow(builds)
    const ahead = [
      1,
      1,
      5_000,
      5_000,
      {
        ahead: [
          [5_000, 0],
          [5_000, 0],
        ],
        isAhead: true,
      },
    ]
    next({ clicks: [ahead] })
    expect(next({ clicks: [ahead] })).toMatchObject({
      watermarks: { windows: 5_000, history: -1 },
      isAhead: true,
    })
    expect([0, 1].map(() => next({ clicks: [ahead, DONE] }).watermarks.windows)).toEqual([-1, 100])
  })
})

describe('the watermark through a task in the middle', () => {
  const local = { own: (builder) => inWindows(through(through(builder.stream(clicks), 'a'), 'b')) }
  const chain = (middle) => ({
    first: copy,
    second: (builder) => middle(from(builder, a, 'first')).to(b),
    own: (builder) => finals(from(builder, b, 'second')),
  })
  const stateless = chain((stream) => stream)
  const windowed = chain((stream) => inWindows(stream).toStream())

  it.each([
    ['has caught up', local, [2, 2, 50, 40], 100],
    ['has unread input', local, [3, 2, 50, 40], 40],
    ['has unread input, in an application with a watermark', windowed, [3, 2, 50, 40], 40],
    ['has unread input, in an application without one', stateless, [3, 2, 50], -1],
    ['has caught up, in an application without one', stateless, [2, 2, 50], 100],
    ['has not emitted what is due', chain(finals), [2, 2, 50, 40], 28],
    ['has emitted what is due', chain(finals), [2, 2, 50, 100], 88],
    ['has emitted what an earlier release finds due', chain(finals), [2, 2, 50, 50, null], 88],
  ])('that %s', (_, builds, middle, expected) => {
    expect(follow(builds).settled({ clicks: [DONE], a: [DONE, middle] })).toBe(expected)
  })

  it('waits until it has read what the task before it has released, but not for later results', () => {
    const { next } = follow({
      first: copy,
      second: (builder) => through(finals(from(builder, a, 'first')), 'c').to(b),
      own: (builder) => finals(from(builder, b, 'second')),
    })
    const at = (timeMs, watermarkMs, c) => {
      const clicks = [[timeMs, timeMs, timeMs]]
      return next({ clicks, a: [0, 1].map(() => [1, 1, 1, watermarkMs]), c: [c] }).watermarks.windows
    }
    const steps = [at(100, 1, [0]), at(100, 1, [0]), at(200, 100, [3, 0, -1]), at(300, 100, [9, 3, 50])]
    expect(steps).toEqual([-1, -1, -1, 88])
  })
})

describe("a stage's time", () => {
  const timeOf = (builds, facts, running?) => {
    const { stage, roundOf } = follow(builds)
    return roundOf(facts, running).timeOf(stage)
  }
  const FACTS = { clicks: [DONE], names: [[1, 1, 900]], a: [[2, 2, 50]] }
  const restamping = (builder) =>
    builder
      .stream(clicks)
      .processValues(() => ({ process() {} }))
      .to(a)
  const lookingUp = (builder) =>
    finals(from(builder, a, 'first').join(builder.table(b, { writtenBy: 'second' }), () => 1))

  it.each([
    ['has the records that a writer has dropped', { first: copy, own: reader() }, 100],
    [
      'lags behind a writer that holds results',
      { first: (builder) => finals(builder.stream(clicks)).to(a), own: reader() },
      88,
    ],
    ["is not that of a writer's table", { first: joiningWriter, own: reader() }, 100],
    [
      'is not that of the writer of its table',
      { first: copy, second: (builder) => builder.stream(names).to(b), own: lookingUp },
      100,
    ],
    ['is its own after a processor', { first: restamping, own: reader() }, 50],
    ['is its own if it extracts timestamps', { first: copy, own: reader({ timestamp: () => 0 }) }, 50],
    [
      'is its own if a function chooses the topic',
      {
        first: (builder) => builder.stream(clicks).to({ topic: () => 'a', key: a.key, value: a.value }),
        own: reader(),
      },
      50,
    ],
  ])('%s', (_, builds, expected) => {
    expect(timeOf(builds, FACTS).timeMs).toBe(expected)
  })

  it('has the stream time of its running tasks, unless that is ahead of the clock', () => {
    const running = (streamTimeMs) => new Map([['own-a-repartition-1', { streamTimeMs, time: {} }]])
    expect([NOW_MS, NOW_MS + 1].map((ms) => timeOf(direct, FACTS, running(ms)).timeMs)).toEqual([NOW_MS, 100])
  })

  it('names the record where it has entered the pipeline', () => {
    const copied = { clicks: [[1, 1, 100]], a: [[0], [8, 8, 100]] }
    const causes = [
      timeOf({ first: copy, own: reader() }, copied),
      timeOf({ first: copy, own: reader() }, { ...copied, a: [[9, 9, 101]] }),
      timeOf(direct, { ...copied, a: [[9, 9, 101]] }),
      timeOf(direct, { clicks: [[1, 1, 100, 100, { at: [0, -1] }]] }),
    ].map(({ cause }) => cause && `${cause.topic} ${cause.offset}`)
    expect(causes).toEqual(['clicks 0', 'a 8', 'clicks 0', null])
  })
})

describe("a task's time", () => {
  const wrote = (timeMs, written) => [1, 1, timeMs, timeMs, undefined, written]
  const rekeying = (stream) => stream.selectKey(() => 'k')
  const chain = (first, second, last = (stream) => stream) => ({
    first: (builder) => first(builder.stream(clicks)).to(a),
    second: (builder) => second(from(builder, a, 'first')).to(b),
    own: (builder) => finals(last(from(builder, b, 'second'))),
  })
  const same = (stream) => stream

  it.each([
    ['keep their partitions', chain(same, same), [0b01n, 0b10n], [0b01n, 0b10n], [100, 20]],
    ['exchange them', chain(same, same), [0b10n, 0b01n], [0b01n, 0b10n], [20, 100]],
    ['spread one', chain(same, same), [0b01n, 0b10n], [0b11n, 0b10n], [100, 100]],
    ['have written nothing of one', chain(same, same), [0n, 0b10n], [0b01n, 0b10n], [1, 20]],
    ['change the key first', chain(rekeying, same), [0n, 0b10n], [0b01n, 0b10n], [100, 100]],
    ['change the key last', chain(same, rekeying), [0n, 0b10n], [0n, 0b10n], [100, 100]],
    ['come before a repartitioning', chain(same, same, rekeying), [0n, 0b10n], [0n, 0b10n], [100, 100]],
  ])('behind writers that %s', (_, builds, first, second, expected) => {
    const facts = {
      clicks: [wrote(100, first[0]), wrote(20, first[1])],
      a: second.map((mask) => wrote(1, mask)),
    }
    const { next } = follow(builds)
    next(facts)
    const tasks = [0, 1].map((task) => next(facts, -1, task))
    expect({
      windows: tasks.map(({ watermarks }) => watermarks.windows),
      shared: tasks.map(({ shared }) => shared.timeMs),
    }).toEqual({ windows: expected, shared: expected })
  })

  it('is all that is due in a writer that holds results', () => {
    const { stage, roundOf } = follow(chain(same, finals))
    const round = roundOf({ clicks: [wrote(100, 0b01n), wrote(20, 0b10n)], a: [wrote(1), wrote(1)] })
    const [second] = stage.inputs[0].writers
    expect([0, 1].map((partition) => round.dueMsOf(second, { topic: 'a', partition }))).toEqual([100, 20])
  })
})

it('finds nothing due in a task that holds no results, and no more than its own time in one that shares none', () => {
  const dueMsOf = (middle) => {
    const { stage, roundOf } = follow({
      first: copy,
      second: (builder) => middle(from(builder, a, 'first'), builder).to(b),
      own: (builder) => finals(from(builder, b, 'second')),
    })
    const [second] = stage.inputs[0].writers
    return roundOf({ clicks: [DONE], a: [[1, 1, 50, 1]] }).dueMsOf(second, { topic: 'a', partition: 0 })
  }
  const merging = (stream, builder) => finals(stream.merge(builder.stream(names)))
  expect([(stream) => stream, merging, finals].map(dueMsOf)).toEqual([-1, 50, 100])
})

describe('a stream', () => {
  it('goes on once its table has caught up with a probe, however old', () => {
    const { next } = follow({
      own(builder) {
        const table = through(through(builder.stream(names), 'a'), 'b').toTable({ asOf: 'exact' })
        through(builder.stream(clicks), 'c').join(table, () => 1)
      },
    })
    const first = next({ names: [[5, 0, 1]] })
    for (let end = 6; end < 30; end++)
      expect(next({ names: [[end, 4, 1]], a: [[4, 4, 1]] }).joinable).toBe(null)

    expect(next({ names: [[30, 5, 1]], a: [[5, 4, 1]] }).joinable).toBe(null)
    expect(next({ names: [[31, 5, 1]], a: [[9, 5, 1]] }).joinable).toBe(first.ends)
  })

  const joining = (builder) =>
    builder.stream(clicks).join(builder.table(a, { writtenBy: 'first', asOf: 'exact' }), () => 1)

  it('does not wait for itself if it feeds its own table', () => {
    const { next } = follow({
      first: (builder) => from(builder, b, 'own').to(a),
      own: (builder) => joining(builder).to(b),
    })
    const isJoinable = (b) => next({ clicks: [[9, 0, -1]], b: [b] }).joinable !== null
    expect([isJoinable([2, 1, 1]), isJoinable([2, 2, 1])]).toEqual([false, true])
  })

  it('goes on beside a table with a cycle that is never idle', () => {
    const { next } = follow({
      first: (builder) => from(builder, b, 'second').to(a),
      second: (builder) =>
        builder
          .stream(names)
          .merge(from(builder, topic('c'), 'third'))
          .to(b),
      third: (builder) => from(builder, a, 'first').to(topic('c')),
      own: joining,
    })
    const rounds = Array.from({ length: 8 }, (_, round) => {
      const lagging = [[round + 1, round, 1]]
      return next({ a: lagging, b: lagging, c: lagging, names: lagging })
    })
    // A record may pass each of the three topics, after the round in which it was read.
    expect(rounds.findIndex(({ joinable }) => joinable === rounds[0].ends)).toBe(4)
  })
})

it('finds what has held time back for long, the farthest first', () => {
  const { stage, roundOf } = follow({
    first: copy,
    second: (builder) => finals(from(builder, a, 'first')).to(b),
    own: (builder) => inWindows(from(builder, b, 'second')),
  })
  const blockers = new Blockers(stage)
  const at = (nowMs, offset, watermarkMs) =>
    blockers
      .onRound(roundOf({ clicks: [[9, offset, 100], [null]], a: [[1, 1, 1, watermarkMs], DONE] }), nowMs, 10)
      .map(({ stage, partition, kind }) => `${stage.application.name} ${partition.partition} ${kind}`)

  expect([at(0, 1, 1), at(9, 1, 1), at(10, 1, 1), at(11, 2, 1), at(21, 9, 2)]).toEqual([
    [],
    [],
    ['first 0 unread', 'first 1 no-end', 'second 0 held'],
    ['first 1 no-end', 'second 0 held'],
    ['first 1 no-end'],
  ])
})

it('tells a writer that reads its table first from one that has stopped', () => {
  const { stage, roundOf } = follow({ first: joiningWriter, own: reader() })
  const blockers = new Blockers(stage)
  const at = (nowMs, offset) =>
    blockers
      .onRound(roundOf({ clicks: [[9, 0, -1]], names: [[9, offset, 1]] }), nowMs, 10)
      .map(({ isBusy }) => isBusy)
  expect([at(0, 1), at(10, 9), at(20, 9)]).toEqual([[], [true], [false]])
})

it('does not wait for the held results of a stage that it feeds', () => {
  const { settled } = follow({
    first: (builder) => finals(from(builder, b, 'own').merge(builder.stream(clicks))).to(a),
    own: (builder) => finals(from(builder, a, 'first')).to(b),
  })
  expect(settled({ clicks: [[5, 5, 100, 1]], a: [[1, 1, 200, 1]] })).toBe(200)
})
