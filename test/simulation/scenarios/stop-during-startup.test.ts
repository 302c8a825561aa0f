/**
 * A node that is stopped while waiting for its cluster has lost no data, so its shutdown must count as clean.
 */
import { expect, it } from 'vitest'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

it('stays eligible to lead its partitions with relaxed flushing', async () => {
  const simulation = new Simulation({ seed: 5, nodes: 3, hostTurn: promiseTurn })
  await simulation.start()
  const admin = simulation.client('admin', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  const configs = { 'flush.messages': '1000000', 'min.insync.replicas': '2' }
  await simulation.settled(
    createTopic(admin, { name: 'loose', partitions: 3, replicationFactor: 3, configs }),
  )
  await simulation.pass(5_000)
  for (const node of simulation.nodes) await simulation.settled(node.stop())
  const others = simulation.nodes.slice(0, 2)
  for (const node of others) {
    void node.start()
    await simulation.pass(1_000)
    await simulation.settled(node.stop())
  }
  // The last leader stays down.
  await simulation.settled(Promise.all(others.map((node) => node.start())))
  const partitions = await simulation.settled(describePartitions(admin, 'loose'))
  for (const { leaderId } of partitions) expect([1, 2]).toContain(leaderId)
})
