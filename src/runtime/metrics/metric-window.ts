/**
 * Average, maximum and rate over the current and the previous 30-second window, as in Kafka's metrics.
 *
 * The caller passes monotonic time. Without samples, the average and maximum are NaN and the rate is 0.
 */
const WINDOW_MS = 30_000

interface Window {
  readonly startMs: number
  count: number
  sum: number
  max: number
}

const newWindow = (startMs: number): Window => ({ startMs, count: 0, sum: 0, max: Number.NaN })

export class MetricWindow {
  #previous: Window
  #current: Window

  constructor(nowMs: number) {
    this.#previous = newWindow(nowMs)
    this.#current = newWindow(nowMs)
  }

  record(value: number, nowMs: number): void {
    this.#advanceTo(nowMs)
    const { max } = this.#current
    this.#current.count++
    this.#current.sum += value
    this.#current.max = Number.isNaN(max) ? value : Math.max(max, value)
  }

  average(nowMs: number): number {
    this.#advanceTo(nowMs)
    return (this.#previous.sum + this.#current.sum) / (this.#previous.count + this.#current.count)
  }

  max(nowMs: number): number {
    this.#advanceTo(nowMs)
    const known = [this.#previous.max, this.#current.max].filter((max) => !Number.isNaN(max))
    return known.length === 0 ? Number.NaN : Math.max(...known)
  }

  /** An incomplete first window counts as a full one. */
  ratePerSecond(nowMs: number): number {
    this.#advanceTo(nowMs)
    const elapsedMs = Math.max(WINDOW_MS, nowMs - this.#previous.startMs)
    return (this.#previous.sum + this.#current.sum) / (elapsedMs / 1_000)
  }

  #advanceTo(nowMs: number): void {
    const elapsedMs = nowMs - this.#current.startMs
    if (elapsedMs < WINDOW_MS) return
    const startMs = this.#current.startMs + Math.floor(elapsedMs / WINDOW_MS) * WINDOW_MS
    this.#previous = elapsedMs < 2 * WINDOW_MS ? this.#current : newWindow(startMs - WINDOW_MS)
    this.#current = newWindow(startMs)
  }
}
