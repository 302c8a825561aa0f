/**
 * Gives each request a Kafka client.
 *
 * If the cluster has SASL, the caller's Basic or bearer credentials log in to it, so its ACLs decide. The proxy's own login is used
 * only if the operator sets `authentication.method`.
 */
import { createHash } from 'node:crypto'
import { decodeJwt } from 'jose'
import { Client, type Producer, type ProducerOptions } from '../../client/index.ts'
import type { Cluster } from '../../client/internal.ts'
import { closeQuietly } from '../../common/resources.ts'
import type { Timer } from '../../runtime/clock.ts'
import { repeat, timeoutSignal } from '../../runtime/waiting.ts'
import type { PasswordOptions, SaslOptions } from '../../security/sasl/sasl-options.ts'
import { type Credentials, credentialsOf } from '../common/http/authentication.ts'
import type { KafkaConnection } from '../common/service.ts'
import type { ServiceWorld } from '../common/world.ts'
import { mapRestError, restError } from './errors.ts'
import { restLimits } from './limits.ts'

export interface KafkaAccess {
  /** It has no login if `callerMechanism` is set. */
  readonly connection: KafkaConnection
  /** The mechanism for callers' passwords, or null if all callers share the proxy's connection. */
  readonly callerMechanism: PasswordOptions['mechanism'] | null
  readonly producer: ProducerOptions
}

const CLOSE_TIMEOUT_MS = 1_000

export class Caller {
  readonly cluster: Cluster
  readonly client: Client
  readonly producer: Producer
  /** Owns consumer instances. It outlasts a token. */
  readonly identity: string
  readonly connection: KafkaConnection
  /** Requests in progress. */
  leaseCount = 0
  /** When the last request ended. */
  usedMs = 0
  login: { readonly startMs: number; readonly verified: Promise<unknown> } | null = null
  readonly #world: ServiceWorld

  constructor(world: ServiceWorld, connection: KafkaConnection, identity: string, producer: ProducerOptions) {
    this.#world = world
    this.connection = connection
    this.identity = identity
    this.cluster = world.connect({ ...connection, clientId: 'sluice-rest' })
    this.client = new Client(this.cluster)
    this.producer = this.client.producer(producer)
  }

  async close(): Promise<void> {
    const signal = timeoutSignal(this.#world.clock, CLOSE_TIMEOUT_MS)
    await closeQuietly({ close: () => this.client.close({ signal }) })
    await this.cluster.close()
  }
}

function saslOf(credentials: Credentials, mechanism: PasswordOptions['mechanism']): SaslOptions {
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

/** A new connection, because an open one would not notice a changed password. */
async function verify(world: ServiceWorld, connection: KafkaConnection): Promise<void> {
  const cluster = world.connect({ ...connection, clientId: 'sluice-rest' })
  await cluster.refresh([]).finally(() => cluster.close())
}

export class Callers {
  readonly #access: KafkaAccess
  /** By the digest of their credentials. */
  readonly #callers = new Map<string, Caller>()
  readonly #world: ServiceWorld
  readonly #timer: Timer

  constructor(access: KafkaAccess, world: ServiceWorld) {
    const { connectionIdleMs } = restLimits
    this.#world = world
    this.#timer = repeat(world.clock, connectionIdleMs / 10, () => this.#closeIdle(connectionIdleMs))
    this.#access = access
  }

  /** Call `release` when the request has ended. */
  async acquire(authorization: string | undefined): Promise<Caller> {
    const { connection, callerMechanism } = this.#access
    if (callerMechanism === null) return this.#lease('', () => ({ connection, identity: '' }))

    const credentials = credentialsOf(authorization)
    if (
      credentials === null ||
      (credentials.scheme === 'basic' && !(credentials.username && credentials.password))
    )
      throw restError('unauthenticated', 'Send your Kafka credentials, with Basic or bearer authentication.')

    const digest = createHash('sha256').update(JSON.stringify(credentials)).digest('base64')
    const caller = this.#lease(digest, () => ({
      connection: { ...connection, sasl: saslOf(credentials, callerMechanism) },
      identity: identityOf(credentials, digest),
    }))

    const nowMs = this.#world.clock.monotonicMs()
    if (caller.login === null || nowMs - caller.login.startMs > restLimits.loginRecheckMs)
      caller.login = { startMs: nowMs, verified: verify(this.#world, caller.connection) }
    try {
      await caller.login.verified
      return caller
    } catch (error) {
      caller.login = null
      this.release(caller)
      // Wrong passwords must not fill the pool.
      if (caller.leaseCount === 0) this.#close(digest)
      throw mapRestError(error) ?? error
    }
  }

  release(caller: Caller): void {
    caller.leaseCount--
    caller.usedMs = this.#world.clock.monotonicMs()
  }

  async close(): Promise<void> {
    this.#timer.cancel()
    await Promise.all([...this.#callers.values()].map((caller) => caller.close()))
  }

  #lease(digest: string, describe: () => { connection: KafkaConnection; identity: string }): Caller {
    let caller = this.#callers.get(digest)
    if (caller === undefined) {
      if (this.#callers.size >= restLimits.connectionsMax) this.#closeIdle(0)
      if (this.#callers.size >= restLimits.connectionsMax)
        throw restError(
          'tooMany',
          `${restLimits.connectionsMax} callers have requests in progress. Try again later.`,
        )
      const { connection, identity } = describe()
      caller = new Caller(this.#world, connection, identity, this.#access.producer)
      this.#callers.set(digest, caller)
    }
    caller.leaseCount++
    return caller
  }

  #closeIdle(idleMs: number): void {
    for (const [digest, { leaseCount, usedMs }] of this.#callers)
      if (leaseCount === 0 && this.#world.clock.monotonicMs() - usedMs >= idleMs) this.#close(digest)
  }

  #close(digest: string): void {
    void this.#callers.get(digest)?.close()
    this.#callers.delete(digest)
  }
}
