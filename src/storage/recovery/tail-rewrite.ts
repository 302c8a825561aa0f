/**
 * Rewrites a log's unsynced tail in place after a failed sync, so that the next sync either covers it or
 * fails.
 *
 * After a failed sync, the kernel marks the pages clean although they never reached the disk (Rebello et al.,
 * "Can Applications Recover from fsync Failures?", ATC 2020). The next process on the same machine would read
 * those pages from the cache, and its own sync would succeed. A marker file warns that process. The marker
 * needs no sync, because a power loss that loses it also clears the cache.
 *
 * A truncation can be lost in the same way, so each file is also truncated again at its current size.
 */
import { limits } from '../../runtime/limits.ts'
import type { LogState } from '../log/log-state.ts'
import type { Segment } from '../segment/segment.ts'

/** Marks a log directory in which a sync failed, until all of its logs are rewritten. */
export const SYNC_FAILED_FILE = '.sync-failed'

/**
 * Rewrites the log from `fromOffset` on. Includes a segment that ends there, which may have been truncated.
 * Throws `DiskError`.
 */
export function rewriteTail(state: LogState, fromOffset: number): void {
  for (const segment of state.segments.from(fromOffset - 1)) {
    const isPartlySynced = fromOffset > segment.baseOffset
    rewriteSegment(state, segment, isPartlySynced ? segment.offsetIndex.floor(fromOffset).position : 0)
    segment.log.use().truncateSync(segment.writtenBytes)
  }
}

function rewriteSegment(state: LogState, segment: Segment, fromPosition: number): void {
  const { buffers } = state.environment
  const chunk = buffers.acquire(limits.readChunkBytes)
  try {
    const file = segment.log.use()
    for (let position = fromPosition; position < segment.writtenBytes;) {
      const wanted = Math.min(chunk.length, segment.writtenBytes - position)
      const bytesRead = file.readSync(chunk, 0, wanted, position)
      if (bytesRead === 0) return
      file.writeSync([chunk.subarray(0, bytesRead)], position)
      position += bytesRead
    }
  } finally {
    buffers.release(chunk)
  }
}
