/** What an idempotent producer is told that gets no id just now: every one asks for it when it starts. */
import { expect, it } from 'vitest'
import type { Call } from '../../../src/broker/handlers/common/handler.ts'
import { initProducerIdHandler } from '../../../src/broker/handlers/init-producer-id.ts'
import { errorCode } from '../../../src/protocol/errors.ts'

const REQUEST = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1n, producerEpoch: -1 }

it.each(['REQUEST_TIMED_OUT', 'STALE_BROKER_EPOCH', 'BROKER_ID_NOT_REGISTERED'] as const)(
  'lets it come again where the controller answers %s',
  async (name) => {
    const producerIds = { next: async () => ({ errorCode: errorCode[name] }) }
    const answer = await new Promise((reply) => {
      initProducerIdHandler.handle(REQUEST, { broker: { producerIds }, reply } as unknown as Call<unknown>)
    })
    expect(answer).toMatchObject({ errorCode: errorCode.COORDINATOR_LOAD_IN_PROGRESS })
  },
)
