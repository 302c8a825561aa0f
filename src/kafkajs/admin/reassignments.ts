/** The admin's methods that start and list reassignments. */
import { alterReassignments, listReassignments } from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import { KafkaJSAggregateError, KafkaJSAlterPartitionReassignmentsError } from '../errors.ts'
import type { TopicPartition, TopicPartitions } from '../types.ts'
import { type AdminCall, collectRefusals } from './admin-call.ts'
import { check, checkTopicList, type Timeout, timeoutOf } from './arguments.ts'

export interface ReplicaAssignment {
  partition: number
  /** The preferred leader comes first. */
  replicas: number[]
}

export interface PartitionReassignment {
  topic: string
  partitionAssignment: ReplicaAssignment[]
}

/** kafkajs declares `partitionIndex` and returns `partition`, so both are set. */
export interface OngoingPartitionReassignment {
  partitionIndex: number
  partition?: number
  replicas: number[]
  addingReplicas?: number[]
  removingReplicas?: number[]
}

/** kafkajs declares `topic` and returns `name`, so both are set. */
export interface OngoingTopicReassignment {
  topic: string
  name?: string
  partitions: OngoingPartitionReassignment[]
}

export interface ListPartitionReassignmentsResponse {
  topics: OngoingTopicReassignment[]
}

export interface AlterReassignmentsOptions extends Timeout {
  topics: PartitionReassignment[]
}

export interface ListReassignmentsOptions extends Timeout {
  /** Default: all. */
  topics?: TopicPartitions[]
}

const id = rule.integer(0)

export async function alterPartitionReassignments(
  call: AdminCall,
  options: AlterReassignmentsOptions,
): Promise<void> {
  checkTopicList('topics', options.topics)
  const reassignments = options.topics.flatMap(({ topic, partitionAssignment }) => {
    check(`partitionAssignment of topic ${topic}`, partitionAssignment, rule.array)
    return partitionAssignment.map(({ partition, replicas }) => {
      check(`each partition of topic ${topic}`, partition, id)
      check(`the replicas of ${topic}-${partition}`, replicas, rule.arrayOf(id))
      return { topic, partition, replicas }
    })
  })

  const change = { ...call.options, timeoutMs: timeoutOf(options) }
  const refusals = await collectRefusals<TopicPartition>(
    alterReassignments(call.cluster, reassignments, change),
  )
  const [first] = refusals
  if (first === undefined) return
  if (first.error.type === 'CLUSTER_AUTHORIZATION_FAILED')
    throw new KafkaJSAlterPartitionReassignmentsError(first.error)
  throw new KafkaJSAggregateError(
    refusals.map(({ error }) => error.message).join('; '),
    refusals.map(
      ({ item, error }) => new KafkaJSAlterPartitionReassignmentsError(error, item.topic, item.partition),
    ),
  )
}

export async function listPartitionReassignments(
  call: AdminCall,
  options: ListReassignmentsOptions = {},
): Promise<ListPartitionReassignmentsResponse> {
  if (options.topics) {
    checkTopicList('topics', options.topics)
    for (const { topic, partitions } of options.topics)
      check(`the partitions of topic ${topic}`, partitions, rule.arrayOf(id))
  }
  const wanted =
    options.topics && new Map(options.topics.map(({ topic, partitions }) => [topic, new Set(partitions)]))

  const ongoing = await call.retrying((cluster) => listReassignments(cluster, timeoutOf(options)))
  const topics = ongoing.map(({ name, partitions }) => ({
    name,
    topic: name,
    partitions: partitions
      .filter(({ partitionIndex }) => !wanted || wanted.get(name)?.has(partitionIndex))
      .map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
        partition: partitionIndex,
        partitionIndex,
        replicas: [...replicas],
        addingReplicas: [...addingReplicas],
        removingReplicas: [...removingReplicas],
      })),
  }))
  return { topics: topics.filter(({ partitions }) => partitions.length > 0) }
}
