/** Reads the brokers and the topics that a user may describe, with their offsets and sizes. */

import { succeeded, sum, sumOrNull } from '../../../admin-tools/partial-results.ts'
import { fetchAccounts, type PartitionAccount, totalOf } from '../../../admin-tools/records/account.ts'
import { serviceOfTopic } from '../../../admin-tools/service-state.ts'
import type { LogDir } from '../../../client/index.ts'
import {
  Admin,
  type Cluster,
  clusterHealth,
  fetchMinIsrs,
  numberOrNull,
  ONCE,
  partitionName,
  type TopicMetadata,
} from '../../../client/internal.ts'
import type { BrokerView, PartitionView, TopicView } from '../api/views.ts'
import { orNull } from '../errors.ts'
import { consoleLimits } from '../limits.ts'

export interface TopicsSnapshot {
  readonly timeMs: number
  readonly clusterId: string | null
  readonly brokers: readonly BrokerView[]
  /** Sorted by name. */
  readonly topics: readonly TopicView[]
}

const REGISTRY_TOPIC = '_schemas'

/** By partition name. */
interface Amounts {
  readonly accounts: ReadonlyMap<string, PartitionAccount>
  readonly sizes: ReadonlyMap<string, number>
  readonly remoteSizes: ReadonlyMap<string, number>
}

export const isUserTopic = ({ isInternal, service }: TopicView): boolean => !isInternal && !service

function sizesOf(directories: readonly LogDir[], field: 'sizeBytes' | 'remoteBytes'): Map<string, number> {
  const sizes = new Map<string, number>()
  for (const replica of directories.flatMap(({ replicas }) => replicas)) {
    const name = partitionName(replica)
    const bytes = replica[field]
    if (bytes !== null) sizes.set(name, Math.max(sizes.get(name) ?? 0, bytes))
  }
  return sizes
}

function topicView(
  metadata: TopicMetadata,
  { accounts, sizes, remoteSizes }: Amounts,
  notWritableCount: number,
): TopicView {
  const topic = metadata.name ?? ''
  const partitions = metadata.partitions
    .map(({ partitionIndex: partition, leaderId, replicaNodes, isrNodes }): PartitionView => {
      const name = partitionName({ topic, partition })
      return {
        partition,
        leader: numberOrNull(leaderId),
        replicas: replicaNodes,
        isr: isrNodes,
        startOffset: accounts.get(name)?.start ?? null,
        endOffset: accounts.get(name)?.end ?? null,
        sizeBytes: sizes.get(name) ?? null,
        remoteBytes: remoteSizes.get(name) ?? null,
      }
    })
    .sort((a, b) => a.partition - b.partition)
  const online = partitions.filter(({ leader }) => leader !== null)
  const known = partitions.flatMap(({ partition }) => accounts.get(partitionName({ topic, partition })) ?? [])
  const account = totalOf(known)
  return {
    name: topic,
    topicId: metadata.topicId,
    isInternal: metadata.isInternal || topic === REGISTRY_TOPIC,
    service: serviceOfTopic(topic),
    partitionCount: partitions.length,
    replicationFactor: partitions[0]?.replicas.length ?? 0,
    offlineCount: partitions.length - online.length,
    unavailableCount: online.filter(({ endOffset }) => endOffset === null).length,
    underReplicatedCount: online.filter(({ isr, replicas }) => isr.length < replicas.length).length,
    notWritableCount,
    recordCount: known.length === partitions.length ? account.readableCount : null,
    account,
    sizeBytes: sumOrNull(partitions.map(({ sizeBytes }) => sizeBytes)),
    remoteBytes: sumOrNull(partitions.map(({ remoteBytes }) => remoteBytes)),
    partitions,
  }
}

function brokerViews(
  { nodes }: Cluster,
  topics: readonly TopicView[],
  directories: readonly LogDir[],
): BrokerView[] {
  const counts = new Map(nodes.map(({ nodeId }) => [nodeId, { replicaCount: 0, leaderCount: 0 }]))
  for (const { replicas, leader } of topics.flatMap(({ partitions }) => partitions))
    for (const id of replicas) {
      const count = counts.get(id) ?? { replicaCount: 0, leaderCount: 0 }
      counts.set(id, count)
      count.replicaCount++
      if (id === leader) count.leaderCount++
    }
  return [...counts]
    .sort(([a], [b]) => a - b)
    .map(([id, count]) => {
      const node = nodes.find(({ nodeId }) => nodeId === id)
      const own = directories.filter(({ brokerId }) => brokerId === id)
      const total = (of: (directory: LogDir) => number | null) =>
        own.length === 0 ? null : sumOrNull(own.map(of))
      return {
        id,
        address: node === undefined ? null : `${node.host}:${node.port}`,
        rack: node?.rack ?? null,
        isUp: node !== undefined,
        ...count,
        sizeBytes: total(({ replicas }) => sum(replicas.map(({ sizeBytes }) => sizeBytes))),
        totalBytes: total(({ totalBytes }) => totalBytes),
        usableBytes: total(({ usableBytes }) => usableBytes),
      }
    })
}

/** Null names all topics. */
export async function loadTopics(cluster: Cluster, names: readonly string[] | null): Promise<TopicsSnapshot> {
  const admin = new Admin(cluster)
  const response = await cluster.retrying(() => cluster.refresh(names))
  const found = response.topics.filter(({ errorCode }) => errorCode === 0)
  const led = found.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ leaderId }) => leaderId >= 0)
      .map(({ partitionIndex, leaderId }) => ({
        topic: name ?? '',
        partition: partitionIndex,
        leader: leaderId,
      })),
  )
  const brokerIds = response.brokers.map(({ nodeId }) => nodeId)
  const timeMs = cluster.world.clock.wallMs()
  const [accounts, directories, notWritable] = await Promise.all([
    fetchAccounts(cluster, led, ONCE),
    succeeded(admin.describeLogDirs(brokerIds, ONCE)),
    fetchNotWritableCounts(cluster, found),
  ])
  const amounts = {
    accounts,
    sizes: sizesOf(directories, 'sizeBytes'),
    remoteSizes: sizesOf(directories, 'remoteBytes'),
  }
  const topics = found
    .map((topic) => topicView(topic, amounts, notWritable.get(topic.name ?? '') ?? 0))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  return { timeMs, clusterId: response.clusterId, brokers: brokerViews(cluster, topics, directories), topics }
}

/**
 * Finds the partitions that have a leader, but refuse writes with acks=all. By topic. The health report knows of hosts
 * and impaired replicas. Without it, the topics' configs decide.
 */
async function fetchNotWritableCounts(
  cluster: Cluster,
  topics: readonly TopicMetadata[],
): Promise<Map<string, number>> {
  const health = await clusterHealth(cluster, consoleLimits.healthTimeoutMs).catch(orNull)
  if (health?.unwritableTopics)
    return new Map(health.unwritableTopics.map(({ topic, partitionCount }) => [topic, partitionCount]))

  const underReplicated = topics.flatMap(({ name, partitions }) => {
    const isrSizes = partitions
      .filter(
        ({ leaderId, isrNodes, replicaNodes }) => leaderId >= 0 && isrNodes.length < replicaNodes.length,
      )
      .map(({ isrNodes }) => isrNodes.length)
    return name === null || isrSizes.length === 0 ? [] : [{ name, isrSizes }]
  })
  const minIsrs = await fetchMinIsrs(
    cluster,
    underReplicated.map(({ name }) => name),
  )
  return new Map(
    underReplicated.map(({ name, isrSizes }) => {
      const minIsr = minIsrs.get(name)?.effective ?? 1
      return [name, isrSizes.filter((size) => size < minIsr).length]
    }),
  )
}
