/** A mutable draft of a decision about one transactional id. A draft lives within one call of `decide`. */
import { assert } from '../../common/assert.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { TransactionRecord } from '../../protocol/stored/transaction-log.ts'
import {
  errorReply,
  type TimerChange,
  type TransactionReply,
  type TransactionsContext,
  type TransactionsDecision,
  timerKey,
  type WriteMarkers,
} from './decision.ts'
import { transactionLimits } from './limits.ts'
import { toRecord } from './record.ts'
import type { TransactionRequest } from './request.ts'
import type { TransactionMetadata, TransactionStatus, TransactionsState } from './state.ts'

export interface TransactionDraft {
  readonly transactionalId: string
  readonly context: TransactionsContext
  transaction: TransactionMetadata | undefined
  parked: readonly TransactionRequest[]
  readonly records: TransactionRecord[]
  readonly replies: TransactionReply[]
  readonly timers: TimerChange[]
  readonly effects: WriteMarkers[]
}

export function draftOf(
  state: TransactionsState,
  transactionalId: string,
  context: TransactionsContext,
): TransactionDraft {
  const transaction = state.transactions.get(transactionalId)
  const parked = state.parked.get(transactionalId) ?? []
  return { transactionalId, context, transaction, parked, records: [], replies: [], timers: [], effects: [] }
}

export function toDecision(draft: TransactionDraft): TransactionsDecision {
  const { transactionalId, transaction, parked, records, replies, timers, effects } = draft
  return { records, changes: [{ transactionalId, transaction, parked }], replies, timers, effects }
}

const IDLE: readonly TransactionStatus[] = ['Empty', 'CompleteCommit', 'CompleteAbort']

/** The statuses from which each status may be entered. With KIP-890, a producer may abort before it has written. */
const VALID_PREVIOUS: Readonly<Record<TransactionStatus, readonly TransactionStatus[]>> = {
  Empty: IDLE,
  Ongoing: ['Ongoing', ...IDLE],
  PrepareCommit: ['Ongoing'],
  PrepareAbort: ['Ongoing', ...IDLE],
  CompleteCommit: ['PrepareCommit'],
  CompleteAbort: ['PrepareAbort'],
}

/** Moves the id to `next` and adds the record. */
export function transition(
  draft: TransactionDraft,
  next: Omit<TransactionMetadata, 'previousProducerId' | 'updatedMs'>,
): TransactionMetadata {
  const previous = draft.transaction
  assert(VALID_PREVIOUS[next.status].includes(previous?.status ?? 'Empty'), 'a transaction skips no status')
  assert(
    previous?.producerId !== next.producerId || previous.producerEpoch <= next.producerEpoch,
    "a producer id's epoch never decreases",
  )

  const previousProducerId = previous?.producerId ?? next.producerId
  const transaction = { ...next, previousProducerId, updatedMs: draft.context.nowMs }
  draft.transaction = transaction
  draft.records.push(toRecord(draft.transactionalId, transaction))
  return transaction
}

export function reject(draft: TransactionDraft, request: TransactionRequest, code: number): void {
  draft.replies.push(errorReply(request, code))
}

export function accept(
  draft: TransactionDraft,
  request: TransactionRequest,
  { producerId, producerEpoch }: Pick<TransactionMetadata, 'producerId' | 'producerEpoch'>,
): void {
  draft.replies.push({ ...errorReply(request, 0), producerId, producerEpoch })
}

/**
 * Holds the request until the prepared transaction completes. Kafka returns CONCURRENT_TRANSACTIONS instead, and the
 * client's back-off is far longer than the wait for the markers.
 */
export function park(draft: TransactionDraft, request: TransactionRequest): void {
  const { transactionalId, parked } = draft
  if (parked.length >= transactionLimits.parkedRequestsPerIdMax) {
    reject(draft, request, errorCode.CONCURRENT_TRANSACTIONS)
    return
  }
  draft.parked = [...parked, request]
  if (parked.length > 0) return
  draft.timers.push({
    type: 'set',
    key: timerKey.parked(transactionalId),
    delayMs: transactionLimits.parkedMsMax,
    command: { type: 'parked-requests-expired', transactionalId },
  })
}

/** Removes and returns the parked requests. */
export function unpark(draft: TransactionDraft): readonly TransactionRequest[] {
  const { parked } = draft
  draft.parked = []
  if (parked.length > 0) draft.timers.push({ type: 'cancel', key: timerKey.parked(draft.transactionalId) })
  return parked
}
