/**
 * The signing keys of an identity provider (RFC 7517).
 *
 * They are reloaded periodically, and when a token names an unknown key, so that a rotation takes effect at once. Any
 * client can send such a token, so those reloads are rate-limited. A failed reload keeps the previous keys.
 */

import type { JSONWebKeySet, JWTVerifyGetKey } from 'jose'
import { backoffMs } from '../../common/backoff.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { World } from '../../runtime/world.ts'
import { type OAuthEndpoint, parseJsonObject } from './oauth-endpoint.ts'

export type Jose = typeof import('jose')

export interface JwksTiming {
  readonly refreshMs: number
  /** The first back-off after a failed load. It doubles up to the maximum. */
  readonly backoffMs: number
  /** Also the shortest time between two reloads for unknown keys. */
  readonly backoffMsMax: number
}

export class JwksCache {
  readonly #jose: Jose
  readonly #endpoint: OAuthEndpoint
  readonly #timing: JwksTiming
  readonly #world: Pick<World, 'clock' | 'log'>
  #keys: JWTVerifyGetKey | null = null
  #loading: Promise<void> | null = null
  #timer: Timer | null = null
  #failures = 0
  #lastMissMs = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(jose: Jose, endpoint: OAuthEndpoint, timing: JwksTiming, world: Pick<World, 'clock' | 'log'>) {
    this.#jose = jose
    this.#endpoint = endpoint
    this.#timing = timing
    this.#world = world
  }

  /** Rejects if a file is unusable. An outage of the provider must not keep a broker from starting. */
  async open(): Promise<void> {
    if (this.#endpoint.isFile) {
      await this.#load()
      this.#schedule(this.#timing.refreshMs)
    } else void this.#reload()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  readonly getKey: JWTVerifyGetKey = async (header, token) => {
    try {
      if (this.#keys !== null) return await this.#keys(header, token)
    } catch (error) {
      if (!(error instanceof this.#jose.errors.JWKSNoMatchingKey)) throw error
    }
    await (this.#loading ?? this.#reloadAfterMiss())
    if (this.#keys === null)
      throw new Error(`no signing keys could be loaded from ${this.#endpoint.location}`)
    return this.#keys(header, token)
  }

  #reloadAfterMiss(): Promise<void> | null {
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs - this.#lastMissMs < this.#timing.backoffMsMax) return null
    this.#lastMissMs = nowMs
    return this.#reload()
  }

  /** Never rejects. */
  #reload(): Promise<void> {
    this.#loading ??= this.#load()
      .then(
        () => this.#onLoaded(),
        (error: Error) => this.#onFailed(error),
      )
      .finally(() => {
        this.#loading = null
      })
    return this.#loading
  }

  async #load(): Promise<void> {
    const keySet = parseJsonObject(await this.#endpoint.read())
    if (!Array.isArray(keySet?.keys)) throw new Error('it is not a JSON Web Key Set')
    this.#keys = this.#jose.createLocalJWKSet(keySet as unknown as JSONWebKeySet)
  }

  #onLoaded(): void {
    if (this.#failures > 0)
      this.#world.log.info('Loaded the OAuth signing keys', { url: this.#endpoint.location })
    this.#failures = 0
    this.#schedule(this.#timing.refreshMs)
  }

  #onFailed(error: Error): void {
    if (this.#failures === 0 && !this.#isClosed) {
      const consequence = this.#keys === null ? 'OAUTHBEARER logins fail' : 'the previous keys stay in use'
      this.#world.log.warn(`Failed to load the OAuth signing keys; ${consequence} until a retry succeeds`, {
        url: this.#endpoint.location,
        reason: error.message,
      })
    }
    const backoff = { initialMs: this.#timing.backoffMs, maxMs: this.#timing.backoffMsMax }
    this.#schedule(backoffMs(backoff, this.#failures++))
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel()
    if (!this.#isClosed) this.#timer = this.#world.clock.schedule(delayMs, () => void this.#reload())
  }
}
