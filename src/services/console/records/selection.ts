/** Applies a scan's search and filter, and counts its progress. */
import type { ConsumerRecord } from '../../../client/index.ts'
import type { ScanProgress } from '../api/records.ts'
import type { Filter } from './filter.ts'

type Search = (records: readonly ConsumerRecord[]) => Promise<readonly ConsumerRecord[]>

export class Selection {
  readonly counts = { scannedCount: 0, passedCount: 0, offsetCount: 0, skippedCount: 0 }
  readonly #search: Search | null
  readonly #filter: Filter | null
  readonly #offlinePartitions: readonly number[]

  constructor(search: Search | null, filter: Filter | null, offlinePartitions: readonly number[]) {
    this.#search = search
    this.#filter = filter
    this.#offlinePartitions = offlinePartitions
  }

  get progress(): ScanProgress {
    const { failedCount = 0, firstFailure = null } = this.#filter ?? {}
    return { ...this.counts, failedCount, firstFailure, offlinePartitions: this.#offlinePartitions }
  }

  async select(records: readonly ConsumerRecord[]): Promise<readonly ConsumerRecord[]> {
    this.counts.scannedCount += records.length
    const found = this.#search === null ? records : await this.#search(records)
    return this.#filter === null ? found : await this.#filter.select(found)
  }
}
