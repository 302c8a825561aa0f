/** Admin operations on SCRAM users (KIP-554). Passwords are hashed here and never sent. */
import { errorCode } from '../../../protocol/errors.ts'
import {
  type AlterUserScramCredentialsRequestInput,
  alterUserScramCredentials,
} from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import {
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  scramMechanismById,
  scramSha256,
  scramSha512,
} from '../../../protocol/scram-mechanisms.ts'
import { randomSalt, saltPassword } from '../../../security/sasl/scram-keys.ts'
import { brokerError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import { type BatchOptions, resultsByName, runBatch } from '../batch.ts'

export interface UserCredential {
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly iterations: number
}

/** Spelt as in the `sasl` option. */
export type ScramMechanismName = 'scram-sha-256' | 'scram-sha-512'

export interface ScramCredential {
  readonly user: string
  readonly mechanism: ScramMechanismName
}

export interface NewScramCredential extends ScramCredential {
  readonly password: string
  /** Default: 4096. */
  readonly iterations?: number
}

const MECHANISMS = { 'scram-sha-256': scramSha256, 'scram-sha-512': scramSha512 } as const

export function nameOfMechanism({ name }: ScramMechanism): ScramMechanismName {
  return name.toLowerCase() as ScramMechanismName
}

/** The credentials of one user, or of all. An unknown user has none. */
export function describeUsers(cluster: Cluster, name?: string): Promise<UserCredential[]> {
  return cluster.retrying(async () => {
    const users = name === undefined ? null : [{ name }]
    const response = await cluster.request(null, describeUserScramCredentials, { users })
    if (response.errorCode !== 0) throw brokerError(response.errorCode, 'users', response.errorMessage)
    return response.results.flatMap(({ user, errorCode: code, errorMessage, credentialInfos }) => {
      if (code !== 0 && code !== errorCode.RESOURCE_NOT_FOUND)
        throw brokerError(code, `user ${user}`, errorMessage)
      return credentialInfos.flatMap(({ mechanism: id, iterations }) => {
        const mechanism = scramMechanismById(id)
        return mechanism === undefined ? [] : [{ user, mechanism, iterations }]
      })
    })
  })
}

/** Creates or replaces credentials. The items of an `AdminError` have no password. */
export async function setCredentials(
  cluster: Cluster,
  credentials: readonly NewScramCredential[],
  options: BatchOptions = {},
): Promise<void> {
  const upsertions = new Map<ScramCredential, Upsertion>()
  for (const { user, mechanism, password, iterations = SCRAM_ITERATIONS_MIN } of credentials) {
    const scram = MECHANISMS[mechanism]
    const salt = randomSalt(cluster.world.random)
    const saltedPassword = await saltPassword(scram, password, salt, iterations)
    upsertions.set({ user, mechanism }, { name: user, mechanism: scram.id, iterations, salt, saltedPassword })
  }
  await runBatch(cluster, [...upsertions.keys()], options, {
    send: (node, items) =>
      alter(cluster, node, items, (round) => ({
        deletions: [],
        upsertions: round.flatMap((item) => upsertions.get(item) ?? []),
      })),
  })
}

export async function deleteCredentials(
  cluster: Cluster,
  credentials: readonly ScramCredential[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, credentials, options, {
    doneIfRepeated: 'RESOURCE_NOT_FOUND',
    send: (node, items) =>
      alter(cluster, node, items, (round) => ({
        deletions: round.map(({ user, mechanism }) => ({ name: user, mechanism: MECHANISMS[mechanism].id })),
        upsertions: [],
      })),
  })
}

type Upsertion = AlterUserScramCredentialsRequestInput['upsertions'][number]

/** A request may name each user only once, so each mechanism gets its own. */
async function alter(
  cluster: Cluster,
  node: number | null,
  credentials: readonly ScramCredential[],
  bodyOf: (round: readonly ScramCredential[]) => AlterUserScramCredentialsRequestInput,
): Promise<(credential: ScramCredential) => void> {
  const resultsOf = new Map<ScramMechanismName, (user: string) => unknown>()
  for (const [mechanism, round] of Map.groupBy(credentials, (credential) => credential.mechanism)) {
    const { results } = await cluster.request(node, alterUserScramCredentials, bodyOf(round))
    resultsOf.set(
      mechanism,
      resultsByName('user', results, ({ user }) => user),
    )
  }
  return ({ user, mechanism }) => void resultsOf.get(mechanism)?.(user)
}
