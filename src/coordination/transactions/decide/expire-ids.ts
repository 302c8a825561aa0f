/** Deletes the ids that have been idle for `transactional.id.expiration.ms`, in slices that keep each decision short. */
import {
  type TimerChange,
  type TransactionChange,
  type TransactionsContext,
  type TransactionsDecision,
  timerKey,
} from '../decision.ts'
import { transactionLimits } from '../limits.ts'
import { toRecord } from '../record.ts'
import { isPrepared, type TransactionsState } from '../state.ts'

export function decideExpireIds(
  state: TransactionsState,
  from: string,
  { nowMs, idExpirationMs }: TransactionsContext,
): TransactionsDecision {
  const changes: TransactionChange[] = []
  const timers: TimerChange[] = []
  let checked = 0
  for (const [transactionalId, transaction] of state.transactions.entries(from)) {
    if (checked++ === transactionLimits.expiryChecksPerDecisionMax) {
      const command = { type: 'expire-ids', from: transactionalId } as const
      timers.push({ type: 'set', key: timerKey.expiry, delayMs: 0, command })
      break
    }
    const isIdle = transaction.status !== 'Ongoing' && !isPrepared(transaction)
    if (isIdle && nowMs - transaction.updatedMs >= idExpirationMs)
      changes.push({ transactionalId, transaction: undefined, parked: [] })
  }
  const records = changes.map(({ transactionalId }) => toRecord(transactionalId, undefined))
  return { records, changes, replies: [], timers, effects: [] }
}
