/**
 * The records that a coordinator has acknowledged before they are stored, and the times by which they must be.
 *
 * The coordinator acknowledges no further record early while one is overdue. So a crash loses at most the records of one delay.
 */
import { assert } from '../../../common/assert.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { EncodedRecord } from './state-machine.ts'

export class WriteBehind {
  readonly #clock: Clock
  readonly #append: () => void
  /** By key, so that a later record replaces an earlier one. */
  readonly #waiting = new Map<string, EncodedRecord>()
  #waitingDueMs = Number.POSITIVE_INFINITY
  #appendMs = Number.POSITIVE_INFINITY
  #timer: Timer | null = null
  #appended: { readonly endOffset: number; readonly dueMs: number }[] = []

  /** `append` is called when it is time to append the waiting records. */
  constructor(clock: Clock, append: () => void) {
    this.#clock = clock
    this.#append = append
  }

  get waiting(): EncodedRecord[] {
    return [...this.#waiting.values()]
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** Infinity if everything is stored. */
  nextDueMs(highWatermark: number): number {
    this.#appended = this.#appended.filter(({ endOffset }) => endOffset > highWatermark)
    return Math.min(this.#waitingDueMs, ...this.#appended.map(({ dueMs }) => dueMs))
  }

  /** The records wait for half of the delay, which leaves the other half for their replication. */
  add(records: readonly EncodedRecord[], delayMs: number): void {
    assert(delayMs > 0, 'a record without a delay is stored before its response')
    for (const record of records) this.#waiting.set(record.key.toString('latin1'), record)

    const nowMs = this.#clock.monotonicMs()
    this.#waitingDueMs = Math.min(this.#waitingDueMs, nowMs + delayMs)
    if (nowMs + delayMs / 2 >= this.#appendMs) return
    this.#appendMs = nowMs + delayMs / 2
    this.#timer?.cancel()
    this.#timer = this.#clock.schedule(delayMs / 2, this.#append)
  }

  onAppended(endOffset: number): void {
    this.#appended.push({ endOffset, dueMs: this.#waitingDueMs })
    this.#clearWaiting()
  }

  /** Call when the coordinator discards its state. */
  clear(): void {
    this.#appended = []
    this.#clearWaiting()
  }

  #clearWaiting(): void {
    this.#waiting.clear()
    this.#waitingDueMs = Number.POSITIVE_INFINITY
    this.#appendMs = Number.POSITIVE_INFINITY
    this.#timer?.cancel()
  }
}
