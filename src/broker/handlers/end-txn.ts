/** EndTxn (26), versions 0–5: commits or aborts a transaction. Version 5 bumps the producer's epoch (KIP-890). */

import { EPOCH_BUMP_VERSION } from '../../coordination/transactions/state.ts'
import { type EndTxnRequest, type EndTxnResponseInput, endTxn } from '../../protocol/messages/end-txn.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { needsTransactionalId } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, replyAsync, serve } from './common/handler.ts'

const FIRST_VERSION_WITH_EPOCH_BUMP = 5

const access: AccessTo<typeof endTxn> = needsTransactionalId('WRITE', errorResponses.EndTxn)

async function end(
  request: EndTxnRequest,
  { broker, apiVersion }: Call<never>,
): Promise<EndTxnResponseInput> {
  const transactionVersion = apiVersion >= FIRST_VERSION_WITH_EPOCH_BUMP ? EPOCH_BUMP_VERSION : 0
  const reply = await broker.transactions.submit({ type: 'end-transaction', ...request, transactionVersion })
  return {
    throttleTimeMs: 0,
    errorCode: codeForVersion(endTxn.key, apiVersion, reply.errorCode),
    producerId: reply.producerId,
    producerEpoch: reply.producerEpoch,
  }
}

export const endTxnHandler = serve(endTxn, access, (request, call) => replyAsync(call, end(request, call)))
