/**
 * CreatePartitions: increases a topic's partition count (KIP-195).
 *
 * New partitions get the replication factor of partition 0, and the client may assign their replicas. If
 * partition 0 is being reassigned, only its target replicas count. Kafka also counts the removing replicas,
 * which inflates the replication factor.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  CreatePartitionsRequest,
  CreatePartitionsResponseInput,
} from '../../../protocol/messages/create-partitions.ts'
import { numberValue } from '../../configs/typed-value.ts'
import { coordinationLimits } from '../../limits.ts'
import { isProblem, mutationQuotaExceeded, type Problem } from '../../problem.ts'
import { type NodeFacts, topicConfig } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { type MetadataImage, type TopicImage, topicByName } from '../image/image.ts'
import { partitionRecord } from '../image/snapshot.ts'
import { assignmentProblem, newPartition, noActiveReplicaProblem } from '../partitions/new-partition.ts'
import { placementBrokers, placePartitions } from '../partitions/placement.ts'
import { targetReplicas } from '../partitions/reassignment.ts'
import type { MetadataRecord } from '../record.ts'
import { isInternalTopic } from '../topic-name.ts'

type RequestedTopic = CreatePartitionsRequest['topics'][number]
type TopicResponse = CreatePartitionsResponseInput['results'][number]

/** Once the request has created more than `mutationsAvailable` partitions, its remaining topics are throttled. */
export function decideCreatePartitions(
  image: MetadataImage,
  request: CreatePartitionsRequest,
  node: NodeFacts,
  mutationsAvailable = Number.POSITIVE_INFINITY,
): MetadataDecision<CreatePartitionsResponseInput> {
  const records: MetadataRecord[] = []
  const results: TopicResponse[] = []
  const counts = new Map<string, number>()
  for (const { name } of request.topics) counts.set(name, (counts.get(name) ?? 0) + 1)
  for (const topic of request.topics) {
    const times = counts.get(topic.name)
    if (times === undefined) continue
    counts.delete(topic.name)
    const outcome = times > 1 ? duplicateName : newPartitions(image, node, topic, records.length)
    if (isProblem(outcome)) {
      results.push({ name: topic.name, ...outcome })
      continue
    }
    if (records.length > mutationsAvailable) {
      results.push({ name: topic.name, ...mutationQuotaExceeded })
      continue
    }
    if (!request.validateOnly) records.push(...outcome)
    results.push({ name: topic.name, errorCode: 0, errorMessage: null })
  }
  return { records, reply: { throttleTimeMs: 0, results } }
}

const duplicateName: Problem = {
  errorCode: errorCode.INVALID_REQUEST,
  errorMessage: 'Duplicate topic name.',
}

function newPartitions(
  image: MetadataImage,
  node: NodeFacts,
  request: RequestedTopic,
  partitionsBefore: number,
): MetadataRecord[] | Problem {
  const topic = topicByName(image, request.name)
  if (topic === undefined) {
    return { errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: null }
  }
  // A group's partition is the hash of its id modulo the partition count. With another count, it would lose
  // its offsets.
  if (isInternalTopic(topic.name))
    return invalidPartitions(`The number of partitions of ${topic.name} cannot be changed.`)
  const currentCount = topic.partitions.size
  const added = request.count - currentCount
  if (added === 0) return invalidPartitions(`Topic already has ${currentCount} partition(s).`)
  if (added < 0) {
    return invalidPartitions(
      `The topic ${topic.name} currently has ${currentCount} partition(s); ${request.count} would not be an increase.`,
    )
  }
  if (partitionsBefore + added > coordinationLimits.partitionsPerRequestMax) {
    const errorMessage = 'Excessively large number of partitions per request.'
    return { errorCode: errorCode.POLICY_VIOLATION, errorMessage }
  }
  const first = topic.partitions.get(0)
  const factor = first === undefined ? 1 : targetReplicas(first).length
  const replicas =
    request.assignments === null
      ? placedReplicas(image, topic, added, factor)
      : assignedReplicas(image, request, added, factor)
  return isProblem(replicas) ? replicas : partitionRecords(image, node, topic, replicas)
}

function invalidPartitions(errorMessage: string): Problem {
  return { errorCode: errorCode.INVALID_PARTITIONS, errorMessage }
}

type ReplicaLists = readonly (readonly number[])[]

function placedReplicas(
  image: MetadataImage,
  topic: TopicImage,
  added: number,
  factor: number,
): ReplicaLists | Problem {
  const existing = [...topic.partitions.values()].map(targetReplicas)
  const placement = placePartitions(placementBrokers(image), added, factor, existing)
  return placement.ok ? placement.assignments : placement.problem
}

function assignedReplicas(
  image: MetadataImage,
  request: RequestedTopic,
  added: number,
  factor: number,
): ReplicaLists | Problem {
  const lists = (request.assignments ?? []).map(({ brokerIds }) => brokerIds)
  if (lists.length !== added) {
    const errorMessage = `Attempted to add ${added} additional partition(s), but only ${lists.length} assignment(s) were specified.`
    return { errorCode: errorCode.INVALID_REPLICA_ASSIGNMENT, errorMessage }
  }
  for (const list of lists) {
    const problem = assignmentProblem(image, list, factor)
    if (problem !== undefined) return problem
  }
  return lists
}

function partitionRecords(
  image: MetadataImage,
  node: NodeFacts,
  topic: TopicImage,
  replicas: ReplicaLists,
): MetadataRecord[] | Problem {
  const insyncReplicasMin = numberValue(topicConfig(image, node, topic.name, 'min.insync.replicas'))
  const records: MetadataRecord[] = []
  for (const [index, list] of replicas.entries()) {
    const partitionId = topic.partitions.size + index
    const partition = newPartition(image, list, insyncReplicasMin)
    if (partition === undefined) return noActiveReplicaProblem(partitionId)
    records.push(partitionRecord(topic.id, partitionId, partition))
  }
  return records
}
