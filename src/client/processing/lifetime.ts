/** What `process` and `transform` share about stopping and about errors that they outlast. */
import { ClientError, type ClientErrorCode } from '../client-error.ts'

export interface Lifetime {
  /** Starts a graceful stop. */
  readonly stop: AbortSignal
  /** Ends the wait for running handlers. It never aborts before `stop`. */
  readonly abandon: AbortSignal
}

const REBALANCE_CODES: readonly ClientErrorCode[] = [
  'REBALANCE_IN_PROGRESS',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'STALE_MEMBER_EPOCH',
  'FENCED_MEMBER_EPOCH',
  'GROUP_ID_NOT_FOUND',
]

/** True if a commit failed because of an outage or a rebalance. */
export function isTransient(error: unknown): boolean {
  return error instanceof ClientError && (error.retriable || REBALANCE_CODES.includes(error.code))
}
