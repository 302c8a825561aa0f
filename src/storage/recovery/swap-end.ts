/** Finds how far the new segment of an interrupted swap reaches, and so which old segments it replaces. */
import { joinPath } from '../../runtime/disk.ts'
import { NO_EPOCHS } from '../log/leader-epoch-cache.ts'
import type { LogEnvironment } from '../log/log-environment.ts'
import { type BatchInfo, nextOffsetOf } from '../segment/batch-info.ts'
import { Segment } from '../segment/segment.ts'
import { segmentFileName } from '../segment/segment-names.ts'
import { scanBatches } from '../segment/segment-scan.ts'
import type { CorruptRange } from '../verification/corrupt-range.ts'
import { FileWindow } from '../verification/file-window.ts'
import { checkSegment } from '../verification/segment-check.ts'
import type { FileInfo, SwapEnd } from './leftover-files.ts'

/** Throws `DiskError`. */
export function findSwapEnd(
  environment: LogEnvironment,
  dir: string,
  files: readonly FileInfo[],
  baseOffset: number,
): SwapEnd {
  const name = `${segmentFileName(baseOffset, 'log')}.swap`
  const segment = new Segment(environment.files, dir, {
    baseOffset,
    sizeBytes: files.find((candidate) => candidate.name === name)?.sizeBytes ?? 0,
    hasLog: true,
    hasIndex: false,
    hasTimeIndex: false,
    hasTransactionIndex: false,
    hasTransactionChecksums: false,
    modifiedMs: 0,
  })
  segment.log.onRenamed(joinPath(dir, name))

  // Leaves out a last batch after a gap, whose base offset may be corrupt, and what follows corrupt bytes, which may be another log's.
  let certainOffset = baseOffset
  let nextOffset = baseOffset
  try {
    // A scan that stopped at a corrupt batch would keep old segments that overlap the batches after it.
    const skipped = corruptRangesOf(environment, segment)
    const visit = (info: BatchInfo): boolean => {
      if (info.position < (skipped[0]?.startPosition ?? segment.writtenBytes))
        certainOffset = info.baseOffset > nextOffset ? nextOffset : nextOffsetOf(info)
      nextOffset = nextOffsetOf(info)
      return true
    }
    scanBatches(segment, environment.buffers, 0, visit, skipped)
  } finally {
    segment.closeFiles()
  }

  // A wrong offset must not cost the segments that it seems to cover.
  const isAtSegment = files.some((other) => other.name === segmentFileName(nextOffset, 'log'))
  return { baseOffset, nextOffset: isAtSegment ? nextOffset : certainOffset }
}

function corruptRangesOf(environment: LogEnvironment, segment: Segment): readonly CorruptRange[] {
  const window = new FileWindow(segment.log, segment.writtenBytes, environment)
  const check = checkSegment(segment, window, {
    start: { position: 0, offset: segment.baseOffset },
    endPosition: segment.writtenBytes,
    endOffset: Number.POSITIVE_INFINITY,
    isTailMissing: () => false,
    recoveryPoint: -1,
    isCompacted: true,
    epochOf: NO_EPOCHS,
  })
  return window.runSync(check).ranges
}
