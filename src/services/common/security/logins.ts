/** Logs callers in to Kafka with their Basic or bearer credentials, and keeps one connection for each set of credentials. */
import { createHash } from 'node:crypto'
import { decodeJwt } from 'jose'
import { Client, ClientError } from '../../../client/index.ts'
import type { Cluster } from '../../../client/internal.ts'
import { closeQuietly } from '../../../common/resources.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { repeat, timeoutSignal } from '../../../runtime/waiting.ts'
import type { PasswordOptions, SaslOptions } from '../../../security/sasl/sasl-options.ts'
import { HttpError } from '../http/errors.ts'
import type { KafkaConnection } from '../service.ts'
import type { ServiceWorld } from '../world.ts'
import { Rights } from './rights.ts'

export type Credentials =
  | { readonly scheme: 'basic'; readonly username: string; readonly password: string }
  | { readonly scheme: 'bearer'; readonly token: string }

export type PasswordMechanism = PasswordOptions['mechanism']

export const PASSWORD_MECHANISMS = ['scram-sha-512', 'scram-sha-256', 'plain'] as const

export const loginLimits = {
  /** Callers with different credentials, each with its own connections. */
  connectionsMax: 500,
  connectionIdleMs: 300_000,
  /** A password that was changed or a token that has expired works for at most this long. */
  recheckMs: 60_000,
} as const

const CLOSE_TIMEOUT_MS = 1_000

/** The service's own mechanism is the one that the cluster is known to offer. */
export function callerMechanismOf({ sasl }: KafkaConnection): PasswordMechanism {
  return PASSWORD_MECHANISMS.find((mechanism) => mechanism === sasl?.mechanism) ?? PASSWORD_MECHANISMS[0]
}

/** Rejects if the cluster refuses the login. It opens a new connection, because an open one would not notice a changed password. */
export async function verifyLogin(
  world: ServiceWorld,
  connection: KafkaConnection,
  clientId: string,
): Promise<void> {
  const cluster = world.connect({ ...connection, clientId })
  await cluster.refresh([]).finally(() => cluster.close())
}

export class Login {
  readonly cluster: Cluster
  readonly client: Client
  readonly rights: Rights
  /** It outlasts a token. Empty if all callers share the service's own login. */
  readonly identity: string
  readonly connection: KafkaConnection
  readonly #world: ServiceWorld

  constructor(world: ServiceWorld, connection: KafkaConnection, identity: string, clientId: string) {
    this.#world = world
    this.connection = connection
    this.identity = identity
    this.cluster = world.connect({ ...connection, clientId })
    this.client = new Client(this.cluster)
    this.rights = identity === '' ? Rights.UNRESTRICTED : new Rights(this.cluster)
  }

  async close(): Promise<void> {
    const signal = timeoutSignal(this.#world.clock, CLOSE_TIMEOUT_MS)
    await closeQuietly({ close: () => this.client.close({ signal }) })
    await this.cluster.close()
  }
}

export interface LoginsOptions<Own extends Login> {
  /** Its own `sasl` is never used. */
  readonly connection: KafkaConnection
  readonly mechanism: PasswordMechanism
  readonly clientId: string
  open(connection: KafkaConnection, identity: string): Own
}

export interface Lease<Own> {
  readonly login: Own
  /** Call it when the request has ended. */
  release(): void
}

interface Entry<Own> {
  readonly login: Own
  /** Requests in progress. */
  leaseCount: number
  /** When the last request ended. */
  usedMs: number
  check: { readonly startMs: number; readonly verified: Promise<void> } | null
}

function saslOf(credentials: Credentials, mechanism: PasswordMechanism): SaslOptions {
  if (credentials.scheme === 'basic')
    return { mechanism, username: credentials.username, password: credentials.password }
  return { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: credentials.token }) }
}

/** The broker verifies a token before its claims are relied on. */
function identityOf(credentials: Credentials, digest: string): string {
  if (credentials.scheme === 'basic') return `user ${credentials.username}`
  try {
    const { iss, sub } = decodeJwt(credentials.token)
    return sub ? `token ${JSON.stringify([iss, sub])}` : digest
  } catch {
    // It is no JWT, so the token itself is the identity.
    return digest
  }
}

function responseTo(error: unknown): unknown {
  const isRefused =
    error instanceof ClientError &&
    ['SASL_AUTHENTICATION_FAILED', 'UNSUPPORTED_SASL_MECHANISM'].includes(error.code)
  return isRefused ? new HttpError(40101, error.message) : error
}

export class KafkaLogins<Own extends Login = Login> {
  readonly #world: ServiceWorld
  readonly #options: LoginsOptions<Own>
  /** By the digest of their credentials. */
  readonly #entries = new Map<string, Entry<Own>>()
  readonly #timer: Timer

  constructor(world: ServiceWorld, options: LoginsOptions<Own>) {
    const { connectionIdleMs } = loginLimits
    this.#world = world
    this.#options = options
    this.#timer = repeat(world.clock, connectionIdleMs / 10, () => this.#closeIdle(connectionIdleMs))
  }

  async acquire(credentials: Credentials | null): Promise<Lease<Own>> {
    if (
      credentials === null ||
      (credentials.scheme === 'basic' && !(credentials.username && credentials.password))
    )
      throw new HttpError(40101, 'Send your Kafka credentials, with Basic or bearer authentication.')

    const { clock } = this.#world
    const digest = createHash('sha256').update(JSON.stringify(credentials)).digest('base64')
    const entry = this.#entries.get(digest) ?? this.#add(digest, credentials)
    const release = (): void => {
      entry.leaseCount--
      entry.usedMs = clock.monotonicMs()
    }
    entry.leaseCount++

    const startMs = clock.monotonicMs()
    if (entry.check === null || startMs - entry.check.startMs > loginLimits.recheckMs)
      entry.check = {
        startMs,
        verified: verifyLogin(this.#world, entry.login.connection, this.#options.clientId),
      }
    try {
      await entry.check.verified
      return { login: entry.login, release }
    } catch (error) {
      entry.check = null
      release()
      // Wrong passwords must not fill the pool.
      if (entry.leaseCount === 0) this.#close(digest)
      throw responseTo(error)
    }
  }

  async close(): Promise<void> {
    this.#timer.cancel()
    await Promise.all([...this.#entries.values()].map(({ login }) => login.close()))
  }

  #add(digest: string, credentials: Credentials): Entry<Own> {
    const { connectionsMax } = loginLimits
    if (this.#entries.size >= connectionsMax) this.#closeIdle(0)
    if (this.#entries.size >= connectionsMax)
      throw new HttpError(429, `${connectionsMax} callers have requests in progress. Try again later.`)

    const { connection, mechanism, open } = this.#options
    const login = open(
      { ...connection, sasl: saslOf(credentials, mechanism) },
      identityOf(credentials, digest),
    )
    const entry = { login, leaseCount: 0, usedMs: 0, check: null }
    this.#entries.set(digest, entry)
    return entry
  }

  #closeIdle(idleMs: number): void {
    for (const [digest, { leaseCount, usedMs }] of this.#entries)
      if (leaseCount === 0 && this.#world.clock.monotonicMs() - usedMs >= idleMs) this.#close(digest)
  }

  #close(digest: string): void {
    void this.#entries.get(digest)?.login.close()
    this.#entries.delete(digest)
  }
}
