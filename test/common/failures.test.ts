/** The classification of failures, with the errors that the modules really throw. */
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import { AbortableTransactionError, ClientError } from '../../src/client/index.ts'
import { blameOf } from '../../src/common/failures.ts'
import { RegistryError } from '../../src/serde/registry/errors.ts'
import { InvalidSchemaError, SerdeError } from '../../src/serde/schema.ts'
import { ConfigError, DataError, RetriableError } from '../../src/services/connect/api/index.ts'

const broker = (code, retriable = false, cause?) => new ClientError(code, code, retriable, cause && { cause })
const system = (code) => Object.assign(new Error(code), { code })

it.each([
  ['a payload that does not decode', new SerdeError('x'), 'record'],
  ['an unknown schema id', new RegistryError('x', 404, 40403), 'record'],
  ["a plugin's DataError", new DataError('x'), 'record'],
  ['a record that is too large', broker('MESSAGE_TOO_LARGE'), 'record'],
  ['a transaction with an invalid record', new AbortableTransactionError(broker('INVALID_RECORD')), 'record'],
  ['an unreachable registry', new RegistryError('x', null), 'transient'],
  ['a throttling registry', new RegistryError('x', 429), 'transient'],
  ['a transaction with a timeout', new AbortableTransactionError(broker('TIMED_OUT', true)), 'transient'],
  ["a plugin's RetriableError", new RetriableError('x'), 'transient'],
  ["a signal's timeout", new DOMException('x', 'TimeoutError'), 'transient'],
  ['a wrapped network error', new DataError('x', { cause: system('ECONNRESET') }), 'transient'],
  [
    'an error of another realm',
    runInNewContext('Object.assign(new Error(), { code: "EPIPE" })'),
    'transient',
  ],
  ['a refused login', new RegistryError('x', 401, 40101), 'setup'],
  ["a proxy's 404 page", new RegistryError('x', 404), 'setup'],
  ['a schema that cannot be parsed', new InvalidSchemaError('x'), 'setup'],
  ['a wrong config', new ConfigError('k', 'x'), 'setup'],
  ['a missing right', new AbortableTransactionError(broker('TOPIC_AUTHORIZATION_FAILED')), 'setup'],
  ['a serializer without a login', broker('INVALID_RECORD', false, new RegistryError('x', 403)), 'setup'],
  ['a DataError around a refused login', new DataError('x', { cause: new RegistryError('x', 401) }), 'setup'],
])('%s has the same blame whoever threw it', (_, error, blame) => {
  expect([blameOf(error), blameOf(error, 'record')]).toEqual([blame, blame])
})

it.each([
  ['an unknown error', new TypeError('x')],
  ['an unknown system error', system('EACCES')],
  ["a serializer's unknown error", broker('INVALID_RECORD', false, new Error('x'))],
  ['an object that only looks like an error', { blame: 'transient' }],
  ['null', null],
])("%s blames the record only if a user's function threw it", (_, error) => {
  expect([blameOf(error), blameOf(error, 'record')]).toEqual(['setup', 'record'])
})

it('ends on a cycle of causes', () => {
  const error = new DataError('x')
  error.cause = error
  expect(blameOf(error)).toBe('record')
})
