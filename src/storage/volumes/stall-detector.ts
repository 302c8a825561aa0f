/**
 * Measures how long a disk has left an asynchronous operation pending.
 *
 * It counts ticks instead of reading a clock. An operation then costs two increments, and a pause of the process, after
 * which the timers run before the completions, does not look like a slow disk.
 */
import { limits } from '../../runtime/limits.ts'

/** How long a stall describes a disk that has completed no sync since. */
const DISK_DELAY_WINDOW_MS = 30_000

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
  /** The stalls that still count, oldest first. Each is longer than all later ones. */
  #peaks: { readonly atMs: number; readonly stalledMs: number }[] = []
  /** When the newest of the successful syncs started. */
  #syncStartMs = -1

  /** The age of the oldest pending operation, rounded down to ticks. */
  get stalledMs(): number {
    for (const { pending, startMs } of this.#older)
      if (pending > 0) return this.#nowMs - startMs - limits.volumeTickMs
    return 0
  }

  /** The longest stall that still describes the disk, or -1 if the disk has been idle. */
  get recentDelayMs(): number {
    return this.#peaks[0]?.stalledMs ?? -1
  }

  onStarted(): Cohort {
    this.#current.pending++
    this.#hasStarted = true
    return this.#current
  }

  /** Only a sync shows that a disk has recovered, because the page cache can complete reads and writes. */
  onSynced({ startMs }: Cohort): void {
    this.#syncStartMs = Math.max(this.#syncStartMs, startMs)
  }

  /**
   * A stall still counts for `stallTimeoutMs` after its end, so that the last disk to recover from a shared stall is not treated
   * as an outlier. After that time, a successful sync that started after the stall clears it.
   */
  tick(stallTimeoutMs: number): void {
    this.#nowMs += limits.volumeTickMs
    this.#older = [...this.#older, this.#current].filter(({ pending }) => pending > 0)
    this.#current = { startMs: this.#nowMs, pending: 0 }

    this.#peaks = this.#peaks.filter(({ atMs }) => {
      const ageMs = this.#nowMs - atMs
      return ageMs < DISK_DELAY_WINDOW_MS && (ageMs < stallTimeoutMs || this.#syncStartMs < atMs)
    })
    if (this.#hasStarted || this.#older.length > 0) {
      const { stalledMs } = this
      this.#peaks = [
        ...this.#peaks.filter((peak) => peak.stalledMs > stalledMs),
        { atMs: this.#nowMs, stalledMs },
      ]
    }
    this.#hasStarted = false
  }
}
