/**
 * The SASL session of one connection.
 *
 * A broker closes a connection at the first request after its session has ended (KIP-368). So the first request in
 * the last part of a session logs in again, and requests wait for that in their order. An idle connection needs no timer.
 */
import { messageOf } from '../../common/errors.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Random } from '../../runtime/random.ts'
import {
  authenticate,
  authenticateCustom,
  type SaslRequest,
  type SaslSession,
} from '../../security/sasl/authenticate.ts'
import { SaslError } from '../../security/sasl/sasl-error.ts'
import type { CustomSaslOptions, SaslOptions } from '../../security/sasl/sasl-options.ts'
import { ClientError } from '../client-error.ts'
import type { Address } from './address.ts'

export interface SessionOptions {
  readonly broker: Address
  /** Renews at least this long before the session ends, but not in its first half. */
  readonly marginMs: number
  /** Limits a whole login, because the application's provider may never return. */
  readonly timeoutMs: number
  readonly sasl: SaslOptions | CustomSaslOptions
  readonly world: { readonly clock: Clock; readonly random: Random }
  /** Bypasses the session. */
  readonly request: SaslRequest
  /** Must close the connection, so that the waiting requests fail. */
  readonly onFailed: (error: ClientError) => void
}

/** The share of a session after which it is renewed. The jitter spreads the logins of many connections. */
const RENEW_PERCENT_MIN = 80
const RENEW_PERCENT_JITTER = 10

export class Session {
  readonly #options: SessionOptions
  #renewAtMs = Number.POSITIVE_INFINITY
  /** Not null during a re-authentication. */
  #waiting: (() => void)[] | null = null
  #failLogin: ((error: Error) => void) | undefined

  constructor(options: SessionOptions) {
    this.#options = options
  }

  /** Rejects with a `ClientError`, which is not retriable if the credentials were refused. */
  async logIn(): Promise<void> {
    const { broker, marginMs, world } = this.#options
    const startMs = world.clock.monotonicMs()
    try {
      const { sessionLifetimeMs } = await this.#authenticate()
      const share = (RENEW_PERCENT_MIN + world.random.below(RENEW_PERCENT_JITTER)) / 100
      const latestMs = Math.max(sessionLifetimeMs / 2, sessionLifetimeMs - marginMs)
      const usableMs = Math.min(share * sessionLifetimeMs, latestMs)
      this.#renewAtMs = sessionLifetimeMs > 0 ? startMs + usableMs : Number.POSITIVE_INFINITY
    } catch (error) {
      if (error instanceof ClientError) throw error
      const message = `cannot log in to ${broker.host}:${broker.port}: ${messageOf(error)}`
      // Any other error is the token provider's, whose endpoint may be back soon.
      throw error instanceof SaslError
        ? new ClientError(error.code, message, false, { cause: error })
        : new ClientError('CONNECTION_FAILED', message, true, { cause: error })
    }
  }

  /** Calls `send` at once, or after a re-authentication. */
  run<T>(send: () => Promise<T>): Promise<T> {
    if (this.#waiting === null) {
      if (this.#options.world.clock.monotonicMs() < this.#renewAtMs) return send()
      this.#waiting = []
      void this.#renew(this.#waiting)
    }
    const waiting = this.#waiting
    return new Promise((resolve) => waiting.push(() => resolve(send())))
  }

  /** Ends a login that waits for its provider. */
  onConnectionLost(error: ClientError): void {
    this.#failLogin?.(error)
  }

  #authenticate(): Promise<SaslSession> {
    const { broker, timeoutMs, sasl, world, request } = this.#options
    const { clock } = world
    const { promise, resolve, reject } = Promise.withResolvers<SaslSession>()
    let timer = clock.schedule(timeoutMs, () => reject(new Error(`the login took more than ${timeoutMs} ms`)))
    // A broker closes the connection right after a refusal, and the caller must receive the refusal.
    this.#failLogin = (error) => {
      timer.cancel()
      timer = clock.schedule(0, () => reject(error))
    }

    const login =
      'authenticate' in sasl ? authenticateCustom(request, sasl, broker) : authenticate(request, sasl, world)
    login.then(resolve, reject)
    return promise.finally(() => {
      timer.cancel()
      this.#failLogin = undefined
    })
  }

  async #renew(waiting: readonly (() => void)[]): Promise<void> {
    await this.logIn().catch((error: ClientError) => {
      this.#renewAtMs = Number.POSITIVE_INFINITY
      // A broker allows one re-authentication per second. A new connection is not subject to that.
      const isTooEarly = error.code === 'ILLEGAL_SASL_STATE'
      const { broker, onFailed } = this.#options
      onFailed(
        isTooEarly
          ? new ClientError(
              'CONNECTION_FAILED',
              `${broker.host}:${broker.port} refused to re-authenticate`,
              true,
            )
          : error,
      )
    })
    this.#waiting = null
    for (const send of waiting) send()
  }
}
