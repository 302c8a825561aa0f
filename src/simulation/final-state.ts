/** Waits for a healed cluster to converge, and records its final state in the history. */

import { ClientError, type ConsumerRecord } from '../client/index.ts'
import {
  type Cluster,
  callBalancer,
  changeConfigs,
  decodeRecordSet,
  describePartitions,
  EARLIEST,
  LATEST,
  lookUpOffset,
  type PartitionDescription,
  quorumOf,
} from '../client/internal.ts'
import type { TopicPartition } from '../common/partitions.ts'
import { metadata } from '../protocol/messages/metadata.ts'
import { joinPath } from '../runtime/disk.ts'
import { limits } from '../runtime/limits.ts'
import type { SeededRandom } from '../runtime/seeded-random.ts'
import { CLEAN_SHUTDOWN_FILE } from '../storage/recovery/clean-shutdown.ts'
import type { FinalLog, History } from './history.ts'
import type { DiskObserver } from './observers/disk-observer.ts'
import { metadataStates } from './observers/metadata-states.ts'
import { validBatches } from './observers/replica-tracker.ts'
import { stoppedReplica } from './observers/stopped-replica.ts'
import { stoppedSegments } from './observers/stopped-segments.ts'
import { DATA, type SimulatedNode } from './simulated-node.ts'
import type { Simulation } from './simulation.ts'
import { labelOf } from './workload/numbered-producer.ts'
import { REREADER } from './workload/tail-consumer.ts'

const POLL_MS = 100
const TIME_LOOKUPS = 8

/** Polls until `condition` holds. A client error counts as false. */
async function until(admin: Cluster, condition: () => Promise<boolean>): Promise<void> {
  for (;;) {
    try {
      if (await condition()) return
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
    await admin.pause(POLL_MS)
  }
}

async function every(
  admin: Cluster,
  topics: readonly string[],
  condition: (partition: PartitionDescription) => boolean,
): Promise<boolean> {
  const described = await Promise.all(topics.map((topic) => describePartitions(admin, topic)))
  return described.flat().every(condition)
}

/** Resolves when every partition of the topics has a leader. */
export function awaitLeaders(admin: Cluster, topics: readonly string[]): Promise<void> {
  return until(admin, () => every(admin, topics, ({ leaderId }) => leaderId >= 0))
}

/** Resolves when every node is running and every partition of the topics has a leader and a full ISR. */
export function awaitFullIsr(
  simulation: Simulation,
  admin: Cluster,
  topics: readonly string[],
): Promise<void> {
  return until(admin, async () => {
    const isFull = await every(
      admin,
      topics,
      ({ leaderId, isrNodes, replicaNodes }) => leaderId >= 0 && isrNodes.length === replicaNodes.length,
    )
    return isFull && simulation.nodes.every(({ isRunning }) => isRunning)
  })
}

/** Pauses the balancer and waits for its moves, so that no replica is half copied when the disks are compared. */
export async function stopBalancer(admin: Cluster): Promise<void> {
  const pause = [{ kind: 'set', name: 'balancer.enable', value: 'false' }] as const
  await admin.retrying(() => changeConfigs(admin, 'broker', '', pause))
  // A step that had begun may still start moves.
  await admin.pause(limits.balancerStepMs)
  await until(admin, async () => (await callBalancer(admin, 'describe')).runningCount === 0)
}

/** Resolves when a consumer has read the last record of every partition. */
export function awaitConsumers(
  admin: Cluster,
  history: History,
  partitions: readonly TopicPartition[],
): Promise<void> {
  const isRead = async ({ topic, partition }: TopicPartition): Promise<boolean> => {
    const end = await lookUpOffset(admin, topic, partition, LATEST)
    const last = history.reads.findLast(
      (read) => read.topic === topic && read.partition === partition && !read.reader.startsWith(REREADER),
    )
    return (last?.offset ?? -1) + 1 >= end || (await lookUpOffset(admin, topic, partition, EARLIEST)) >= end
  }
  return until(admin, async () => (await Promise.all(partitions.map(isRead))).every((read) => read))
}

/** Resolves when the consumer group has received the last expected record of every partition. */
export function awaitGroupDelivery(
  admin: Cluster,
  { expectedRecords, consumerSessions }: History,
): Promise<void> {
  const ends = new Map<string, number>()
  for (const { topic, partition, baseOffset } of expectedRecords) {
    const key = `${topic}-${partition}`
    ends.set(key, Math.max(ends.get(key) ?? -1, baseOffset))
  }
  const isDelivered = ([key, end]: [string, number]): boolean =>
    consumerSessions.some(({ delivered }) =>
      delivered.some(({ topic, partition, offset }) => offset >= end && `${topic}-${partition}` === key),
    )
  return until(admin, async () => [...ends].every(isDelivered))
}

/**
 * Resolves when no replica lags and the metadata log is fully committed.
 *
 * A full ISR is not enough: a follower may still lack acks=1 records, and the high watermark may trail the
 * log end. After a network partition, topics can also be served while the quorum has no leader.
 */
export function awaitConvergence(
  { nodes }: Simulation,
  admin: Cluster,
  partitions: readonly TopicPartition[],
): Promise<void> {
  const hasConverged = async ({ topic, partition }: TopicPartition): Promise<boolean> => {
    const lastOffsets = replicaNodesOf(nodes, topic, partition)
      .map((node) => [...validBatches(node.wholeLog(topic, partition))].at(-1)?.lastOffset)
      // A replica that retention has emptied does not lag.
      .filter((offset) => offset !== undefined)
    const last = Math.max(...lastOffsets)
    if (lastOffsets.some((offset) => offset < last)) return false
    return (await lookUpOffset(admin, topic, partition, LATEST)) > last
  }
  return until(
    admin,
    async () =>
      (await Promise.all(partitions.map(hasConverged))).every((converged) => converged) &&
      (await isAllCommitted(admin)),
  )
}

async function isAllCommitted(admin: Cluster): Promise<boolean> {
  const { leaderId, currentVoters, highWatermark } = (await quorumOf(admin)).quorum
  return leaderId >= 0 && currentVoters.every(({ logEndOffset }) => logEndOffset <= highWatermark)
}

/**
 * The nodes with a log of the partition. A former replica on a full disk may still have the empty directory.
 */
export function replicaNodesOf(
  nodes: readonly SimulatedNode[],
  topic: string,
  partition: number,
): readonly SimulatedNode[] {
  const directory = joinPath(DATA, `${topic}-${partition}`)
  return nodes.filter(
    ({ disk }) =>
      disk.status(directory)?.kind === 'directory' &&
      disk.list(directory).some(({ name }) => name.endsWith('.log')),
  )
}

/**
 * Records each replica's bytes and, with `withRecords`, the leader's records from its log start offset. The
 * record invariants expect a send for each of those.
 */
export async function recordLogs(
  { nodes }: Simulation,
  admin: Cluster,
  history: Pick<History, 'finalLogs'>,
  partitions: readonly TopicPartition[],
  withRecords = true,
): Promise<void> {
  for (const { topic, partition } of partitions) {
    // This request refreshes the cached leader, which may predate a reassignment.
    await lookUpOffset(admin, topic, partition, EARLIEST)
    const leader = await admin.leader(topic, partition)
    const replicas = new Map(
      replicaNodesOf(nodes, topic, partition).map((node) => [node.id, node.wholeLog(topic, partition)]),
    )
    // Read the log start offset last, so that it covers whatever retention deleted meanwhile.
    const startOffset = await lookUpOffset(admin, topic, partition, EARLIEST)
    const log = finalLog(topic, partition, replicas, leader, startOffset)
    history.finalLogs.push(withRecords ? log : { ...log, records: [] })
  }
}

/** The labels of each partition by offset, for logs from which nothing is deleted. */
export async function readLabels(
  simulation: Simulation,
  admin: Cluster,
  partitions: readonly TopicPartition[],
): Promise<string[][]> {
  const finalLogs: FinalLog[] = []
  await recordLogs(simulation, admin, { finalLogs }, partitions)
  return finalLogs.map(({ records }) => records.map(({ label }) => label))
}

function finalLog(
  topic: string,
  partition: number,
  replicas: ReadonlyMap<number, Buffer>,
  leader: number,
  startOffset: number,
): FinalLog {
  const bytes = replicas.get(leader) ?? Buffer.alloc(0)
  return {
    topic,
    partition,
    startOffset,
    replicas,
    batches: [...validBatches(bytes)],
    records: recordsOf(bytes)
      .filter(({ offset }) => offset >= startOffset)
      .map(({ offset, value, timestampMs }) => ({ offset, label: labelOf(value), timestampMs })),
  }
}

function recordsOf(bytes: Buffer): readonly ConsumerRecord[] {
  return decodeRecordSet(bytes, 0).records
}

/** Shuts the nodes down gracefully, one at a time. */
export async function stopAll({ nodes }: Simulation): Promise<void> {
  for (const node of nodes) await node.stop()
}

/**
 * Records the replicas of brokers that wrote a clean shutdown marker. A broker that stopped with a truncation
 * pending has no marker, and recovers its logs at the next start.
 */
export function recordStoppedReplicas(
  { nodes }: Simulation,
  history: History,
  partitions: readonly (TopicPartition & { readonly isCompacted: boolean })[],
): void {
  const cleanlyStopped = nodes.filter(({ disk }) => disk.status(joinPath(DATA, CLEAN_SHUTDOWN_FILE)) !== null)
  for (const key of partitions)
    for (const node of replicaNodesOf(cleanlyStopped, key.topic, key.partition)) {
      history.stoppedReplicas.push(stoppedReplica(node, key))
      history.stoppedSegments.push(...stoppedSegments(node, key))
    }
}

/** Records the contents of each replica of the compacted partitions. */
export function recordKeyedLogs(
  { nodes }: Simulation,
  history: History,
  partitions: readonly TopicPartition[],
): void {
  for (const { topic, partition } of partitions)
    for (const node of replicaNodesOf(nodes, topic, partition))
      history.keyedLogs.push({
        topic,
        partition,
        node: node.id,
        records: recordsOf(node.segmentBytes(topic, partition)).map(({ offset, key, value }) => ({
          offset,
          key: String(key),
          label: value === null ? null : String(value),
        })),
      })
}

/**
 * Looks up timestamps at and next to those in the logs. Half of them are near a new maximum, where the result
 * changes.
 */
export async function lookUpTimes(
  admin: Cluster,
  history: History,
  random: SeededRandom,
  partitions: readonly TopicPartition[],
): Promise<void> {
  for (const { topic, partition } of partitions) {
    const records = history.finalLogs.find(
      (log) => log.topic === topic && log.partition === partition,
    )?.records
    if (records === undefined || records.length === 0) continue
    let latestMs = -1
    const latest = records.filter(({ timestampMs }) => {
      const isLater = timestampMs > latestMs
      latestMs = Math.max(latestMs, timestampMs)
      return isLater
    })
    for (let lookup = 0; lookup < TIME_LOOKUPS; lookup++) {
      const { timestampMs: nearMs } = random.pick(lookup % 2 === 0 ? records : latest)
      const timestampMs = nearMs + random.below(3) - 1
      const offset = await lookUpOffset(admin, topic, partition, BigInt(timestampMs))
      history.timeLookups.push({ topic, partition, timestampMs, offset })
    }
  }
}

/**
 * Records the topics that each node advertises, and repeats until all nodes agree. A node may still be
 * frozen, and a delayed packet can arrive seconds after the network has healed.
 */
export async function recordAdvertisedTopics(
  { nodes }: Simulation,
  admin: Cluster,
  history: History,
): Promise<void> {
  const { advertisedTopics } = history
  for (;;) {
    for (const { id } of nodes) {
      const request = () => admin.request(id, metadata, { topics: null, allowAutoTopicCreation: false })
      const { topics } = await admin.retrying(request)
      advertisedTopics.set(id, topics.map(({ name, partitions }) => `${name} ${partitions.length}`).sort())
    }
    if (new Set([...advertisedTopics.values()].map(String)).size === 1) return
    await admin.pause(POLL_MS)
  }
}

/** Records each node's metadata log, and the metadata images that the longest one produces. */
export function recordMetadata(
  nodes: readonly SimulatedNode[],
  observer: DiskObserver,
  history: History,
): void {
  let longest: Buffer = Buffer.alloc(0)
  for (const node of nodes) {
    const bytes = observer.metadata.wholeLog(node)
    history.metadataLogs.set(node.id, [...validBatches(bytes)])
    if (bytes.length > longest.length) longest = bytes
  }
  history.metadataStates = metadataStates(longest, (offset, epoch) => observer.metadataSeenMs(offset, epoch))
}
