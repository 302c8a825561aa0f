/** The errors of a schema registry. */

import type { Blame } from '../../common/failures.ts'

/** Confluent's `error_code` values that callers commonly handle. */
export const REGISTRY_ERROR_CODES = {
  subjectNotFound: 40401,
  versionNotFound: 40402,
  schemaNotFound: 40403,
  subjectSoftDeleted: 40404,
  versionSoftDeleted: 40406,
  configNotFound: 40408,
  modeNotFound: 40409,
  incompatible: 40901,
  invalidSchema: 42201,
  notPermitted: 42205,
  stillReferenced: 42206,
} as const

export class RegistryError extends Error {
  override readonly name = 'RegistryError'
  /** The HTTP status, or null if no registry responded. */
  readonly status: number | null
  /** The `error_code` of the response, if it had one. */
  readonly errorCode: number | null

  constructor(message: string, status: number | null, errorCode: number | null = null) {
    super(message)
    this.status = status
    this.errorCode = errorCode
  }

  /** Whether the same request may succeed later. */
  get retriable(): boolean {
    return this.status === null || this.status >= 500 || this.status === 408 || this.status === 429
  }

  /** Only an unknown schema id is a record's fault. A refused login or a proxy's error page would fail every record. */
  get blame(): Blame {
    if (this.retriable) return 'transient'
    return this.errorCode === REGISTRY_ERROR_CODES.schemaNotFound ? 'record' : 'setup'
  }
}
