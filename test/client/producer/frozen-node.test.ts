/** A frozen node delays only the sends to its own partitions. */
import { expect, it, onTestFinished } from 'vitest'
import { Producer } from '../../../src/client/producer/producer.ts'
import { openSimulation } from '../../../src/embedded/virtual/open-simulation.ts'
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import { numbers, storedValues } from './support.ts'

it.each([
  [1, 1],
  [1, 3],
  [0, 1],
  [0, 3],
])('sends with acks=%i while a metadata refresh waits for node %i', async (acks, frozen) => {
  const topics = [{ name: 't', partitions: 3 }]
  const { cluster: world, simulation } = await openSimulation({ nodes: 3, topics }, hostTurn)
  onTestFinished(() => world.close())
  const cluster = world.client('producer')
  const producer = new Producer(cluster, { idempotent: false, metadataMaxAgeMs: 1_000 })
  const { partitions } = await world.settled(cluster.topic('t'))
  const healthy = partitions.find(({ leaderId }) => leaderId !== frozen).partitionIndex
  // Without an open connection, the client would pass over the node after a short wait for its handshake.
  for (const { nodeId } of cluster.nodes) await world.settled(cluster.connection(nodeId))
  simulation.node(frozen).freeze(simulation.queue.nowMs + 40_000)

  const settings = { acks, timeoutMs: 30_000, compression: 'none' }
  let longestMs = 0
  for (const value of numbers(12)) {
    await world.advance(1_000)
    const sentMs = world.nowMs
    await world.settled(
      producer.sendAtomic({ topic: 't', records: [{ value }], settings, choosePartitions: () => [healthy] }),
    )
    longestMs = Math.max(longestMs, world.nowMs - sentMs)
  }
  expect(longestMs).toBeLessThan(1_000)

  await world.advance(40_000)
  expect(await storedValues(world, 't')).toEqual(numbers(12))
})
