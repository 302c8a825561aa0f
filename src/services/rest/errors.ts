/** The REST Proxy's errors, with Confluent's codes. */
import { ClientError } from '../../client/index.ts'
import { REGISTRY_ERROR_CODES, RegistryError } from '../../serde/registry/errors.ts'
import { InvalidSchemaError, SerdeError } from '../../serde/schema.ts'
import { HttpError } from '../common/http/errors.ts'

const CODES = {
  badRequest: 400,
  rejectedByKafka: 40002,
  unauthenticated: 40101,
  forbidden: 40301,
  notFound: 404,
  partitionNotFound: 40402,
  /** Also for a consumer instance. */
  topicNotFound: 40403,
  wrongFormat: 40601,
  registryUnavailable: 40801,
  nameTaken: 40902,
  illegalState: 40903,
  tooLarge: 413,
  unprocessable: 422,
  keySchemaMissing: 42201,
  valueSchemaMissing: 42202,
  invalidRecord: 42203,
  invalidConsumerConfig: 42204,
  invalidSchema: 42205,
  schemaRefused: 42207,
  tooMany: 429,
  kafkaFailed: 50002,
  kafkaUnavailable: 50003,
} as const

export function restError(kind: keyof typeof CODES, message: string): HttpError {
  return new HttpError(CODES[kind], message)
}

function kindOf({ code, retriable }: ClientError): keyof typeof CODES {
  if (code === 'SASL_AUTHENTICATION_FAILED' || code === 'UNSUPPORTED_SASL_MECHANISM') return 'unauthenticated'
  if (code.endsWith('AUTHORIZATION_FAILED')) return 'forbidden'
  if (code === 'UNKNOWN_TOPIC_OR_PARTITION') return 'topicNotFound'
  if (code === 'GROUP_ID_NOT_FOUND') return 'notFound'
  if (/^INVALID_|_EXISTS$|^POLICY_VIOLATION$|_TOO_LARGE$|^SECURITY_DISABLED$/.test(code))
    return 'rejectedByKafka'
  return retriable ? 'kafkaUnavailable' : 'kafkaFailed'
}

export function mapRestError(error: unknown): HttpError | null {
  if (error instanceof HttpError) return error
  if (error instanceof ClientError) return restError(kindOf(error), error.message)
  if (error instanceof InvalidSchemaError)
    return restError('invalidSchema', `Invalid schema: ${error.message}`)
  if (error instanceof SerdeError) return restError('invalidRecord', error.message)
  if (!(error instanceof RegistryError)) return null
  if (error.errorCode === REGISTRY_ERROR_CODES.invalidSchema) return restError('invalidSchema', error.message)
  return restError(
    error.retriable ? 'registryUnavailable' : 'schemaRefused',
    `Schema Registry: ${error.message}`,
  )
}
