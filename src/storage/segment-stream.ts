/**
 * Scans a segment's batches asynchronously in time slices, so that compaction never blocks the event loop.
 *
 * It verifies checksums, and also offsets, which no checksum covers. Compaction must not rewrite corrupt
 * data.
 */
import { BATCH_HEADER_BYTES, batchSizeBytes, isCrcValid, MAGIC, magicOf } from '../protocol/records/batch.ts'
import type { Clock } from '../runtime/clock.ts'
import { limits } from '../runtime/limits.ts'
import { type BatchFacts, nextOffsetOf, readBatchFacts } from './batch-facts.ts'
import type { LogState } from './log-state.ts'
import type { Segment } from './segment.ts'
import { trustedUpTo } from './segment-scan.ts'

export class BadBatchError extends Error {
  /** The first offset that cannot be trusted. */
  readonly offset: number
  constructor(offset: number, reason: string) {
    super(reason)
    this.name = 'BadBatchError'
    this.offset = offset
  }
}

/** Yields to the event loop when a time slice is used up. */
export class Slices {
  readonly #clock: Clock
  #startedMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#startedMs = clock.monotonicMs()
  }

  /** Returns null while the slice lasts, which saves an await. */
  pause(): Promise<void> | null {
    if (this.#clock.monotonicMs() - this.#startedMs < limits.maintenanceSliceMs) return null
    return new Promise((resolve) => {
      this.#clock.schedule(0, () => {
        this.#startedMs = this.#clock.monotonicMs()
        resolve()
      })
    })
  }
}

function readChunk(segment: Segment, chunk: Buffer, length: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    segment.log.hold().read(chunk, 0, length, position, (error, got) => {
      segment.log.free()
      if (error === null) resolve(got)
      else reject(error)
    })
  })
}

/**
 * Calls `visit` for each batch until it returns false. Returns false if the scan stopped early, which it also
 * does if the segment is deleted. Rejects with `CorruptBatchError` or `DiskError`.
 */
export async function streamSegment(
  { segments, logEndOffset, environment: { buffers } }: LogState,
  segment: Segment,
  slices: Slices,
  visit: (facts: BatchFacts, chunk: Buffer, at: number) => boolean | Promise<boolean>,
): Promise<boolean> {
  const endPosition = segment.writtenBytes
  const endOffset = segments.baseBehind(segment) ?? logEndOffset
  let position = 0
  let nextOffset = segment.baseOffset
  let chunk = buffers.lend(Math.min(limits.compactionChunkBytes, endPosition))
  // The offset in a corrupt batch cannot be trusted either.
  const bad = (what: string): BadBatchError =>
    new BadBatchError(trustedUpTo(segment, buffers), `${what} at ${position} of ${segment.log.path}`)
  try {
    while (position < endPosition) {
      // The file may already be removed.
      if (segment.isRetired) return false
      const got = await readChunk(segment, chunk, Math.min(chunk.length, endPosition - position), position)
      let at = 0
      while (at + BATCH_HEADER_BYTES <= got) {
        const sizeBytes = batchSizeBytes(chunk, at)
        if (
          sizeBytes < BATCH_HEADER_BYTES ||
          magicOf(chunk, at) !== MAGIC ||
          position + sizeBytes > endPosition
        ) {
          throw bad('invalid record batch header')
        }
        if (at + sizeBytes > got) break
        const facts = readBatchFacts(chunk, at)
        if (!isCrcValid(chunk, at)) throw bad('checksum mismatch')
        if (facts.baseOffset < nextOffset || nextOffsetOf(facts) > endOffset)
          throw bad(`batch offset ${facts.baseOffset} outside [${nextOffset}, ${endOffset})`)
        nextOffset = nextOffsetOf(facts)
        const answer = visit(facts, chunk, at)
        if (!(typeof answer === 'boolean' ? answer : await answer)) return false
        at += sizeBytes
        position += sizeBytes
        const pause = slices.pause()
        if (pause !== null) await pause
      }
      if (at > 0) continue
      if (got < BATCH_HEADER_BYTES || chunk.length >= batchSizeBytes(chunk, 0)) {
        throw bad('incomplete record batch')
      }
      const larger = buffers.lend(batchSizeBytes(chunk, 0))
      buffers.takeBack(chunk)
      chunk = larger
    }
    return true
  } finally {
    buffers.takeBack(chunk)
  }
}
