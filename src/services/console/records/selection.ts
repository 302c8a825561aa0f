/** A scan's search, with the counts of its progress. */
import { RecordSearch } from '../../../admin-tools/records/search.ts'
import type { ScanProgress } from '../api/records.ts'

export class Selection extends RecordSearch {
  readonly counts = { passedCount: 0, offsetCount: 0, skippedCount: 0 }
  offlinePartitions: readonly number[] = []

  override get progress(): ScanProgress {
    return { ...super.progress, ...this.counts, offlinePartitions: this.offlinePartitions }
  }
}
