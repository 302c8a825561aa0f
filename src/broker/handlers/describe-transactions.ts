/**
 * DescribeTransactions (65), version 0 (KIP-664). Waits for the coordinator's earlier writes to commit, so that it never
 * reports an outcome that a crash could undo.
 */

import {
  describeTransaction,
  describeTransactionError,
  type TransactionDescription,
} from '../../coordination/transactions/describe.ts'
import { errorCode } from '../../protocol/errors.ts'
import { describeTransactions } from '../../protocol/messages/describe-transactions.ts'
import { allOf, denialCode, filtersResponse, needsEach } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, continueAfter, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

async function describe({ transactions }: BrokerServices, id: string): Promise<TransactionDescription> {
  if (id === '') return describeTransactionError(id, errorCode.INVALID_REQUEST)
  const coordinator = transactions.of(id)
  if (typeof coordinator === 'number') return describeTransactionError(id, coordinator)
  const { state, unavailableCode } = coordinator
  if (unavailableCode !== 0) return describeTransactionError(id, unavailableCode)
  const code = await new Promise<number>((resolve) => coordinator.whenCommitted(resolve))
  return code === 0 ? describeTransaction(state, id) : describeTransactionError(id, errorCode.NOT_COORDINATOR)
}

const access: AccessTo<typeof describeTransactions> = allOf(
  needsEach({
    items: 'transactionalIds',
    results: 'transactionStates',
    codeOf: (id, permissions) => denialCode(permissions, 'DESCRIBE', 'TransactionalId', id),
    errorResponse: errorResponses.DescribeTransactions,
  }),
  filtersResponse((response, permissions) => ({
    ...response,
    transactionStates: response.transactionStates.map((state) => ({
      ...state,
      topics: state.topics.filter(({ topic }) => permissions.allows('DESCRIBE', 'Topic', topic)),
    })),
  })),
)

export const describeTransactionsHandler = serve(describeTransactions, access, (request, call) => {
  const described = Promise.all([...new Set(request.transactionalIds)].map((id) => describe(call.broker, id)))
  continueAfter(call, described, (transactionStates) => call.reply({ throttleTimeMs: 0, transactionStates }))
})
