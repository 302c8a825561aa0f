/** The time by which an operator closes windows, or a store expires them: the latest timestamp that it has seen, up to its watermark. */

/** A number that commits with a store's entries, such as a sequence number. It starts at -1. */
export interface Mark {
  value: number
}

/** It commits with its store, so a restart reopens no window. */
export class EventTime {
  readonly #time: Mark
  /** The latest timestamp that was beyond the watermark when it was seen. */
  readonly #ahead: Mark
  #watermarkMs = -1

  constructor(time: Mark, ahead: Mark) {
    this.#time = time
    this.#ahead = ahead
  }

  get value(): number {
    return this.#time.value
  }

  get latestMs(): number {
    return Math.max(this.#time.value, this.#ahead.value)
  }

  observe(timestampMs: number): void {
    if (timestampMs > this.#watermarkMs && timestampMs > this.#ahead.value) this.#ahead.value = timestampMs
    const reachedMs = Math.min(timestampMs, this.#watermarkMs)
    if (reachedMs > this.#time.value) this.#time.value = reachedMs
  }

  /** All input was from 12:00, ahead of the clock, and now a record from 10:00 arrives. The time starts again, and 12:00 waits for the watermark. */
  rewind(): void {
    this.#ahead.value = this.latestMs
    this.#time.value = -1
    this.#watermarkMs = -1
  }

  setWatermark(watermarkMs: number): void {
    this.#watermarkMs = watermarkMs
    this.observe(this.#ahead.value)
  }
}
