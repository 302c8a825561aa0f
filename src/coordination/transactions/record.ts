/** Converts between a transactional id's metadata and its record in `__transaction_state`. */
import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import type { TransactionLogValue, TransactionRecord } from '../../protocol/stored/transaction-log.ts'
import { readTaggedInt64, writeTaggedInt64 } from '../../protocol/tagged-int64.ts'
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
  const { status, lastProducerEpoch } = transaction
  const isRenewed = status === 'Empty' && lastProducerEpoch !== NO_PRODUCER_EPOCH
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
    ...(isRenewed && {
      _unknownTaggedFields: writeTaggedInt64(
        PRIVATE_TAGS.transactionRecord.lastProducerEpoch,
        lastProducerEpoch,
      ),
    }),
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
 * Kafka's record has no field for `lastProducerEpoch`. Without it, a new coordinator would fence a producer that retries its
 * InitProducerId. So the record of an InitProducerId stores it in a tagged field. After a transaction that ended with an epoch
 * bump, it is the epoch before the bump.
 */
function lastEpochOf(value: TransactionLogValue, status: TransactionStatus): number {
  if (status === 'Empty')
    return Number(
      readTaggedInt64(PRIVATE_TAGS.transactionRecord.lastProducerEpoch, value._unknownTaggedFields) ??
        NO_PRODUCER_EPOCH,
    )
  if (status === 'Ongoing' || value.clientTransactionVersion < EPOCH_BUMP_VERSION) return NO_PRODUCER_EPOCH
  const isRotated =
    value.previousProducerId !== NO_PRODUCER_ID && value.previousProducerId !== value.producerId
  return (isRotated ? PRODUCER_EPOCH_MAX : value.producerEpoch) - 1
}
