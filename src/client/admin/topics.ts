/**
 * Admin operations on topics: describe, create, delete, add partitions, and delete records.
 *
 * Each call resolves when the cluster has applied the change, or throws a `ClientError` with the broker's
 * message.
 */
import { errorCode } from '../../protocol/errors.ts'
import { createPartitions } from '../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import {
  type DescribeTopicPartitionsResponse,
  describeTopicPartitions,
} from '../../protocol/messages/describe-topic-partitions.ts'
import { brokerError } from '../client-error.ts'
import type { Cluster, TopicMetadata } from '../cluster.ts'

export interface NewTopic {
  readonly name: string
  /** -1 selects the broker's default. */
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs: Readonly<Record<string, string>>
}

const TIMEOUT_MS = 30_000

/** Null `names` means all topics. Throws if a named topic does not exist. */
export async function describeTopics(
  cluster: Cluster,
  names: readonly string[] | null,
): Promise<TopicMetadata[]> {
  const response = await cluster.retrying(() => cluster.refresh(names))
  const failed = response.topics.find((topic) => topic.errorCode !== 0)
  if (names !== null && failed !== undefined) throw brokerError(failed.errorCode, `topic ${failed.name}`)
  return response.topics
    .filter((topic) => topic.name !== null)
    .sort((a, b) => ((a.name ?? '') < (b.name ?? '') ? -1 : 1))
}

export type PartitionDescription = DescribeTopicPartitionsResponse['topics'][number]['partitions'][number]

/**
 * Pages through a topic's partitions, including their eligible leader replicas (KIP-966). Throws for an
 * unknown topic.
 */
export async function describePartitions(cluster: Cluster, name: string): Promise<PartitionDescription[]> {
  const found: PartitionDescription[] = []
  let cursor: DescribeTopicPartitionsResponse['nextCursor'] = null
  do {
    const response: DescribeTopicPartitionsResponse = await cluster.request(null, describeTopicPartitions, {
      topics: [{ name }],
      cursor,
    })
    const [topic] = response.topics
    if (topic === undefined || topic.errorCode !== 0)
      throw brokerError(topic?.errorCode ?? errorCode.UNKNOWN_SERVER_ERROR, `topic ${name}`)
    found.push(...topic.partitions)
    cursor = response.nextCursor
  } while (cursor !== null)
  return found
}

export type TopicLayout = Pick<NewTopic, 'partitions' | 'replicationFactor'>

/** Returns the layout with the broker's defaults filled in. */
export async function createTopic(
  cluster: Cluster,
  topic: NewTopic,
  validateOnly = false,
): Promise<TopicLayout> {
  const response = await cluster.request(null, createTopics, {
    topics: [
      {
        name: topic.name,
        numPartitions: topic.partitions,
        replicationFactor: topic.replicationFactor,
        assignments: [],
        configs: Object.entries(topic.configs).map(([name, value]) => ({ name, value })),
      },
    ],
    timeoutMs: TIMEOUT_MS,
    validateOnly,
  })
  const [result] = response.topics
  if (result !== undefined && result.errorCode !== 0)
    throw brokerError(result.errorCode, `topic ${topic.name}`, result.errorMessage)
  return { partitions: result?.numPartitions ?? -1, replicationFactor: result?.replicationFactor ?? -1 }
}

export async function deleteTopic(cluster: Cluster, name: string): Promise<void> {
  const response = await cluster.request(
    null,
    deleteTopics,
    {
      topicNames: [name],
      timeoutMs: TIMEOUT_MS,
    },
    { versionMax: 5 },
  )
  const [result] = response.responses
  cluster.forget(name)
  if (result !== undefined && result.errorCode !== 0)
    throw brokerError(result.errorCode, `topic ${name}`, result.errorMessage)
}

/** `count` is the new total. */
export async function addPartitions(cluster: Cluster, name: string, count: number): Promise<void> {
  const response = await cluster.request(null, createPartitions, {
    topics: [{ name, count, assignments: null }],
    timeoutMs: TIMEOUT_MS,
    validateOnly: false,
  })
  const [result] = response.results
  cluster.forget(name)
  if (result !== undefined && result.errorCode !== 0)
    throw brokerError(result.errorCode, `topic ${name}`, result.errorMessage)
}

/** Returns the partition's new low watermark. */
export async function deleteRecordsBefore(
  cluster: Cluster,
  topic: string,
  partition: number,
  offset: number,
): Promise<number> {
  const send = async (leader: number): Promise<number> => {
    const response = await cluster.request(leader, deleteRecords, {
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, offset: BigInt(offset) }] }],
      timeoutMs: TIMEOUT_MS,
    })
    const result = response.topics[0]?.partitions[0]
    if (result !== undefined && result.errorCode !== 0)
      throw brokerError(result.errorCode, `${topic}-${partition}`)
    return Number(result?.lowWatermark ?? -1)
  }
  return cluster.retrying(() => cluster.atLeader(topic, partition, send))
}
