/**
 * An error code and message for a Kafka response.
 *
 * It is returned instead of thrown, so that a decision can reject one part of a request and execute the rest.
 */
import { errorCode } from '../protocol/errors.ts'
export interface Problem {
  /** A non-zero code from `protocol/errors.ts`. */
  readonly errorCode: number
  /** Null where Kafka sends no message. */
  readonly errorMessage: string | null
}

export function isProblem(value: unknown): value is Problem {
  return typeof value === 'object' && value !== null && 'errorCode' in value && 'errorMessage' in value
}

/** The client has used up its `controller_mutation_rate` (KIP-599). */
export const mutationQuotaExceeded: Problem = {
  errorCode: errorCode.THROTTLING_QUOTA_EXCEEDED,
  errorMessage: 'The throttling quota has been exceeded.',
}

export function invalidRequest(errorMessage: string): Problem {
  return { errorCode: errorCode.INVALID_REQUEST, errorMessage }
}

const MESSAGE_LENGTH_MAX = 2_000

/** A message that quotes a client's strings could otherwise be too long to encode. */
export function boundedMessage<Text extends string | null>(message: Text): Text | string {
  return message !== null && message.length > MESSAGE_LENGTH_MAX
    ? `${message.slice(0, MESSAGE_LENGTH_MAX)}…`
    : message
}
