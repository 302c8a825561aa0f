/**
 * A leader that stops waits until another voter has taken over, for a bounded time (Ongaro 2014, §3.10).
 *
 * Without it every write to the quorum would wait until the others have noticed. What was decided is committed first:
 * a successor that lacks what the others have already is refused their votes, and all wait for the next election. To whom
 * it goes is Raft's to say.
 */
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'

export class HandOver {
  readonly #clock: Clock
  #waiters: Array<() => void> = []
  #request: { readonly isDue: () => boolean; readonly ask: () => void } | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Resolves when it is over, or after `leadershipTransferMs`. `ask` asks for another leader, as soon as `isDue` says that
   * nothing is under way any more, and after half of that time in any case: a disk may never answer.
   */
  wait(isDue: () => boolean, ask: () => void): Promise<void> {
    return new Promise((resolve) => {
      const limit = this.#clock.schedule(limits.leadershipTransferMs, () => this.end())
      const patience = this.#clock.schedule(limits.leadershipTransferMs / 2, () => this.#ask())
      this.#waiters.push(() => {
        patience.cancel()
        limit.cancel()
        resolve()
      })
      this.#request = { isDue, ask }
      this.look()
    })
  }

  /** Something has moved. */
  look(): void {
    if (this.#request?.isDue() === true) this.#ask()
  }

  /** Somebody has taken over, or nobody will. */
  end(): void {
    this.#request = null
    for (const goOn of this.#waiters.splice(0)) goOn()
  }

  #ask(): void {
    const request = this.#request
    this.#request = null
    request?.ask()
  }
}
