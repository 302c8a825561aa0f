/**
 * EndTxn: commits or aborts. As in Kafka, the coordinator replies once the prepare record has committed, because the
 * outcome is final from then on.
 *
 * Before transaction version 2 ("classic" here), the epoch stays the same, so a request for an ended transaction counts
 * as a retry. From version 2, every transaction bumps the epoch (KIP-890). A request with the old epoch is then a
 * retry, and a request with the new epoch belongs to the next transaction.
 */
import { errorCode } from '../../../protocol/errors.ts'
import { prepare, producerAfterCompletion } from '../completion.ts'
import { accept, park, reject, type TransactionDraft } from '../draft.ts'
import type { EndTransactionCommand } from '../request.ts'
import {
  EPOCH_BUMP_VERSION,
  isEpochExhausted,
  isPrepared,
  NO_PRODUCER_ID,
  PRODUCER_EPOCH_MAX,
  type TransactionMetadata,
} from '../state.ts'

export function decideEndTransaction(draft: TransactionDraft, request: EndTransactionCommand): void {
  const { transaction } = draft
  if (transaction === undefined) reject(draft, request, errorCode.INVALID_PRODUCER_ID_MAPPING)
  else if (request.transactionVersion >= EPOCH_BUMP_VERSION) endWithEpochBump(draft, request, transaction)
  else endWithoutEpochBump(draft, request, transaction)
}

function endWithoutEpochBump(
  draft: TransactionDraft,
  request: EndTransactionCommand,
  known: TransactionMetadata,
): void {
  if (request.producerId !== known.producerId) reject(draft, request, errorCode.INVALID_PRODUCER_ID_MAPPING)
  else if (request.producerEpoch !== known.producerEpoch) reject(draft, request, errorCode.PRODUCER_FENCED)
  else if (known.status !== 'Ongoing') replyToRetry(draft, request, known)
  else {
    const status = request.committed ? 'PrepareCommit' : 'PrepareAbort'
    accept(draft, request, prepare(draft, { ...known, status, transactionVersion: 0 }))
  }
}

function endWithEpochBump(
  draft: TransactionDraft,
  request: EndTransactionCommand,
  known: TransactionMetadata,
): void {
  const next = producerAfterCompletion(known)
  const isCurrent = request.producerId === next.producerId && request.producerEpoch === next.producerEpoch
  if (isRetry(request, known)) replyToRetry(draft, request, known)
  else if (request.producerId !== known.producerId && request.producerId !== next.producerId)
    reject(draft, request, errorCode.INVALID_PRODUCER_ID_MAPPING)
  else if (!isCurrent || request.producerEpoch === PRODUCER_EPOCH_MAX)
    reject(draft, request, errorCode.PRODUCER_FENCED)
  else if (isPrepared(known)) park(draft, request)
  // Only a commit requires an ongoing transaction. A client also aborts when it cannot know whether one of its writes
  // has begun the transaction.
  else if (known.status !== 'Ongoing' && request.committed)
    reject(draft, request, errorCode.INVALID_TXN_STATE)
  else bumpAndPrepare(draft, request, known)
}

function isRetry({ producerId, producerEpoch }: EndTransactionCommand, known: TransactionMetadata): boolean {
  // After a classic transaction, the previous epoch belongs to an instance that InitProducerId has fenced.
  if (known.status === 'Ongoing' || known.transactionVersion < EPOCH_BUMP_VERSION) return false
  if (producerId === known.producerId) {
    // If a timeout bumped the epoch to `PRODUCER_EPOCH_MAX`, the producer has no epoch to continue with.
    const canContinue = producerAfterCompletion(known).producerEpoch < PRODUCER_EPOCH_MAX
    return producerEpoch + 1 === known.producerEpoch && canContinue
  }
  return (
    producerId === known.previousProducerId && isEpochExhausted(producerEpoch) && known.producerEpoch === 0
  )
}

function replyToRetry(
  draft: TransactionDraft,
  request: EndTransactionCommand,
  known: TransactionMetadata,
): void {
  const outcomes = request.committed ? ['PrepareCommit', 'CompleteCommit'] : ['PrepareAbort', 'CompleteAbort']
  if (outcomes.includes(known.status)) accept(draft, request, producerAfterCompletion(known))
  else reject(draft, request, errorCode.INVALID_TXN_STATE)
}

function bumpAndPrepare(
  draft: TransactionDraft,
  request: EndTransactionCommand,
  known: TransactionMetadata,
): void {
  const mustRotate = isEpochExhausted(known.producerEpoch)
  if (mustRotate && request.newProducerId === NO_PRODUCER_ID) {
    // The broker supplied no unused producer id. It allocates one when the client retries.
    reject(draft, request, errorCode.COORDINATOR_LOAD_IN_PROGRESS)
    return
  }

  const prepared = prepare(draft, {
    ...known,
    status: request.committed ? 'PrepareCommit' : 'PrepareAbort',
    producerEpoch: known.producerEpoch + 1,
    lastProducerEpoch: known.producerEpoch,
    nextProducerId: mustRotate ? request.newProducerId : NO_PRODUCER_ID,
    startMs: known.status === 'Ongoing' ? known.startMs : draft.context.nowMs,
    transactionVersion: EPOCH_BUMP_VERSION,
  })
  accept(draft, request, producerAfterCompletion(prepared))
}
