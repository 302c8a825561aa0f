/** Sends the requests of one call, and converts their results and errors. */
import {
  AbortableTransactionError,
  ClientError,
  DeliveryError,
  ProducerFencedError,
} from '../../client/index.ts'
import { type AtomicRequest, MissingPartitionError, type Producer } from '../../client/internal.ts'
import { translateError } from '../error-translation.ts'
import { type KafkaJSError, KafkaJSNonRetriableError, KafkaJSProtocolError } from '../errors.ts'
import type { RetryPolicy } from '../retry.ts'
import type { ProducerBatch, RecordMetadata, Sender } from './types.ts'

export type SenderFactory = (sendBatch: Sender['sendBatch']) => Sender

/** `send` does not call the public `sendBatch`, because a tracer that wraps both would record it twice. */
export function createSender(sendBatch: Sender['sendBatch']): Sender {
  return {
    send: async ({ topic, messages, acks, timeout, compression }) =>
      sendBatch({ acks, timeout, compression, topicMessages: [{ topic, messages }] } as ProducerBatch),
    sendBatch,
  }
}

async function sendToTopic(producer: Producer, request: AtomicRequest): Promise<RecordMetadata[]> {
  const results = await producer.sendAtomic(request)
  if (request.settings.acks === 0) return []
  return results.map(({ partition, baseOffset, logAppendTimeMs, logStartOffset }) => ({
    topicName: request.topic,
    partition,
    errorCode: 0,
    baseOffset: String(baseOffset),
    logAppendTime: String(logAppendTimeMs),
    logStartOffset: String(logStartOffset),
  }))
}

/** Rejects with the client's error, and only when every topic has its outcome. */
export function sendAll(producer: Producer, requests: readonly AtomicRequest[]): Promise<RecordMetadata[]> {
  const sends = requests.map((request) => sendToTopic(producer, request))
  if (sends.length === 1) return sends[0] as Promise<RecordMetadata[]>
  return Promise.allSettled(sends).then(async () => (await Promise.all(sends)).flat())
}

/** The client has already retried what can be retried. */
export function producerErrorOf(error: unknown, retry: RetryPolicy): unknown {
  if (!(error instanceof ClientError)) return error
  if (error instanceof AbortableTransactionError || error instanceof ProducerFencedError)
    return producerErrorOf(error.cause, retry)
  // A transaction wraps what the validation or a partitioner has thrown.
  if (error.code === 'INVALID_RECORD' && error.cause !== undefined) return error.cause

  const translated = translateError(error) as KafkaJSError
  if (error instanceof MissingPartitionError)
    return new KafkaJSProtocolError(translated, { retriable: false })
  if (translated.retriable) return retry.exhausted(translated)
  // kafkajs wraps these two if they come from a Metadata response, but not from a Produce response.
  const isTopicRefused =
    error.code === 'TOPIC_AUTHORIZATION_FAILED' || error.code === 'INVALID_TOPIC_EXCEPTION'
  if (isTopicRefused && !(error instanceof DeliveryError))
    return new KafkaJSNonRetriableError(translated, { cause: translated })
  return translated
}
