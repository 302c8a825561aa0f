/** Errors in the JSON of ksqlDB's API. */

import type { FastifyInstance } from 'fastify'
import { ClientError } from '../../../client/index.ts'
import { toError } from '../../../common/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import { RecordError, StoreUnavailableError, TopologyError } from '../../../streams/errors.ts'
import { Routes, type UndeclaredRoutes } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError, toHttpError } from '../../common/http/errors.ts'
import { isUserError } from '../errors.ts'
import { entities } from './entities.ts'

/** Errors of the listener, such as a missing login, have only the code and the message. */
export const apiError = s.named(
  'GenericError',
  s.object({ '@type': s.optional(s.string), error_code: s.integer, message: s.string }),
)

export const statementError = s.named(
  'StatementError',
  s.object({
    ...apiError.fields,
    statementText: s.optional(s.string),
    entities: s.optional(
      s.described('The results of the statements before it, which have taken effect.', entities),
    ),
  }),
)

export function createRoutes(app: FastifyInstance): UndeclaredRoutes {
  return Routes.of(app, { refuse: ({ message }) => new HttpError(40_000, message), error: apiError })
}

export function mapError(error: unknown): HttpError | null {
  if (isUserError(error) || error instanceof RecordError || error instanceof TopologyError)
    return new HttpError(40_001, error.message)
  if (error instanceof s.InvalidField) return new HttpError(40_000, error.message)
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
  if (known === null) log.error('Failed to execute a statement', { error: toError(error).stack })
  const { status, errorCode, message } =
    known ?? new HttpError(50_000, "Internal Server Error. The server's log has the details.")
  return { status, body: { '@type': 'generic_error', error_code: errorCode, message } }
}
