/** What the DSL adds to Kafka Streams' semantics, and its errors. java-results.test.ts compares the shared operators with Java's. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import {
  defineTopic,
  RecordError,
  StreamsBuilder,
  serializers,
  stores,
  TestDriver,
  windowedSerializer,
  windows,
} from '../../src/streams/index.ts'

const topic = (name: string) => defineTopic(name, { key: serializers.string, value: serializers.json() })
const [a, b, out] = [topic('a'), topic('b'), topic('out')]

/** `build` receives the builder and returns the stream to write to `out`. */
function driverOf(build, options = {}) {
  const builder = new StreamsBuilder()
  build(builder).to(out)
  const driver = new TestDriver(builder.build(), options)
  const read = () => driver.read(out).map(({ key, value, timestampMs }) => `${key}=${value}@${timestampMs}`)
  const pipe = (to, key, value, timestampMs = 0) => {
    driver.pipe(to, { key, value, timestampMs })
    return read()
  }
  return { driver, pipe, read }
}

const byWindow = (table) =>
  table.toStream().selectKey(({ key, startMs, endMs }) => `${key}[${startMs},${endMs}]`)

describe('windows', () => {
  it('take records until their grace has passed, and count the late ones', () => {
    const { driver, pipe } = driverOf((builder) =>
      byWindow(
        builder
          .stream(a)
          .groupByKey()
          .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 5 }))
          .count(),
      ),
    )
    pipe(a, 'other', 1, 14)
    expect(pipe(a, 'k', null, 3)).toEqual(['k[0,10]=1@3'])
    pipe(a, 'other', 1, 15)
    expect([pipe(a, 'k', 1, 3), pipe(a, null, 1, 20), driver.counts.dropped]).toMatchObject([
      [],
      [],
      { late: 1, 'null-key': 1 },
    ])
  })

  it('close when stream time advances without records, and stay closed', () => {
    const { driver, pipe, read } = driverOf((builder) =>
      byWindow(
        builder
          .stream(a)
          .groupByKey()
          .windowedBy(windows.session({ gapMs: 10, graceMs: 0 }))
          .count()
          .suppress({ until: 'window-closes' }),
      ),
    )
    expect([0, 20, 10].flatMap((timeMs) => pipe(a, 'k', 1, timeMs))).toEqual(['k[0,0]=1@0'])
    driver.advanceStreamTime(11)
    expect(read()).toEqual(['k[10,20]=2@20'])
    expect(pipe(a, 'k', 1, 15)).toEqual([])
  })

  it("have Kafka Streams' key format", () => {
    const serializer = windowedSerializer(serializers.string, windows.session({ gapMs: 1 }))
    const bytes = serializer.serialize({ key: 'k', startMs: 1, endMs: 2 })
    expect(bytes.toString('hex')).toBe('6b00000000000000020000000000000001')
    expect(serializer.deserialize(bytes)).toEqual({ key: 'k', startMs: 1, endMs: 2 })
  })
})

it('subtracts the value that was last emitted, after suppress and from an aggregate that is modified in place', () => {
  const { pipe } = driverOf((builder) =>
    builder
      .stream(a)
      .groupByKey()
      .aggregate(
        () => ({ sum: 0 }),
        (_key, value, total) => Object.assign(total, { sum: total.sum + value }),
      )
      .suppress({ forMs: 10 })
      .groupBy((_key, { sum }) => ['all', sum])
      .reduce(
        (total, sum) => total + sum,
        (total, sum) => total - sum,
      )
      .toStream(),
  )
  expect([0, 5, 10, 11, 15, 21].flatMap((timeMs) => pipe(a, 'k', 1, timeMs))).toEqual([
    'all=3@10',
    'all=6@21',
  ])
})

it('forgets a row after its TTL', () => {
  const { pipe } = driverOf((builder) => builder.stream(a).groupByKey().count({ ttlMs: 100 }).toStream())
  expect([0, 99, 199].flatMap((timeMs) => pipe(a, 'k', 1, timeMs))).toEqual(['k=1@0', 'k=2@99', 'k=1@199'])
})

it('drops duplicates within the interval', () => {
  const { driver, pipe } = driverOf((builder) =>
    builder.stream(a).deduplicate({ id: (_key, value) => value, withinMs: 10 }),
  )
  const sent = [
    ['k', 1, 0],
    ['k', 1, 10],
    ['j', 1, 10],
    ['k', 2, 10],
    ['k', 1, 11],
    ['k', 1, 2],
  ]
  expect(sent.flatMap((record) => pipe(a, ...record))).toEqual(['k=1@0', 'j=1@10', 'k=2@10', 'k=1@11'])
  expect(driver.counts.dropped.duplicate).toBe(2)
})

it('emits an unmatched record at once if asked to', () => {
  const { pipe } = driverOf((builder) =>
    builder
      .stream(a)
      .leftJoin(builder.stream(b), (x, y) => `${x}${y}`, { withinMs: 5, emitUnmatched: 'at-once' }),
  )
  expect([pipe(a, 'k', 'x', 0), pipe(b, 'k', 'y', 1)]).toEqual([['k=xnull@0'], ['k=xy@1']])
})

it('runs a processor with a store and both kinds of punctuation', () => {
  const totals = stores.keyValue('totals')
  const { driver, pipe, read } = driverOf((builder) =>
    builder.stream(a).process(
      (context) => {
        const store = context.store(totals)
        context.schedule(10, 'stream-time', () =>
          [...store.range()].map(({ key, value }) => context.forward({ key, value })),
        )
        const timer = context.schedule(1_000, 'wall-clock', () => {
          context.forward({ key: 'tick', value: context.streamTimeMs })
          timer.cancel()
        })
        return { process: ({ key, value }) => store.put(key, (store.get(key) ?? 0) + value) }
      },
      { stores: [totals] },
    ),
  )
  expect([1, 9, 35, 39, 40].flatMap((timeMs) => pipe(a, 'k', 1, timeMs))).toEqual([
    'k=1@1',
    'k=3@35',
    'k=5@40',
  ])
  for (const ms of [999, 1, 5_000]) driver.advanceWallClock(ms)
  expect([read(), driver.store(totals).get('k')]).toEqual([['tick=40@1000'], 5])
})

it('runs asynchronous calls concurrently, never two for a key, and keeps the order of their results', async () => {
  const running = new Set()
  let mostRunning = 0
  const call = async (value, key) => {
    expect(running.has(key)).toBe(false)
    mostRunning = Math.max(mostRunning, running.add(key).size)
    for (let turn = 0; turn < value % 3; turn++) await nextTurn()
    running.delete(key)
    return value
  }
  const values = Array.from({ length: 30 }, (_, index) => index)
  const { driver } = driverOf((builder) =>
    builder
      .stream(a)
      .flatMap(() => values.map((value) => [`k${value % 7}`, value]))
      .mapValuesAsync(call, { concurrency: 4 }),
  )
  await driver.pipeAsync(a, { value: 0 })
  expect([driver.read(out).map(({ value }) => value), mostRunning]).toEqual([values, 4])
})

it('takes asynchronous serializers for topics, and asks for pipeAsync', async () => {
  const json = serializers.json()
  const slow = {
    serialize: async (value) => json.serialize(value),
    deserialize: async (bytes) => json.deserialize(bytes),
  }
  const [input, output] = ['in', 'out'].map((name) => defineTopic(name, { key: slow, value: slow }))
  const builder = new StreamsBuilder()
  builder
    .table(input)
    .groupBy((_key, value) => [value % 2, value], { value: slow })
    .count()
    .toStream()
    .to(output)
  const driver = new TestDriver(builder.build())
  await driver.pipeAsync(input, { key: 'k', value: 1 }, { key: 'k', value: 2 })
  expect((await driver.readAsync(output)).map(({ key, value }) => `${key}=${value}`)).toEqual([
    '1=1',
    '1=0',
    '0=1',
  ])
  expect(() => driver.pipe(input, { value: 1 })).toThrow('Use pipeAsync')
})

describe('a record that fails', () => {
  const build = (builder) =>
    builder.stream(a).mapValues((value) => (value === 'bad' ? expect.unreachable('boom') : value))
  const rawA = defineTopic('a', { key: serializers.string, value: serializers.string })

  it('stops the application with its position', () => {
    const { driver, pipe } = driverOf(build)
    pipe(a, 'k', 1)
    expect(() => pipe(a, 'k', 'bad')).toThrow(/^Failed to process the record at offset 1 of a-0: .*boom/)
    expect(() => driver.pipe(rawA, { value: '{' })).toThrow(RecordError)
    expect(() => pipe(a, 'k', 1, -1)).toThrow(
      'Failed to decode the record at offset 3 of a-0: a timestamp must be',
    )
  })

  it('is skipped or sent to a dead letter topic', () => {
    const { driver, read } = driverOf(build, {
      onError: ({ stage }) => (stage === 'decode' ? { deadLetter: 'dead' } : 'skip'),
    })
    driver.pipe(rawA, { key: 'k', value: '{' }, { value: '"bad"' }, { key: 'k', value: '1' })
    const [dead] = driver.read({ ...rawA, name: 'dead' })
    expect([read(), driver.counts.failed, dead.value]).toEqual([['k=1@0'], 2, '{'])
    expect(dead.headers.map(({ key, value }) => `${key}=${value}`)).toContain('sluice.source.offset=0')
  })

  it('is not skipped if the cause is an outage', () => {
    const outage = () => {
      throw Object.assign(new Error('registry down'), { retriable: true })
    }
    expect(() =>
      driverOf((builder) => builder.stream(a).peek(outage), { onError: 'skip' }).pipe(a, 'k', 1),
    ).toThrow('registry down')
  })

  it('includes one whose function returns a promise', () => {
    expect(() => driverOf((builder) => builder.stream(a).filter(async () => false)).pipe(a, 'k', 1)).toThrow(
      'use mapValuesAsync',
    )
  })
})

const numbered = defineTopic('numbered', { key: serializers.int32, value: serializers.json() })

it.each([
  [(builder) => builder.stream('a'), 'Expected a topic from defineTopic'],
  [(builder) => [a, topic('a')].map((one) => builder.stream(one)), 'read twice'],
  [
    (builder) => [1, 2].map(() => builder.stream(a).groupByKey().count({ name: 'same' })),
    'Two different stores',
  ],
  [(builder) => builder.stream(a).groupByKey().count({ name: '../x' }), "A store's name must"],
  [(builder) => builder.table(a).suppress({ until: 'window-closes' }), 'needs a windowed aggregate'],
  [
    (builder) =>
      builder
        .stream(a)
        .groupByKey()
        .windowedBy(windows.session({ gapMs: 1 }))
        .aggregate(Number, Number),
    'needs a merge',
  ],
  [(builder) => builder.stream(a).join(new StreamsBuilder().table(b), Number), 'different builders'],
  [
    (builder) => builder.table(numbered).join(builder.stream(a).groupBy(Number).count(), Number),
    'different key serializers',
  ],
  [
    () => windows.hopping({ sizeMs: 86_400_000, advanceMs: 1 }),
    'advanceMs must be an integer of at least 8640',
  ],
  [() => windows.tumbling({ sizeMs: '1m' }), 'sizeMs must be an integer'],
  [(builder) => builder.build(), 'no stream'],
])('refuses an invalid topology (case %#)', (build, message) => {
  expect(() => build(new StreamsBuilder())).toThrow(message)
})

it('describes a topology as text and as Mermaid', () => {
  const builder = new StreamsBuilder()
  builder.stream(a).repartition({ name: 'spread' }).groupByKey().count().toStream().to(out)
  const topology = builder.build()
  expect(topology.describe()).toContain(
    '  a-sink\n    writes spread-repartition (internal)\nSub-topology 1\n',
  )
  expect(topology.describe()).toContain('  a-count\n    store a-count-store: key-value\n    -> a-to-stream\n')
  expect(topology.toMermaid()).toMatch(
    /^flowchart TD\n {2}subgraph s0 .*n6\[\("a-count-store"\)\].*n3 -\.- n6/s,
  )
})
