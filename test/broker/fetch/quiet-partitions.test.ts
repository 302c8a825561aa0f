/** A kafkajs consumer's fetch reads and lists only the partitions that have changed since its last one. */
import { expect, it } from 'vitest'
import { QUIET_MS_MAX } from '../../../src/broker/fetch/quiet-partitions.ts'
import { forwardingCluster, TOPIC } from '../forwarding/support.ts'

const ENDS = { 0: 0, 1: 0, 2: 0 }

/** The consumer has found all three partitions empty. */
async function idleConsumer(replicas = [1, 1, 1].map((id) => [id, 2, 3])) {
  const cluster = await forwardingCluster({ replicas })
  const [consumer, producer] = [cluster.connect(1), cluster.connect(1)]
  const poll = (offsets = {}, request = {}) => cluster.run(consumer.poll({ ...ENDS, ...offsets }, request))
  const send = (value: string, partition: number) => cluster.run(producer.send(`<${value}>`, { partition }))
  expect(await poll({}, { maxWaitMs: 100 })).toEqual({ 0: [], 1: [], 2: [] })
  return { ...cluster, consumer, poll, send }
}

it('lists only the partition with a record, whether that arrives before or during the fetch', async () => {
  const { simulation, run, consumer, poll, send } = await idleConsumer()
  await send('a', 1)
  expect(await poll()).toEqual({ 1: ['a'] })

  const waiting = consumer.poll({ ...ENDS, 1: 1 })
  await simulation.pass(200)
  const sentMs = simulation.queue.nowMs
  await send('b', 2)
  expect(await run(waiting)).toEqual({ 2: ['b'] })
  expect(simulation.queue.nowMs - sentMs).toBeLessThan(100)
})

it('reads a quiet partition again after a seek', async () => {
  const { poll, send } = await idleConsumer()
  await send('a', 1)
  await poll({ 1: 1 }, { maxWaitMs: 0 })
  expect(await poll({ 1: 0 })).toEqual({ 1: ['a'] })
})

it('collects `minBytes` from several quiet partitions', async () => {
  const { simulation, run, consumer, send } = await idleConsumer()
  const waiting = consumer.poll(ENDS, { minBytes: 100 })
  await simulation.pass(50)
  await send('a', 0)
  await send('b', 2)
  expect(await run(waiting)).toEqual({ 0: ['a'], 2: ['b'] })
})

it('lists every partition without records, and with an error', async () => {
  const { poll } = await idleConsumer()
  expect([await poll({}, { maxWaitMs: 100 }), await poll({ 1: 7 })]).toEqual([
    { 0: [], 1: [], 2: [] },
    { 0: [], 1: 'OFFSET_OUT_OF_RANGE', 2: [] },
  ])
})

it.each([
  ['for a while', ({ simulation }) => simulation.pass(QUIET_MS_MAX), {}],
  ['before a change of the metadata', ({ create }) => create('other'), {}],
  ['at another isolation level', () => {}, { isolationLevel: 1 }],
  ['for another client than kafkajs', () => {}, { version: 10 }],
])('reads the partitions that were quiet %s', async (_when, step, request) => {
  const cluster = await idleConsumer()
  await step(cluster)
  await cluster.send('a', 1)
  expect(await cluster.poll({}, request)).toEqual({ 0: [], 1: ['a'], 2: [] })
})

it('follows a quiet partition to another leader', async () => {
  const { simulation, run, consumer, move, send } = await idleConsumer()
  const waiting = consumer.poll(ENDS)
  await simulation.pass(50)
  await move([2, 1, 3], 1, TOPIC)
  await send('a', 1)
  expect(await run(waiting)).toEqual({ 0: [], 1: ['a'], 2: [] })
})
