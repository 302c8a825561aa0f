/** Adapts the logic in `coordination/transactions` and the `__transaction_state` record format to the coordinator runtime. */
import { applyDecision, applyRecord } from '../../../coordination/transactions/apply.ts'
import { decide, timersAfterLoad } from '../../../coordination/transactions/decide.ts'
import {
  errorReply,
  type TransactionEvent,
  type TransactionReply,
  type TransactionsContext,
  type TransactionsDecision,
  type WriteMarkers,
} from '../../../coordination/transactions/decision.ts'
import type { TransactionRequest } from '../../../coordination/transactions/request.ts'
import { emptyTransactions, type TransactionsState } from '../../../coordination/transactions/state.ts'
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  type TransactionRecord,
} from '../../../protocol/stored/transaction-log.ts'
import type { EffectHost, LoadedRecord, ReplayResult, StateMachine } from '../runtime/state-machine.ts'

export interface TransactionTypes {
  readonly state: TransactionsState
  readonly request: TransactionRequest
  readonly event: TransactionEvent
  readonly reply: TransactionReply
  readonly record: TransactionRecord
  readonly decision: TransactionsDecision
}

/** Skips records of an unknown type, as Kafka does: a later Kafka version wrote them. */
function replay(state: TransactionsState, { key, value }: LoadedRecord): ReplayResult<TransactionsState> {
  const record = decodeTransactionRecord(key, value)
  if (!record.ok) {
    const { reason, message } = record.error
    return reason === 'unknown-type' ? { ok: true, state, skipped: message } : { ok: false, reason: message }
  }
  const next = applyRecord(state, record.value)
  if (next !== null) return { ok: true, state: next, skipped: null }
  return { ok: false, reason: `unknown transaction status ${record.value.value?.transactionStatus}` }
}

export function transactionStateMachine(
  context: (command?: TransactionRequest | TransactionEvent) => TransactionsContext,
  writeMarkers: (markers: WriteMarkers, host: EffectHost<TransactionEvent>) => void,
): StateMachine<TransactionTypes> {
  return {
    name: 'transaction',
    emptyState: emptyTransactions,
    decide: (state, command) => decide(state, command, context(command)),
    apply: applyDecision,
    encode: (record) => encodeTransactionRecord(record),
    replay,
    replayTransactionEnd: (state) => state,
    timersAfterLoad: (state) => timersAfterLoad(state, context().nowMs),
    errorReply,
    effectsOf: ({ effects }) => effects.map((markers) => (host) => writeMarkers(markers, host)),
  }
}
