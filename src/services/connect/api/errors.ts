/** The errors with which a plugin tells the worker how to react. Any other error fails the task. */
import { blameOf } from '../../../common/failures.ts'

export { ConfigError } from '../../../common/config/keys.ts'

/** The same call may succeed later. The worker retries it with back-off, or restarts the task. */
export class RetriableError extends Error {
  override readonly name = 'RetriableError'
}

/** A record cannot be converted, transformed or written. The message must not contain the record's content. */
export class DataError extends Error {
  override readonly name = 'DataError'
}

/** True for a RetriableError, a timeout or a network error, also as the cause of another error. */
export function isRetriable(error: unknown): boolean {
  return blameOf(error) === 'transient'
}
