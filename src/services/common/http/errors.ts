/** Errors in the shape of Confluent's REST services: `{ error_code, message }`. */
import { ClientError } from '../../../client/index.ts'
import { isLoginRefused } from '../../../client/internal.ts'
import { messageOf } from '../../../common/errors.ts'

export class HttpError extends Error {
  override readonly name = 'HttpError'
  readonly errorCode: number
  readonly status: number

  /** The status defaults to the first three digits of the code. */
  constructor(errorCode: number, message: string, status = Number(String(errorCode).slice(0, 3))) {
    super(message)
    this.errorCode = errorCode
    this.status = status
  }
}

/** Null for an unexpected error, whose message is for the log and not for the client. */
export function toHttpError(error: unknown): HttpError | null {
  if (error instanceof HttpError) return error
  // The caller's login or rights could not be checked.
  if (error instanceof ClientError && error.retriable) return new HttpError(503, error.message)
  if (isLoginRefused(error)) return new HttpError(40101, messageOf(error))
  const { statusCode = 500, message = '' } = error as { statusCode?: number; message?: string }
  return statusCode >= 400 && statusCode < 500 ? new HttpError(statusCode, message) : null
}
