/** Collects the batches of many partitions in one object, so that the number of requests grows with bytes, not partitions. */
import type { Extent } from '../../protocol/stored/backup.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { ObjectDraft } from '../object-store/object-draft.ts'
import { type BackupStore, backupKeys } from './backup-store.ts'

/** Every manifest repeats the arrival times, so they are coarse. A restored record stays up to this much longer. */
const ARRIVAL_SPAN_MS = 3_600_000

export class PackWriter {
  readonly draft: ObjectDraft
  readonly #id: string
  readonly #key: string

  constructor(store: BackupStore, backupId: string, id: string) {
    this.draft = new ObjectDraft(store)
    this.#id = id
    this.#key = backupKeys.pack(backupId, id)
  }

  /** Extends the last of the partition's `extents` if that extent is in this pack. Otherwise starts a new extent. */
  add(
    extents: Extent[],
    batches: Buffer,
    offsets: Pick<Extent, 'baseOffset' | 'endOffset' | 'leaderEpoch'>,
    arrivals: PartitionLog['arrivals'],
  ): void {
    const block = this.draft.add(batches)
    const previous = extents.at(-1)?.packId === this.#id ? extents.pop() : undefined
    const baseOffset = previous?.baseOffset ?? offsets.baseOffset
    extents.push({
      ...offsets,
      packId: this.#id,
      baseOffset,
      arrivals: arrivals.between(baseOffset, offsets.endOffset, ARRIVAL_SPAN_MS),
      position: previous?.position ?? block.position,
      sizeBytes: (previous?.sizeBytes ?? 0) + block.sizeBytes,
    })
  }

  upload(): Promise<void> {
    return this.draft.upload(this.#key)
  }
}
