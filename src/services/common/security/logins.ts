/** Logs callers in to Kafka with their Basic or bearer credentials, and keeps one connection for each set of credentials. */
import { hash } from 'node:crypto'
import { Client, ClientError } from '../../../client/index.ts'
import { type Cluster, isLoginRefused } from '../../../client/internal.ts'
import { closeQuietly } from '../../../common/resources.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { repeat, timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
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
  /** A password that was changed works for at most this long. So does a user that Apache Kafka has deleted. */
  recheckMs: 60_000,
  /** How often the logins of open requests and sessions are checked. Most checks send nothing. */
  watchIntervalMs: 500,
} as const

const CLOSE_TIMEOUT_MS = 1_000
const CHECK_CLIENT_ID = 'sluice-login-check'

/** The service's own mechanism is the one that the cluster is known to offer. */
export function callerMechanismOf({ sasl }: KafkaConnection): PasswordMechanism {
  return PASSWORD_MECHANISMS.find((mechanism) => mechanism === sasl?.mechanism) ?? PASSWORD_MECHANISMS[0]
}

/**
 * Finds out whether the cluster still accepts a login. A broker closes the connections of a deleted user, so the last
 * result holds while a connection of the login stays open, until its token expires, and for at most `recheckMs`.
 */
export class LoginCheck {
  readonly #world: ServiceWorld
  readonly #login: Pick<Login, 'cluster' | 'connection'>
  #pending: Promise<void> | null = null
  #holds: () => boolean = () => false

  constructor(world: ServiceWorld, login: Pick<Login, 'cluster' | 'connection'>) {
    this.#world = world
    this.#login = login
  }

  /** Rejects if the cluster refuses the login, or cannot be reached. */
  async verify(): Promise<void> {
    if (this.#holds()) return
    this.#pending ??= this.#login.cluster
      .retrying(() => this.#logIn())
      .finally(() => {
        this.#pending = null
      })
    await this.#pending
  }

  /** False if the cluster cannot say. The login cannot use it then, either. */
  isRevoked(): Promise<boolean> {
    return this.verify().then(() => false, isLoginRefused)
  }

  async #logIn(): Promise<void> {
    const { clock } = this.#world
    const { cluster, connection } = this.#login
    const startMs = clock.monotonicMs()
    // It opens first, so that it is closed by any deletion that the login below has missed.
    const witness = await cluster.connection(null)
    // An open connection would not notice a changed password.
    const fresh = this.#world.connect({ ...connection, clientId: CHECK_CLIENT_ID })
    await fresh.refresh([]).finally(() => fresh.close())

    const { sasl } = connection
    const token = sasl?.mechanism === 'oauthbearer' ? await sasl.oauthBearerProvider() : null
    const { exp } = unverifiedClaimsOf(token?.value ?? '')
    const expiresMs = typeof exp === 'number' ? exp * 1_000 : Number.POSITIVE_INFINITY
    this.#holds = () =>
      witness.isOpen && clock.wallMs() < expiresMs && clock.monotonicMs() - startMs <= loginLimits.recheckMs
  }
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
  open(connection: KafkaConnection, identity: string): Own
}

export interface Lease<Own> {
  readonly login: Own
  /** Call it when the request has ended. */
  release(): void
  /** The holder sets it. It is called if the cluster no longer accepts the credentials. */
  onRevoked?: () => void
}

interface Entry<Own> {
  readonly login: Own
  /** Of the requests in progress. */
  readonly leases: Set<Lease<Own>>
  /** When the last request ended. */
  usedMs: number
  readonly check: LoginCheck
}

function saslOf(credentials: Credentials, mechanism: PasswordMechanism): SaslOptions {
  if (credentials.scheme === 'basic')
    return { mechanism, username: credentials.username, password: credentials.password }
  return { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: credentials.token }) }
}

/** Empty if the token is no JWT. It does not use jose, because Jest could then not load the services of `sluice/testing`. */
export function unverifiedClaimsOf(token: string): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()) ?? {}
  } catch {
    return {}
  }
}

/** The broker verifies a token before its claims are relied on. A token that is no JWT is its own identity. */
function identityOf(credentials: Credentials, digest: string): string {
  if (credentials.scheme === 'basic') return `user ${credentials.username}`
  const { iss, sub } = unverifiedClaimsOf(credentials.token)
  return sub && credentials.token.split('.').length === 3 ? `token ${JSON.stringify([iss, sub])}` : digest
}

function isRefusal(error: unknown): error is ClientError {
  return (
    error instanceof ClientError &&
    ['SASL_AUTHENTICATION_FAILED', 'UNSUPPORTED_SASL_MECHANISM'].includes(error.code)
  )
}

export class KafkaLogins<Own extends Login = Login> {
  readonly #world: ServiceWorld
  readonly #options: LoginsOptions<Own>
  /** By the digest of their credentials. */
  readonly #entries = new Map<string, Entry<Own>>()
  readonly #timer: Timer

  constructor(world: ServiceWorld, options: LoginsOptions<Own>) {
    const { connectionIdleMs, watchIntervalMs } = loginLimits
    this.#world = world
    this.#options = options
    this.#timer = repeat(world.clock, watchIntervalMs, () => {
      this.#closeIdle(connectionIdleMs)
      for (const entry of this.#entries.values()) if (entry.leases.size > 0) void this.#revokeIfRefused(entry)
    })
  }

  async acquire(credentials: Credentials | null): Promise<Lease<Own>> {
    if (
      credentials === null ||
      (credentials.scheme === 'basic' && !(credentials.username && credentials.password))
    )
      throw new HttpError(40101, 'Send your Kafka credentials, with Basic or bearer authentication.')

    const { calendar } = this.#world
    const digest = hash('sha256', JSON.stringify(credentials), 'base64')
    const entry = this.#entries.get(digest) ?? this.#add(digest, credentials)
    const lease: Lease<Own> = {
      login: entry.login,
      release() {
        entry.leases.delete(lease)
        entry.usedMs = calendar.monotonicMs()
      },
    }
    entry.leases.add(lease)

    try {
      await entry.check.verify()
      return lease
    } catch (error) {
      lease.release()
      // Wrong passwords must not fill the pool.
      if (entry.leases.size === 0) this.#close(digest)
      throw isRefusal(error) ? new HttpError(40101, error.message) : error
    }
  }

  async close(): Promise<void> {
    this.#timer.cancel()
    await Promise.all([...this.#entries.values()].map(({ login }) => login.close()))
  }

  /** A tail or a push query may last for days, and a push query reads with the service's own login. */
  async #revokeIfRefused({ check, leases }: Entry<Own>): Promise<void> {
    if (await check.isRevoked()) for (const lease of leases) lease.onRevoked?.()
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
    const check = new LoginCheck(this.#world, login)
    const entry = { login, leases: new Set<Lease<Own>>(), usedMs: 0, check }
    this.#entries.set(digest, entry)
    return entry
  }

  #closeIdle(idleMs: number): void {
    for (const [digest, { leases, usedMs }] of this.#entries)
      if (leases.size === 0 && this.#world.calendar.monotonicMs() - usedMs >= idleMs) this.#close(digest)
  }

  #close(digest: string): void {
    void this.#entries.get(digest)?.login.close()
    this.#entries.delete(digest)
  }
}
