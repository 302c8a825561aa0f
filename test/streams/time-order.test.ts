/** A stream that joins an aggregate finds the row of its own time, whatever the partitions and the backlog. */
import { expect, it } from 'vitest'
import { serializers } from '../../src/streams/index.ts'
import { clicks, names, out, simulated, topologyOf } from './support.ts'

const TOPICS = [{ name: 'clicks', partitions: 2 }, { name: 'names', partitions: 2 }, 'out']
const COUNT = 200

const range = (length: number) => Array.from({ length }, (_, index) => index + 1)
/** Click N has the value N, and they alternate between the partitions. */
const alternating = (numbers: number[]) =>
  numbers.map((n) => ({ key: `c${n}`, value: n, partition: n % 2, timestampMs: 1_000 * n }))
const expected = (length: number) => range(length).map((n) => `all=${n}:${n}`)
const both = (n, count) => `${n}:${count}`
const rekeyed = (builder) => builder.stream(clicks).selectKey(() => 'all')

const slowJson = {
  serialize: serializers.json().serialize,
  deserialize: async (bytes) => JSON.parse(bytes),
}

const JOINS = {
  'through two repartition topics': (builder) =>
    rekeyed(builder).leftJoin(rekeyed(builder).groupByKey().count(), both),
  'through one repartition topic': (builder) => {
    const all = rekeyed(builder).repartition()
    return all.leftJoin(all.groupByKey().count().mapValues(String, { name: 'texts' }), both)
  },
  'of a table': (builder) => {
    const counts = builder
      .table(clicks)
      .groupBy((_key, n) => ['all', n])
      .count()
    return rekeyed(builder).leftJoin(counts, both)
  },
}

it.each(Object.keys(JOINS))('joins a backlog with its running count %s', async (name) => {
  const { start, send, until, received } = await simulated(TOPICS)
  await send(clicks, ...alternating(range(COUNT)))
  start(topologyOf((builder) => JOINS[name](builder).to(out)))
  await until(() => received.length === COUNT)
  expect(received).toEqual(expected(COUNT))
})

it('keeps a table in step with the stream that waits for an aggregate', async () => {
  const { start, send, until, received } = await simulated(TOPICS)
  await send(clicks, ...alternating(range(COUNT)))
  await send(names, ...range(COUNT).map((n) => ({ key: 'all', value: n, timestampMs: 1_000 * n })))
  start(
    topologyOf((builder) =>
      rekeyed(builder)
        .join(rekeyed(builder).groupByKey().count(), (_n, count) => count)
        .join(builder.table(names), both)
        .to(out),
    ),
  )
  await until(() => received.length === COUNT)
  expect(received).toEqual(expected(COUNT))
})

it('holds records and their headers across a restart, while a task upstream is behind', async () => {
  const { start, send, until, received, read } = await simulated(TOPICS)
  let isBroken = true
  const topology = () =>
    topologyOf((builder) => {
      const all = rekeyed(builder)
        .peek((_key, n) => {
          if (isBroken && n === 11) throw new Error('broken')
        })
        .repartition({ value: slowJson })
      all.join(all.groupByKey().count(), both).to(out)
    })
  const records = alternating(range(COUNT)).map((one) => ({ ...one, headers: { id: one.key } }))
  await send(clicks, ...records)
  const first = start(topology(), { onError: 'halt' })
  await until(() => received.length === 9)
  await first.close()
  expect(received).toEqual(expected(9))

  isBroken = false
  start(topology())
  await until(() => received.length === COUNT)
  expect(received).toEqual(expected(COUNT))
  const ids = (await read('out')).map(({ headers }) => String(headers.find(({ key }) => key === 'id')?.value))
  expect(ids).toEqual(records.map(({ key }) => key))
})

it('names the record that fails when its turn comes, and keeps its bytes', async () => {
  const { start, send, until, received, read } = await simulated(TOPICS)
  await send(clicks, ...alternating(range(4)))
  const add = (_key, n, sum) => (n === 2 ? JSON.parse('{') : sum + n)
  const sums = (builder) =>
    rekeyed(builder)
      .groupByKey({ name: 'r' })
      .aggregate(() => 0, add, { inTimeOrder: true })
  const app = start(
    topologyOf((builder) => sums(builder).toStream().to(out)),
    { onError: 'skip' },
  )
  await until(() => received.length === 3)
  expect(received).toEqual(['all=1', 'all=4', 'all=8'])
  await app.close()
  const [{ value, headers }] = await read('app-dropped-records')
  expect([String(value), String(headers[0].value)]).toEqual([
    expect.stringContaining('2'),
    'app-r-repartition',
  ])
})

it('halts at a held record until that succeeds', async () => {
  const { world, start, send, until, received } = await simulated(TOPICS)
  await send(clicks, ...alternating(range(4)))
  let isBroken = true
  const add = (_key, n, sum) => (isBroken && n === 2 ? JSON.parse('{') : sum + n)
  const sums = (builder) =>
    rekeyed(builder)
      .groupByKey({ name: 'r' })
      .aggregate(() => 0, add, { inTimeOrder: true })
  const app = start(
    topologyOf((builder) => sums(builder).toStream().to(out)),
    { onError: 'halt' },
  )
  await until(() => app.problems().length > 0)
  await world.advance('10s')
  expect([app.problems(), app.eventsOf('recovered')]).toMatchObject([
    [{ kind: 'halted', topic: 'app-r-repartition' }],
    [],
  ])

  isBroken = false
  await until(() => received.length === 4 && app.problems().length === 0)
  expect(received).toEqual(['all=1', 'all=3', 'all=6', 'all=10'])
})

it('does not hold a record that is ahead of the clock until the clock gets there', async () => {
  const { world, start, send, until, received } = await simulated(TOPICS)
  const counts = (builder) => rekeyed(builder).groupByKey().count({ inTimeOrder: true })
  const future = {
    key: 'f',
    value: 0,
    partition: 0,
    timestampMs: world.client().world.clock.wallMs() + 1_800_000,
  }
  await send(clicks, future, { ...alternating([2])[0] }, future)
  start(topologyOf((builder) => counts(builder).toStream().to(out)))
  await until(() => received.length === 3)
  expect(received).toEqual(['all=1', 'all=2', 'all=3'])
})

it('adds no store to an aggregate that no stream joins, or whose input is not repartitioned', () => {
  const { graph } = topologyOf((builder) => {
    rekeyed(builder).groupByKey().count({ name: 'alone' })
    builder.stream(names).join(builder.stream(names).groupByKey().count({ name: 'in-place' }), both)
  })
  expect([...graph.stores.keys()]).toEqual(['alone', 'in-place'])
})

it('releases a long backlog in steps, and decodes again what it has not kept in memory', async () => {
  const { start, send, until, received } = await simulated(TOPICS)
  const length = 12_000
  // Partition 1 halts at its first record, so all of partition 0 is held.
  let isBroken = true
  await send(clicks, ...alternating(range(length)))
  const topology = topologyOf((builder) =>
    rekeyed(builder)
      .peek((_key, n) => isBroken && n === 1 && JSON.parse('{'))
      .groupByKey()
      .aggregate(
        () => 0,
        (_key, n, last) => (n === last + 1 ? n : last),
        { inTimeOrder: true },
      )
      .toStream()
      .filter((_key, n) => n === length)
      .to(out),
  )
  const first = start(topology, { onError: 'halt' })
  await until(() => first.streams.metrics().processed >= length)
  await first.close()

  isBroken = false
  start(topology)
  await until(() => received.length > 0)
  expect(received).toEqual([`all=${length}`])
})
