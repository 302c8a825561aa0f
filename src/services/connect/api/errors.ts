/** The errors with which a plugin tells the worker how to react. Any other error fails the task. */

/** The same call may succeed later. The worker retries it with back-off, or restarts the task. */
export class RetriableError extends Error {
  override readonly name = 'RetriableError'
}

/** A record cannot be converted, transformed or written. The message must not contain the record's content. */
export class DataError extends Error {
  override readonly name = 'DataError'
}

export class ConfigError extends Error {
  override readonly name = 'ConfigError'
  readonly key: string

  constructor(key: string, reason: string) {
    super(`${key}: ${reason}`)
    this.key = key
  }
}

const NETWORK_CODES =
  /^(ECONN(REFUSED|RESET|ABORTED)|ETIMEDOUT|EPIPE|E(HOST|NET)UNREACH|EAI_AGAIN|ENOSPC|EMFILE)$/

/** Goes by name, because a plugin may have its own copy of this package. */
export function isRetriable(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { retriable, code } = error as { retriable?: unknown; code?: unknown }
  return error.name === 'RetriableError' || retriable === true || NETWORK_CODES.test(String(code))
}
