/**
 * Plans what to upload of a partition.
 *
 * There is one operation: upload the log from an offset on, and replace the extents from there. It appends, merges small
 * extents, replaces what compaction has shrunk, and starts again after the log has diverged.
 */
import type { PartitionReport, UploadRequest } from '../../protocol/extensions/backup.ts'
import type { Extent } from '../../protocol/stored/backup.ts'

/** Limits on the small extents and the compacted records that a backup keeps. */
export const uploadLimits = {
  /** A run of this many small extents is merged. */
  runExtentsMax: 64,
  /** A compacted log is uploaded again when its copy has twice its size, and this much more. */
  compactionSlackBytes: 64 * 1024,
} as const

/** A pack is uploaded when it reaches this size. */
export const PACK_BYTES = 8 * 1024 * 1024
/** The unmerged extents that all partitions together may have in a manifest, within the bounds for one run. */
const RUN_EXTENTS_BUDGET = 16_384
const RUN_EXTENTS_MIN = 8
/** An extent is merged only into one that is larger by this share of the run's length, which bounds how often a byte is uploaded. */
const GROWTH_SHARE_MIN = 5 / 8
/** A copy with the extents of this many runs also merges those that are too large to form a long run. */
const CROWDED_RUNS = 3
/** The backup leader has the brokers upload this often. */
export const UPLOAD_INTERVAL_MS = 2_000

/**
 * The time over which a broker spreads an upload. Four fifths of the interval between uploads make its rate a quarter higher than
 * the ingest rate. A point waits for two uploads, which get at most half of the time between points.
 */
export function spreadMsOf(pointIntervalMs: number): number {
  return Math.floor(Math.min(0.8 * UPLOAD_INTERVAL_MS, pointIntervalMs / 4))
}

/** When an upload may continue, from its start. It never waits beyond `spreadMs`, and less than a pack takes only its share. */
export function pacedMs(spreadMs: number, copiedBytes: number, plannedBytes: number): number {
  return spreadMs * Math.min(1, copiedBytes / Math.max(plannedBytes, PACK_BYTES))
}

export function sizeOf(extents: readonly { readonly sizeBytes: number }[]): number {
  return extents.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}

/**
 * Where the extents that are worth uploading again begin: a run of small ones, or one that keeps a mostly unused pack alive.
 * Only the last `PACK_BYTES` are considered. Without such extents, it is the end of the copy.
 *
 * A merge uploads records again, and older points keep their first copy. So runs are as long as the manifest's size allows.
 */
export function mergeOffset(
  extents: readonly Extent[],
  sparsePackIds: ReadonlySet<string>,
  partitionCount: number,
): number {
  const runLength = Math.min(
    uploadLimits.runExtentsMax,
    Math.max(RUN_EXTENTS_MIN, RUN_EXTENTS_BUDGET / partitionCount),
  )
  const isCrowded = extents.length >= CROWDED_RUNS * runLength

  let offset = extents.at(-1)?.endOffset ?? 0
  let runBytes = 0
  for (let index = extents.length - 1; index >= 0; index--) {
    const extent = extents[index] as Extent
    runBytes += extent.sizeBytes
    if (runBytes > PACK_BYTES) break
    const lengthMin = isCrowded && runBytes >= PACK_BYTES / 2 ? RUN_EXTENTS_MIN : runLength
    const isSmall =
      extents.length - index >= lengthMin && runBytes >= GROWTH_SHARE_MIN * lengthMin * extent.sizeBytes
    if (isSmall || sparsePackIds.has(extent.packId)) offset = extent.baseOffset
  }
  return offset
}

export interface LogFacts {
  readonly logStartOffset: number
  /** The upload ends here. */
  readonly boundOffset: number
  readonly sizeBytes: number
  readonly compacts: boolean
  readonly purgedOffset: number
  /** Changes whenever compaction purges tombstones or markers. */
  readonly purgeStamp: string
  leaderEpochOf(offset: number): number
}

/** The offset from which to upload. At the log start offset, the upload replaces the whole copy. */
export function uploadOffset(copy: UploadRequest, log: LogFacts): number {
  const { logStartOffset } = log
  // A new leader may still have records that its predecessor had deleted.
  if (copy.endOffset <= logStartOffset || copy.baseOffset > logStartOffset) return logStartOffset

  // After an unclean election, the log may be shorter than the copy or have other records at its offsets.
  const isPrefix =
    copy.endOffset <= log.boundOffset && log.leaderEpochOf(copy.endOffset - 1) === copy.leaderEpoch
  // The copy has a key, and the log has lost its tombstone. See `storage/cleanup/purge-mark.ts`.
  const missedPurge = copy.endOffset < log.purgedOffset && copy.purgeStamp !== log.purgeStamp
  const hasShrunk = log.compacts && copy.sizeBytes > 2 * log.sizeBytes + uploadLimits.compactionSlackBytes
  if (!isPrefix || missedPurge || hasShrunk) return logStartOffset

  if (copy.mergeOffset <= logStartOffset) return logStartOffset
  return copy.mergeOffset >= log.purgedOffset ? copy.mergeOffset : copy.endOffset
}

/** Applies an upload, and drops the extents that retention has deleted from the log. */
export function extentsAfter(
  before: readonly Extent[],
  { startOffset, fromOffset, extents }: Pick<PartitionReport, 'startOffset' | 'fromOffset' | 'extents'>,
): Extent[] {
  const kept = before.filter(({ endOffset }) => endOffset > startOffset && endOffset <= fromOffset)
  return [...kept, ...extents]
}

/** Whether the extents account for every offset of [startOffset, endOffset), and for none above it. */
export function isComplete(extents: readonly Extent[], startOffset: number, endOffset: number): boolean {
  let nextOffset = Math.min(startOffset, extents[0]?.baseOffset ?? startOffset)
  for (const extent of extents) {
    if (extent.baseOffset !== nextOffset) return false
    nextOffset = extent.endOffset
  }
  return nextOffset === endOffset
}
