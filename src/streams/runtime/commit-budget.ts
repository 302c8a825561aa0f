/**
 * Bounds the commits of the applications in one process. A transaction costs about the same with one record as with a thousand, so
 * many applications with a steady trickle of records would spend their time on commits.
 *
 * Only an application that has had work in each of its last intervals waits longer, so a record on a quiet stream is not delayed.
 */

const COMMITS_PER_SECOND = 40
/** A lone record takes a commit for each repartitioning, and fewer than this. */
const STEADY_COMMITS = 10
const INTERVAL_MS_MAX = 500

export class CommitBudget {
  /** By application, how many commits in a row had work. */
  readonly #streaks = new WeakMap<object, number>()
  readonly #steady = new Set<object>()

  onCommitted(application: object): void {
    const streak = (this.#streaks.get(application) ?? 0) + 1
    this.#streaks.set(application, streak)
    if (streak >= STEADY_COMMITS) this.#steady.add(application)
  }

  /** It had nothing to commit, or has stopped. */
  onQuiet(application: object): void {
    this.#streaks.delete(application)
    this.#steady.delete(application)
  }

  /** The least time between the commits of an application that has work all the time. */
  get intervalMs(): number {
    return Math.min(INTERVAL_MS_MAX, (1_000 * this.#steady.size) / COMMITS_PER_SECOND)
  }

  intervalMsOf(application: object): number {
    return this.#steady.has(application) ? this.intervalMs : 0
  }
}
