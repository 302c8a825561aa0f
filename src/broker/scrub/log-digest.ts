/** Summarizes a bounded run of committed batches, in a way that does not depend on segment boundaries. */
import type { OffsetRange } from '../../common/reports/corruption.ts'
import { BATCH_HEADER_BYTES, batchSizeBytes, lastOffset } from '../../protocol/records/batch.ts'
import { type BatchDigest, digestBatch } from '../../protocol/records/batch-digest.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { LogManager } from '../../storage/directories/log-manager.ts'
import { partitionDirName } from '../../storage/directories/partition-dir-names.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { ReadFailure, ReadOutcome } from '../../storage/log/read/read-outcome.ts'
import { scrubLimits } from './limits.ts'

/** An odd multiplier, so that a change in any one batch changes the digest. */
const FNV_PRIME = 0x01000193

export class LogDigest {
  readonly ok = true
  readonly batches: BatchDigest[] = []
  readonly isReadable: boolean
  nextOffset: number
  sizeBytes = 0
  digest = 0

  constructor(nextOffset: number, isReadable: boolean) {
    this.nextOffset = nextOffset
    this.isReadable = isReadable
  }

  get isFull(): boolean {
    return this.batches.length >= scrubLimits.digestBatchesMax || this.sizeBytes >= scrubLimits.digestBytesMax
  }

  /** A header stands for its batch, because it has the checksum of the rest. */
  add(buffer: Buffer): void {
    for (let at = 0; at < buffer.length && !this.isFull; at += batchSizeBytes(buffer, at)) {
      this.digest = Math.imul(this.digest ^ crc32c(buffer, at, at + BATCH_HEADER_BYTES), FNV_PRIME)
      this.sizeBytes += batchSizeBytes(buffer, at)
      this.nextOffset = lastOffset(buffer, at) + 1
      this.batches.push(digestBatch(buffer, at))
    }
  }
}

/** A topic may have been compacted under an earlier config. */
export function mayBeCompacted({ directories }: Pick<LogManager, 'directories'>, log: PartitionLog): boolean {
  const name = partitionDirName(log.topic, log.partition)
  return log.config.compacts || directories.some(({ cleanerOffsets }) => cleanerOffsets.has(name))
}

/** A follower's high watermark can be ahead of its writes. The offsets in between would look like missing batches. */
function comparableEndOffset({ highWatermark, writtenOffset }: PartitionLog): number {
  return Math.min(highWatermark, writtenOffset)
}

/** Null if the log can be compared at `fromOffset`. */
function unreadableRun(log: PartitionLog, { fromOffset, toOffset }: OffsetRange): LogDigest | null {
  if (fromOffset >= comparableEndOffset(log)) return new LogDigest(toOffset, false)
  if (fromOffset < log.logStartOffset) return new LogDigest(log.logStartOffset, false)
  const corrupt = log.integrity.corruptRanges.find(
    (range) => range.fromOffset <= fromOffset && fromOffset < range.toOffset,
  )
  return corrupt === undefined ? null : new LogDigest(corrupt.toOffset, false)
}

export async function digestLog(log: PartitionLog, range: OffsetRange): Promise<LogDigest | ReadFailure> {
  const unreadable = unreadableRun(log, range)
  if (unreadable !== null) return unreadable

  const result = new LogDigest(range.fromOffset, true)
  const options = {
    sizeBytesMax: scrubLimits.digestReadBytes,
    upperBoundOffset: Math.min(range.toOffset, comparableEndOffset(log)),
    atLeastOneBatch: true,
    skipsEmptyBatches: false,
  }
  while (!result.isFull && result.nextOffset < options.upperBoundOffset) {
    const slice = await new Promise<ReadOutcome>((resolve) => log.read(result.nextOffset, options, resolve))
    // The read may have been the first to find a corrupt range.
    if (!slice.ok) return result.batches.length > 0 ? result : (unreadableRun(log, range) ?? slice)
    for (const buffer of slice.buffers) result.add(buffer)
    if (slice.sizeBytes === 0) result.nextOffset = options.upperBoundOffset
    slice.release()
  }
  return result
}
