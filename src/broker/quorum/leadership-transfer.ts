/**
 * Waits, for a bounded time, until another voter has taken over leadership (Ongaro 2014, §3.10).
 *
 * Without a transfer, metadata writes would stall until the election timeout. Pending entries commit first,
 * because a successor that lacks entries which other voters have would lose the election. The Raft node picks
 * the successor.
 */
import type { Clock } from '../../runtime/clock.ts'

/** How long a graceful shutdown waits for a new quorum leader. */
const LEADERSHIP_TRANSFER_MS = 1_000

export class LeadershipTransfer {
  readonly #clock: Clock
  #waiters: Array<() => void> = []
  #request: { readonly isReady: () => boolean; readonly start: () => void } | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Resolves when the transfer ends, or after `LEADERSHIP_TRANSFER_MS`. Calls `start` as soon as `isReady`
   * holds, and after half the time in any case, because a disk may hang.
   */
  wait(isReady: () => boolean, start: () => void): Promise<void> {
    return new Promise((resolve) => {
      const deadline = this.#clock.schedule(LEADERSHIP_TRANSFER_MS, () => this.end())
      const forceStart = this.#clock.schedule(LEADERSHIP_TRANSFER_MS / 2, () => this.#start())
      this.#waiters.push(() => {
        forceStart.cancel()
        deadline.cancel()
        resolve()
      })
      this.#request = { isReady, start }
      this.maybeStart()
    })
  }

  maybeStart(): void {
    if (this.#request?.isReady() === true) this.#start()
  }

  /** This node has resigned, or no voter can take over. */
  end(): void {
    this.#request = null
    for (const resolve of this.#waiters.splice(0)) resolve()
  }

  #start(): void {
    const request = this.#request
    this.#request = null
    request?.start()
  }
}
