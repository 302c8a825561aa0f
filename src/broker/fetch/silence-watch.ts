/**
 * Detects a follower that has stopped fetching, so that writes need not wait for `replica.lag.time.max.ms`.
 *
 * A healthy follower sends its next fetch within milliseconds of a response, even when its disk is slow. The timeout is twice
 * its recent peak delay and never below the configured floor, which keeps distant or busy followers in the ISR.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'

/** Time after the silence timeout in which the leader reads the fetches that have already arrived. */
export const FOLLOWER_SILENCE_GRACE_MS = 50
const PEAK_FACTOR = 2
/** How far the peak moves towards a shorter delay. A longer delay replaces it at once. */
const PEAK_DECAY = 1 / 64

export class SilenceWatch {
  readonly #clock: Clock
  readonly #floorMs: number | null
  readonly #onChange: (isSilent: boolean) => void
  /** When the next fetch became due; null while the leader holds a fetch. */
  #dueMs: number | null = null
  #peakDelayMs = 0
  #timer: Timer | null = null
  #isSilent = false

  /** A `floorMs` of null disables the detection. */
  constructor(clock: Clock, floorMs: number | null, onChange: (isSilent: boolean) => void) {
    this.#clock = clock
    this.#floorMs = floorMs
    this.#onChange = onChange
  }

  get isSilent(): boolean {
    return this.#isSilent
  }

  /** The follower gets time to receive `sizeBytes` before its next fetch is due. */
  onResponse(sizeBytes: number): void {
    if (this.#floorMs === null) return
    this.#dueMs = this.#clock.monotonicMs() + sizeBytes / limits.followerBytesPerMsMin
    if (this.#timer === null) this.#scheduleCheck(this.#timeoutMs, false)
  }

  onFetch(): void {
    if (this.#dueMs === null) return
    const delayMs = Math.max(0, this.#clock.monotonicMs() - this.#dueMs)
    this.#dueMs = null
    this.#peakDelayMs = Math.max(delayMs, this.#peakDelayMs + (delayMs - this.#peakDelayMs) * PEAK_DECAY)
    if (!this.#isSilent) return
    this.#isSilent = false
    this.#onChange(false)
  }

  /** The session has ended, which says nothing about the follower's health. */
  close(): void {
    this.#timer?.cancel()
    this.#dueMs = null
  }

  get #timeoutMs(): number {
    return Math.max(this.#floorMs ?? 0, this.#peakDelayMs * PEAK_FACTOR)
  }

  #scheduleCheck(delayMs: number, isAfterGrace: boolean): void {
    this.#timer = this.#clock.schedule(delayMs, () => {
      this.#timer = null
      if (this.#dueMs !== null) this.#check(this.#dueMs, isAfterGrace)
    })
  }

  #check(dueMs: number, isAfterGrace: boolean): void {
    const remainingMs = dueMs + this.#timeoutMs - this.#clock.monotonicMs()
    if (remainingMs > 0) this.#scheduleCheck(remainingMs, false)
    // After a process pause, timers fire before sockets are read. The fetch may have arrived already.
    else if (!isAfterGrace) this.#scheduleCheck(FOLLOWER_SILENCE_GRACE_MS, true)
    else {
      this.#isSilent = true
      this.#onChange(true)
    }
  }
}
