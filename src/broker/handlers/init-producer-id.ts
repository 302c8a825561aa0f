/**
 * InitProducerId (22), versions 0–5: an id and epoch for an idempotent or transactional producer.
 *
 * Without a transactional id the response is always a new id with epoch 0, as in Kafka. The id in the request is
 * ignored: some clients send 0, and producers that share an id lose records as duplicates.
 */
import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type InitProducerIdRequest,
  type InitProducerIdResponseInput,
  initProducerId,
} from '../../protocol/messages/init-producer-id.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { denialCode, needs } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, replyAsync, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

const NO_ID = -1n
const NO_EPOCH = -1

function errorResponse(code: number): InitProducerIdResponseInput {
  return { throttleTimeMs: 0, errorCode: code, producerId: NO_ID, producerEpoch: NO_EPOCH }
}

async function newProducer(broker: BrokerServices): Promise<InitProducerIdResponseInput> {
  const outcome = await broker.producerIds.next()
  // The controller is unreachable, or this broker is about to register again. Every client retries on this
  // code.
  if ('errorCode' in outcome) return errorResponse(errorCode.COORDINATOR_LOAD_IN_PROGRESS)
  return { throttleTimeMs: 0, errorCode: 0, producerId: outcome.producerId, producerEpoch: 0 }
}

async function initTransactional(
  transactionalId: string,
  request: InitProducerIdRequest,
  { broker, apiVersion }: Call<InitProducerIdResponseInput>,
): Promise<InitProducerIdResponseInput> {
  if (!broker.transactions.checkEnabled()) return errorResponse(errorCode.UNSUPPORTED_VERSION)
  const {
    errorCode: code,
    producerId,
    producerEpoch,
  } = await broker.transactions.submit({
    type: 'init-producer-id',
    transactionalId,
    producerId: request.producerId,
    producerEpoch: request.producerEpoch,
    timeoutMs: request.transactionTimeoutMs,
  })
  return {
    throttleTimeMs: 0,
    errorCode: codeForVersion(initProducerId.key, apiVersion, code),
    producerId,
    producerEpoch,
  }
}

function validate(request: InitProducerIdRequest): number {
  if (request.transactionalId === '') return errorCode.INVALID_REQUEST
  if ((request.producerId === NO_ID) !== (request.producerEpoch === NO_EPOCH))
    return errorCode.INVALID_REQUEST
  return 0
}

const access: AccessTo<typeof initProducerId> = needs(({ transactionalId }, permissions) => {
  if (transactionalId !== null) return denialCode(permissions, 'WRITE', 'TransactionalId', transactionalId)
  // A producer that may write to some topic needs no IDEMPOTENT_WRITE (KIP-679).
  const isAllowed =
    permissions.allows('IDEMPOTENT_WRITE', 'Cluster', CLUSTER_NAME) ||
    permissions.authorizeAny('WRITE', 'Topic')
  return isAllowed ? 0 : errorCode.CLUSTER_AUTHORIZATION_FAILED
}, errorResponses.InitProducerId)

export const initProducerIdHandler = serve(initProducerId, access, (request, call) => {
  const code = validate(request)
  if (code !== 0) call.reply(errorResponse(code))
  else if (request.transactionalId === null) replyAsync(call, newProducer(call.broker))
  else replyAsync(call, initTransactional(request.transactionalId, request, call))
})
