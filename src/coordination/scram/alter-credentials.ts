/** AlterUserScramCredentials (KIP-554). Each user succeeds or fails alone, and may appear only once in a request. */
import { errorCode } from '../../protocol/errors.ts'
import type {
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponseInput,
} from '../../protocol/messages/alter-user-scram-credentials.ts'
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  scramMechanismById,
  scramMechanisms,
} from '../../protocol/scram-mechanisms.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { invalidRequest, isProblem, type Problem } from '../problem.ts'
import { revokeTokensOf } from '../tokens/tokens.ts'
import { credentialOf, DECOY_SECRET_BYTES, decoySecretOf, decoySecretRecord } from './credentials.ts'

type Deletion = AlterUserScramCredentialsRequest['deletions'][number]
type Upsertion = AlterUserScramCredentialsRequest['upsertions'][number]
type Response = AlterUserScramCredentialsResponseInput

export interface ScramCrypto {
  deriveKeys(mechanism: ScramMechanism, saltedPassword: Buffer): { storedKey: Buffer; serverKey: Buffer }
  randomSecret(sizeBytes: number): Buffer
}

const NAME_CHARACTERS_MAX = 1_024
const SALT_BYTES_MAX = 1_024
const CHANGES_PER_REQUEST_MAX = 10_000
const CREDENTIALS_MAX = 200_000

const ALTERED_TWICE: Problem = {
  errorCode: errorCode.DUPLICATE_RESOURCE,
  errorMessage: 'A user credential cannot be altered twice in the same request',
}
const NOT_FOUND: Problem = {
  errorCode: errorCode.RESOURCE_NOT_FOUND,
  errorMessage: 'Attempt to delete a user credential that does not exist',
}
/** 3.5-IV2 */
const SCRAM_METADATA_VERSION = 11

export function decideAlterScramCredentials(
  image: MetadataImage,
  request: AlterUserScramCredentialsRequest,
  crypto: ScramCrypto,
): MetadataDecision<Response> {
  const changes: (Deletion | Upsertion)[] = [...request.deletions, ...request.upsertions]
  const problem = requestProblem(image, changes.length)
  if (problem !== undefined) return { records: [], reply: alterScramError(request, problem) }
  const outcomes = new Map<string, MetadataRecord | Problem>()
  let freeSlots = CREDENTIALS_MAX - image.scramUsers.size
  for (const change of changes) {
    const earlier = outcomes.get(change.name)
    if (earlier !== undefined) outcomes.set(change.name, isProblem(earlier) ? earlier : ALTERED_TWICE)
    else if (isUpsertion(change))
      outcomes.set(
        change.name,
        upsert(image, change, crypto, () => freeSlots-- > 0),
      )
    else outcomes.set(change.name, remove(image, change))
  }
  const records = [...outcomes.values()].filter((outcome): outcome is MetadataRecord => !isProblem(outcome))
  if (records.length > 0 && decoySecretOf(image) === undefined)
    records.push({
      type: 'UserScramCredentialRecord',
      value: decoySecretRecord(crypto.randomSecret(DECOY_SECRET_BYTES)),
    })
  const results = [...outcomes].map(([user, outcome]) =>
    isProblem(outcome) ? { user, ...outcome } : { user, errorCode: errorCode.NONE, errorMessage: null },
  )
  const revocations = revokeTokensOf(image, deletedPrincipals(image, records))
  return { records: [...records, ...revocations], reply: { throttleTimeMs: 0, results } }
}

/** The users that lose their last credential. Unlike in Kafka they lose their tokens too, with which they could go on. */
function deletedPrincipals(image: MetadataImage, records: readonly MetadataRecord[]): Set<string> {
  const removals = records.flatMap((record) =>
    record.type === 'RemoveUserScramCredentialRecord' ? [record.value] : [],
  )
  const last = removals.filter(({ name, mechanism }) =>
    scramMechanisms.every(
      (other) => other.id === mechanism || credentialOf(image, name, other) === undefined,
    ),
  )
  return new Set(last.map(({ name }) => `User:${name}`))
}

/** The response has no error of its own, so every user gets it. */
export function alterScramError(
  { deletions, upsertions }: AlterUserScramCredentialsRequest,
  problem: Problem,
): Response {
  const users = new Set([...deletions, ...upsertions].map(({ name }) => name))
  return { throttleTimeMs: 0, results: [...users].map((user) => ({ user, ...problem })) }
}

export function credentialProblem(upsertion: Upsertion): Problem | undefined {
  const mechanism = mechanismOf(upsertion)
  if (isProblem(mechanism)) return mechanism
  const { name, iterations, salt, saltedPassword } = upsertion
  if (iterations < SCRAM_ITERATIONS_MIN) return unacceptable('Too few iterations')
  if (iterations > SCRAM_ITERATIONS_MAX) return unacceptable('Too many iterations')
  // Kafka stores the following, although no client could log in with most of them.
  if (name.length > NAME_CHARACTERS_MAX || name.includes('\0'))
    return unacceptable(`Username must have at most ${NAME_CHARACTERS_MAX} characters, and no NUL`)
  if (salt.length === 0 || salt.length > SALT_BYTES_MAX)
    return unacceptable(`Salt must have 1 to ${SALT_BYTES_MAX} bytes`)
  if (saltedPassword.length !== mechanism.keyBytes)
    return unacceptable(`Salted password must have ${mechanism.keyBytes} bytes for ${mechanism.name}`)
  return undefined
}

function isUpsertion(change: Deletion | Upsertion): change is Upsertion {
  return 'salt' in change
}

function requestProblem(image: MetadataImage, changeCount: number): Problem | undefined {
  if ((image.features.get('metadata.version') ?? 0) < SCRAM_METADATA_VERSION)
    return {
      errorCode: errorCode.UNSUPPORTED_VERSION,
      errorMessage: 'The current metadata.version does not support SCRAM',
    }
  if (changeCount > CHANGES_PER_REQUEST_MAX)
    return invalidRequest(`A request may alter at most ${CHANGES_PER_REQUEST_MAX} credentials`)
  return undefined
}

function remove(image: MetadataImage, deletion: Deletion): MetadataRecord | Problem {
  const mechanism = mechanismOf(deletion)
  if (isProblem(mechanism)) return mechanism
  const { name } = deletion
  if (credentialOf(image, name, mechanism) === undefined) return NOT_FOUND
  return { type: 'RemoveUserScramCredentialRecord', value: { name, mechanism: mechanism.id } }
}

function upsert(
  image: MetadataImage,
  upsertion: Upsertion,
  crypto: ScramCrypto,
  takeSlot: () => boolean,
): MetadataRecord | Problem {
  const mechanism = credentialProblem(upsertion) ?? mechanismOf(upsertion)
  if (isProblem(mechanism)) return mechanism
  const { name, iterations, salt, saltedPassword } = upsertion
  if (credentialOf(image, name, mechanism) === undefined && !takeSlot())
    return {
      errorCode: errorCode.POLICY_VIOLATION,
      errorMessage: `The cluster has reached its limit of ${CREDENTIALS_MAX} SCRAM credentials`,
    }
  // The salt points into the request's buffer, which is reused.
  const value = {
    name,
    mechanism: mechanism.id,
    iterations,
    salt: Buffer.from(salt),
    ...crypto.deriveKeys(mechanism, saltedPassword),
  }
  return { type: 'UserScramCredentialRecord', value }
}

function mechanismOf({ name, mechanism }: Deletion): ScramMechanism | Problem {
  if (name === '') return unacceptable('Username must not be empty')
  return (
    scramMechanismById(mechanism) ?? {
      errorCode: errorCode.UNSUPPORTED_SASL_MECHANISM,
      errorMessage: 'Unknown SCRAM mechanism',
    }
  )
}

function unacceptable(errorMessage: string): Problem {
  return { errorCode: errorCode.UNACCEPTABLE_CREDENTIAL, errorMessage }
}
