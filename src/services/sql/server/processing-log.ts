/** What a query could not read or evaluate. */
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'

const ENTRIES_KEPT = 10
const LOG_INTERVAL_MS = 10_000

export class ProcessingLog {
  count = 0
  readonly latest: { readonly timestamp: number; readonly message: string }[] = []
  readonly #queryId: string
  readonly #log: Log
  readonly #clock: Clock
  #nextLogMs = 0

  constructor(queryId: string, clock: Clock, log: Log) {
    this.#clock = clock
    this.#queryId = queryId
    this.#log = log
  }

  /** A topic in the wrong format fails on every record, so the server's log gets only samples. */
  readonly report = (message: string): void => {
    const timestamp = this.#clock.wallMs()
    this.count++
    if (this.latest.push({ timestamp, message }) > ENTRIES_KEPT) this.latest.shift()
    if (timestamp < this.#nextLogMs) return
    this.#nextLogMs = timestamp + LOG_INTERVAL_MS
    this.#log.warn(`Query ${this.#queryId}: ${message}`, { failures: this.count })
  }
}
