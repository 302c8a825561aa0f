/**
 * Notices a query that writes records older than their topic's retention, if that counts from timestamps. The broker then
 * deletes them within minutes. Apache Kafka always counts so, and Sluice with `retention.basis=timestamp`.
 */
import type { Client } from '../../../client/index.ts'
import { bestEffort } from '../../../common/errors.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import { printTimestamp } from '../types/text.ts'

const CHECK_INTERVAL_MS = 2_000
/** The topic's configs are fetched again after this time. */
const CONFIG_AGE_MS = 60_000

export class ExpiryWatch {
  readonly #client: Client
  readonly #clock: Clock
  readonly #topic: string
  readonly #warn: (message: string) => void
  readonly #timer: Timer
  /** Of the records since the last check. */
  #oldestMs = Number.POSITIVE_INFINITY
  #retention: { readonly ms: number; readonly fetchedMs: number } | null = null

  constructor(client: Client, clock: Clock, topic: string, warn: (message: string) => void) {
    this.#client = client
    this.#clock = clock
    this.#topic = topic
    this.#warn = warn
    // Without the right to describe the topic's configs, there is only no warning.
    this.#timer = repeat(clock, CHECK_INTERVAL_MS, () => void bestEffort(this.#check()))
  }

  onWrite(timestampMs: number): void {
    if (timestampMs < this.#oldestMs) this.#oldestMs = timestampMs
  }

  close(): void {
    this.#timer.cancel()
  }

  async #check(): Promise<void> {
    const oldestMs = this.#oldestMs
    const nowMs = this.#clock.wallMs()
    this.#oldestMs = Number.POSITIVE_INFINITY
    if (oldestMs >= nowMs - 2 * CHECK_INTERVAL_MS) return

    if (this.#retention === null || nowMs - this.#retention.fetchedMs > CONFIG_AGE_MS)
      this.#retention = { ms: await this.#fetchRetentionMs(), fetchedMs: nowMs }
    if (oldestMs >= nowMs - this.#retention.ms) return

    this.close()
    this.#warn(
      `The query writes records of ${printTimestamp(oldestMs)}Z to topic ${this.#topic}, whose retention.ms is ${this.#retention.ms}. ` +
        'They have already expired, and can be deleted at any time. To keep them, raise retention.ms now, or set it to -1.',
    )
  }

  /** Infinite unless records are deleted by the timestamps that the query gives them. */
  async #fetchRetentionMs(): Promise<number> {
    const [described] = await this.#client.admin.describeConfigs([{ type: 'topic', name: this.#topic }])
    const configOf = (name: string): string => described?.configs[name]?.value ?? ''
    const retentionMs = Number.parseInt(configOf('retention.ms'), 10)
    const expires =
      retentionMs >= 0 &&
      configOf('cleanup.policy').includes('delete') &&
      configOf('message.timestamp.type') !== 'LogAppendTime'
    if (!expires) return Number.POSITIVE_INFINITY
    const usesTimestamps = configOf('retention.basis') === 'timestamp' || !(await this.#isSluice())
    return usesTimestamps ? retentionMs : Number.POSITIVE_INFINITY
  }

  async #isSluice(): Promise<boolean> {
    return (await this.#client.admin.describeFeatures()).some(({ name }) => name.startsWith('sluice.'))
  }
}
