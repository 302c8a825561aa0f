/**
 * Admin operations on topics: describe, create, delete, and add partitions.
 *
 * Each call resolves when the cluster has applied the change, or throws a `ClientError` with the broker's
 * message.
 */

import { bestEffort } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { createPartitions as createPartitionsApi } from '../../protocol/messages/create-partitions.ts'
import { createTopics as createTopicsApi } from '../../protocol/messages/create-topics.ts'
import { deleteTopics as deleteTopicsApi } from '../../protocol/messages/delete-topics.ts'
import {
  type DescribeTopicPartitionsResponse,
  describeTopicPartitions,
} from '../../protocol/messages/describe-topic-partitions.ts'
import type { Input } from '../../protocol/schema/field.ts'
import { brokerError } from '../client-error.ts'
import type { Cluster, TopicMetadata } from '../cluster.ts'
import {
  type BatchOptions,
  type ChangeOptions,
  numberOrNull,
  resultsByName,
  runBatch,
  TIMEOUT_MS,
} from './batch.ts'

export interface NewTopic {
  readonly name: string
  /** Default: the broker's `num.partitions`. */
  readonly partitions?: number
  /** Default: the broker's `default.replication.factor`. */
  readonly replicationFactor?: number
  /** The brokers of each partition, with the preferred leader first. Replaces the two counts. */
  readonly replicas?: readonly (readonly number[])[]
  readonly configs?: Readonly<Record<string, string | number | boolean>>
}

export interface CreateTopicsOptions extends ChangeOptions {
  /** An existing topic is not an error, whatever its partitions and configs. */
  readonly ifNotExists?: boolean | undefined
  /** Returns each topic's `configs`. With `validateOnly`, that shows the defaults that a topic would get. */
  readonly includeConfigs?: boolean | undefined
}

export interface TopicLayout {
  readonly partitions: number
  readonly replicationFactor: number
}

/** The counts are -1 if the topic already existed, or if the client may not describe its configs. */
export interface CreatedTopic extends TopicLayout {
  readonly name: string
  /** False if the topic already existed. */
  readonly created: boolean
  /** With `includeConfigs`, for a new topic. It is empty if the client may not describe them. */
  readonly configs?: Readonly<Record<string, string | null>>
}

export interface NewPartitions {
  readonly topic: string
  /** The new total. */
  readonly count: number
  /** The brokers of each added partition. */
  readonly replicas?: readonly (readonly number[])[]
}

export interface PartitionDetails {
  readonly partition: number
  /** Null while the partition is offline. */
  readonly leader: number | null
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly offlineReplicas: readonly number[]
  /** The eligible leader replicas (KIP-966). Only with `includeElr`. */
  readonly elr?: readonly number[]
}

export interface TopicDetails {
  readonly name: string
  readonly topicId: string
  readonly isInternal: boolean
  readonly partitions: readonly PartitionDetails[]
}

/** The last version that names its topics. */
const DELETE_VERSION_MAX = 5
const PROPAGATION_MS_MAX = 5_000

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

export function topicDetails(
  cluster: Cluster,
  names: readonly string[],
  options: BatchOptions & { readonly includeElr?: boolean | undefined } = {},
): Promise<TopicDetails[]> {
  return runBatch(cluster, names, options, {
    async send(_, items) {
      const { topics } = await cluster.refresh(items)
      const withElr = new Map<string | null, PartitionDescription[]>()
      for (const { name, errorCode: code } of options.includeElr ? topics : [])
        if (code === 0 && name !== null) withElr.set(name, await describePartitions(cluster, name))
      const resultOf = resultsByName('topic', topics, ({ name }) => name)
      return (name) => {
        const { topicId, isInternal, partitions } = resultOf(name)
        const details = (withElr.get(name) ?? partitions).map(partitionDetails)
        return { name, topicId, isInternal, partitions: details.sort((a, b) => a.partition - b.partition) }
      }
    },
  })
}

function partitionDetails(
  found: TopicMetadata['partitions'][number] | PartitionDescription,
): PartitionDetails {
  return {
    partition: found.partitionIndex,
    leader: numberOrNull(found.leaderId),
    leaderEpoch: found.leaderEpoch,
    replicas: found.replicaNodes,
    isr: found.isrNodes,
    offlineReplicas: found.offlineReplicas,
    ...('eligibleLeaderReplicas' in found ? { elr: found.eligibleLeaderReplicas ?? [] } : {}),
  }
}

export function creationRequest(
  topics: readonly NewTopic[],
  validateOnly = false,
  timeoutMs = TIMEOUT_MS,
): Input<typeof createTopicsApi.request> {
  return {
    topics: topics.map(({ name, partitions = -1, replicationFactor = -1, replicas = [], configs = {} }) => ({
      name,
      numPartitions: partitions,
      replicationFactor,
      assignments: replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value: String(value) })),
    })),
    timeoutMs,
    validateOnly,
  }
}

export function createTopics(
  cluster: Cluster,
  topics: readonly NewTopic[],
  options: CreateTopicsOptions = {},
): Promise<CreatedTopic[]> {
  return runBatch(cluster, topics, options, {
    async send(node, items) {
      const response = await cluster.request(
        node,
        createTopicsApi,
        creationRequest(items, options.validateOnly, options.timeoutMs),
      )
      const existing = response.topics.filter((result) => result.errorCode === errorCode.TOPIC_ALREADY_EXISTS)
      const tolerated = new Set(options.ifNotExists ? existing.map(({ name }) => name) : [])
      const resultOf = resultsByName('topic', response.topics, ({ name }) => name)
      return ({ name }) => {
        if (tolerated.has(name)) return { name, created: false, partitions: -1, replicationFactor: -1 }
        const { numPartitions, replicationFactor, configs } = resultOf(name)
        const topic = { name, created: true, partitions: numPartitions, replicationFactor }
        if (!options.includeConfigs) return topic
        return { ...topic, configs: Object.fromEntries((configs ?? []).map((one) => [one.name, one.value])) }
      }
    },
  })
}

export async function deleteTopics(
  cluster: Cluster,
  names: readonly string[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, names, options, {
    doneIfRepeated: 'UNKNOWN_TOPIC_OR_PARTITION',
    async send(node, topicNames) {
      const body = { topicNames, timeoutMs: options.timeoutMs ?? TIMEOUT_MS }
      const { responses } = await cluster.request(node, deleteTopicsApi, body, {
        versionMax: DELETE_VERSION_MAX,
      })
      for (const name of topicNames) cluster.forget(name)
      const resultOf = resultsByName('topic', responses, ({ name }) => name)
      return (name) => void resultOf(name)
    },
  })
}

export async function createPartitions(
  cluster: Cluster,
  topics: readonly NewPartitions[],
  options: ChangeOptions = {},
): Promise<void> {
  await runBatch(cluster, topics, options, {
    async send(node, items) {
      const { results } = await cluster.request(node, createPartitionsApi, {
        topics: items.map(({ topic, count, replicas }) => ({
          name: topic,
          count,
          assignments: replicas?.map((brokerIds) => ({ brokerIds })) ?? null,
        })),
        timeoutMs: options.timeoutMs ?? TIMEOUT_MS,
        validateOnly: options.validateOnly ?? false,
      })
      for (const { topic } of items) cluster.forget(topic)
      const resultOf = resultsByName('topic', results, ({ name }) => name)
      return ({ topic }) => void resultOf(topic)
    },
  })
}

/**
 * Waits briefly until the metadata shows at least the given number of partitions of each topic, or for 0, no topic.
 * Kafka's controller responds before the brokers have applied a change, so the caller's next call could miss it.
 */
export async function awaitPartitionCounts(
  cluster: Cluster,
  counts: ReadonlyMap<string, number>,
): Promise<void> {
  const isStale = ({ name, errorCode: code, partitions }: TopicMetadata): boolean => {
    const count = counts.get(name ?? '') ?? 0
    if (code === errorCode.TOPIC_AUTHORIZATION_FAILED) return false
    return count === 0 ? code === 0 : partitions.length < count
  }
  const check = async (): Promise<void> => {
    const stale = (await cluster.refresh([...counts.keys()])).topics.find(isStale)
    if (stale !== undefined) throw brokerError(errorCode.LEADER_NOT_AVAILABLE, `topic ${stale.name}`)
  }
  // The change itself has succeeded, so a failure here is not the caller's.
  if (counts.size > 0) await bestEffort(cluster.retrying(check, PROPAGATION_MS_MAX))
}
