/** ListPartitionReassignments (46): lists the reassignments in progress (KIP-455). */
import type {
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponseInput,
} from '../../../protocol/messages/list-partition-reassignments.ts'
import { type MetadataImage, type TopicImage, topicByName } from '../image/image.ts'
import { isReassigning } from '../partitions/reassignment.ts'

type TopicRow = ListPartitionReassignmentsResponseInput['topics'][number]

/** As in Kafka, omits partitions that do not exist or are not being reassigned. */
export function listPartitionReassignments(
  image: MetadataImage,
  request: ListPartitionReassignmentsRequest,
): ListPartitionReassignmentsResponseInput {
  const topics: TopicRow[] = []
  const add = (topic: TopicImage | undefined, indexes: Iterable<number>): void => {
    const row = topic === undefined ? null : rowOf(topic, indexes)
    if (row !== null) topics.push(row)
  }
  if (request.topics === null) for (const topic of image.topics.values()) add(topic, topic.partitions.keys())
  else
    for (const { name, partitionIndexes } of request.topics) add(topicByName(image, name), partitionIndexes)
  return { throttleTimeMs: 0, errorCode: 0, errorMessage: null, topics }
}

function rowOf(topic: TopicImage, indexes: Iterable<number>): TopicRow | null {
  const partitions: TopicRow['partitions'][number][] = []
  for (const partitionIndex of indexes) {
    const partition = topic.partitions.get(partitionIndex)
    if (partition === undefined || !isReassigning(partition)) continue
    const { replicas, addingReplicas, removingReplicas } = partition
    partitions.push({ partitionIndex, replicas, addingReplicas, removingReplicas })
  }
  return partitions.length === 0 ? null : { name: topic.name, partitions }
}
