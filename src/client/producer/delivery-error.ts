/** The error of a send that the producer accepted but could not complete. */
import { messageOf } from '../../common/errors.ts'
import { AbortableTransactionError, ClientError, type ClientErrorCode } from '../client-error.ts'
import type { RecordMetadata } from './records.ts'

export class DeliveryError extends ClientError {
  /** If false, the record is not in the log and never will be, so sending it again cannot duplicate it. */
  readonly mayHaveBeenWritten: boolean
  /** This very record was refused, for its size or content. False if it only shared a call or a transaction with one. */
  readonly isRefused: boolean
  /** For an array of records: the result of each, in order. */
  readonly results: readonly (RecordMetadata | DeliveryError)[] | undefined

  constructor(
    source: ClientError,
    mayHaveBeenWritten: boolean,
    results?: readonly (RecordMetadata | DeliveryError)[],
    recordCount = results?.length ?? 1,
  ) {
    const { code, message, retriable, cause } = source
    const origin = ClientError.originOf(source)
    super(code, message, retriable, { ...(cause !== undefined && { cause }), ...(origin && { origin }) })
    this.name = 'DeliveryError'
    this.mayHaveBeenWritten = mayHaveBeenWritten
    this.isRefused = recordCount === 1 && this.blame === 'record'
    this.results = results
  }
}

/** How a transaction's `send` fails if it is to blame for the abort. Other sends get the error that aborted the transaction. */
export class RefusedSendError extends AbortableTransactionError {
  declare readonly cause: DeliveryError
}

export interface Refusal {
  /** Among the records of the `send` call. */
  readonly index: number
  readonly error: DeliveryError
}

/** The errors that concern one topic, and leave the producer usable for others. */
const TOPIC_REFUSALS: ReadonlySet<ClientErrorCode> = new Set([
  'INVALID_TOPIC_EXCEPTION',
  'POLICY_VIOLATION',
  'TOPIC_AUTHORIZATION_FAILED',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNSUPPORTED_COMPRESSION_TYPE',
])

/** The part of a `send` call's error that has the results of its records, in a transaction or outside. */
export function deliveryErrorOf(thrown: unknown): DeliveryError | null {
  const failure = thrown instanceof RefusedSendError ? thrown.cause : thrown
  return failure instanceof DeliveryError ? failure : null
}

/** Finds the records in the error of a `send` call that were refused for themselves or for their topic. */
export function failuresIn(thrown: unknown): Refusal[] {
  const failure = deliveryErrorOf(thrown)
  if (failure === null) return []
  return (failure.results ?? [failure]).flatMap((error, index) =>
    error instanceof DeliveryError &&
    (error.isRefused || (error.blame === 'setup' && TOPIC_REFUSALS.has(error.code)))
      ? [{ index, error }]
      : [],
  )
}

/** Finds the records in the error of a `send` call that were refused for their size or content, in a transaction or outside. */
export function refusalsIn(thrown: unknown): Refusal[] {
  return failuresIn(thrown).filter(({ error }) => error.isRefused)
}

/** The error of an array of which no record was sent, because the one at `index` is invalid. */
export function invalidAmong(count: number, index: number, invalid: ClientError): DeliveryError {
  const unsent = new DeliveryError(invalid, false, undefined, count)
  const results = new Array<DeliveryError>(count).fill(unsent)
  results[index] = new DeliveryError(invalid, false)
  return new DeliveryError(invalid, false, results)
}

/** `lastError` is the retriable error that kept the record from being delivered, if there was one. */
export function deliveryTimeout(
  subject: string,
  timeoutMs: number,
  lastError: ClientError | null,
): ClientError {
  const reason = lastError === null ? '' : `; last error: ${lastError.message}`
  const error = new ClientError(
    'TIMED_OUT',
    `${subject}: not delivered within ${timeoutMs} ms${reason}`,
    true,
  )
  if (lastError !== null) error.cause = lastError
  return error
}

/** Wraps anything else that was thrown, such as the error of a codec or of a custom partitioner. */
export function toClientError(error: unknown, subject: string): ClientError {
  if (error instanceof ClientError) return error
  const message = `${subject}: ${messageOf(error)}`
  return new ClientError('INVALID_RECORD', message, false, { cause: error })
}
