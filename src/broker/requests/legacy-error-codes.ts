/**
 * Maps error codes that an old API version lacks to codes that its clients handle correctly, as Kafka does.
 *
 * A client that receives an unknown code gives up (kafkajs) or guesses.
 */
import { errorCode } from '../../protocol/errors.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { produce } from '../../protocol/messages/produce.ts'

interface Mapping {
  readonly apiKey: number
  readonly code: number
  /** First version that has the code. */
  readonly since: number
  readonly before: number
}

const mappings: readonly Mapping[] = [
  // Old clients treat a failed disk as a leader change: they refresh their metadata and retry (KIP-112).
  {
    apiKey: produce.key,
    code: errorCode.KAFKA_STORAGE_ERROR,
    since: 5,
    before: errorCode.NOT_LEADER_OR_FOLLOWER,
  },
  {
    apiKey: fetch.key,
    code: errorCode.KAFKA_STORAGE_ERROR,
    since: 6,
    before: errorCode.NOT_LEADER_OR_FOLLOWER,
  },
  {
    apiKey: deleteTopics.key,
    code: errorCode.TOPIC_DELETION_DISABLED,
    since: 3,
    before: errorCode.INVALID_REQUEST,
  },
]

export function codeForVersion(apiKey: number, apiVersion: number, code: number): number {
  if (code === 0) return 0
  const mapping = mappings.find((one) => one.apiKey === apiKey && one.code === code && apiVersion < one.since)
  return mapping === undefined ? code : mapping.before
}
