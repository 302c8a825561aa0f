/** Translates the errors of Kafka, the registry and the schema formats to HTTP. */

import { Refusal } from '../../admin-tools/refusal.ts'
import { ClientError } from '../../client/index.ts'
import { UnitError } from '../../common/config/units.ts'
import { RegistryError } from '../../serde/registry/errors.ts'
import { InvalidSchemaError, SerdeError } from '../../serde/schema.ts'
import { HttpError } from '../common/http/errors.ts'
import { FORBIDDEN } from '../common/security/rights.ts'
import { UnreachableServerError } from '../sql/console-entry.ts'
import type { Reading } from './api/readings.ts'

const STATUSES: readonly (readonly [RegExp, number])[] = [
  [/^SASL_AUTHENTICATION_FAILED$/, 401],
  [/AUTHORIZATION_FAILED$/, 403],
  [/^UNKNOWN_TOPIC|NOT_FOUND$/, 404],
  [/ALREADY_EXISTS$|^NON_EMPTY_GROUP$|^UNKNOWN_MEMBER_ID$/, 409],
  [/^(UNSUPPORTED|UNSUPPORTED_VERSION|SECURITY_DISABLED)$/, 501],
  [/^(TLS_FAILED|CLOSED|BAD_ANSWER)$/, 503],
]

const REFUSAL_STATUSES = { invalid: 400, missing: 404, conflict: 409 } as const

/** The registry, Connect or the SQL server did not respond. */
export class UnreachableServiceError extends HttpError {
  constructor(message: string) {
    super(502, message)
  }
}

export function mapConsoleError(error: unknown): HttpError | null {
  if (error instanceof UnreachableServerError || (error instanceof RegistryError && error.status === null))
    return new UnreachableServiceError(error.message)
  if (error instanceof HttpError)
    return error.errorCode === FORBIDDEN ? new HttpError(403, error.message) : error
  if (error instanceof Refusal) return new HttpError(REFUSAL_STATUSES[error.kind], error.message)
  if (error instanceof SerdeError || error instanceof InvalidSchemaError || error instanceof UnitError)
    return new HttpError(400, error.message)
  // The registry's 401 concerns the console's credentials, not the user's session.
  if (error instanceof RegistryError)
    return new HttpError([404, 409, 422].find((status) => status === error.status) ?? 502, error.message)
  if (error instanceof DOMException && error.name === 'TimeoutError')
    return new HttpError(503, 'The cluster did not respond in time.')
  if (!(error instanceof ClientError)) return null
  const [, status = error.retriable ? 503 : 400] =
    STATUSES.find(([pattern]) => pattern.test(error.code)) ?? []
  return new HttpError(status, error.message)
}

/** Only the operator knows how the other services are started. */
export function withHint(error: HttpError | null, hint: string | undefined): HttpError | null {
  if (!hint || !(error instanceof UnreachableServiceError)) return error
  return new HttpError(error.errorCode, `${error.message.replace(/\.$/, '')}. ${hint}`)
}

/** Reads a part of a page, whose failure must neither fail the page nor pass for a value. */
export async function attempt<Value>(read: Promise<Value>): Promise<Reading<Value>> {
  try {
    return { status: 'current', value: await read }
  } catch (error) {
    const failure = mapConsoleError(error)
    // A refused login ends the session.
    if (failure === null || failure.status === 401) throw error
    return { status: failure.status === 403 ? 'denied' : 'failed', reason: failure.message }
  }
}

/** For a `catch`: a part of a page that the user may not see, or that is unavailable, is left out. */
export function orNull(error: unknown): null {
  if (error instanceof ClientError && error.code !== 'SASL_AUTHENTICATION_FAILED') return null
  throw error
}
