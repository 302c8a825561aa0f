/** Errors in the JSON of ksqlDB's API. */
import { ClientError } from '../../../client/client-error.ts'
import type { Log } from '../../../runtime/log.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import { RecordError, StoreUnavailableError, TopologyError } from '../../../streams/errors.ts'
import { HttpError, toHttpError } from '../../common/http/errors.ts'
import { isUserError } from '../errors.ts'

export function mapError(error: unknown): HttpError | null {
  if (isUserError(error) || error instanceof RecordError || error instanceof TopologyError)
    return new HttpError(40_001, error.message)
  if (error instanceof StoreUnavailableError) return new HttpError(50_302, error.message)
  if (error instanceof Error && error.name === 'TimeoutError')
    return new HttpError(50_301, 'The cluster did not respond in time. The statement may still take effect.')
  if (error instanceof ClientError && error.code.endsWith('AUTHORIZATION_FAILED'))
    return new HttpError(40_301, error.message)
  if (error instanceof ClientError || error instanceof RegistryError)
    return new HttpError(error.retriable ? 50_300 : 40_001, error.message)
  return toHttpError(error)
}

/** An unexpected error is logged, and its message is not sent. */
export function errorBody(
  error: unknown,
  log: Log,
): { status: number; body: { '@type': string; error_code: number; message: string } } {
  const known = mapError(error)
  if (known === null) log.error('Failed to execute a statement', { error: (error as Error).stack })
  const { status, errorCode, message } =
    known ?? new HttpError(50_000, "Internal Server Error. The server's log has the details.")
  return { status, body: { '@type': 'generic_error', error_code: errorCode, message } }
}
