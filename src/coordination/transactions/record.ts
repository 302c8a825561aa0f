/** Converts between a transactional id's metadata and its record in `__transaction_state`. */
import type { TransactionLogValue, TransactionRecord } from '../../protocol/stored/transaction-log.ts'
import { noPartitions } from './partition-set.ts'
import {
  EPOCH_BUMP_VERSION,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  PRODUCER_EPOCH_MAX,
  type TransactionMetadata,
  type TransactionStatus,
  transactionStatuses,
} from './state.ts'

/** Returns a tombstone if `transaction` is undefined. */
export function toRecord(
  transactionalId: string,
  transaction: TransactionMetadata | undefined,
): TransactionRecord {
  const value = transaction === undefined ? null : toValue(transaction)
  return { type: 'TransactionLog', key: { transactionalId }, value }
}

function toValue(transaction: TransactionMetadata): TransactionLogValue {
  return {
    producerId: transaction.producerId,
    previousProducerId: transaction.previousProducerId,
    nextProducerId: transaction.nextProducerId,
    producerEpoch: transaction.producerEpoch,
    nextProducerEpoch: NO_PRODUCER_EPOCH,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: transactionStatuses.indexOf(transaction.status),
    transactionPartitions: transaction.status === 'Empty' ? null : transaction.partitions,
    transactionLastUpdateTimestampMs: BigInt(transaction.updatedMs),
    transactionStartTimestampMs: BigInt(transaction.startMs),
    clientTransactionVersion: transaction.transactionVersion,
  }
}

/** Returns null for a status that no Kafka version writes. */
export function fromValue(value: TransactionLogValue): TransactionMetadata | null {
  const status = transactionStatuses[value.transactionStatus]
  if (status === undefined || status === 'Dead' || status === 'PrepareEpochFence') return null
  return {
    producerId: value.producerId,
    producerEpoch: value.producerEpoch,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    lastProducerEpoch: lastEpochOf(value, status),
    timeoutMs: value.transactionTimeoutMs,
    status,
    partitions: value.transactionPartitions?.length ? value.transactionPartitions : noPartitions,
    startMs: Number(value.transactionStartTimestampMs),
    updatedMs: Number(value.transactionLastUpdateTimestampMs),
    transactionVersion: value.clientTransactionVersion,
  }
}

/**
 * The record has no field for `lastProducerEpoch`. If the transaction ended with an epoch bump, use the epoch before
 * the bump.
 */
function lastEpochOf(value: TransactionLogValue, status: TransactionStatus): number {
  const hasEnded = status !== 'Empty' && status !== 'Ongoing'
  if (!hasEnded || value.clientTransactionVersion < EPOCH_BUMP_VERSION) return NO_PRODUCER_EPOCH
  const isRotated =
    value.previousProducerId !== NO_PRODUCER_ID && value.previousProducerId !== value.producerId
  return (isRotated ? PRODUCER_EPOCH_MAX : value.producerEpoch) - 1
}
