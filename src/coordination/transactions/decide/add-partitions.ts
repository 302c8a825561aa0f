/**
 * Adds partitions to a transaction, or verifies that it includes them (KIP-890). The first partition begins the
 * transaction and starts its timeout.
 */
import { errorCode } from '../../../protocol/errors.ts'
import { errorReply, timerKey } from '../decision.ts'
import { accept, park, reject, type TransactionDraft, transition } from '../draft.ts'
import { difference, union } from '../partition-set.ts'
import type { AddPartitionsCommand } from '../request.ts'
import { isPrepared, NO_PRODUCER_ID, PRODUCER_EPOCH_MAX, type TransactionMetadata } from '../state.ts'

export function decideAddPartitions(draft: TransactionDraft, request: AddPartitionsCommand): void {
  const { transaction } = draft
  if (transaction === undefined) {
    reject(draft, request, errorCode.INVALID_PRODUCER_ID_MAPPING)
    return
  }
  const code = producerError(request, transaction)
  if (code === errorCode.CONCURRENT_TRANSACTIONS && !request.verifyOnly) park(draft, request)
  else if (code !== 0) reject(draft, request, code)
  else if (request.verifyOnly) {
    const unverified = difference(request.partitions, transaction.partitions)
    draft.replies.push({ ...errorReply(request, 0), unverified })
  } else if (transaction.status === 'Ongoing') extend(draft, request, transaction)
  else if (draft.context.featureLevel === 0) reject(draft, request, errorCode.UNSUPPORTED_VERSION)
  else begin(draft, request, transaction)
}

function producerError(
  { producerId, producerEpoch }: AddPartitionsCommand,
  known: TransactionMetadata,
): number {
  // After an epoch overflow, EndTxn returns the new producer id before the transaction completes. The producer may
  // already be using that id.
  if (producerId !== NO_PRODUCER_ID && producerId === known.nextProducerId)
    return errorCode.CONCURRENT_TRANSACTIONS
  if (producerId !== known.producerId) return errorCode.INVALID_PRODUCER_ID_MAPPING
  if (producerEpoch !== known.producerEpoch || producerEpoch === PRODUCER_EPOCH_MAX)
    return errorCode.PRODUCER_FENCED
  return isPrepared(known) ? errorCode.CONCURRENT_TRANSACTIONS : 0
}

function begin(draft: TransactionDraft, request: AddPartitionsCommand, idle: TransactionMetadata): void {
  const { transactionalId, context } = draft
  const { transactionVersion } = request
  const partitions = union(request.partitions)
  transition(draft, { ...idle, status: 'Ongoing', partitions, startMs: context.nowMs, transactionVersion })
  draft.timers.push({
    type: 'set',
    key: timerKey.transaction(transactionalId),
    delayMs: idle.timeoutMs,
    command: { type: 'transaction-timed-out', transactionalId },
  })
  accept(draft, request, idle)
}

function extend(draft: TransactionDraft, request: AddPartitionsCommand, ongoing: TransactionMetadata): void {
  const added = difference(request.partitions, ongoing.partitions)
  const { transactionVersion } = request
  if (added.length > 0)
    transition(draft, { ...ongoing, partitions: union(ongoing.partitions, added), transactionVersion })
  accept(draft, request, ongoing)
}
