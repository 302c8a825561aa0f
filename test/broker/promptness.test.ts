/** Upper bounds on delays, in virtual time, where no other process can stretch them. */
import { expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startSimulation } from '../../src/embedded/testing.ts'

it('without an initial delay, a single member joins at once', async () => {
  const configs = { 'group.initial.rebalance.delay.ms': 0 }
  await using cluster = await startSimulation({ configs, topics: ['t'], records: { t: ['a'] } })
  const connection = cluster.client()
  const { clock } = connection.world
  const consumer = new Client(connection).consumer({ groupId: 'g', topics: ['t'], protocol: 'classic' })

  const startMs = clock.monotonicMs()
  expect(await cluster.settled(consumer.poll())).toHaveLength(1)
  expect(clock.monotonicMs() - startMs).toBeLessThan(1_000)
})

it.each([1, 2, 3])('writes resume within two seconds after node %i is killed', async (node) => {
  await using cluster = await startSimulation({ nodes: 3, topics: [{ name: 't', partitions: 3 }] })
  const connection = cluster.client()
  const { clock } = connection.world
  const producer = new Client(connection).producer()
  const records = [0, 1, 2].map((partition) => ({ partition, value: 'v' }))
  await cluster.settled(producer.send('t', records))

  await cluster.kill(node)
  const startMs = clock.monotonicMs()
  await cluster.settled(producer.send('t', records))
  expect(clock.monotonicMs() - startMs).toBeLessThan(2_000)
})
