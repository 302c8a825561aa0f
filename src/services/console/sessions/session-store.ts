/** The sessions of the logged-in users, or the one session that all visitors share if the cluster needs no login. */

import { isLoginRefused } from '../../../client/internal.ts'
import type { Timer } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import type { SaslOptions } from '../../../security/sasl/sasl-options.ts'
import { HttpError } from '../../common/http/errors.ts'
import { LoginCheck, loginLimits, unverifiedClaimsOf } from '../../common/security/logins.ts'
import type { ServiceWorld } from '../../common/world.ts'
import type { LoginInput } from '../api/endpoints.ts'
import { consoleLimits } from '../limits.ts'
import type { KafkaAccess } from './kafka-access.ts'
import { LoginLimiter } from './login-limiter.ts'
import { Session } from './session.ts'

export interface Visitor {
  /** Null until the visitor has logged in. */
  readonly session: Session | null
  readonly csrfToken: string
}

interface Login extends Visitor {
  readonly session: Session
  readonly check: LoginCheck
  readonly startMs: number
  usedMs: number
}

const SWEEP_INTERVAL_MS = 10_000

const END_REASONS = {
  idle: `Your session has ended, because it was not used for ${consoleLimits.sessionIdleMs / 60_000} minutes.`,
  old: `Your session has ended, because a session lasts at most ${consoleLimits.sessionLifetimeMs / 3_600_000} hours.`,
  replaced: `Your session has ended, because a user can have at most ${consoleLimits.sessionsPerUserMax}.`,
  refused: 'Your session has ended, because the cluster no longer accepts its password or token.',
  unknown: 'Your session has ended. The console may have restarted.',
}

function saslOf({ mechanism, username, password }: LoginInput): SaslOptions {
  return mechanism === 'oauthbearer'
    ? { mechanism, oauthBearerProvider: async () => ({ value: password }) }
    : { mechanism, username, password }
}

/** Only a label. The broker validates the token. */
function subjectOf(token: string): string {
  const { sub } = unverifiedClaimsOf(token)
  return typeof sub === 'string' ? sub : 'token'
}

export class SessionStore {
  readonly #access: KafkaAccess
  readonly #world: ServiceWorld
  readonly #log: Log
  readonly #anonymous: Visitor
  /** By the cookie's value. */
  readonly #logins = new Map<string, Login>()
  /** Of the sessions that have ended last, by the cookie's value. */
  readonly #endReasons = new Map<string, keyof typeof END_REASONS>()
  readonly #limiter = new LoginLimiter()
  readonly #timers: readonly Timer[]

  constructor(access: KafkaAccess, world: ServiceWorld, log: Log) {
    this.#world = world
    this.#timers = [
      repeat(world.clock, SWEEP_INTERVAL_MS, () => this.#endExpired()),
      repeat(world.clock, loginLimits.watchIntervalMs, () => this.#endRefused()),
    ]
    this.#access = access
    this.#log = log
    const session = access.needsLogin ? null : new Session(world, access.connection, null, log)
    session?.monitor.start()
    this.#anonymous = { session, csrfToken: this.#newSecret() }
  }

  get loginCount(): number {
    return this.#logins.size
  }

  /** Counts as use of the session. */
  visitorOf(id: string | undefined): Visitor {
    this.#endExpired()
    const login = this.#logins.get(id ?? '')
    if (login === undefined) return this.#anonymous
    login.usedMs = this.#world.clock.wallMs()
    return login
  }

  /** Resolves to the id of the new session, once a broker has accepted the credentials. */
  async logIn(input: LoginInput, address: string): Promise<string> {
    if (!this.#access.needsLogin) throw new HttpError(400, 'This cluster needs no login.')
    const forgive = this.#limiter.admit(address, input.username, this.#world.clock.wallMs())

    const user = input.mechanism === 'oauthbearer' ? subjectOf(input.password) : input.username
    const session = new Session(
      this.#world,
      { ...this.#access.connection, sasl: saslOf(input) },
      user,
      this.#log,
    )
    const check = new LoginCheck(this.#world, session)
    try {
      await check.verify()
      forgive()
      this.#makeRoomFor(user)
    } catch (error) {
      await session.close()
      if (!isLoginRefused(error)) throw error
      this.#log.warn('The cluster refused a login', { address })
      throw new HttpError(401, 'The cluster refused these credentials. Check them, and the mechanism.')
    }

    const id = this.#newSecret()
    const startMs = this.#world.clock.wallMs()
    this.#logins.set(id, { session, check, csrfToken: this.#newSecret(), startMs, usedMs: startMs })
    session.monitor.start()
    this.#log.info('A user logged in', { user, address })
    return id
  }

  /** For a cookie whose session has ended. */
  endReasonOf(id: string): string {
    return END_REASONS[this.#endReasons.get(id) ?? 'unknown']
  }

  async logOut(id: string | undefined, reason?: keyof typeof END_REASONS): Promise<void> {
    const login = this.#logins.get(id ?? '')
    if (id !== undefined && login !== undefined && reason !== undefined) this.#endReasons.set(id, reason)
    if (this.#endReasons.size > consoleLimits.sessionsMax)
      this.#endReasons.delete(this.#endReasons.keys().next().value as string)

    this.#logins.delete(id ?? '')
    await login?.session.close()
  }

  async close(): Promise<void> {
    for (const timer of this.#timers) timer.cancel()
    await Promise.all([
      this.#anonymous.session?.close(),
      ...[...this.#logins.keys()].map((id) => this.logOut(id)),
    ])
  }

  #newSecret(): string {
    return this.#world.random.bytes(32).toString('base64url')
  }

  #makeRoomFor(user: string): void {
    const own = [...this.#logins].filter(([, { session }]) => session.user === user)
    const [oldest] = own.sort(([, a], [, b]) => a.usedMs - b.usedMs)
    if (own.length >= consoleLimits.sessionsPerUserMax) void this.logOut(oldest?.[0], 'replaced')
    if (this.#logins.size >= consoleLimits.sessionsMax)
      throw new HttpError(
        503,
        `The console has its maximum of ${consoleLimits.sessionsMax} sessions. Try again later.`,
      )
  }

  #endRefused(): void {
    for (const [id, { check }] of this.#logins)
      void check.isRevoked().then((isRevoked) => (isRevoked ? this.logOut(id, 'refused') : undefined))
  }

  #endExpired(): void {
    const nowMs = this.#world.clock.wallMs()
    for (const [id, { startMs, usedMs }] of this.#logins)
      if (nowMs - usedMs > consoleLimits.sessionIdleMs) void this.logOut(id, 'idle')
      else if (nowMs - startMs > consoleLimits.sessionLifetimeMs) void this.logOut(id, 'old')
  }
}
