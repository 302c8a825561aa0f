/** Processors, punctuations, failed records, the test driver, and invalid topologies. */
import { describe, expect, it } from 'vitest'
import {
  StateError,
  StreamsBuilder,
  serializers,
  stores,
  TestDriver,
  TopologyError,
  windows,
} from '../../src/streams/index.ts'
import { AsyncLane } from '../../src/streams/tasks/async-lane.ts'
import { Punctuations } from '../../src/streams/tasks/punctuations.ts'
import { a, b, counted, driverOf, numbered, pair, tumbling } from './driver.ts'
import { out, topic, topologyOf } from './support.ts'

describe('a processor', () => {
  const processing = (factory, options?, driverOptions?) =>
    driverOf((builder) => builder.stream(a).process(factory, options), driverOptions)

  it('knows its record, the stream time, and when it is closed', () => {
    const seen = []
    const { driver, pipe } = processing((context) => {
      seen.push([context.partition, context.streamTimeMs])
      context.schedule(100, 'stream-time', (timeMs) => seen.push([context.source, timeMs]))
      return {
        process: () => seen.push([context.source, context.streamTimeMs]),
        close: () => seen.push('closed'),
      }
    })
    pipe('a k x 5', 'a k x 3')
    for (const ms of [-1, 95]) driver.advanceStreamTime(ms)
    driver.close()
    const source = { topic: 'a', partition: 0 }
    expect(seen).toEqual([
      [0, -1],
      [{ ...source, offset: 0 }, 5],
      [null, 5],
      [{ ...source, offset: 1 }, 5],
      [null, 100],
      'closed',
    ])
  })

  it("stamps a store's rows with the record's time, and in a wall-clock punctuation with the stream time", () => {
    const definition = stores.keyValue('s')
    const factory = (context) => {
      const store = context.store(definition)
      let ticks = 0
      context.schedule(10, 'wall-clock', () => store.put(`tick${++ticks}`, 1))
      context.schedule(1_000, 'stream-time', () => store.put('stream', 1))
      return { process: ({ key }) => store.put(key, 1) }
    }
    const { driver, pipe } = processing(factory, { stores: [definition] }, { wallMs: 500 })
    for (const ms of [9, 1]) driver.advanceWallClock(ms)
    pipe('a j x 7', 'a k x 3')
    driver.advanceWallClock(10)
    expect(Array.from(driver.store('s').range(), ({ key, timestampMs }) => `${key}@${timestampMs}`)).toEqual([
      'j@7',
      'k@3',
      'stream@7',
      'tick1@0',
      'tick2@7',
    ])
  })

  it('forwards only during a record, and uses only its own stores', () => {
    let kept = null
    const { pipe } = processing(
      (context) => {
        kept = context
        return { process: ({ value }) => value === 'store' && context.store(stores.keyValue('other')) }
      },
      {},
      { onError: 'skip' },
    )
    pipe('a k x')
    expect(() => kept.forward({ key: 'k', value: 1 })).toThrow('forward works only while')
    expect(() => pipe('a k store')).toThrow('Store other is not among the stores')
    expect(() => kept.schedule(0, 'wall-clock', Number)).toThrow(
      'intervalMs must be an integer of at least 1',
    )
    expect(() => processing(() => ({ process: async () => {} })).pipe('a k x')).toThrow('returned a promise')
  })
})

describe('under the policy to skip', () => {
  const failing = (error) => () => {
    throw error
  }
  const skipping = (build) => driverOf(build, { onError: 'skip' })

  it('a record keeps the effects that it had before it failed', () => {
    const { driver, pipe } = skipping((builder) =>
      builder.stream(a).groupByKey().count({ name: 'n' }).toStream().peek(failing(null)),
    )
    expect([pipe('a k x'), driver.store('n').get('k'), driver.counts]).toMatchObject([
      [''],
      1,
      { processed: 1, failed: 1 },
    ])
  })

  it('failed state, a wrong topology and a failed punctuation still stop the application', () => {
    expect(() =>
      skipping((builder) => builder.stream(a).peek(failing(new StateError('disk')))).pipe('a k x'),
    ).toThrow(StateError)
    const slow = { serialize: async () => Buffer.alloc(0), deserialize: async () => 0 }
    expect(() =>
      skipping((builder) => builder.table(a, { name: 't', value: slow }).toStream()).pipe('a k x'),
    ).toThrow('The value serializer of store t is asynchronous')
    const punctuating = (context) =>
      context.schedule(1, 'stream-time', failing(new Error('punctuation'))) && { process() {} }
    expect(() => skipping((builder) => builder.stream(a).process(punctuating)).pipe('a k x')).toThrow(
      /^punctuation$/,
    )
  })

  it('an asynchronous failure is blamed on its own record, and the others keep their order', async () => {
    const json = serializers.json()
    const refusing = (bad) => async (value) =>
      String(value) === bad ? Promise.reject(new Error(bad)) : value
    const input = { ...a, value: { ...json, deserialize: (bytes) => refusing('1')(json.deserialize(bytes)) } }
    const output = {
      ...out,
      value: { ...json, serialize: (value) => refusing('3')(value).then(json.serialize) },
    }
    const failures = []
    const onError = ({ stage, offset, cause }) =>
      failures.push(`${stage} ${offset} ${cause.message}`) && (offset === 3 ? { deadLetter: 'dead' } : 'skip')
    const driver = new TestDriver(
      topologyOf((builder) => builder.stream(input).mapValuesAsync(refusing('2')).to(output)),
      { onError },
    )
    await driver.pipeAsync(a, ...[0, 1, 2, 3, 4].map((value) => ({ value })))
    expect(failures).toEqual(['decode 1 1', 'process 2 2', 'process 3 3'])
    expect([out, topic('dead')].map((one) => driver.read(one).map(({ value }) => value))).toEqual([
      [0, 4],
      [3],
    ])
  })
})

it('fires due punctuations in the order of their times, once each, and not after their cancellation', () => {
  const punctuations = new Punctuations()
  const fired = []
  const cancelled = punctuations.add(7, 10, () => fired.push('cancelled'))
  punctuations.add(5, 10, (timeMs) => fired.push(`second ${timeMs}`) && cancelled.cancel())
  punctuations.add(2, 20, (timeMs) => fired.push(`first ${timeMs}`))
  for (const timeMs of [1, 30, 34, 35, 41, 42]) punctuations.fire(timeMs)
  expect(fired).toEqual(['first 30', 'second 30', 'second 35', 'first 42'])
})

it('holds eight asynchronous calls per slot, runs those without a key together, and starts none after closing', async () => {
  const finishers = []
  const { promise: settled, resolve } = Promise.withResolvers()
  const lane = new AsyncLane(2, resolve)
  const fullness = Array.from(
    { length: 16 },
    () => lane.submit(null, null, () => new Promise((finish) => finishers.push(finish))) ?? lane.isFull,
  )
  expect([fullness.indexOf(true), finishers.length, lane.takeFinished()]).toEqual([15, 2, null])
  lane.close()
  finishers[0](Number)
  await settled
  expect([finishers.length, lane.size, lane.takeFinished()]).toEqual([2, 0, null])
})

it('continues the stores and offsets of another test driver, and stamps records with its clock', () => {
  const build = (builder) => builder.stream(a).groupByKey().count({ name: 'n' }).toStream()
  const first = driverOf(build)
  first.pipe('a k x')
  const { driver, read, pipe } = driverOf(build, { continues: first.driver, wallMs: 42 })
  driver.pipe(a, { key: 'k', value: 1 })
  expect(read()).toBe('k=2@42')
  expect(() => pipe('a k x -1')).toThrow('at offset 2 of a-0')
  expect(() => pipe('b k x')).toThrow('does not read topic b')
  expect(() => driver.store('m')).toThrow('There is no store "m". The stores are: n')
})

it.each([
  ['both historyMs and ttlMs', (builder) => builder.table(a, { historyMs: 1, ttlMs: 1 })],
  [
    'neither ttlMs nor historyMs',
    (builder) => builder.stream(a).groupByKey().windowedBy(tumbling).count({ ttlMs: 1 }),
  ],
  [
    'neither ttlMs nor historyMs',
    (builder) => builder.stream(a).groupByKey().windowedBy(tumbling).count({ historyMs: 1 }),
  ],
  ['takes no windowed table', (builder) => counted(builder).joinOnForeignKey(builder.table(b), String, pair)],
  ['takes no windowed table', (builder) => builder.table(b).joinOnForeignKey(counted(builder), String, pair)],
  ['cannot join a windowed table', (builder) => builder.stream(b).join(counted(builder), pair)],
  [
    'Only the aggregate of a windowed table has a store',
    (builder) => counted(builder).mapValues(String, { name: 'n' }),
  ],
  [
    'A versioned table cannot be suppressed',
    (builder) => builder.table(a, { historyMs: 1 }).suppress({ forMs: 1 }),
  ],
  ['needs a windowed aggregate', (builder) => counted(builder).suppress({ until: 'never' })],
  [
    'maxRows must be an integer of at least 1',
    (builder) => builder.table(a).suppress({ forMs: 1, maxRows: 0 }),
  ],
  [
    'Two repartition topics have the name x-repartition',
    (builder) => [1, 2].map(() => builder.stream(a).repartition({ name: 'x' })),
  ],
  ['read twice', (builder) => [{}, { offsetReset: 'latest' }].map((options) => builder.stream(a, options))],
  ['offsetReset must be', (builder) => builder.stream(a, { offsetReset: 'none' })],
  ['with a valid name', (builder) => builder.stream(a).to(topic('a b'))],
  ['different builders', (builder) => builder.stream(a).merge(new StreamsBuilder().stream(b))],
  ['already built', (builder) => [builder.stream(a), builder.build()][0].to(out)],
  [
    'partitions must be an integer of at least 1',
    (builder) => builder.stream(a).repartition({ partitions: 0 }),
  ],
  [
    'concurrency must be an integer of at least 1',
    (builder) => builder.stream(a).mapValuesAsync(String, { concurrency: 0 }),
  ],
  ['advanceMs must not exceed sizeMs', () => windows.hopping({ sizeMs: 2, advanceMs: 3 })],
  [
    'retentionMs must be an integer of at least 3',
    () => windows.tumbling({ sizeMs: 2, graceMs: 1, retentionMs: 2 }),
  ],
  ['retentionMs must be an integer of at least 2', () => stores.window('s', { sizeMs: 2, retentionMs: 1 })],
  ["storage must be 'rocksdb' or 'memory'", () => stores.keyValue('s', { storage: 'disk' })],
  ["A store's name must", () => stores.keyValue(7)],
])('refuses a topology: %s', (message, build) => {
  expect(() => build(new StreamsBuilder())).toThrow(message)
  expect(() => build(new StreamsBuilder())).toThrow(TopologyError)
})

it('refuses a join without its window, and an operator without its function', () => {
  const builder = new StreamsBuilder()
  expect(() => builder.stream(a).join(builder.stream(b), pair)).toThrow(
    'join needs a table, or a stream and a window',
  )
  expect(() => builder.stream(a).outerJoin(builder.table(b), pair, { withinMs: 1 })).toThrow(
    'join needs a table',
  )
  expect(() => builder.stream(a).map()).toThrow('map needs a function')
})

it('puts the nodes that share a store into one sub-topology, and prints each', () => {
  const topology = topologyOf((builder) => {
    const table = builder.table(b)
    builder.stream(topic('.c')).to({ ...out, topic: String })
    builder.stream(a).join(table, pair).to(out)
    builder.globalTable(numbered)
  })
  expect(topology.describe()).toMatchInlineSnapshot(`
    "Sub-topology 0
      b-source
        reads b
        -> b-table
      b-table
        store b-table-store: key-value
      a-source
        reads a
        -> a-join
      a-join
        store b-table-store: key-value
        -> a-sink
      a-sink
        writes out
    Sub-topology 1
      _c-source
        reads .c
        -> _c-sink
      _c-sink
        writes (chosen per record)
    Global store numbered-global reads numbered
    "
  `)
  expect(topology.toMermaid()).toMatchInlineSnapshot(`
    "flowchart TD
      subgraph s0 ["Sub-topology 0"]
      n0("b-source")
      n1("b-table")
      n2("a-source")
      n3("a-join")
      n4("a-sink")
      n5[("b-table-store")]
      end
      subgraph s1 ["Sub-topology 1"]
      n6("_c-source")
      n7("_c-sink")
      end
      n8[["b"]]
      n9[[".c"]]
      n10[["a"]]
      n11[["numbered"]]
      n12[("numbered-global")]
      n13[["(chosen per record)"]]
      n14[["out"]]
      n8 --> n0
      n9 --> n6
      n10 --> n2
      n11 --> n12
      n0 --> n1
      n1 -.- n5
      n6 --> n7
      n7 --> n13
      n2 --> n3
      n3 --> n4
      n3 -.- n5
      n4 --> n14
    "
  `)
})
