/** Applies a scan's filter, and counts its progress. */
import type { ConsumerRecord } from '../../../client/index.ts'
import type { ScanProgress } from '../api/records.ts'
import type { Filter } from './filter.ts'

export class Selection {
  readonly counts = { scannedCount: 0, passedCount: 0, offsetCount: 0, skippedCount: 0 }
  readonly #filter: Filter | null
  readonly #offlinePartitions: readonly number[]

  constructor(filter: Filter | null, offlinePartitions: readonly number[]) {
    this.#filter = filter
    this.#offlinePartitions = offlinePartitions
  }

  get progress(): ScanProgress {
    const { failedCount = 0, firstFailure = null } = this.#filter ?? {}
    return { ...this.counts, failedCount, firstFailure, offlinePartitions: this.#offlinePartitions }
  }

  async select(records: readonly ConsumerRecord[]): Promise<readonly ConsumerRecord[]> {
    this.counts.scannedCount += records.length
    return this.#filter === null ? records : await this.#filter.select(records)
  }
}
