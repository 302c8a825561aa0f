/** The registry's errors, with Confluent's codes. */
import { toError } from '../../common/errors.ts'
import { InvalidSchemaError } from '../../serde/schema.ts'
import { TooManyWritesError, WriteError } from '../common/fenced-writer.ts'
import { HttpError } from '../common/http/errors.ts'

const errorCodes = {
  subjectNotFound: 40401,
  versionNotFound: 40402,
  schemaNotFound: 40403,
  subjectSoftDeleted: 40404,
  subjectNotSoftDeleted: 40405,
  versionSoftDeleted: 40406,
  versionNotSoftDeleted: 40407,
  configNotFound: 40408,
  modeNotFound: 40409,
  incompatible: 40901,
  invalidSchema: 42201,
  invalidVersion: 42202,
  invalidConfig: 42203,
  invalidMode: 42204,
  notPermitted: 42205,
  stillReferenced: 42206,
  invalidSubject: 42208,
  schemaTooLarge: 42209,
  tooManyWrites: 42901,
  storeFailed: 50001,
  timedOut: 50002,
  forwardingFailed: 50003,
  noLeader: 50004,
} as const

export function registryError(kind: keyof typeof errorCodes, message: string): HttpError {
  return new HttpError(errorCodes[kind], message)
}

export function subjectNotFound(subject: string): HttpError {
  return registryError('subjectNotFound', `Subject '${subject}' not found.`)
}

export function mapRegistryError(error: unknown): HttpError | null {
  if (error instanceof InvalidSchemaError)
    return registryError('invalidSchema', `Invalid schema: ${error.message}`)
  if (error instanceof TooManyWritesError)
    return registryError('tooManyWrites', `${error.message}. Try again later.`)
  if (!(error instanceof WriteError)) return null
  const kind = toError(error.cause).name === 'TimeoutError' ? 'timedOut' : 'storeFailed'
  return registryError(kind, `The write was not confirmed, and may be repeated: ${error.message}`)
}
