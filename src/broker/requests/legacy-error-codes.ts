/**
 * Maps error codes that an old API version lacks to codes that its clients handle correctly, as Kafka does.
 *
 * A client that receives an unknown code gives up (kafkajs) or guesses.
 */
import { errorCode } from '../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { endTxn } from '../../protocol/messages/end-txn.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { initProducerId } from '../../protocol/messages/init-producer-id.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'

interface Mapping {
  readonly apiKey: number
  readonly code: number
  /** First version that has the code. */
  readonly since: number
  readonly before: number
}

const fenced = { code: errorCode.PRODUCER_FENCED, before: errorCode.INVALID_PRODUCER_EPOCH }
const abortable = { code: errorCode.TRANSACTION_ABORTABLE, before: errorCode.INVALID_TXN_STATE }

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
  // KIP-207
  {
    apiKey: listOffsets.key,
    code: errorCode.OFFSET_NOT_AVAILABLE,
    since: 5,
    before: errorCode.LEADER_NOT_AVAILABLE,
  },
  // KIP-588
  { apiKey: initProducerId.key, since: 4, ...fenced },
  { apiKey: addPartitionsToTxn.key, since: 2, ...fenced },
  { apiKey: addOffsetsToTxn.key, since: 2, ...fenced },
  { apiKey: endTxn.key, since: 2, ...fenced },
  // KIP-890
  { apiKey: produce.key, since: 11, ...abortable },
  { apiKey: txnOffsetCommit.key, since: 4, ...abortable },
  {
    apiKey: produce.key,
    code: errorCode.CONCURRENT_TRANSACTIONS,
    since: 12,
    before: errorCode.NOT_ENOUGH_REPLICAS,
  },
  // Old Java producers treat this code as fatal (KAFKA-7296).
  {
    apiKey: txnOffsetCommit.key,
    code: errorCode.COORDINATOR_LOAD_IN_PROGRESS,
    since: 2,
    before: errorCode.COORDINATOR_NOT_AVAILABLE,
  },
]

export function codeForVersion(apiKey: number, apiVersion: number, code: number): number {
  if (code === 0) return 0
  const mapping = mappings.find((one) => one.apiKey === apiKey && one.code === code && apiVersion < one.since)
  return mapping === undefined ? code : mapping.before
}
