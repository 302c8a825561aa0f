/**
 * AlterPartitionReassignments (45): starts or cancels partition reassignments (KIP-455).
 *
 * A reassignment keeps both the old and the new replicas until the new ones are in the ISR.
 * `partition-change.ts` then removes the old ones.
 *
 * A cancellation is a reassignment to the original replicas, and is rejected while none of them is in the ISR. Kafka
 * accepts it if the topic allows unclean elections, and deletes the records that only the new replicas have. But that
 * config gives up records to bring a partition online, and here a working replica would be removed.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponseInput,
} from '../../../protocol/messages/alter-partition-reassignments.ts'
import type { Problem } from '../../problem.ts'
import { repeatedPartitions } from '../../repeated-partitions.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { type MetadataImage, type PartitionImage, type TopicImage, topicByName } from '../image/image.ts'
import { automaticElection, topicElection } from '../partitions/election-rules.ts'
import { assignmentProblem } from '../partitions/new-partition.ts'
import { changePartition } from '../partitions/partition-change.ts'
import {
  isReassigning,
  originalReplicas,
  planReassignment,
  targetReplicas,
} from '../partitions/reassignment.ts'
import type { MetadataRecord } from '../record.ts'
import { unmarkDefault } from '../replication-defaults.ts'

type Response = AlterPartitionReassignmentsResponseInput

export function decideAlterPartitionReassignments(
  image: MetadataImage,
  request: AlterPartitionReassignmentsRequest,
  node: NodeFacts,
): MetadataDecision<Response> {
  const records: MetadataRecord[] = []
  // Each entry is decided against the same image. The records of two entries for one partition would combine
  // into an assignment that the client did not request.
  const isRepeated = repeatedPartitions(request.topics)
  const responses = request.topics.map(({ name, partitions }) => {
    const topic = topicByName(image, name)
    return {
      name,
      partitions: partitions.map(({ partitionIndex, replicas }) => ({
        partitionIndex,
        ...(isRepeated(name, partitionIndex)
          ? duplicatePartition
          : topic === undefined
            ? unknown(`Unable to find a topic named ${name}.`)
            : (alterReassignment(image, node, topic, partitionIndex, replicas, request, records) ?? success)),
      })),
    }
  })
  const { allowReplicationFactorChange } = request
  return {
    records,
    reply: { throttleTimeMs: 0, allowReplicationFactorChange, errorCode: 0, errorMessage: null, responses },
  }
}

const success = { errorCode: 0, errorMessage: null }
const duplicatePartition = {
  errorCode: errorCode.INVALID_REQUEST,
  errorMessage: 'The partition is named more than once.',
}

/** The messages match Kafka's, because its tools print them. */
function unknown(errorMessage: string): Problem {
  return { errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage }
}

function alterReassignment(
  image: MetadataImage,
  node: NodeFacts,
  topic: TopicImage,
  index: number,
  replicas: readonly number[] | null,
  { allowReplicationFactorChange }: AlterPartitionReassignmentsRequest,
  records: MetadataRecord[],
): Problem | null {
  const partition = topic.partitions.get(index)
  if (partition === undefined) return unknown(`Unable to find partition ${topic.name}:${index}.`)
  const problem =
    replicas === null
      ? cancelProblem(topic, index, partition)
      : targetProblem(image, partition, replicas, allowReplicationFactorChange)
  if (problem !== null) return problem

  const rules = topicElection(image, node, topic.name)
  const target = replicas ?? originalReplicas(partition)
  const reassignment = planReassignment(partition, target, rules.insyncReplicasMin, rules.hosts)
  const record = changePartition(topic.id, index, partition, reassignment, {
    ...rules,
    election: automaticElection(rules),
  })
  if (record !== null) records.push(record)
  // The controller must not undo an operator's choice of a factor, which includes cancelling its own reassignment.
  if (target.length !== targetReplicas(partition).length) records.push(...unmarkDefault(image, topic.id))
  return null
}

function cancelProblem(topic: TopicImage, index: number, partition: PartitionImage): Problem | null {
  if (!isReassigning(partition)) {
    const errorMessage = 'No partition reassignment is in progress.'
    return { errorCode: errorCode.NO_REASSIGNMENT_IN_PROGRESS, errorMessage }
  }
  const original = originalReplicas(partition)
  if (original.some((id) => partition.isr.includes(id))) return null
  return {
    errorCode: errorCode.INVALID_REPLICA_ASSIGNMENT,
    errorMessage:
      `Unable to revert partition assignment for ${topic.name}-${index} because it would require an unclean leader election. ` +
      `No original replica (${original.join(', ')}) is in sync. Wait for one, or reassign the partition to other brokers.`,
  }
}

function targetProblem(
  image: MetadataImage,
  partition: PartitionImage,
  replicas: readonly number[],
  allowsFactorChange: boolean,
): Problem | null {
  const problem = assignmentProblem(image, replicas, undefined, originalReplicas(partition))
  if (problem !== undefined) return problem
  const factor = partition.replicas.length - partition.addingReplicas.length
  if (allowsFactorChange || replicas.length === factor) return null
  return {
    errorCode: errorCode.INVALID_REPLICATION_FACTOR,
    errorMessage: `The replication factor is changed from ${factor} to ${replicas.length}`,
  }
}
