/** The error of a send that the producer accepted but could not complete. */
import { messageOf } from '../../common/errors.ts'
import { ClientError } from '../client-error.ts'
import type { RecordMetadata } from './records.ts'

export class DeliveryError extends ClientError {
  /** If false, the record is not in the log and never will be, so sending it again cannot duplicate it. */
  readonly mayHaveBeenWritten: boolean
  /** For an array of records: the result of each, in order. */
  readonly results: readonly (RecordMetadata | DeliveryError)[] | undefined

  constructor(
    { code, message, retriable, cause }: ClientError,
    mayHaveBeenWritten: boolean,
    results?: readonly (RecordMetadata | DeliveryError)[],
  ) {
    super(code, message, retriable, cause === undefined ? undefined : { cause })
    this.name = 'DeliveryError'
    this.mayHaveBeenWritten = mayHaveBeenWritten
    this.results = results
  }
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
