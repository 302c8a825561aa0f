/** What the descriptions of consumer, share and streams groups have in common. */
import { type PartitionSet, toList } from '../consumer/partitions.ts'
import type { TopicLookup } from '../decision.ts'

export function describeError(groupId: string, errorCode: number, errorMessage: string | null = null) {
  return {
    errorCode,
    errorMessage,
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
  }
}

/** Leaves out deleted topics. */
export function namedAssignment(partitions: PartitionSet, topics: TopicLookup) {
  return {
    topicPartitions: toList(partitions).flatMap((topic) => {
      const topicName = topics.nameOf(topic.topicId)
      return topicName === undefined ? [] : { ...topic, topicName }
    }),
  }
}
