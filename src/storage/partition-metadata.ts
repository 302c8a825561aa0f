/** The format of `partition.metadata`, which holds the topic id. Kafka writes no final newline. */
import { isUuid } from '../protocol/uuid.ts'

const PATTERN = /^version: 0\r?\ntopic_id: ([A-Za-z0-9_-]{22})\s*$/

export function encodePartitionMetadata(topicId: string): Buffer {
  return Buffer.from(`version: 0\ntopic_id: ${topicId}`)
}

/** Returns the topic id, or null if the content is malformed. */
export function decodePartitionMetadata(content: Buffer): string | null {
  const topicId = PATTERN.exec(content.toString('utf8'))?.[1]
  return topicId !== undefined && isUuid(topicId) ? topicId : null
}
