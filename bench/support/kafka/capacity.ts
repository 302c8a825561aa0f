/**
 * The rates of small requests that three nodes sustain. Each connection sends its next request when the last has returned, so a
 * stall costs only its own duration. The requests are prebuilt frames, so that the load costs far less than the brokers.
 */
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import type { Cluster, Disk } from './cluster.ts'
import { startReplicatedWrites } from './floor.ts'
import { check, decode, frameOf, Link } from './link.ts'
import { BURST_MS, finish, percentiles, type Row, type Scenario, timed } from './scenario.ts'
import type { Sample } from './statistics.ts'
import { createTopic, deleteTopic, findCoordinator } from './topic.ts'

const PARTITIONS = 24
/** Each has a connection, because Kafka handles one request of a connection at a time. */
const SENDS_IN_FLIGHT = 96
const VALUE_BYTES = 200
const GROUPS = 27
/** Keeping every latency would make the bootstrap take longer than the bursts. */
const LATENCY_STRIDE = 7

const rowsOf = (name: string, unit: Row['unit']): Row[] => [
  { name: `${name}, rate`, unit },
  { name: `${name}, broker CPU`, unit: 'CPU ms' },
  { name: `${name}, p50`, unit: 'ms' },
  { name: `${name}, p99`, unit: 'ms' },
]

async function closedLoop(
  processes: Pick<Cluster, 'cpuSeconds'>,
  senders: readonly (() => Promise<unknown>)[],
): Promise<Sample[]> {
  const latenciesMs: number[] = []
  const untilMs = performance.now() + BURST_MS
  let count = 0
  async function repeat(send: () => Promise<unknown>): Promise<void> {
    for (let sentMs = performance.now(); sentMs < untilMs; sentMs = performance.now()) {
      await send()
      if (count++ % LATENCY_STRIDE === 0) latenciesMs.push(performance.now() - sentMs)
    }
  }

  const { cpuSeconds, seconds } = await timed(processes, () => Promise.all(senders.map(repeat)))
  return [
    { amount: count, per: seconds },
    { amount: cpuSeconds * 1_000, per: count },
    ...percentiles(latenciesMs),
  ]
}

export function capacity(disk: Disk): Scenario {
  return {
    nodes: 3,
    disk,
    rows: rowsOf(`Capacity for single sends, ${disk} disk`, 'sends/s'),
    warmUpMs: { sluice: 4_000, kafka: 15_000 },
    measureMs: 40_000,
    async open(cluster) {
      const topic = await createTopic(cluster, PARTITIONS, 'default')
      const records = buildBatch([{ key: null, value: Buffer.alloc(VALUE_BYTES), timestampMs: Date.now() }])
      const links: Link[] = []
      while (links.length < SENDS_IN_FLIGHT)
        links.push(await Link.open(cluster.nodes[links.length % cluster.nodes.length]))

      let acknowledged = 0
      const senders = links.map((link, rank) => {
        const topicData = [{ name: topic.name, partitionData: [{ index: rank % PARTITIONS, records }] }]
        const frame = frameOf(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData })
        return async () => {
          const { responses } = decode(produce, 9, await link.send(frame))
          check(responses[0].partitionResponses[0].errorCode, 'Produce')
          acknowledged++
        }
      })
      return {
        burst: () => closedLoop(cluster, senders),
        async close() {
          for (const link of links) link.close()
          await finish(cluster, topic, acknowledged)
        },
      }
    },
    async openFloor() {
      const floor = await startReplicatedWrites(disk)
      return {
        burst: () => closedLoop(floor, Array(SENDS_IN_FLIGHT).fill(floor.write)),
        close: async () => void (await floor.close()),
      }
    },
  }
}

/** Each group commits one offset at a time. At a shared address, the groups are spread over the nodes, as by a balancer. */
export const commits: Scenario = {
  nodes: 3,
  rows: rowsOf('Offset commits', 'commits/s'),
  variants: ['direct', 'shared address'],
  warmUpMs: { sluice: 4_000, kafka: 12_000 },
  measureMs: 28_000,
  async open(cluster, variant) {
    const topic = await createTopic(cluster, 1, 'default')
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, committedOffset: 0n }] }]
    const links: Link[] = []
    const senders: (() => Promise<void>)[] = []
    const groupCounts = cluster.nodes.map(() => 0)

    for (let rank = 0; links.length < GROUPS; rank++) {
      if (rank > 100 * GROUPS) throw new Error(`The nodes coordinate ${groupCounts.join(', ')} groups`)
      const groupId = `${topic.name}-${rank}`
      const coordinator = await findCoordinator(cluster, groupId)
      // Each node coordinates as many groups, so that exactly two thirds of the commits are forwarded in every run.
      if (groupCounts[coordinator] === GROUPS / cluster.nodes.length) continue
      const entry = (coordinator + groupCounts[coordinator]++) % cluster.nodes.length
      const link = await Link.open(variant === 'direct' ? cluster.nodes[coordinator] : cluster.shared[entry])
      const frame = frameOf(offsetCommit, 8, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics })
      links.push(link)
      senders.push(async () => {
        const response = decode(offsetCommit, 8, await link.send(frame))
        check(response.topics[0].partitions[0].errorCode, 'OffsetCommit')
      })
    }
    return {
      burst: () => closedLoop(cluster, senders),
      async close() {
        for (const link of links) link.close()
        await deleteTopic(cluster, topic)
      },
    }
  },
}
