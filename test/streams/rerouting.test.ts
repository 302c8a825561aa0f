/** A join finds its matches however the producers have hashed and spelled the keys. */
import { expect, it } from 'vitest'
import { partitionOfKey } from '../../src/client/internal.ts'
import { defineTopic, serializers } from '../../src/streams/index.ts'
import { clicks, names, out, simulated, topologyOf } from './support.ts'

const TOPICS = [{ name: 'clicks', partitions: 2 }, { name: 'names', partitions: 2 }, 'out']
const CONFIGS = { 'group.initial.rebalance.delay.ms': 0 }
const KEYS = Array.from({ length: 20 }, (_, index) => `k${index}`)

const home = (key: string) => partitionOfKey(Buffer.from(key), 2)
const away = (key: string) => 1 - home(key)
const records = (value, timestampMs: number, place = home) =>
  KEYS.map((key) => ({ key, value, timestampMs, partition: place(key) }))
const results = (...values) => KEYS.flatMap((key) => values.map((value) => `${key}=${value}`)).sort()
const both = (click, name) => `${click}:${name}`

const JOINS = {
  table: (builder) => builder.stream(clicks).leftJoin(builder.table(names, { name: 'names' }), both),
  'table, with a new key': (builder) =>
    builder.stream(clicks).selectKey(String).leftJoin(builder.table(names), both),
  stream: (builder) => builder.stream(clicks).join(builder.stream(names), both, { withinMs: 10 }),
}
const joining = (name = 'table') => topologyOf((builder) => JOINS[name](builder).to(out))

it.each(Object.keys(JOINS))('joins a backlog with a %s of another partitioner', async (name) => {
  const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
  await send(names, ...records('old', 1_000, away), ...records('new', 2_000, away))
  await send(clicks, ...records(1, 1_000), ...records(2, 2_000))
  const { warnings } = start(joining(name))
  await until(() => received.length === 2 * KEYS.length)
  expect([received.sort(), warnings()]).toEqual([results('1:old', '2:new'), []])
})

it('keeps the order of the updates of a row whose timestamps fall', async () => {
  const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
  await send(names, ...records('first', 2_000, away), ...records('second', 1_000, away))
  await send(clicks, ...records(1, 3_000))
  start(joining())
  await until(() => received.length === KEYS.length)
  expect(received.sort()).toEqual(results('1:second'))
})

it('joins keys that are spelled in two ways', async () => {
  const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
  const [left, right] = ['clicks', 'names'].map((name) =>
    defineTopic(name, { key: serializers.json(), value: serializers.json() }),
  )
  await send('names', ...KEYS.map((id) => ({ key: `{"id": "${id}"}`, value: '"name"', timestampMs: 1 })))
  await send(left, ...KEYS.map((id) => ({ key: { id }, value: 1, timestampMs: 2 })))
  start(
    topologyOf((builder) =>
      builder
        .stream(left)
        .leftJoin(builder.table(right), both)
        .selectKey(({ id }) => id)
        .to(out),
    ),
  )
  await until(() => received.length === KEYS.length)
  expect(received.sort()).toEqual(results('1:name'))
})

it('reads in place until a key is misplaced, and then goes on with its state on every instance', async () => {
  const { start, send, until, received, admin, world } = await simulated(TOPICS, CONFIGS)
  const repartitions = async () => (await admin('listTopics')).filter((name) => name.endsWith('-repartition'))
  const instances = [start(joining()), start(joining())]
  const haveTasks = () =>
    instances.every(({ streams }) => streams.metrics().tasks.some(({ role }) => role === 'running'))
  await until(haveTasks)
  await send(names, ...records('name', 1_000))
  await send(clicks, ...records(1, 2_000))
  await until(() => received.length === KEYS.length)
  expect(await repartitions()).toEqual([])

  // Only one of the instances meets a misplaced key.
  await send(clicks, ...records(2, 3_000, () => 0))
  await until(() => received.length === 2 * KEYS.length)
  await until(() => haveTasks() && instances.every(({ streams }) => streams.state === 'running'))
  for (const { close } of instances) await close()

  const { streams } = start(joining())
  await send(clicks, ...records(3, 4_000, away))
  await until(() => received.length === 3 * KEYS.length)
  expect(received.sort()).toEqual(results('1:name', '2:name', '3:name'))
  expect(await world.settled(streams.query('names').get('k1'))).toBe('name')
})

it('goes on with the records that wait for their turn when a key is misplaced', async () => {
  const { start, send, until, received } = await simulated(TOPICS, CONFIGS)
  let isBroken = true
  const topology = topologyOf((builder) => {
    const counts = builder
      .stream(names)
      .peek((_key, name) => isBroken && name === 'late' && JSON.parse('{'))
      .selectKey(String)
      .groupByKey()
      .count()
    builder
      .stream(clicks, { timestamp: ({ value }) => 1_000 * value })
      .leftJoin(counts, both)
      .to(out)
  })
  await send(names, ...records('early', 1_000), ...records('late', 1_500))
  await send(clicks, ...records(2, 0))
  const { streams, warnings } = start(topology, { onError: 'halt' })
  await until(() => streams.metrics().processed >= 3 * KEYS.length)
  await send(clicks, ...records(3, 0, away))
  await until(() => warnings().length > 0)

  isBroken = false
  await until(() => received.length === 2 * KEYS.length)
  expect(received.sort()).toEqual(results('2:2', '3:2'))
})
