/** InitProducerId when no producer id can be allocated. */
import { expect, it } from 'vitest'
import type { Call } from '../../../src/broker/handlers/common/handler.ts'
import { initProducerIdHandler } from '../../../src/broker/handlers/init-producer-id.ts'
import { errorCode } from '../../../src/protocol/errors.ts'

const REQUEST = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1n, producerEpoch: -1 }

it.each(['REQUEST_TIMED_OUT', 'STALE_BROKER_EPOCH', 'BROKER_ID_NOT_REGISTERED'] as const)(
  'returns a retriable error when the controller responds with %s',
  async (name) => {
    const producerIds = { next: async () => ({ errorCode: errorCode[name] }) }
    const answer = await new Promise((reply) => {
      initProducerIdHandler.handle(REQUEST, {
        broker: { producerIds, authorizer: { isEnabled: false } },
        reply,
      } as unknown as Call<unknown>)
    })
    expect(answer).toMatchObject({ errorCode: errorCode.COORDINATOR_LOAD_IN_PROGRESS })
  },
)
