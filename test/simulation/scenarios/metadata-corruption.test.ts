/** A node never applies a corrupt metadata log. It corrects a flipped bit, and starts. */
import { expect, it } from 'vitest'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

const LOG = '/data/__cluster_metadata-0/00000000000000000000.log'
const TOPICS = 12
const ROUNDS = 24

it('corrects a flipped bit anywhere in the metadata log', async () => {
  const random = new SeededRandom(3).stream('rot')
  const simulation = new Simulation({ seed: 7, nodes: 3, keepsLines: true, hostTurn: promiseTurn })
  await simulation.start()
  const admin = simulation.client('admin', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  for (let index = 0; index < TOPICS; index++) {
    const topic = { name: `topic-${index}`, partitions: 3, replicationFactor: 3, configs: {} }
    await simulation.settled(createTopic(admin, topic))
  }
  await simulation.pass(11_000)
  const toldBy = async (node: number): Promise<string[]> => {
    const ask = () => admin.request(node, metadata, { topics: null, allowAutoTopicCreation: false })
    const { topics } = await admin.retrying(ask)
    return topics.map(({ name, partitions }) => `${name} ${partitions.length}`).sort()
  }
  const topics = await simulation.settled(toldBy(1))
  expect(topics.length).toBeGreaterThanOrEqual(TOPICS)
  for (let round = 0; round < ROUNDS; round++) {
    const node = simulation.node(1 + (round % 3))
    node.losePower()
    const sizeBytes = node.disk.status(LOG)?.sizeBytes ?? 0
    const [position, bit] = [random.below(sizeBytes), random.below(8)]
    node.disk.flipBit(LOG, position, bit)
    const before = simulation.transcript.lines.length
    void node.start()
    await simulation.pass(3_000)
    expect(simulation.transcript.lines.slice(before).join('\n'), `byte ${position}`).toContain(
      'Corrected a flipped bit',
    )
    for (const { id } of simulation.nodes)
      expect(await simulation.settled(toldBy(id)), `byte ${position}, node ${id}`).toEqual(topics)
  }
}, 60_000)
