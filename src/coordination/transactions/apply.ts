/** Applies records and decisions to the transaction state. Nothing else writes that state. */
import type { TransactionRecord } from '../../protocol/stored/transaction-log.ts'
import type { TransactionsDecision } from './decision.ts'
import { fromValue } from './record.ts'
import type { TransactionsState } from './state.ts'

/** Replays a record. Returns null if its status is unknown. */
export function applyRecord(
  state: TransactionsState,
  { key, value }: TransactionRecord,
): TransactionsState | null {
  if (value === null) return { ...state, transactions: state.transactions.without(key.transactionalId) }
  const transaction = fromValue(value)
  if (transaction === null) return null
  return { ...state, transactions: state.transactions.with(key.transactionalId, transaction) }
}

export function applyDecision(state: TransactionsState, decision: TransactionsDecision): TransactionsState {
  let { transactions, parked } = state
  for (const { transactionalId: id, transaction, parked: requests } of decision.changes) {
    transactions = transaction === undefined ? transactions.without(id) : transactions.with(id, transaction)
    parked = requests.length === 0 ? parked.without(id) : parked.with(id, requests)
  }
  return { transactions, parked }
}
