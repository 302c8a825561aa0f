/**
 * Selects the batches of one segment chunk that belong in a read result. Does no I/O.
 *
 * The checksum of a batch does not cover its base offset, so a corrupt offset shows only against the
 * neighbouring batches. Such a batch must not be served: the consumer would skip the records that follow it.
 */
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  batchSizeBytes,
  isCrcValid,
  lastOffsetDelta,
  MAGIC,
  magicOf,
  recordCount,
} from '../../protocol/records/batch.ts'

export interface SelectionOptions {
  /** Batches that end below this offset are skipped. */
  readonly fromOffset: number
  /** Selection stops at the first batch that starts at or above this offset. */
  readonly boundOffset: number
  /** Every batch of the segment must end below this offset. */
  readonly segmentEndOffset: number
  /** The lowest valid base offset of the first batch, or -1 if unknown. */
  readonly baseOffsetMin: number
  readonly spaceBytes: number
  /** Selects the first batch even if it exceeds `spaceBytes`. */
  readonly allowsOversizedFirst: boolean
  /** Skips leading batches that have no records. */
  readonly skipsEmpty: boolean
  /** Checksums are verified for batches that start at chunk positions in [verifyFrom, verifyTo). */
  readonly verifyFrom: number
  readonly verifyTo: number
}

/** `stop`: the selection is complete. `more`: the chunk ended first. */
export type ChunkEnd = 'stop' | 'more'

export interface Selection {
  readonly end: ChunkEnd
  /** The selected bytes are [startPosition, endPosition). */
  readonly startPosition: number
  /** The first byte that was neither selected nor skipped. */
  readonly endPosition: number
  readonly sizeBytes: number
  readonly baseOffset: number
  readonly nextOffset: number
  /** The size of the partial batch at the end of the chunk, or 0 if unknown. */
  readonly neededBytes: number
  readonly skippedEmpty: boolean
  /** Why the chunk is corrupt, or null. */
  readonly fault: string | null
}

/** Selects from the batches in `chunk[0, length)`. */
export function selectBatches(chunk: Buffer, length: number, options: SelectionOptions): Selection {
  let end: ChunkEnd = 'more'
  let start = -1
  let at = 0
  let first = -1
  let next = options.baseOffsetMin
  // If the previous batch follows an offset gap: its position, and the offset at which the gap starts.
  let gapPosition = -1
  let gapOffset = -1
  let neededBytes = 0
  let skippedEmpty = false
  let fault: string | null = null

  while (at + BATCH_HEADER_BYTES <= length) {
    const sizeBytes = batchSizeBytes(chunk, at)
    const base = baseOffset(chunk, at)
    const last = base + lastOffsetDelta(chunk, at)
    if (!isBatchAt(chunk, at) || base < next || last >= options.segmentEndOffset) {
      fault = `invalid record batch header (offset ${base}, size ${sizeBytes})`
      // This batch fits into the gap before the previous one, so the previous batch has the corrupt offset.
      if (gapPosition >= 0 && isBatchAt(chunk, at) && base >= gapOffset && base < next) {
        at = gapPosition
        next = gapOffset
        if (start === at) start = -1
      }
      break
    }
    if (base >= options.boundOffset) {
      end = 'stop'
      break
    }
    const isSkipped =
      last < options.fromOffset || (options.skipsEmpty && start < 0 && recordCount(chunk, at) === 0)
    const takenBytes = start < 0 ? 0 : at - start
    const mayBeLarger = options.allowsOversizedFirst && start < 0
    if (!isSkipped && !mayBeLarger && takenBytes + sizeBytes > options.spaceBytes) {
      end = 'stop'
      break
    }
    if (at + sizeBytes > length) {
      neededBytes = sizeBytes
      break
    }
    if (at >= options.verifyFrom && at < options.verifyTo && !isCrcValid(chunk, at)) {
      fault = `checksum mismatch in the record batch at offset ${base}`
      break
    }
    if (isSkipped) skippedEmpty ||= last >= options.fromOffset
    else if (start < 0) {
      start = at
      first = base
    }
    gapPosition = base > (next < 0 ? options.fromOffset : next) ? at : -1
    gapOffset = next
    at += sizeBytes
    next = last + 1
  }

  // Return the valid batches before a fault. The next read starts at the fault and reports it.
  const isDeferred = fault !== null && start >= 0
  return {
    end: isDeferred ? 'stop' : end,
    startPosition: Math.max(start, 0),
    endPosition: at,
    sizeBytes: start < 0 ? 0 : at - start,
    baseOffset: first,
    nextOffset: next,
    neededBytes,
    skippedEmpty,
    fault: isDeferred ? null : fault,
  }
}

/** Checks the header only. */
export function isBatchAt(chunk: Buffer, at: number): boolean {
  return (
    batchSizeBytes(chunk, at) >= BATCH_HEADER_BYTES &&
    magicOf(chunk, at) === MAGIC &&
    lastOffsetDelta(chunk, at) >= 0
  )
}
