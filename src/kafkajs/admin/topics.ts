/**
 * The admin's methods that create, grow and delete topics. Each resolves when the brokers have applied its change.
 *
 * After a lost response, the broker refuses the retry because the change is already made. The partition counts from
 * before the call distinguish this from a refusal that the caller must receive.
 */
import type { NewPartitions, NewTopic } from '../../client/index.ts'
import * as client from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import {
  KafkaJSAggregateError,
  KafkaJSCreateTopicError,
  KafkaJSNonRetriableError,
  KafkaJSTimeout,
} from '../errors.ts'
import { type AdminCall, collectRefusals } from './admin-call.ts'
import { check, checkTopicList, configEntries, nonEmptyArray, type Timeout, timeoutOf } from './arguments.ts'
import { configsByName, type IResourceConfigEntry } from './configs.ts'
import type { ReplicaAssignment } from './reassignments.ts'

export interface ITopicConfig {
  topic: string
  /** Default: the broker's `num.partitions`. */
  numPartitions?: number
  /** Default: the broker's `default.replication.factor`. */
  replicationFactor?: number
  /** Replaces the two counts. */
  replicaAssignment?: ReplicaAssignment[]
  configEntries?: IResourceConfigEntry[]
}

export interface ITopicPartitionConfig {
  topic: string
  /** The new total. */
  count: number
  /** The brokers of each added partition. */
  assignments?: number[][]
}

export interface CreateTopicsOptions extends Timeout {
  topics: ITopicConfig[]
  validateOnly?: boolean
  /** Default: true. */
  waitForLeaders?: boolean
}

export interface CreatePartitionsOptions extends Timeout {
  topicPartitions: ITopicPartitionConfig[]
  validateOnly?: boolean
}

export interface DeleteTopicsOptions extends Timeout {
  topics: string[]
}

/** Counts often come from the environment. The broker refuses the 0 that stands for any other value. */
function countOf(value: unknown = -1): number {
  return Math.trunc(Number(value)) || 0
}

function newTopicOf(config: ITopicConfig): NewTopic {
  const entries = config.configEntries ?? []
  check(`configEntries of topic ${config.topic}`, entries, configEntries)
  const assignment = (config.replicaAssignment ?? []).toSorted((a, b) => a.partition - b.partition)
  if (assignment.some(({ partition }, index) => Number(partition) !== index))
    throw new KafkaJSNonRetriableError(
      `replicaAssignment of topic ${config.topic} must have consecutive partitions from 0`,
    )

  return {
    name: config.topic,
    partitions: countOf(config.numPartitions),
    replicationFactor: countOf(config.replicationFactor),
    replicas: assignment.map(({ replicas }) => replicas.map(Number)),
    configs: configsByName(entries),
  }
}

/** The function returns 0 for an unknown topic. */
async function fetchPartitionCounts(call: AdminCall, names: string[]): Promise<(name: string) => number> {
  const { topics } = await call.retrying((cluster) => cluster.refresh(names))
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
  return (name) => counts.get(name) ?? 0
}

export async function createTopics(call: AdminCall, options: CreateTopicsOptions): Promise<boolean> {
  const { topics, waitForLeaders = true } = options
  checkTopicList('topics', topics)
  const newTopics = topics.map(newTopicOf)
  const names = topics.map(({ topic }) => topic)
  const change = {
    ...call.options,
    timeoutMs: timeoutOf(options),
    validateOnly: Boolean(options.validateOnly),
  }

  const countBefore = await fetchPartitionCounts(call, names)
  const refusals = await collectRefusals<NewTopic>(client.createTopics(call.cluster, newTopics, change))
  const exists = ({ type }: KafkaJSCreateTopicError): boolean => type === 'TOPIC_ALREADY_EXISTS'
  const errors = refusals
    .map(({ item, error }) => new KafkaJSCreateTopicError(error, item.name))
    .filter((error) => !(exists(error) && call.mayHaveApplied && countBefore(error.topic) === 0))
    .sort((a, b) => a.topic.localeCompare(b.topic))
  if (!errors.every(exists))
    throw new KafkaJSAggregateError(errors.map(({ message }) => message).join('; '), errors)

  // This includes a topic that another client has just created.
  const added = names.filter((name) => countBefore(name) === 0)
  if (!change.validateOnly) {
    const isReady = ({ partitions }: client.TopicMetadata): boolean =>
      partitions.length > 0 && (!waitForLeaders || partitions.every(({ leaderId }) => leaderId !== -1))
    const areReady = await client.awaitPropagation(call.cluster, added, isReady, change.timeoutMs)
    if (waitForLeaders && !areReady)
      throw new KafkaJSTimeout(
        `created ${added.join(', ')}, but leaders are missing after ${change.timeoutMs} ms`,
      )
  }
  return errors.length === 0
}

export async function createPartitions(call: AdminCall, options: CreatePartitionsOptions): Promise<void> {
  check('topicPartitions', options.topicPartitions, nonEmptyArray)
  checkTopicList('topicPartitions', options.topicPartitions)
  const totals = options.topicPartitions.map(({ topic, count, assignments }) => ({
    topic,
    count: countOf(count),
    ...(assignments?.length && { replicas: assignments.map((replicas) => replicas.map(Number)) }),
  }))
  const counts = new Map(totals.map(({ topic, count }) => [topic, count]))
  const names = [...counts.keys()]
  const change = {
    ...call.options,
    timeoutMs: timeoutOf(options),
    validateOnly: Boolean(options.validateOnly),
  }

  const countBefore = await fetchPartitionCounts(call, names)
  const refusals = await collectRefusals<NewPartitions>(client.createPartitions(call.cluster, totals, change))
  for (const { item, error } of refusals) {
    const mayBeDone =
      call.mayHaveApplied && error.type === 'INVALID_PARTITIONS' && countBefore(item.topic) < item.count
    if (!mayBeDone || change.validateOnly) throw error
  }
  if (change.validateOnly) return

  const hasGrown = ({ name, partitions }: client.TopicMetadata): boolean =>
    partitions.length >= (counts.get(name as string) as number)
  const haveGrown = await client.awaitPropagation(call.cluster, names, hasGrown, change.timeoutMs)
  if (!haveGrown && refusals[0] !== undefined) throw refusals[0].error
}

export async function deleteTopics(call: AdminCall, options: DeleteTopicsOptions): Promise<void> {
  const { topics } = options
  check('topics', topics, rule.arrayOf(rule.string))
  const change = { ...call.options, timeoutMs: timeoutOf(options) }

  const before = await call.retrying((cluster) => cluster.refresh(topics))
  const [refusal] = await collectRefusals(client.deleteTopics(call.cluster, topics, change))
  // The error is that of kafkajs, without its retries: they would delete a topic that is created in the meantime.
  if (refusal?.error.type === 'UNKNOWN_TOPIC_OR_PARTITION')
    throw call.connections.retry.exhausted(refusal.error)
  if (refusal !== undefined) throw refusal.error

  // A running producer may create the topic again at once.
  const deletedIds = new Set(before.topics.map(({ topicId }) => topicId))
  const isGone = ({ partitions, topicId }: client.TopicMetadata): boolean =>
    partitions.length === 0 || !deletedIds.has(topicId)
  await client.awaitPropagation(call.cluster, topics, isGone, change.timeoutMs)
}
