/** EndTxn (26), versions 0–5: commits or aborts a transaction. Version 5 bumps the producer's epoch (KIP-890). */

import { EPOCH_BUMP_VERSION } from '../../coordination/transactions/state.ts'
import { endTxn } from '../../protocol/messages/end-txn.ts'
import { TRANSACTIONS_TOPIC } from '../coordinators/transactions/add-partitions.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { needsTransactionalId } from './common/access.ts'
import { serveByCoordinator } from './common/coordinator-forwarding.ts'
import { errorResponses } from './common/error-responses.ts'
import type { AccessTo } from './common/handler.ts'

const FIRST_VERSION_WITH_EPOCH_BUMP = 5

const access: AccessTo<typeof endTxn> = needsTransactionalId('WRITE', errorResponses.EndTxn)

export const endTxnHandler = serveByCoordinator({
  api: endTxn,
  access,
  errorResponse: errorResponses.EndTxn,
  locate: ({ transactionalId }) => ({ topic: TRANSACTIONS_TOPIC, key: transactionalId }),
  async handle(request, { broker, apiVersion }) {
    const transactionVersion = apiVersion >= FIRST_VERSION_WITH_EPOCH_BUMP ? EPOCH_BUMP_VERSION : 0
    const reply = await broker.transactions.submit({
      type: 'end-transaction',
      ...request,
      transactionVersion,
    })
    return {
      throttleTimeMs: 0,
      errorCode: codeForVersion(endTxn.key, apiVersion, reply.errorCode),
      producerId: reply.producerId,
      producerEpoch: reply.producerEpoch,
    }
  },
})
