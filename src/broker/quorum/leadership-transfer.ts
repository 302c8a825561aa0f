/**
 * Waits, for a bounded time, until another voter has taken over leadership (Ongaro 2014, §3.10).
 *
 * Without a transfer, metadata writes would stall until the election timeout. Pending entries commit first,
 * because a successor that lacks entries which other voters have would lose the election. The Raft node picks
 * the successor.
 */
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'

export class LeadershipTransfer {
  readonly #clock: Clock
  #waiters: Array<() => void> = []
  #request: { readonly isReady: () => boolean; readonly start: () => void } | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Resolves when the transfer ends, or after `leadershipTransferMs`. Calls `start` as soon as `isReady`
   * holds, and after half the time in any case, because a disk may hang.
   */
  wait(isReady: () => boolean, start: () => void): Promise<void> {
    return new Promise((resolve) => {
      const deadline = this.#clock.schedule(limits.leadershipTransferMs, () => this.end())
      const forceStart = this.#clock.schedule(limits.leadershipTransferMs / 2, () => this.#start())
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
