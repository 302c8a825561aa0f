/**
 * Measures how long a disk has left an asynchronous operation pending.
 *
 * It counts ticks instead of reading a clock. An operation then costs two increments, and a pause of the process, after
 * which the timers run before the completions, does not look like a slow disk.
 */
import { limits } from '../../runtime/limits.ts'

/** The operations that started between two ticks. The caller decrements `pending` when one completes. */
export interface Cohort {
  readonly startMs: number
  pending: number
}

export class StallDetector {
  #nowMs = 0
  #current: Cohort = { startMs: 0, pending: 0 }
  /** An operation has started since the last tick. */
  #hasStarted = false
  /** Earlier cohorts with pending operations, oldest first. */
  #older: Cohort[] = []
  /** The longest stall of this window and of the previous one, or -1 without any operation. */
  #peaksMs: [number, number] = [-1, -1]

  /** The age of the oldest pending operation, rounded down to ticks. */
  get stalledMs(): number {
    for (const { pending, startMs } of this.#older)
      if (pending > 0) return this.#nowMs - startMs - limits.volumeTickMs
    return 0
  }

  /** The longest stall in the last one to two `diskDelayWindowMs`, or -1 if the disk has been idle. */
  get recentDelayMs(): number {
    return Math.max(...this.#peaksMs)
  }

  onStarted(): Cohort {
    this.#current.pending++
    this.#hasStarted = true
    return this.#current
  }

  tick(): void {
    this.#nowMs += limits.volumeTickMs
    this.#older = [...this.#older, this.#current].filter(({ pending }) => pending > 0)
    this.#current = { startMs: this.#nowMs, pending: 0 }

    if (this.#nowMs % limits.diskDelayWindowMs === 0) this.#peaksMs = [-1, this.#peaksMs[0]]
    if (this.#hasStarted || this.#older.length > 0)
      this.#peaksMs[0] = Math.max(this.#peaksMs[0], this.stalledMs)
    this.#hasStarted = false
  }
}
