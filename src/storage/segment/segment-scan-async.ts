/**
 * Scans a segment's batches asynchronously in time slices, so that compaction never blocks the event loop.
 *
 * It verifies checksums, and also offsets, which no checksum covers. Compaction must not rewrite corrupt
 * data.
 */

import {
  BATCH_HEADER_BYTES,
  batchSizeBytes,
  isCrcValid,
  MAGIC,
  magicOf,
} from '../../protocol/records/batch.ts'
import { limits } from '../../runtime/limits.ts'
import type { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import type { LogState } from '../log/log-state.ts'
import { type BatchInfo, nextOffsetOf, readBatchInfo } from './batch-info.ts'
import type { Segment } from './segment.ts'

export class CorruptBatchError extends Error {
  readonly segment: Segment
  constructor(segment: Segment, reason: string) {
    super(reason)
    this.name = 'CorruptBatchError'
    this.segment = segment
  }
}

function readChunk(segment: Segment, chunk: Buffer, length: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    segment.log.pin().read(chunk, 0, length, position, (error, bytesRead) => {
      segment.log.unpin()
      if (error === null) resolve(bytesRead)
      else reject(error)
    })
  })
}

/**
 * Calls `visit` for each batch until it returns false. Returns false if the scan stopped early, which it also
 * does if the segment is deleted. Rejects with `CorruptBatchError` or `DiskError`.
 */
export async function scanSegmentAsync(
  { segments, logEndOffset, environment: { buffers } }: LogState,
  segment: Segment,
  slicer: TimeSlicer,
  visit: (info: BatchInfo, chunk: Buffer, at: number) => boolean | Promise<boolean>,
  startPosition = 0,
  endPosition = segment.writtenBytes,
): Promise<boolean> {
  const endOffset = segments.nextBaseOffset(segment) ?? logEndOffset
  let position = startPosition
  let nextOffset = segment.baseOffset
  let chunk = buffers.acquire(Math.min(limits.compactionChunkBytes, endPosition))

  const corrupt = (problem: string): CorruptBatchError =>
    new CorruptBatchError(segment, `${problem} at ${position} of ${segment.log.path}`)
  try {
    while (position < endPosition) {
      // The file may already be removed.
      if (segment.isRetired) return false
      const bytesRead = await readChunk(
        segment,
        chunk,
        Math.min(chunk.length, endPosition - position),
        position,
      )
      let at = 0
      while (at + BATCH_HEADER_BYTES <= bytesRead) {
        const sizeBytes = batchSizeBytes(chunk, at)
        if (
          sizeBytes < BATCH_HEADER_BYTES ||
          magicOf(chunk, at) !== MAGIC ||
          position + sizeBytes > endPosition
        ) {
          throw corrupt('invalid record batch header')
        }
        if (at + sizeBytes > bytesRead) break
        const info = readBatchInfo(chunk, at)
        if (!isCrcValid(chunk, at)) throw corrupt('checksum mismatch')
        if (info.baseOffset < nextOffset || nextOffsetOf(info) > endOffset)
          throw corrupt(`batch offset ${info.baseOffset} outside [${nextOffset}, ${endOffset})`)
        nextOffset = nextOffsetOf(info)
        const result = visit(info, chunk, at)
        if (!(typeof result === 'boolean' ? result : await result)) return false
        at += sizeBytes
        position += sizeBytes
        const maybeYield = slicer.maybeYield()
        if (maybeYield !== null) await maybeYield
      }
      if (at > 0) continue
      if (bytesRead < BATCH_HEADER_BYTES || chunk.length >= batchSizeBytes(chunk, 0)) {
        throw corrupt('incomplete record batch')
      }
      const larger = buffers.acquire(batchSizeBytes(chunk, 0))
      buffers.release(chunk)
      chunk = larger
    }

    const isTailMissing =
      !segment.isRetired &&
      nextOffset < endOffset &&
      nextOffset <= segment.lastIndexedOffset &&
      !segment.findings.hasGaps
    if (isTailMissing && segment.findings.ranges.length === 0) throw corrupt('missing record batches')
    return true
  } finally {
    buffers.release(chunk)
  }
}
