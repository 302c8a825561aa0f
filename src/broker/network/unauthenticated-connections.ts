/**
 * Bounds how many connections of one listener may be authenticating, and for how long.
 *
 * When the listener is full, a new connection replaces the oldest, so idle connections cannot lock clients out. The
 * oldest keeps its place for a grace period, or a crowd of real clients would keep evicting each other.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'

/** At the limit of unauthenticated connections, a new connection replaces the oldest if that is at least this old. */
export const AUTHENTICATION_GRACE_MS = 3_000

interface Entry {
  readonly sinceMs: number
  readonly timeout: Timer
  readonly close: (reason: string) => void
}

export class UnauthenticatedConnections {
  readonly #clock: Clock
  /** Oldest first. */
  readonly #entries = new Set<Entry>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the function to call when the connection has authenticated or closed, or null if there is no room. */
  add(close: (reason: string) => void): (() => void) | null {
    const sinceMs = this.#clock.monotonicMs()
    const [oldest] = this.#entries
    if (oldest !== undefined && this.#entries.size >= limits.unauthenticatedConnectionsMax) {
      if (sinceMs - oldest.sinceMs < AUTHENTICATION_GRACE_MS) return null
      this.#evict(oldest, 'too many connections are authenticating')
    }
    const timeout = this.#clock.schedule(limits.authenticationMs, () =>
      this.#evict(entry, `the client did not authenticate within ${limits.authenticationMs} ms`),
    )
    const entry = { sinceMs, timeout, close }
    this.#entries.add(entry)
    return () => this.#remove(entry)
  }

  #evict(entry: Entry, reason: string): void {
    this.#remove(entry)
    entry.close(reason)
  }

  #remove(entry: Entry): void {
    entry.timeout.cancel()
    this.#entries.delete(entry)
  }
}
