/** One transaction of an AddPartitionsToTxn request, and the results for its partitions. */
import { type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { isInternalTopic } from '../../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
} from '../../../protocol/messages/add-partitions-to-txn.ts'

export const TRANSACTIONS_TOPIC = '__transaction_state'

/** From this version, a request has several transactions and may come from a broker (KIP-890). */
export const FIRST_BATCHED_VERSION = 4

export type AddPartitionsEntry = AddPartitionsToTxnRequest['transactions'][number]
export type TopicResults = AddPartitionsToTxnResponse['resultsByTopicV3AndBelow']

export function topicResults(
  topics: AddPartitionsEntry['topics'],
  codeOf: (topic: string, partition: number) => number,
): TopicResults {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: [...new Set(partitions)].map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: codeOf(name, partitionIndex),
    })),
  }))
}

/** Returns null if all partitions can be added. One invalid partition fails the others too. */
export function invalidPartitionResults(
  image: MetadataImage,
  { topics }: AddPartitionsEntry,
  apiVersion: number,
): TopicResults | null {
  const codeOf = (topic: string, partition: number): number => {
    if (apiVersion < FIRST_BATCHED_VERSION && isInternalTopic(topic))
      return errorCode.TOPIC_AUTHORIZATION_FAILED
    return topicByName(image, topic)?.partitions.has(partition) ? 0 : errorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
  if (topics.every(({ name, partitions }) => partitions.every((index) => codeOf(name, index) === 0)))
    return null
  return topicResults(
    topics,
    (topic, partition) => codeOf(topic, partition) || errorCode.OPERATION_NOT_ATTEMPTED,
  )
}
