/** A login that failed, and would fail again with the same credentials. */

export type SaslErrorCode = 'SASL_AUTHENTICATION_FAILED' | 'UNSUPPORTED_SASL_MECHANISM' | 'ILLEGAL_SASL_STATE'

export class SaslError extends Error {
  readonly code: SaslErrorCode
  constructor(message: string, code: SaslErrorCode = 'SASL_AUTHENTICATION_FAILED') {
    super(message)
    this.name = 'SaslError'
    this.code = code
  }
}
