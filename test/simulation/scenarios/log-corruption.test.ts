/** A leader never serves corrupt records. It fetches the range from another replica, and ends with a valid log. */
import { expect, it } from 'vitest'
import { requestElections } from '../../../src/client/admin/cluster/cluster.ts'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { ClientError } from '../../../src/client/client-error.ts'
import type { Cluster } from '../../../src/client/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { flushedSegments } from '../../../src/simulation/nemesis/flushed-segments.ts'
import type { SimulatedNode } from '../../../src/simulation/simulated-node.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

const TOPIC = 'orders'
const RECORDS = 40

async function until(simulation: Simulation, what: string, holds: () => Promise<boolean>): Promise<void> {
  for (let tries = 0; tries < 600; tries++) {
    try {
      if (await holds()) return
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
    await new Promise<void>((resolve) => simulation.clientClock().schedule(100, resolve))
  }
  throw new Error(`Timed out waiting until ${what}`)
}

async function readAll(simulation: Simulation): Promise<string[]> {
  const consumer = new Consumer(simulation.client('reader', { requestTimeoutMs: 2_000 }), {
    fetchMaxBytes: 4_096,
  })
  consumer.assign([{ topic: TOPIC, partition: 0, offset: 0 }])
  const values: string[] = []
  await until(simulation, 'all records are read', async () => {
    for (const { records } of await consumer.poll({ timeoutMs: 100 }))
      values.push(...records.map(({ value }) => value?.toString() ?? ''))
    return values.length >= RECORDS
  })
  await consumer.close()
  return values
}

interface CorruptedCluster {
  readonly simulation: Simulation
  readonly admin: Cluster
  readonly sent: readonly string[]
  /** The node is powered off, and one bit of its log is flipped. */
  readonly node: SimulatedNode
}

/** Three nodes with acknowledged records, and a corrupt log on the preferred leader. */
async function corrupted(bit: number): Promise<CorruptedCluster> {
  const simulation = new Simulation({ seed: 7, nodes: 3, keepsLines: true, hostTurn: promiseTurn })
  await simulation.start()
  const admin = simulation.client('admin')
  const configs = { 'min.insync.replicas': '2' }
  await simulation.settled(createTopic(admin, { name: TOPIC, partitions: 1, replicationFactor: 3, configs }))
  const producer = new Producer(admin, { acks: -1, idempotent: true })
  const sent = Array.from({ length: RECORDS }, (_, index) => `record ${index} ${'.'.repeat(1_000)}`)
  for (const value of sent)
    await simulation.settled(producer.send(TOPIC, [{ partition: 0, value: Buffer.from(value) }]))
  // Wait for the recovery points to advance.
  await simulation.pass(11_000)
  const [partition] = await simulation.settled(describePartitions(admin, TOPIC))
  const node = simulation.node(partition?.replicaNodes[0] ?? 0)
  node.losePower()
  const segment = flushedSegments(node.disk).find(({ directory }) => directory === `${TOPIC}-0`)
  expect(segment?.sizeBytes).toBeGreaterThan(40_000)
  node.disk.flipBit(segment?.path ?? '', bit, 5)
  return { simulation, admin, sent, node }
}

const BITS = [3, 20_000, 30_001]

it.each(BITS)(
  'repairs a flipped bit at byte %i',
  async (bit) => {
    const { simulation, admin, sent, node } = await corrupted(bit)
    const isIntact = async (leaderId: number | null): Promise<boolean> => {
      const [now] = await describePartitions(admin, TOPIC)
      return now?.isrNodes.length === 3 && (leaderId === null || now.leaderId === leaderId)
    }
    void node.start()
    await simulation.settled(until(simulation, 'the ISR is full', () => isIntact(null)))
    const leads = async (): Promise<boolean> => {
      await requestElections(admin, [{ topic: TOPIC, partitions: [0] }], false)
      return await isIntact(node.id)
    }
    await simulation.settled(until(simulation, 'the corrupted node leads', leads))
    expect(await simulation.settled(readAll(simulation))).toEqual(sent)
    const { lines } = simulation.transcript
    expect(lines.some((line) => /Repaired offset/.test(line))).toBe(true)
    const other = simulation.nodes.find(({ id }) => id !== node.id)
    const isGood = (): boolean =>
      node.segmentBytes(TOPIC, 0).equals(other?.segmentBytes(TOPIC, 0) ?? Buffer.alloc(0))
    await simulation.settled(
      until(simulation, 'the log is repaired', async () => (await isIntact(null)) && isGood()),
    )
  },
  60_000,
)

it.each(BITS)(
  'repairs a flipped bit at byte %i on the first node to restart',
  async (bit) => {
    const { simulation, sent, node } = await corrupted(bit)
    const others = simulation.nodes.filter(({ id }) => id !== node.id)
    for (const other of others) other.losePower()
    void node.start()
    void others[0]?.start()
    await simulation.pass(5_000)
    void others[1]?.start()
    expect(await simulation.settled(readAll(simulation))).toEqual(sent)
  },
  60_000,
)
