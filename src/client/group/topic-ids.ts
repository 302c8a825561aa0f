/** Keeps the offsets of a deleted topic from being committed for a new topic of the same name. */
import { partitionName } from '../../common/partitions.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { ClientError } from '../client-error.ts'
import type { BrokerConnection } from '../network/connection.ts'
import type { OffsetToCommit, TopicPartition } from '../types.ts'

/**
 * For requests that cannot name topics by id: returns the offsets whose topic name now has another id. Pass the
 * connection to the coordinator, because its view decides which topic gets an offset.
 */
export async function findReplaced(
  coordinator: BrokerConnection,
  offsets: readonly OffsetToCommit[],
): Promise<OffsetToCommit[]> {
  const identified = offsets.filter(({ topicId }) => topicId !== undefined)
  if (identified.length === 0) return []

  const topics = [...new Set(identified.map(({ topic }) => topic))].map((name) => ({ name }))
  const response = await coordinator.request(metadata, { topics, allowAutoTopicCreation: false })
  const currentIds = new Map(response.topics.map(({ name, topicId }) => [name, topicId]))
  return identified.filter(({ topic, topicId }) => {
    const currentId = currentIds.get(topic) ?? ZERO_UUID
    return currentId !== ZERO_UUID && currentId !== topicId
  })
}

export function replacedTopicError(groupId: string, partition: TopicPartition): ClientError {
  const message = `cannot commit ${partitionName(partition)} for group ${groupId}: the topic was deleted and created again`
  return new ClientError('UNKNOWN_TOPIC_ID', message, false)
}
