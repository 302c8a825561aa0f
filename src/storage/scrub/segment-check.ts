/**
 * Finds the corrupt ranges of a segment, each as narrow as the evidence allows.
 *
 * After an invalid batch the check looks for the next valid one. That batch is framed if the lengths before it lead to it, or
 * if the invalid batch's checksum matches the bytes up to it. An unframed batch counts only if the offset index has an entry for
 * it or a successor, or if valid batches follow it for `CONVINCING_RUN_BYTES` or up to the end of the file.
 */
import type { OffsetRange } from '../../common/reports/corruption.ts'
import {
  BATCH_HEADER_BYTES,
  BatchField,
  baseOffset,
  batchSizeBytes,
  isCrcValid,
  lastOffset,
  lastOffsetDelta,
  leaderEpoch,
  MAGIC,
  producerId,
  recordCount,
  storedCrc,
} from '../../protocol/records/batch.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { limits } from '../../runtime/limits.ts'
import { catchDiskError } from '../disk-errors.ts'
import { type EpochLookup, NO_EPOCHS } from '../log/leader-epoch-cache.ts'
import { isBatchAt } from '../log/read/batch-selection.ts'
import { isShiftedOffset } from '../recovery/tail-mark.ts'
import type { OffsetPosition } from '../segment/offset-index.ts'
import type { Segment } from '../segment/segment.ts'
import { type BatchRun, BatchRuns, boundary } from './batch-runs.ts'
import { guessOriginal, hasBlankSector } from './changed-byte.ts'
import type { CorruptRange, SegmentFindings } from './corrupt-range.ts'
import type { FileWindow, Reading } from './file-window.ts'

export interface CheckBounds {
  /** A batch boundary, and the offset after the batch before it. */
  readonly start: OffsetPosition
  readonly endPosition: number
  /** No batch reaches this offset. Infinity while recovery looks for the log end. */
  readonly endOffset: number
  /** Whether batches are missing if the last one ends at `offset`, below `endOffset`. */
  readonly isTailMissing: (offset: number, hasGaps: boolean) => boolean
  /** An offset at which some batch ends, or -1. */
  readonly recoveryPoint: number
  /** From this offset on, each batch continues the previous one. */
  readonly gaplessFrom?: number
  readonly isCompacted: boolean
  readonly epochOf: EpochLookup
}

/**
 * Limits how many adjacent invalid batches are skipped by their lengths, and how many end positions are tried for a wrong length.
 */
const FRAMING_ATTEMPTS_MAX = 32
/** More than a record's value or a misdirected write usually holds. */
const CONVINCING_RUN_BYTES = 2 * 1024 * 1024

export function* checkSegment(
  segment: Segment,
  window: FileWindow,
  bounds: CheckBounds,
): Reading<SegmentFindings> {
  if (!segment.findings.contradictsEpochs) {
    const findings = yield* new SegmentCheck(segment, window, bounds).run()
    if (!findings.contradictsEpochs) return findings
  }
  const findings = yield* new SegmentCheck(segment, window, { ...bounds, epochOf: NO_EPOCHS }).run()
  return { ...findings, contradictsEpochs: true }
}

class SegmentCheck {
  readonly #segment: Segment
  readonly #window: FileWindow
  readonly #bounds: CheckBounds
  readonly #runs: BatchRuns
  /** The position of an unframed batch that nothing has confirmed yet, or null. */
  #unconfirmedFrom: number | null = null
  /**
   * The epoch of the previous batch, if it differs from the epoch cache. Two consecutive batches with that epoch overrule the
   * cache.
   */
  #unexpectedEpoch: number | null = null
  #contradictsEpochs = false
  #batchBytesMax = 0
  /** The position of the batch that begins at the recovery point, or -1. */
  #recoveryPointPosition = -1

  constructor(segment: Segment, window: FileWindow, bounds: CheckBounds) {
    this.#segment = segment
    this.#window = window
    this.#bounds = bounds
    this.#runs = new BatchRuns(boundary(bounds.start.position, bounds.start.offset, -1))
  }

  *run(): Reading<SegmentFindings> {
    const { start, endPosition, endOffset, recoveryPoint, isCompacted } = this.#bounds
    for (let { position } = start; position < endPosition;) {
      const batch = yield* this.#validBatchAt(position)
      if (batch !== null) yield* this.#add(batch)
      position = batch?.endPosition ?? (yield* this.#passInvalid(position))
    }

    this.#runs.removeShiftedFrom(recoveryPoint)
    // After unframed bytes, only the recovery point can confirm the offset of a single last batch.
    this.#runs.last.isPinned ||= this.#unconfirmedFrom === this.#recoveryPointPosition
    const runs = this.#runs.finish(boundary(endPosition, endOffset, Number.POSITIVE_INFINITY), isCompacted)
    const ranges: CorruptRange[] = []
    let { hasGaps } = this.#runs
    for (const [index, after] of runs.slice(1).entries()) {
      const before = runs[index] as BatchRun
      const isGap = before.nextOffset < after.baseOffset && Number.isFinite(after.baseOffset)
      const isMissing =
        isGap && after.batchCount === 0 && this.#bounds.isTailMissing(before.nextOffset, hasGaps)
      if (isMissing || before.endPosition < after.startPosition)
        ranges.push(yield* this.#rangeBetween(before, after))
      else hasGaps ||= isGap
    }
    return { ranges, hasGaps, contradictsEpochs: this.#contradictsEpochs, batchBytesMax: this.#batchBytesMax }
  }

  /** A copy of the header at `position`, or null at the end of the file. */
  *#headerAt(position: number): Reading<Buffer | null> {
    if (position + BATCH_HEADER_BYTES > this.#bounds.endPosition) return null
    const at = yield* this.#window.load(position, BATCH_HEADER_BYTES)
    return Buffer.from(this.#window.bytes.subarray(at, at + BATCH_HEADER_BYTES))
  }

  #isPlausible(bytes: Buffer, at: number): boolean {
    if (!isBatchAt(bytes, at) || baseOffset(bytes, at) < this.#bounds.start.offset) return false
    return lastOffset(bytes, at) < this.#bounds.endOffset && this.#segment.fitsOffset(lastOffset(bytes, at))
  }

  *#validBatchAt(position: number): Reading<BatchRun | null> {
    const window = this.#window
    if (position + BATCH_HEADER_BYTES > this.#bounds.endPosition) return null
    const headerAt = yield* window.load(position, BATCH_HEADER_BYTES)
    const endPosition = position + batchSizeBytes(window.bytes, headerAt)
    if (!this.#isPlausible(window.bytes, headerAt) || endPosition > this.#bounds.endPosition) return null
    if (endPosition - position > limits.plausibleBatchBytesMax) {
      const next = yield* this.#headerAt(endPosition)
      if (next !== null && !this.#isPlausible(next, 0)) return null
    }

    const at = yield* window.load(position, endPosition - position)
    const { bytes } = window
    // A second read of a failing disk may return other bytes.
    if (batchSizeBytes(bytes, at) !== endPosition - position || !isCrcValid(bytes, at)) return null
    return {
      startPosition: position,
      endPosition,
      baseOffset: baseOffset(bytes, at),
      nextOffset: lastOffset(bytes, at) + 1,
      firstEpoch: leaderEpoch(bytes, at),
      lastEpoch: leaderEpoch(bytes, at),
      batchCount: 1,
      isPinned: false,
      requiredShift: 0,
    }
  }

  *#add(batch: BatchRun): Reading<void> {
    const { last } = this.#runs
    const epoch = this.#bounds.epochOf(batch.baseOffset)
    const isUnexpected = epoch >= 0 && epoch !== batch.firstEpoch
    this.#contradictsEpochs ||= isUnexpected && this.#unexpectedEpoch === batch.firstEpoch
    this.#unexpectedEpoch = isUnexpected ? batch.firstEpoch : null
    if (isUnexpected) return
    const { gaplessFrom = Number.POSITIVE_INFINITY } = this.#bounds
    if (
      last.endPosition === batch.startPosition &&
      isShiftedOffset(batch.baseOffset, last.nextOffset, gaplessFrom)
    )
      return

    const skippedOffsets = batch.baseOffset - last.nextOffset
    const invalid = last.endPosition < batch.startPosition ? yield* this.#headerAt(last.endPosition) : null
    if (invalid === null) batch.isPinned = skippedOffsets === 0
    else {
      // The invalid bytes must have held at least one offset. If this batch leaves them none, a zeroed page may have overwritten
      // part of its base offset.
      if (skippedOffsets === 0 && this.#unconfirmedFrom === batch.startPosition) return
      const counts = invalid.some((byte) => byte !== 0)
        ? [lastOffsetDelta(invalid, 0) + 1, recordCount(invalid, 0)]
        : []
      batch.isPinned = skippedOffsets > 0 && counts.includes(skippedOffsets)
      yield* this.#compareWithInvalid(invalid, batch)
      last.isPinned ||= baseOffset(invalid, 0) === last.nextOffset
    }
    this.#batchBytesMax = Math.max(this.#batchBytesMax, batch.endPosition - batch.startPosition)
    this.#runs.add(batch)
    if (batch.baseOffset === this.#bounds.recoveryPoint) this.#recoveryPointPosition = batch.startPosition

    if (this.#unconfirmedFrom === null) return
    if (batch.endPosition - this.#unconfirmedFrom < CONVINCING_RUN_BYTES && !this.#isIndexed(batch)) return
    this.#unconfirmedFrom = null
    this.#runs.last.isPinned = true
  }

  /** Compares `batch` with the last of the invalid batches before it. `first` is the header of the first invalid batch. */
  *#compareWithInvalid(first: Buffer, batch: BatchRun): Reading<void> {
    const { last } = this.#runs
    const position = yield* this.#lastFramedPosition(last.endPosition, batch.startPosition)
    if (position === null) return

    const header = (yield* this.#headerAt(position)) as Buffer
    const offsetCount = batch.baseOffset - baseOffset(header, 0)
    // A misdirected write has consistent headers too, but they do not continue this log.
    batch.isPinned ||=
      baseOffset(first, 0) === last.nextOffset &&
      [lastOffsetDelta(header, 0) + 1, recordCount(header, 0)].includes(offsetCount)

    const claimed = yield* this.#claimedOffsets(position)
    if (claimed !== null) batch.requiredShift = Math.max(0, claimed.toOffset - batch.baseOffset)
  }

  /** The position of the batch that ends at `to`, if the lengths lead there. */
  *#lastFramedPosition(from: number, to: number, batchesMax = FRAMING_ATTEMPTS_MAX): Reading<number | null> {
    let position = from
    for (let attempt = 0; attempt < batchesMax && position < to; attempt++) {
      const header = yield* this.#headerAt(position)
      if (header === null || batchSizeBytes(header, 0) < BATCH_HEADER_BYTES) return null
      if (position + batchSizeBytes(header, 0) === to) return position
      position += batchSizeBytes(header, 0)
    }
    return null
  }

  /**
   * The offsets in the header of a batch whose checksum fails. Null if the header is too unreliable to contradict a valid batch.
   */
  *#claimedOffsets(position: number): Reading<OffsetRange | null> {
    const header = yield* this.#headerAt(position)
    if (header === null || !this.#isPlausible(header, 0) || hasBlankSector(header, position)) return null
    const sizeBytes = batchSizeBytes(header, 0)
    if (sizeBytes > Math.min(limits.plausibleBatchBytesMax, this.#bounds.endPosition - position)) return null

    const at = yield* this.#window.load(position, sizeBytes)
    const bytes = this.#window.bytes.subarray(at, at + sizeBytes)
    // With a valid checksum, the fault is in the header.
    if (batchSizeBytes(bytes, 0) !== sizeBytes || isCrcValid(bytes, 0)) return null

    // The last offset delta may be what is corrupt, so the checksum or the record count must confirm it.
    const isUncompacted = recordCount(header, 0) === lastOffsetDelta(header, 0) + 1
    const confirmed = isUncompacted ? header : guessOriginal(bytes, position)
    const fromOffset = baseOffset(header, 0)
    return { fromOffset, toOffset: (confirmed === null ? fromOffset : lastOffset(confirmed, 0)) + 1 }
  }

  /** An index that cannot be read confirms nothing. */
  #isIndexed({ startPosition, nextOffset }: BatchRun): boolean {
    let isIndexed = false
    catchDiskError(() => {
      const entry = this.#segment.offsetIndex.floor(nextOffset - 1)
      isIndexed = entry.position === startPosition && entry.offset === nextOffset - 1
    })
    return isIndexed
  }

  /** Returns the position of the next valid batch, or the end of the file. */
  *#passInvalid(position: number): Reading<number> {
    const { last } = this.#runs
    const claimed = position === last.endPosition ? yield* this.#claimedOffsets(position) : null
    if (claimed !== null) last.requiredShift ||= Math.min(0, claimed.fromOffset - last.nextOffset)

    const byLengths = yield* this.#followLengths(position)
    const limit = byLengths ?? this.#bounds.endPosition
    const first = yield* this.#search(position + 1, limit)

    // A wrong length can lead to a later batch by chance, so the checksum comes first.
    let candidate = first
    for (let attempt = 0; attempt < FRAMING_ATTEMPTS_MAX; attempt++) {
      if (yield* this.#matchesChecksum(position, candidate)) return candidate
      if (candidate === limit) break
      candidate = yield* this.#search(candidate + 1, limit)
    }
    // If the lengths of the valid batches in between lead there too, the wrong length has skipped them.
    const skipsBatches =
      (yield* this.#lastFramedPosition(first, byLengths ?? first, Number.POSITIVE_INFINITY)) !== null
    if (byLengths !== null && !skipsBatches) return byLengths

    // A power failure leaves zeros at the end of the file, so they do not make the preceding batches suspect.
    const isBlankTail =
      first === limit && (yield* this.#headerAt(position))?.some((byte) => byte !== 0) !== true
    if (this.#unconfirmedFrom !== null) {
      if (!(yield* this.#confirmBeforeTornTail(first))) this.#runs.removeFrom(this.#unconfirmedFrom)
    } else if (!isBlankTail) this.#runs.removeMisdirected()
    this.#unconfirmedFrom = first
    return first
  }

  /**
   * An unconfirmed run that is followed by a torn tail cannot reach the end of the file. The run still counts if one of its
   * batches begins at the recovery point, and the batch at `nextPosition` does not contradict it.
   */
  *#confirmBeforeTornTail(nextPosition: number): Reading<boolean> {
    const next = yield* this.#headerAt(nextPosition)
    const { last } = this.#runs
    const hasRecoveryPoint = this.#recoveryPointPosition >= (this.#unconfirmedFrom ?? 0)
    if (!hasRecoveryPoint || (next !== null && baseOffset(next, 0) < last.nextOffset)) return false
    last.isPinned = true
    return true
  }

  *#followLengths(from: number): Reading<number | null> {
    let position = from
    for (let attempt = 0; attempt < FRAMING_ATTEMPTS_MAX; attempt++) {
      const header = yield* this.#headerAt(position)
      if (header === null || batchSizeBytes(header, 0) < BATCH_HEADER_BYTES) return null
      position += batchSizeBytes(header, 0)
      if (position === this.#bounds.endPosition || (yield* this.#validBatchAt(position)) !== null)
        return position
    }
    return null
  }

  /** The position of the first valid batch in [from, limit), or `limit`. */
  *#search(from: number, limit: number): Reading<number> {
    const window = this.#window
    for (let position = from; position + BATCH_HEADER_BYTES <= limit;) {
      const at = yield* window.load(position, BATCH_HEADER_BYTES)
      const count = Math.min(window.endPosition, limit) - position - BATCH_HEADER_BYTES + 1
      const magics = window.bytes.subarray(at + BatchField.MAGIC_BYTE, at + BatchField.MAGIC_BYTE + count)
      let found = magics.indexOf(MAGIC)
      while (found >= 0 && !this.#isPlausible(window.bytes, at + found))
        found = magics.indexOf(MAGIC, found + 1)
      if (found >= 0 && (yield* this.#validBatchAt(position + found)) !== null) return position + found
      position += found < 0 ? count : found + 1
    }
    return limit
  }

  *#matchesChecksum(position: number, endPosition: number): Reading<boolean> {
    const sizeBytes = endPosition - position
    if (sizeBytes < BATCH_HEADER_BYTES || sizeBytes > limits.plausibleBatchBytesMax) return false
    const at = yield* this.#window.load(position, sizeBytes)
    const { bytes } = this.#window
    return storedCrc(bytes, at) === crc32c(bytes, at + BatchField.ATTRIBUTES, at + sizeBytes)
  }

  *#rangeBetween(before: BatchRun, after: BatchRun): Reading<CorruptRange> {
    const startPosition = before.endPosition
    const endPosition = after.startPosition
    const header = yield* this.#headerAt(startPosition)
    const isHeaderFault = yield* this.#matchesChecksum(startPosition, endPosition)
    const isOneBatch =
      header !== null && (isHeaderFault || batchSizeBytes(header, 0) === endPosition - startPosition)

    let problem = `${endPosition - startPosition} invalid bytes`
    if (isOneBatch) problem = isHeaderFault ? 'invalid record batch header' : 'checksum mismatch'
    else if (startPosition === endPosition) problem = 'missing record batches'
    return {
      fromOffset: before.nextOffset,
      toOffset: after.baseOffset,
      startPosition,
      endPosition,
      reason: `${problem} at position ${startPosition} of ${this.#segment.log.path}`,
      mayHaveProducers: !isOneBatch || producerId(header, 0) !== -1n,
    }
  }
}
