/**
 * A restarted broker cannot register for longer than the sessions of the groups that it used to coordinate.
 */
import { expect, it } from 'vitest'
import { Consumer } from '../../../../src/client/consumer/consumer.ts'
import { promiseTurn } from '../../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../../src/simulation/simulation.ts'
import { createTopic } from '../../../client/admin-calls.ts'

const GROUP = 'readers'
const SESSION_MS = 6_000

it('writes nothing in the leader epoch of its previous incarnation', async () => {
  let coordinator = -1
  let hasLostPower = false
  const simulation = new Simulation({
    seed: 1,
    nodes: 3,
    hostTurn: promiseTurn,
    settings: { 'offsets.topic.num.partitions': '1' },
    hooks: {
      brokerOptions: (nodeId) => ({
        followed: () => {
          if (nodeId !== coordinator || !hasLostPower) return
          // Isolate the broker once it has caught up with the metadata.
          for (const { host } of simulation.nodes) {
            simulation.links.cut(host, `node-${nodeId}`)
            simulation.links.cut(`node-${nodeId}`, host)
          }
        },
      }),
    },
  })
  await simulation.start()
  const client = simulation.client('client')
  await simulation.settled(
    createTopic(client, { name: 't', partitions: 1, replicationFactor: 3, configs: {} }),
  )
  const consumer = new Consumer(client, { groupId: GROUP, topics: ['t'], sessionTimeoutMs: SESSION_MS })
  void consumer.poll().catch(() => {})
  await simulation.pass(10_000)
  coordinator = await simulation.settled(client.retrying(() => client.coordinator(GROUP)))
  const node = simulation.node(coordinator)
  const sizeBytes = (): number => node.segmentBytes('__consumer_offsets', 0).length
  expect(sizeBytes()).toBeGreaterThan(0)
  node.losePower()
  hasLostPower = true
  void node.start()
  await simulation.pass(SESSION_MS / 2)
  const before = sizeBytes()
  await simulation.pass(SESSION_MS)
  expect(sizeBytes()).toBe(before)
  await simulation.settled(consumer.close())
})
