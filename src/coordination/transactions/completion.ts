/**
 * The two phases that end a transaction (KIP-98).
 *
 * The prepare record fixes the outcome. The markers follow only after it has committed, so a new coordinator can never
 * decide differently. The complete record follows the markers.
 */
import { assert } from '../../common/assert.ts'
import { timerKey } from './decision.ts'
import { type TransactionDraft, transition } from './draft.ts'
import { noPartitions } from './partition-set.ts'
import {
  EPOCH_BUMP_VERSION,
  isPrepared,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  PRODUCER_EPOCH_MAX,
  type TransactionMetadata,
} from './state.ts'

/** `prepared` has the status PrepareCommit or PrepareAbort. */
export function prepare(draft: TransactionDraft, prepared: TransactionMetadata): TransactionMetadata {
  const transaction = transition(draft, prepared)
  draft.timers.push({ type: 'cancel', key: timerKey.transaction(draft.transactionalId) })
  writeMarkers(draft, transaction)
  return transaction
}

export function writeMarkers(draft: TransactionDraft, transaction: TransactionMetadata): void {
  assert(isPrepared(transaction), 'markers follow the decision on the outcome')
  const { producerId, producerEpoch, transactionVersion, partitions, status } = transaction
  draft.effects.push({
    transactionalId: draft.transactionalId,
    producerId,
    producerEpoch,
    committed: status === 'PrepareCommit',
    transactionVersion,
    partitions,
  })
}

/**
 * Aborts an ongoing transaction with a bumped epoch, so that its producer can write no more. If `mayRecover`, that
 * producer can still obtain the new epoch with InitProducerId.
 */
export function abortAndFence(
  draft: TransactionDraft,
  ongoing: TransactionMetadata,
  mayRecover: boolean,
): void {
  // Some Kafka versions let a transaction begin at the highest epoch.
  const canBump = ongoing.producerEpoch < PRODUCER_EPOCH_MAX
  // The record has no field for `lastProducerEpoch`. A load infers from this version that the producer may recover.
  const isRecoverable = canBump && mayRecover && draft.context.featureLevel >= EPOCH_BUMP_VERSION
  prepare(draft, {
    ...ongoing,
    status: 'PrepareAbort',
    producerEpoch: ongoing.producerEpoch + (canBump ? 1 : 0),
    lastProducerEpoch: mayRecover ? ongoing.producerEpoch : NO_PRODUCER_EPOCH,
    transactionVersion: isRecoverable ? EPOCH_BUMP_VERSION : 0,
  })
}

/** The id and epoch of the producer's next transaction. */
export function producerAfterCompletion(
  transaction: TransactionMetadata,
): Pick<TransactionMetadata, 'producerId' | 'producerEpoch'> {
  const { producerId, producerEpoch, nextProducerId } = transaction
  if (nextProducerId === NO_PRODUCER_ID) return { producerId, producerEpoch }
  return { producerId: nextProducerId, producerEpoch: 0 }
}

export function complete(draft: TransactionDraft, prepared: TransactionMetadata): void {
  transition(draft, {
    ...prepared,
    ...producerAfterCompletion(prepared),
    nextProducerId: NO_PRODUCER_ID,
    status: prepared.status === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    partitions: noPartitions,
  })
}
