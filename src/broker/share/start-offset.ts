/** Applies `share.auto.offset.reset` to a share partition that has no start offset yet. */
import type { ShareOffsetReset } from '../../coordination/groups/share/share-configs.ts'
import type { Partition } from '../partitions/partition.ts'

/** Resolves with null if the offset cannot be determined yet. */
export async function initialStartOffset(
  partition: Partition,
  reset: ShareOffsetReset,
  nowMs: number,
): Promise<number | null> {
  const { log, records } = partition
  if (reset.kind === 'earliest') return records.logStartOffset
  if (partition.isHighWatermarkBehind) return null
  const { highWatermark } = log
  if (reset.kind !== 'by-duration') return highWatermark
  return new Promise((resolve) =>
    records.offsetForTimestamp(Math.max(0, nowMs - reset.durationMs), (found, error) =>
      resolve(error === null ? Math.min(found?.offset ?? highWatermark, highWatermark) : null),
    ),
  )
}
