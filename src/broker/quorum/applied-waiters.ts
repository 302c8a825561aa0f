/**
 * Delays an admin response until other nodes have applied the change, or until a deadline.
 *
 * The set of nodes is re-evaluated on each check, so a dead node does not block the response.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'

interface Waiter {
  readonly offset: number
  readonly nodeIds: () => Iterable<number>
  readonly done: () => void
  readonly timer: Timer
}

export class AppliedWaiters {
  readonly #clock: Clock
  /** The last known applied offset of a node, or -1. */
  readonly #appliedOffset: (nodeId: number) => number
  readonly #waiters = new Set<Waiter>()

  constructor(clock: Clock, appliedOffset: (nodeId: number) => number) {
    this.#clock = clock
    this.#appliedOffset = appliedOffset
  }

  /**
   * Resolves when every node has applied everything below `offset`, or after `deadlineMs`. Resolves at once
   * if too many wait.
   */
  wait(offset: number, nodeIds: () => Iterable<number>, deadlineMs: number): Promise<void> {
    const mayWait = deadlineMs > 0 && this.#waiters.size < limits.parkedRequestsMax
    if (!mayWait || this.#isApplied(offset, nodeIds)) return Promise.resolve()
    return new Promise((resolve) => {
      const done = (): void => {
        this.#waiters.delete(waiter)
        waiter.timer.cancel()
        resolve()
      }
      const waiter: Waiter = { offset, nodeIds, done, timer: this.#clock.schedule(deadlineMs, () => done()) }
      this.#waiters.add(waiter)
    })
  }

  maybeComplete(): void {
    for (const { offset, nodeIds, done } of [...this.#waiters]) if (this.#isApplied(offset, nodeIds)) done()
  }

  /** Resolves all waiters. */
  release(): void {
    for (const { done } of [...this.#waiters]) done()
  }

  #isApplied(offset: number, nodeIds: () => Iterable<number>): boolean {
    for (const nodeId of nodeIds()) if (this.#appliedOffset(nodeId) < offset) return false
    return true
  }
}
