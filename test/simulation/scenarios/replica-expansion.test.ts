/** Topics that were created on a single node gain replicas as the cluster grows. */
import { expect, it } from 'vitest'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'

const TOPIC = '__consumer_offsets'
const SETTINGS = { 'offsets.topic.num.partitions': '2', 'offsets.topic.replication.factor': '3' }

/** A single node with the topic created. */
async function singleNode() {
  const simulation = new Simulation({ seed: 1, nodes: 1, settings: SETTINGS, hostTurn: promiseTurn })
  await simulation.start()
  const client = simulation.client('operator')
  const asked = { topics: [{ name: TOPIC }], allowAutoTopicCreation: true }
  await simulation.settled(client.request(null, metadata, asked))
  const inSync = async (): Promise<number[][]> => {
    const partitions = await simulation.settled(describePartitions(client, TOPIC))
    return partitions.map(({ isrNodes }) => [...isrNodes].sort((a, b) => a - b))
  }
  return { simulation, inSync }
}

it('gain in-sync replicas on nodes that join later', async () => {
  const { simulation, inSync } = await singleNode()
  simulation.join()
  await simulation.start()
  await simulation.pass(5_000)
  expect(await inSync()).toEqual(Array(2).fill([1, 2]))
})

it('gain a third replica if the third node joins during the reassignment to the second', async () => {
  const { simulation, inSync } = await singleNode()
  const { disk } = simulation.join()
  disk.fault = (operation, path) => (operation === 'makeDirectory' && path.includes(TOPIC) ? 'ENOSPC' : null)
  await simulation.start()
  await simulation.pass(1_000)
  simulation.join()
  await simulation.start()
  await simulation.pass(1_000)
  expect(await inSync()).toEqual(Array(2).fill([1]))
  disk.fault = () => null
  await simulation.pass(20_000)
  expect(await inSync()).toEqual(Array(2).fill([1, 2, 3]))
})
