/** The codes and messages are those of Kafka 4.3, except for the size checks. */
import { expect, test } from 'vitest'
import { bootstrapRecords, firstUserRecords } from '../../../src/coordination/metadata/decide/bootstrap.ts'
import { emptyImage, type MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { decideAlterScramCredentials } from '../../../src/coordination/scram/alter-credentials.ts'
import { decoySecretRecord } from '../../../src/coordination/scram/credentials.ts'
import { describeScramCredentials } from '../../../src/coordination/scram/describe-credentials.ts'
import type { AlterUserScramCredentialsRequest as Request } from '../../../src/protocol/messages/alter-user-scram-credentials.ts'
import { deriveKeys } from '../../../src/security/sasl/scram-keys.ts'
import { applied } from '../metadata/support.ts'

const NEW_CLUSTER = applied(emptyImage, bootstrapRecords({ nodeId: 1, statics: new Map() }))

function upsertion(name: string, overrides = {}): Request['upsertions'][number] {
  return {
    name,
    mechanism: 1,
    iterations: 4096,
    salt: Buffer.from('s'),
    saltedPassword: Buffer.alloc(32),
    ...overrides,
  }
}

function alter(image: MetadataImage, request: Partial<Request>) {
  const crypto = { deriveKeys, randomSecret: (size: number) => Buffer.alloc(size, 7) }
  const { records, reply } = decideAlterScramCredentials(
    image,
    { deletions: [], upsertions: [], ...request },
    crypto,
  )
  return {
    image: applied(image, records),
    codes: Object.fromEntries(reply.results.map(({ user, errorCode }) => [user, errorCode])),
  }
}

function described(image: MetadataImage, names: string[] | null) {
  return describeScramCredentials(image, { users: names?.map((name) => ({ name })) ?? null }).results
}

test('decides each user alone', () => {
  const long = 'x'.repeat(1_025)
  const { image, codes } = alter(NEW_CLUSTER, {
    deletions: [{ name: 'missing', mechanism: 1 }],
    upsertions: [
      ...['ok', '', 'twice', 'twice', long].map((name) => upsertion(name)),
      upsertion('mechanism', { mechanism: 3 }),
      upsertion('few', { iterations: 4095 }),
      upsertion('many', { iterations: 16_385 }),
      upsertion('salt', { salt: Buffer.alloc(1_025) }),
      upsertion('hash', { mechanism: 2 }),
    ],
  })
  expect(codes).toEqual({
    ok: 0,
    missing: 91,
    twice: 92,
    mechanism: 33,
    '': 93,
    [long]: 93,
    few: 93,
    many: 93,
    salt: 93,
    hash: 93,
  })
  expect(described(image, null)).toMatchObject([
    { user: 'ok', credentialInfos: [{ mechanism: 1, iterations: 4096 }] },
  ])
  expect(described(image, ['ok', 'ok', 'few'])).toMatchObject([
    { errorCode: 92 },
    { errorCode: 91, errorMessage: 'Attempt to describe a user credential that does not exist: few' },
  ])
})

test('keeps the decoy secret out of reach, and after the last user', () => {
  const created = alter(NEW_CLUSTER, { upsertions: [upsertion('alice')] }).image
  const { image, codes } = alter(created, {
    deletions: [
      { name: 'alice', mechanism: 1 },
      { name: '', mechanism: 2 },
    ],
  })
  expect(codes).toEqual({ alice: 0, '': 93 })
  expect(described(image, null)).toEqual([])
  expect(described(image, [''])).toMatchObject([{ errorCode: 91 }])
  const initialUsers = [decoySecretRecord(Buffer.alloc(32))]
  expect(firstUserRecords(NEW_CLUSTER, initialUsers)).toHaveLength(1)
  expect(firstUserRecords(image, initialUsers)).toEqual([])
})

test('refuses an oversized request as a whole', () => {
  const { image, codes } = alter(NEW_CLUSTER, {
    upsertions: Array.from({ length: 10_001 }, (_, index) => upsertion(`u${index}`)),
  })
  expect(new Set(Object.values(codes))).toEqual(new Set([42]))
  expect(image.scramUsers.size).toBe(0)
})
