/** Sends a file through one client as numbered records, and compares what its consumer group reads back. */

import { until } from '../../../support/wait.ts'
import type { Client } from './clients.ts'

const RECORD_BYTES = 1024
const RECORDS_PER_SEND_MAX = 100
const STALL_TIMEOUT_MS = 120_000

export class FileTransfer {
  readonly #client: Client
  readonly #file: Buffer
  readonly #total: number
  #acknowledged = 0
  #failedSends = 0

  constructor(client: Client, file: Buffer) {
    this.#client = client
    this.#file = file
    this.#total = Math.ceil(file.length / RECORD_BYTES)
  }

  /**
   * Sends until `share` of the file is acknowledged. While `isThrottled`, it sends one record at a time, so that the file
   * does not run out before a fault takes effect.
   */
  async sendUpTo(share: number, isThrottled: () => boolean): Promise<void> {
    const end = Math.round(this.#total * share)
    while (this.#acknowledged < end) {
      const length = isThrottled() ? 1 : Math.min(RECORDS_PER_SEND_MAX, end - this.#acknowledged)
      const indexes = Array.from({ length }, (_, offset) => this.#acknowledged + offset)
      const records = indexes.map((index) => ({
        key: Buffer.from(String(index)),
        value: this.#valueOf(index),
      }))
      await until(`${this.#client.name} gets an acknowledgement`, STALL_TIMEOUT_MS, () =>
        this.#client.send(records).then(
          () => true,
          (error: Error) => {
            this.#failedSends++
            console.log(`${this.#client.name}: retrying a failed send: ${error.message}`)
            return null
          },
        ),
      )
      this.#acknowledged += length
    }
  }

  /** Returns the violations. Duplicates are only counted: neither producer is idempotent by default. */
  async verify(): Promise<string[]> {
    const { name } = this.#client
    const seen = new Set<number>()
    const counts = { duplicates: 0, corrupt: 0, reordered: 0 }
    let previous = -1
    let lastRecordMs = performance.now()
    await this.#client.consume((key, value) => {
      const index = Number(key)
      lastRecordMs = performance.now()
      if (!value?.equals(this.#valueOf(index))) counts.corrupt++
      if (seen.has(index)) counts.duplicates++
      else if (index < previous) counts.reordered++
      previous = Math.max(previous, index)
      seen.add(index)
    })
    await until(
      'the consumer finishes or stalls',
      Number.POSITIVE_INFINITY,
      () => seen.size >= this.#acknowledged || performance.now() - lastRecordMs > STALL_TIMEOUT_MS,
    )
    await this.#client.close()
    const { duplicates, ...faults } = { ...counts, lost: this.#acknowledged - seen.size }
    console.log(
      `${name}: ${this.#acknowledged} records acknowledged, ${seen.size} read back, ${duplicates} duplicates, ${this.#failedSends} failed sends`,
    )
    return Object.entries(faults)
      .filter(([, count]) => count !== 0)
      .map(([kind, count]) => `${name}: ${count} records ${kind}`)
  }

  #valueOf(index: number): Buffer {
    return this.#file.subarray(index * RECORD_BYTES, (index + 1) * RECORD_BYTES)
  }
}
