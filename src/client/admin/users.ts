/** Admin operations on SCRAM users (KIP-554). Passwords are hashed here and never sent. */
import { errorCode } from '../../protocol/errors.ts'
import {
  type AlterUserScramCredentialsRequestInput,
  alterUserScramCredentials,
} from '../../protocol/messages/alter-user-scram-credentials.ts'
import { describeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import {
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  scramMechanismById,
} from '../../protocol/scram-mechanisms.ts'
import { randomSalt, saltPassword } from '../../security/sasl/scram-keys.ts'
import { brokerError, isOutcomeUnknown } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'

export interface UserCredential {
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly iterations: number
}

export interface NewCredential {
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly password: string
  /** Default: 4096. */
  readonly iterations?: number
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

/** Creates or replaces the user's credential for one mechanism. */
export async function setCredential(cluster: Cluster, credential: NewCredential): Promise<void> {
  const { user, mechanism, password, iterations = SCRAM_ITERATIONS_MIN } = credential
  const salt = randomSalt(cluster.world.random)
  const saltedPassword = await saltPassword(mechanism, password, salt, iterations)
  const upsertion = { name: user, mechanism: mechanism.id, iterations, salt, saltedPassword }
  await alter(cluster, { deletions: [], upsertions: [upsertion] })
}

export function deleteCredential(cluster: Cluster, user: string, mechanism: ScramMechanism): Promise<void> {
  return alter(cluster, { deletions: [{ name: user, mechanism: mechanism.id }], upsertions: [] })
}

function alter(cluster: Cluster, body: AlterUserScramCredentialsRequestInput): Promise<void> {
  let mayHaveApplied = false
  return cluster.retrying(async () => {
    const { results } = await cluster
      .request(null, alterUserScramCredentials, body)
      .catch((error: unknown) => {
        mayHaveApplied ||= isOutcomeUnknown(error)
        throw error
      })
    for (const { user, errorCode: code, errorMessage } of results) {
      // An earlier attempt of this deletion succeeded.
      if (code === errorCode.RESOURCE_NOT_FOUND && mayHaveApplied) continue
      mayHaveApplied ||= code === errorCode.REQUEST_TIMED_OUT
      if (code !== 0) throw brokerError(code, `user ${user}`, errorMessage)
    }
  })
}
