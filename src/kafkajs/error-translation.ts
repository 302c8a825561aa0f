/** Converts the client's errors to kafkajs's classes. */
import { ClientError } from '../client/index.ts'
import { type ErrorName, errorCode, isRetriable } from '../client/internal.ts'
import {
  KafkaJSConnectionClosedError,
  KafkaJSConnectionError,
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
} from './errors.ts'

/** The errors that Kafka has renamed since. */
const OLD_NAMES: Partial<Record<ErrorName, string>> = {
  UNKNOWN_SERVER_ERROR: 'UNKNOWN',
  NOT_LEADER_OR_FOLLOWER: 'NOT_LEADER_FOR_PARTITION',
  COORDINATOR_LOAD_IN_PROGRESS: 'GROUP_LOAD_IN_PROGRESS',
  COORDINATOR_NOT_AVAILABLE: 'GROUP_COORDINATOR_NOT_AVAILABLE',
  NOT_COORDINATOR: 'NOT_COORDINATOR_FOR_GROUP',
}

/** What a broker returns instead to the older request versions of kafkajs. */
const PREDECESSORS: Partial<Record<ErrorName, ErrorName>> = {
  PRODUCER_FENCED: 'INVALID_PRODUCER_EPOCH',
  UNKNOWN_TOPIC_ID: 'UNKNOWN_TOPIC_OR_PARTITION',
}

/** Apache Kafka's texts, by which applications recognize these errors. */
const MATCHED_TEXTS: Partial<Record<ErrorName, string>> = {
  ILLEGAL_GENERATION: 'Specified group generation id is not valid',
  REBALANCE_IN_PROGRESS: 'The group is rebalancing, so a rejoin is needed',
  UNKNOWN_MEMBER_ID: 'The coordinator is not aware of this member',
  UNKNOWN_TOPIC_OR_PARTITION: 'This server does not host this topic-partition',
}

export function protocolError(current: ErrorName, detail: string): KafkaJSProtocolError {
  const name = PREDECESSORS[current] ?? current
  const code = errorCode[name]
  const message = name in MATCHED_TEXTS ? `${MATCHED_TEXTS[name]}: ${detail}` : detail
  const fields = { name, message, type: OLD_NAMES[name] ?? name, code, retriable: isRetriable(code) }
  return new KafkaJSProtocolError(fields)
}

/** Returns any other error unchanged. */
export function translateError(error: unknown): unknown {
  if (!(error instanceof ClientError)) return error
  const origin = ClientError.originOf(error)
  const broker = origin && `${origin.host}:${origin.port}`
  const systemCode = (error.cause as { code?: string } | undefined)?.code

  switch (error.code) {
    case 'CONNECTION_LOST':
      if (origin !== undefined && systemCode === undefined)
        return new KafkaJSConnectionClosedError(error, origin)
      return new KafkaJSConnectionError(error, { broker, code: systemCode })
    case 'CONNECTION_FAILED':
    case 'TLS_FAILED':
      return new KafkaJSConnectionError(error, { broker, code: systemCode })
    case 'TIMED_OUT': {
      const { correlationId, sentAtMs: sentAt } = origin ?? {}
      return new KafkaJSRequestTimeoutError(error, {
        broker,
        correlationId,
        createdAt: sentAt,
        sentAt,
        pendingDuration: 0,
      })
    }
    case 'SASL_AUTHENTICATION_FAILED':
      return new KafkaJSSASLAuthenticationError(error)
    default:
      if (error.code in errorCode) return protocolError(error.code as ErrorName, error.message)
      return error.retriable ? new KafkaJSError(error) : new KafkaJSNonRetriableError(error)
  }
}

/** Whether an error from `heartbeat` or a commit means that the member must join its group again. */
export function isRebalancing(error: unknown): boolean {
  const type = (error as Partial<KafkaJSProtocolError> | null | undefined)?.type ?? ''
  return ['REBALANCE_IN_PROGRESS', 'NOT_COORDINATOR_FOR_GROUP', 'ILLEGAL_GENERATION'].includes(type)
}
