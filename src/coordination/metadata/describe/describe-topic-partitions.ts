/**
 * DescribeTopicPartitions (KIP-966): lists partitions in pages, ordered by topic name.
 *
 * A full response has a cursor with the first topic and partition of the next page.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponseInput,
} from '../../../protocol/messages/describe-topic-partitions.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { authorizedOperationsOmitted } from '../../authorized-operations.ts'
import { coordinationLimits } from '../../limits.ts'
import { type MetadataImage, topicByName } from '../image/image.ts'
import { isInternalTopic, topicNameProblem } from '../topic-name.ts'
import type { MetadataView } from './describe-metadata.ts'
import { PartitionDescriber } from './partition-describer.ts'

type TopicBody = DescribeTopicPartitionsResponseInput['topics'][number]
type Cursor = NonNullable<DescribeTopicPartitionsRequest['cursor']>

/** `partitionsMax` is `max.request.partition.size.limit`. */
export function describeTopicPartitions(
  image: MetadataImage,
  request: DescribeTopicPartitionsRequest,
  view: MetadataView,
  partitionsMax: number = coordinationLimits.describedPartitionsMax,
): DescribeTopicPartitionsResponseInput {
  const { cursor } = request
  const requested =
    request.topics.length === 0 ? null : [...new Set(request.topics.map(({ name }) => name))].sort()
  if (cursor !== null && isInvalidCursor(cursor, requested)) {
    const topics = (requested ?? [cursor.topicName]).map((name) =>
      absentTopic(name, errorCode.INVALID_REQUEST, authorizedOperationsOmitted),
    )
    return { throttleTimeMs: 0, topics, nextCursor: null }
  }
  const names = requested ?? [...image.topicIds.keys(cursor?.topicName)].filter(view.mayDescribe)
  const from = cursor?.topicName ?? ''
  // With a limit below 1, paging would make no progress.
  const limit = Math.max(1, Math.min(request.responsePartitionLimit, partitionsMax))
  return pageOf(
    image,
    names.filter((name) => name >= from),
    cursor,
    limit,
    view,
  )
}

/** A cursor must name a requested topic and a non-negative partition. */
function isInvalidCursor(cursor: Cursor, requested: readonly string[] | null): boolean {
  return cursor.partitionIndex < 0 || (requested !== null && !requested.includes(cursor.topicName))
}

function pageOf(
  image: MetadataImage,
  names: readonly string[],
  cursor: Cursor | null,
  limit: number,
  view: MetadataView,
): DescribeTopicPartitionsResponseInput {
  const describer = new PartitionDescriber(image, view)
  const topics: TopicBody[] = []
  let remaining = limit
  for (const name of names) {
    const first = cursor?.topicName === name ? cursor.partitionIndex : 0
    if (remaining === 0) {
      return { throttleTimeMs: 0, topics, nextCursor: { topicName: name, partitionIndex: first } }
    }
    if (!view.mayDescribe(name)) {
      topics.push(unauthorizedTopic(name))
      continue
    }
    const topic = topicByName(image, name)
    if (topic === undefined) {
      topics.push(absentTopic(name, absenceCode(name), view.topicOperations(name)))
      continue
    }
    const partitions: TopicBody['partitions'][number][] = []
    let next: number | undefined
    for (const [partitionIndex, partition] of topic.partitions.entries(first)) {
      if (remaining === 0) {
        next = partitionIndex
        break
      }
      partitions.push({
        ...describer.describe(partitionIndex, partition),
        eligibleLeaderReplicas: partition.eligibleLeaderReplicas,
        lastKnownElr: partition.lastKnownEligibleLeaderReplicas,
      })
      remaining--
    }
    topics.push({
      errorCode: 0,
      name,
      topicId: topic.id,
      isInternal: isInternalTopic(name),
      partitions,
      topicAuthorizedOperations: view.topicOperations(name),
    })
    if (next !== undefined) {
      return { throttleTimeMs: 0, topics, nextCursor: { topicName: name, partitionIndex: next } }
    }
  }
  return { throttleTimeMs: 0, topics, nextCursor: null }
}

function unauthorizedTopic(name: string): TopicBody {
  return {
    ...absentTopic(name, errorCode.TOPIC_AUTHORIZATION_FAILED, authorizedOperationsOmitted),
    isInternal: false,
  }
}

function absenceCode(name: string): number {
  return topicNameProblem(name) === undefined
    ? errorCode.UNKNOWN_TOPIC_OR_PARTITION
    : errorCode.INVALID_TOPIC_EXCEPTION
}

function absentTopic(name: string, code: number, operations: number): TopicBody {
  return {
    errorCode: code,
    name,
    topicId: ZERO_UUID,
    isInternal: isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: operations,
  }
}
