/** DescribeTransactions and ListTransactions (KIP-664, KIP-994, KIP-1152). */
import { errorCode } from '../../protocol/errors.ts'
import type { DescribeTransactionsResponse } from '../../protocol/messages/describe-transactions.ts'
import type {
  ListTransactionsRequest,
  ListTransactionsResponse,
} from '../../protocol/messages/list-transactions.ts'
import { type TransactionsState, transactionStatuses } from './state.ts'

export type TransactionDescription = DescribeTransactionsResponse['transactionStates'][number]

export function describeTransactionError(transactionalId: string, code: number): TransactionDescription {
  return {
    errorCode: code,
    transactionalId,
    transactionState: '',
    transactionTimeoutMs: 0,
    transactionStartTimeMs: 0n,
    producerId: 0n,
    producerEpoch: 0,
    topics: [],
  }
}

export function describeTransaction(
  state: TransactionsState,
  transactionalId: string,
): TransactionDescription {
  const transaction = state.transactions.get(transactionalId)
  if (transaction === undefined)
    return describeTransactionError(transactionalId, errorCode.TRANSACTIONAL_ID_NOT_FOUND)
  return {
    errorCode: 0,
    transactionalId,
    transactionState: transaction.status,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStartTimeMs: BigInt(transaction.startMs),
    producerId: transaction.producerId,
    producerEpoch: transaction.producerEpoch,
    topics: transaction.partitions.map(({ topic, partitionIds }) => ({ topic, partitions: partitionIds })),
  }
}

export function listTransactionsError(code: number): ListTransactionsResponse {
  return { throttleTimeMs: 0, errorCode: code, unknownStateFilters: [], transactionStates: [] }
}

/** An empty filter matches everything. As in Kafka, the duration filter also matches transactions that have ended. */
export function listTransactions(
  states: readonly TransactionsState[],
  request: ListTransactionsRequest,
  nowMs: number,
  compilePattern: (regex: string) => { matches(text: string): boolean } | string,
): ListTransactionsResponse {
  const pattern = request.transactionalIdPattern ? compilePattern(request.transactionalIdPattern) : null
  if (typeof pattern === 'string') return listTransactionsError(errorCode.INVALID_REGULAR_EXPRESSION)

  const statuses = new Set(request.stateFilters)
  const producerIds = new Set(request.producerIdFilters)
  const transactionStates: ListTransactionsResponse['transactionStates'][number][] = []
  for (const { transactions } of states) {
    for (const [transactionalId, { status, producerId, startMs }] of transactions) {
      if (statuses.size > 0 && !statuses.has(status)) continue
      if (producerIds.size > 0 && !producerIds.has(producerId)) continue
      if (request.durationFilter >= 0n && nowMs - startMs <= request.durationFilter) continue
      if (pattern?.matches(transactionalId) ?? true)
        transactionStates.push({ transactionalId, producerId, transactionState: status })
    }
  }
  const unknownStateFilters = [...statuses].filter(
    (name) => !transactionStatuses.some((known) => known === name),
  )
  return { throttleTimeMs: 0, errorCode: 0, unknownStateFilters, transactionStates }
}
