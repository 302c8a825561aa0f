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
  leaderEpoch,
  MAGIC,
  magicOf,
  recordCount,
} from '../../../protocol/records/batch.ts'
import type { EpochLookup } from '../leader-epoch-cache.ts'

export interface SelectionOptions {
  /** Batches that end below this offset are skipped. */
  readonly fromOffset: number
  /** Selection stops at the first batch that starts at or above this offset. */
  readonly boundOffset: number
  /** Every batch of the segment must end below this offset. */
  readonly segmentEndOffset: number
  /** The offset after the batch before the chunk, or -1 if unknown. */
  readonly baseOffsetMin: number
  readonly spaceBytes: number
  /** Selects the first batch even if it exceeds `spaceBytes`. */
  readonly allowsOversizedFirst: boolean
  /** Skips leading batches that have no records. */
  readonly skipsEmpty: boolean
  /** Null for bytes that were verified as a whole. */
  readonly checks: BatchChecks | null
}

export interface BatchChecks {
  readonly allowsGaps: boolean
  /** No batch follows the chunk. */
  readonly isLastChunk: boolean
  readonly epochOf: EpochLookup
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
  /** The number of bytes that the next chunk must hold for the selection to advance, or 0 if unknown. */
  readonly neededBytes: number
  readonly skippedEmpty: boolean
  /** Why the chunk is corrupt at `endPosition`, or null. */
  readonly fault: string | null
}

/** Selects from the batches in `chunk[0, length)`. */
export function selectBatches(chunk: Buffer, length: number, options: SelectionOptions): Selection {
  const { checks } = options
  let end: ChunkEnd = 'more'
  let start = -1
  let at = 0
  let first = -1
  let next = options.baseOffsetMin
  let neededBytes = 0
  let skippedEmpty = false
  let fault: string | null = null

  while (at + BATCH_HEADER_BYTES <= length) {
    const sizeBytes = batchSizeBytes(chunk, at)
    const base = baseOffset(chunk, at)
    const last = base + lastOffsetDelta(chunk, at)
    const followsGap = next >= 0 && base > next
    fault = headerFault(chunk, at, next, options)
    if (fault !== null) break

    // Only the next batch's header can distinguish a compaction gap from a corrupt base offset.
    const isLast = checks?.isLastChunk === true && at + sizeBytes === length
    const checksNext = checks !== null && followsGap && !isLast
    const checkedBytes = sizeBytes + (checksNext ? BATCH_HEADER_BYTES : 0)
    const isLoaded = at + checkedBytes <= length
    if (checksNext && isLoaded) fault = headerFault(chunk, at + sizeBytes, last + 1, options)
    if (fault !== null) break

    if (base >= options.boundOffset && (!checksNext || isLoaded || start >= 0)) {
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

    if (!isLoaded) {
      neededBytes = checkedBytes
      break
    }
    if (checks !== null && !isCrcValid(chunk, at)) {
      fault = `checksum mismatch in the record batch at offset ${base}`
      break
    }

    if (isSkipped) skippedEmpty ||= last >= options.fromOffset
    else if (start < 0) {
      start = at
      first = base
    }
    at += sizeBytes
    next = last + 1
  }

  return {
    end: fault === null ? end : 'stop',
    startPosition: Math.max(start, 0),
    endPosition: at,
    sizeBytes: start < 0 ? 0 : at - start,
    baseOffset: first,
    nextOffset: next,
    neededBytes,
    skippedEmpty,
    fault,
  }
}

function headerFault(
  chunk: Buffer,
  at: number,
  expectedOffset: number,
  { segmentEndOffset, checks }: SelectionOptions,
): string | null {
  const base = baseOffset(chunk, at)
  const epoch = checks?.epochOf(base) ?? -1
  const isInOrder =
    checks?.allowsGaps === false && expectedOffset >= 0 ? base === expectedOffset : base >= expectedOffset
  const isValid =
    isBatchAt(chunk, at) &&
    isInOrder &&
    base + lastOffsetDelta(chunk, at) < segmentEndOffset &&
    (epoch < 0 || epoch === leaderEpoch(chunk, at))
  return isValid ? null : `invalid record batch header (offset ${base}, size ${batchSizeBytes(chunk, at)})`
}

/** Checks the header only. */
export function isBatchAt(chunk: Buffer, at: number): boolean {
  return (
    batchSizeBytes(chunk, at) >= BATCH_HEADER_BYTES &&
    magicOf(chunk, at) === MAGIC &&
    lastOffsetDelta(chunk, at) >= 0
  )
}
