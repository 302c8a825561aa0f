/**
 * kafkajs's producer.
 *
 *     sendBatch ─► requests.ts ─► sending.ts ─► the client's producer, from session.ts
 *                  validation     results       order, batches, retries
 */
import type { Connections } from '../connections/connections.ts'
import { KafkaJSError, KafkaJSNonRetriableError } from '../errors.ts'
import { Partitioners } from './partitioners.ts'
import { requestsOf } from './requests.ts'
import { createSender, producerErrorOf, type SenderFactory, sendAll } from './sending.ts'
import { PRODUCER_EVENTS, Session } from './session.ts'
import { beginTransaction } from './transaction.ts'
import type { Producer, ProducerConfig } from './types.ts'

export { PRODUCER_EVENTS }

export interface ProducerHooks {
  /** Called once for the producer, and once for each transaction. */
  readonly createSender?: SenderFactory
}

/** In an outage, every partition retries about once a second. */
const RETRY_LOG_INTERVAL_MS = 10_000

function logFailures(cluster: Connections): void {
  let quietUntilMs = 0
  cluster.onDiagnostic = (event, message) => {
    if (event !== 'producer:retry' && event !== 'producer:error') return
    const { error, ...partition } = message() as { readonly error: Error }
    const nowMs = cluster.world.clock.monotonicMs()
    if (event === 'producer:error') cluster.logger.error(`A send failed: ${error.message}`, partition)
    else if (nowMs >= quietUntilMs) {
      quietUntilMs = nowMs + RETRY_LOG_INTERVAL_MS
      cluster.logger.warn(`Retrying a send: ${error.message}`, partition)
    }
  }
}

export function createProducer(
  { cluster, ...config }: ProducerConfig & { cluster: Connections },
  hooks: ProducerHooks = {},
): Producer {
  const { idempotent = false } = config
  if (idempotent && cluster.retry.retries < 1)
    throw new KafkaJSNonRetriableError('an idempotent producer needs retry.retries of at least 1')
  const partitioner = (config.createPartitioner ?? Partitioners.DefaultPartitioner)()
  const senderOf = hooks.createSender ?? createSender
  logFailures(cluster)

  let session: Session | null = null
  let disconnecting: Promise<void> | null = null
  // These are the first listeners, so the application's see the new state.
  cluster.emitter.on(PRODUCER_EVENTS.CONNECT, () => {
    if (disconnecting === null) session ??= new Session(cluster, config)
  })
  cluster.emitter.on(PRODUCER_EVENTS.DISCONNECT, () => {
    disconnecting = null
  })

  const requireSession = (): Session => {
    if (disconnecting !== null) throw new KafkaJSNonRetriableError('cannot send after a call of disconnect()')
    // Programs match on this text to reconnect.
    if (session === null) throw new KafkaJSError('The producer is disconnected')
    return session
  }
  const disconnect = async (): Promise<void> => {
    await session?.close()
    session = null
    await cluster.disconnect()
  }

  return {
    connect: async () => {
      if (disconnecting !== null) await disconnecting
      await cluster.connect()
    },
    disconnect: () => {
      disconnecting ??= disconnect()
      return disconnecting
    },
    ...senderOf(async (batch) => {
      const requests = requestsOf(batch, partitioner, idempotent)
      try {
        return await sendAll(requireSession().plain, requests)
      } catch (error) {
        throw producerErrorOf(error, cluster.retry)
      }
    }),
    transaction: async () => {
      if (!config.transactionalId)
        throw new KafkaJSNonRetriableError('transactions need a producer with a transactionalId')
      return beginTransaction(cluster, requireSession(), partitioner, senderOf)
    },
    isIdempotent: () => idempotent,
    events: PRODUCER_EVENTS,
    on: cluster.emitter.on,
    logger: () => cluster.logger,
  }
}
