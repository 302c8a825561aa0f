/** The admin's methods that read the cluster's metadata. None uses the cache, and none creates a topic. */
import { type Cluster, describeTopics, type TopicMetadata } from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import { type PartitionMetadata, partitionMetadataOf } from '../connections/metadata.ts'
import type { TopicPartition } from '../types.ts'
import type { AdminCall } from './admin-call.ts'
import { check } from './arguments.ts'

export interface ITopicMetadata {
  name: string
  partitions: PartitionMetadata[]
}

export type ClusterDescription = {
  clusterId: string
  controller: number | null
  brokers: { nodeId: number; host: string; port: number }[]
}

/** One attempt. A lagging broker does not know a new topic, so `Cluster.topic` tries the others. */
async function fetchTopics(cluster: Cluster, names: readonly string[]): Promise<TopicMetadata[]> {
  const { topics } = await cluster.refresh(names)
  const known = new Map(topics.filter(({ errorCode }) => errorCode === 0).map((one) => [one.name, one]))
  const found: TopicMetadata[] = []
  for (const name of new Set(names)) found.push(known.get(name) ?? (await cluster.topic(name)))
  return found
}

/** Each topic's partitions in ascending order. */
export async function fetchPartitions(
  call: AdminCall,
  names: readonly string[],
  isRetriable?: (error: unknown) => boolean,
): Promise<TopicPartition[]> {
  const topics = await call.retrying((cluster) => fetchTopics(cluster, names), isRetriable)
  return topics.flatMap(({ name, partitions }) =>
    partitions.map((_, partition) => ({ topic: name as string, partition })),
  )
}

export async function fetchTopicMetadata(
  call: AdminCall,
  options?: { topics: string[] },
): Promise<{ topics: ITopicMetadata[] }> {
  const names = options?.topics ?? []
  check('topics', names, rule.arrayOf(rule.text))

  const topics = await call.retrying((cluster) =>
    names.length === 0 ? describeTopics(cluster, null) : fetchTopics(cluster, names),
  )
  return { topics: topics.map((one) => ({ name: one.name as string, partitions: partitionMetadataOf(one) })) }
}

export async function listTopics(call: AdminCall): Promise<string[]> {
  return (await fetchTopicMetadata(call)).topics.map(({ name }) => name)
}

export async function describeCluster(call: AdminCall): Promise<ClusterDescription> {
  const { brokers, controllerId, clusterId } = await call.retrying((cluster) => cluster.refresh([]))
  return {
    brokers: brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port })),
    controller: controllerId === -1 ? null : controllerId,
    clusterId: clusterId as string,
  }
}
