/** ListTransactions (66), versions 0–2: the transactional ids that this broker coordinates, optionally filtered. */

import { listTransactions as list, listTransactionsError } from '../../coordination/transactions/describe.ts'
import { errorCode } from '../../protocol/errors.ts'
import { listTransactions } from '../../protocol/messages/list-transactions.ts'
import { compileClientPattern } from '../coordinators/client-pattern.ts'
import { filtersResponse } from './common/access.ts'
import { type AccessTo, serve } from './common/handler.ts'

const access: AccessTo<typeof listTransactions> = filtersResponse((response, permissions) => ({
  ...response,
  transactionStates: response.transactionStates.filter(({ transactionalId }) =>
    permissions.allows('DESCRIBE', 'TransactionalId', transactionalId),
  ),
}))

export const listTransactionsHandler = serve(listTransactions, access, (request, call) => {
  const { transactions, world } = call.broker
  const coordinators = [...transactions.all()]
  const states = coordinators.map(({ state }) => state)
  if (coordinators.some(({ phase }) => phase === 'loading'))
    call.reply(listTransactionsError(errorCode.COORDINATOR_LOAD_IN_PROGRESS))
  else call.reply(list(states, request, world.clock.wallMs(), compileClientPattern))
})
