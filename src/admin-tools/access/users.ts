/** Lists, creates, changes and deletes SCRAM users. A user has one password, whatever its mechanisms. */
import {
  Admin,
  type Cluster,
  describeUsers,
  nameOfMechanism,
  setCredentials,
  type UserCredential,
} from '../../client/internal.ts'
import { countOf } from '../../formats/amounts.ts'
import { type DescribeLoginsResponse, describeLogins } from '../../protocol/extensions/describe-logins.ts'
import {
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  scramMechanisms,
} from '../../protocol/scram-mechanisms.ts'
import { orUnknown } from '../impact/record-counter.ts'
import { sum } from '../partial-results.ts'
import { checkTypography, Refusal } from '../refusal.ts'

export interface User {
  readonly user: string
  readonly credentials: readonly { readonly mechanism: string; readonly iterations: number }[]
  /** On all brokers, with those of the user's delegation tokens. Null if a broker that has not reported may have the only ones. */
  readonly connections: number | null
  readonly addresses: readonly string[]
  /** The last request. Null if no broker has recorded one. */
  readonly lastUseMs: number | null
}

export interface UserList {
  readonly users: readonly User[]
  /** What the figures leave out. */
  readonly notes: readonly string[]
}

export interface PasswordOptions {
  /** Of a new user, by default all. An existing user gets these beside its own. */
  readonly mechanisms?: readonly ScramMechanism[] | undefined
  readonly iterations?: number | undefined
}

interface Plan<Arguments extends unknown[]> {
  readonly mechanisms: readonly ScramMechanism[]
  readonly losses: readonly string[]
  execute(...input: Arguments): Promise<void>
}

export type PasswordPlan = Plan<[password: string]>

/** Apache Kafka reports nothing. */
async function surveyLogins(
  cluster: Cluster,
): Promise<{ reports: DescribeLoginsResponse[]; unseen: number[] }> {
  const { brokers } = await cluster.retrying(() => cluster.refresh([]))
  const responses = await Promise.all(
    brokers.map(({ nodeId }) => orUnknown(cluster, cluster.request(nodeId, describeLogins, {}))),
  )
  return {
    reports: responses.flatMap((response) => (response?.errorCode === 0 ? [response] : [])),
    unseen: brokers.flatMap(({ nodeId }, index) => (responses[index]?.errorCode === 0 ? [] : [nodeId])),
  }
}

/** The users with which the brokers log in to each other, as far as they report them. */
export async function fetchBrokerUsers(cluster: Cluster): Promise<Set<string>> {
  const { reports } = await surveyLogins(cluster)
  return new Set(reports.flatMap(({ brokerUser }) => brokerUser ?? []))
}

function checkNotBrokerUser(user: string, reports: readonly DescribeLoginsResponse[]): void {
  if (reports.some(({ brokerUser }) => brokerUser === user))
    throw new Refusal(`the brokers log in to each other as ${user}; give them another user first`, 'conflict')
}

export async function listUsers(cluster: Cluster): Promise<UserList> {
  const byUser = Map.groupBy(await describeUsers(cluster), ({ user }) => user)
  const { reports, unseen } = await surveyLogins(cluster)
  const nowMs = cluster.world.clock.wallMs()
  const uses = Map.groupBy(
    reports.flatMap(({ logins }) => logins),
    ({ user }) => user,
  )

  const users = [...byUser].map(([user, credentials]): User => {
    const own = uses.get(user) ?? []
    const connections = sum(own.map(({ connectionCount }) => connectionCount))
    return {
      user,
      credentials: credentials.map(({ mechanism, iterations }) => ({
        mechanism: mechanism.name,
        iterations,
      })),
      connections: connections === 0 && unseen.length > 0 ? null : connections,
      addresses: [...new Set(own.flatMap(({ addresses }) => addresses))].sort(),
      lastUseMs: own.length === 0 ? null : Math.round(nowMs - Math.min(...own.map(({ idleMs }) => idleMs))),
    }
  })

  const notes = unseen.map(
    (nodeId) => `Broker ${nodeId} did not report its connections or the users' last use.`,
  )
  if (reports.length > 0 && users.some(({ lastUseMs }) => lastUseMs === null)) {
    const since = new Date(nowMs - Math.min(...reports.map(({ recordedMs }) => recordedMs)))
    notes.push(
      `A broker forgets the last use when it stops. The running ones know it since ${since.toISOString()}.`,
    )
  }
  return { users, notes }
}

export function checkNewUser(user: string): void {
  if (user.startsWith('User:')) throw new Refusal('write a user\'s name without "User:"')
  checkTypography(user)
}

export function describeLoginLoss(user: string, mechanisms: readonly ScramMechanism[]): string[] {
  if (mechanisms.length === 0) return []
  const names = mechanisms.map(({ name }) => name).join(' and ')
  return [
    `user ${user} can no longer log in with its password for ${names}, and the cluster cannot restore it`,
  ]
}

/** Sets exactly these mechanisms. Each keeps its iterations, unless `iterations` is given. */
export function planCredentials(
  cluster: Cluster,
  user: string,
  existing: readonly UserCredential[],
  mechanisms: readonly ScramMechanism[],
  iterations?: number,
): PasswordPlan {
  const credentialOf = (wanted: ScramMechanism) => existing.find(({ mechanism }) => mechanism === wanted)
  const credentials = mechanisms.map((mechanism) => ({
    user,
    mechanism: nameOfMechanism(mechanism),
    iterations: iterations ?? credentialOf(mechanism)?.iterations ?? SCRAM_ITERATIONS_MIN,
  }))
  return {
    mechanisms,
    losses: describeLoginLoss(user, mechanisms.filter(credentialOf)),
    execute: (password) =>
      setCredentials(
        cluster,
        credentials.map((one) => ({ ...one, password })),
      ),
  }
}

/** A mechanism that a password change left out would still accept the old password. */
export function withOwnMechanisms(
  existing: readonly UserCredential[],
  added: readonly ScramMechanism[],
): ScramMechanism[] {
  return [...new Set([...added, ...existing.map(({ mechanism }) => mechanism)])]
}

/** Kafka would silently replace the password of an existing user, or add a second one. */
export async function planNewUser(
  cluster: Cluster,
  user: string,
  { mechanisms = scramMechanisms, iterations }: PasswordOptions = {},
): Promise<PasswordPlan> {
  if ((await describeUsers(cluster, user)).length > 0)
    throw new Refusal(`user ${user} already exists; change its password instead`, 'conflict')
  checkNewUser(user)
  return planCredentials(cluster, user, [], mechanisms, iterations)
}

async function fetchCredentials(cluster: Cluster, user: string): Promise<UserCredential[]> {
  const credentials = await describeUsers(cluster, user)
  if (credentials.length === 0) throw new Refusal(`user ${user} does not exist`, 'missing')
  return credentials
}

export async function planPasswordChange(
  cluster: Cluster,
  user: string,
  { mechanisms = [], iterations }: PasswordOptions = {},
): Promise<PasswordPlan> {
  const existing = await fetchCredentials(cluster, user)
  // A broker reads its password only at its start. The others could not log in to the first one that restarts.
  const { reports, unseen } = await surveyLogins(cluster)
  if (reports.length + unseen.length > 1) checkNotBrokerUser(user, reports)
  return planCredentials(cluster, user, existing, withOwnMechanisms(existing, mechanisms), iterations)
}

/** Deletes the user, or only its credentials for the `named` mechanisms. */
export async function planUserDeletion(
  cluster: Cluster,
  user: string,
  named?: readonly ScramMechanism[],
): Promise<Plan<[]> & { readonly isPartial: boolean }> {
  const own = withOwnMechanisms(await fetchCredentials(cluster, user), [])
  const mechanisms = named ?? own
  const absent = mechanisms.find((mechanism) => !own.includes(mechanism))
  if (absent !== undefined) throw new Refusal(`user ${user} has no ${absent.name} credential`, 'missing')
  const isPartial = mechanisms.length < own.length

  // The deletion closes the user's connections, which would stop replication, or this operation halfway.
  const { reports } = await surveyLogins(cluster)
  checkNotBrokerUser(user, reports)
  if (!isPartial && reports.some(({ caller }) => caller === `User:${user}`))
    throw new Refusal(`you are logged in as ${user}; log in as another user to delete it`, 'conflict')

  const uses = reports.flatMap(({ logins }) => logins.filter((login) => login.user === user))
  const connections = sum(uses.map(({ connectionCount }) => connectionCount))
  const losses = describeLoginLoss(user, mechanisms)
  if (connections > 0)
    losses.push(`user ${user} loses ${isPartial ? 'up to ' : ''}${countOf(connections, 'open connection')}`)
  const credentials = mechanisms.map((mechanism) => ({ user, mechanism: nameOfMechanism(mechanism) }))
  return { mechanisms, isPartial, losses, execute: () => new Admin(cluster).deleteCredentials(credentials) }
}
