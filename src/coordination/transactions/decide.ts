/** Routes a transaction command to its decision function. No decision function changes the state. */
import { errorCode } from '../../protocol/errors.ts'
import { abortAndFence, complete, writeMarkers } from './completion.ts'
import { decideAddPartitions } from './decide/add-partitions.ts'
import { decideEndTransaction } from './decide/end-transaction.ts'
import { decideExpireIds } from './decide/expire-ids.ts'
import { decideInitProducerId } from './decide/init-producer-id.ts'
import {
  type TimerChange,
  type TransactionCommand,
  type TransactionEvent,
  type TransactionsContext,
  type TransactionsDecision,
  timerKey,
} from './decision.ts'
import { draftOf, reject, type TransactionDraft, toDecision, unpark } from './draft.ts'
import { transactionLimits } from './limits.ts'
import type { TransactionRequest } from './request.ts'
import { EPOCH_BUMP_VERSION, isPrepared, type TransactionsState } from './state.ts'

export function decide(
  state: TransactionsState,
  command: TransactionCommand,
  context: TransactionsContext,
): TransactionsDecision {
  if (command.type === 'expire-ids') return decideExpireIds(state, command.from, context)
  const draft = draftOf(state, command.transactionalId, context)
  if ('token' in command) decideRequest(draft, command)
  else decideEvent(draft, command.type)
  return toDecision(draft)
}

export function isValidTransactionalId(id: string): boolean {
  return id !== '' && Buffer.byteLength(id) <= transactionLimits.transactionalIdBytesMax
}

function decideRequest(draft: TransactionDraft, request: TransactionRequest): void {
  if (!isValidTransactionalId(request.transactionalId)) reject(draft, request, errorCode.INVALID_REQUEST)
  else if (request.type === 'init-producer-id') decideInitProducerId(draft, request)
  else if (request.type === 'add-partitions') decideAddPartitions(draft, request)
  else decideEndTransaction(draft, request)
}

function decideEvent(draft: TransactionDraft, type: Exclude<TransactionEvent['type'], 'expire-ids'>): void {
  const { transaction, context } = draft
  if (transaction === undefined) return
  switch (type) {
    case 'transaction-timed-out':
      if (transaction.status === 'Ongoing')
        abortAndFence(draft, transaction, context.featureLevel >= EPOCH_BUMP_VERSION)
      return
    case 'resume-markers':
      if (isPrepared(transaction)) writeMarkers(draft, transaction)
      return
    case 'markers-written':
      if (!isPrepared(transaction)) return
      complete(draft, transaction)
      // A parked request's record goes into the same batch as the complete record, so one sync covers both.
      for (const request of unpark(draft)) decideRequest(draft, request)
      return
    case 'parked-requests-expired':
      for (const request of unpark(draft)) reject(draft, request, errorCode.CONCURRENT_TRANSACTIONS)
  }
}

/** Restarts the timeouts of ongoing transactions, and finishes those that the previous coordinator had prepared. */
export function timersAfterLoad(state: TransactionsState, nowMs: number): TimerChange[] {
  const timers: TimerChange[] = []
  for (const [transactionalId, transaction] of state.transactions) {
    const key = timerKey.transaction(transactionalId)
    if (isPrepared(transaction)) {
      timers.push({ type: 'set', key, delayMs: 0, command: { type: 'resume-markers', transactionalId } })
    } else if (transaction.status === 'Ongoing') {
      // The start time is from another broker's clock, which may be ahead.
      const elapsedMs = Math.max(0, nowMs - transaction.startMs)
      const delayMs = Math.max(0, transaction.timeoutMs - elapsedMs)
      timers.push({ type: 'set', key, delayMs, command: { type: 'transaction-timed-out', transactionalId } })
    }
  }
  return timers
}
