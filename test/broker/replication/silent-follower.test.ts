/** How long writes stall when one of three simulated brokers is paused or partitioned. */
import { expect, it } from 'vitest'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

/** Three brokers, each leading one partition that is replicated on all. */
async function scene() {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn: promiseTurn })
  await simulation.start()
  const client = simulation.client('writer')
  const configs = { 'min.insync.replicas': '2' }
  const topic = { name: 'orders', partitions: 3, replicationFactor: 3, configs }
  await simulation.settled(createTopic(client, topic))
  const producer = new Producer(client)
  const send = (partition: number) =>
    simulation.settled(producer.send('orders', [{ value: Buffer.from('x'), partition }]))
  // Let the leaders learn the followers' usual fetch intervals.
  for (let i = 0; i < 200; i++) await Promise.all([0, 1, 2].map(send))
  await simulation.settled(client.refresh(['orders']))
  return { simulation, client, send }
}

it.each([
  ['a follower', false, 800],
  // The ISR can shrink only after an election.
  ['the controller', true, 1_800],
])(
  'writes continue without %s while it is frozen, and it rejoins the ISR afterwards',
  async (_, isController, waitMsMax) => {
    const { simulation, client, send } = await scene()
    const frozen = [1, 2, 3].find((node) => (node === client.controllerId) === isController) ?? 0
    const partitions = [0, 1, 2]
    const leaders = await simulation.settled(
      Promise.all(partitions.map((partition) => client.leader('orders', partition))),
    )
    const followed = partitions.filter((partition) => leaders[partition] !== frozen)
    const { queue } = simulation
    const wakesMs = queue.nowMs + 2_200
    simulation.node(frozen).freeze(wakesMs)
    const waitedMs: number[] = []
    while (queue.nowMs < wakesMs - 200) {
      const beganMs = queue.nowMs
      await Promise.all(followed.map(send))
      waitedMs.push(queue.nowMs - beganMs)
    }
    expect(Math.max(...waitedMs)).toBeLessThan(waitMsMax)
    await simulation.pass(wakesMs + 500 - queue.nowMs)
    const described = await simulation.settled(describePartitions(client, 'orders'))
    expect(described.map(({ isrNodes }) => isrNodes.length)).toEqual([3, 3, 3])
  },
  30_000,
)
