/** Reads a log for one share partition, and offers its batches to an acquisition. */
import { shareLimits } from '../../coordination/share/limits.ts'
import type { Acquisition } from '../../coordination/share/partition/acquisition.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  baseOffset,
  batchSizeBytes,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
} from '../../protocol/records/batch.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { AbortedTransaction, LogSlice, ReadOutcome } from '../../storage/log/read-outcome.ts'

/** The batches that contain acquired records. `buffers` are valid until the slices are released. */
export interface AcquiredBatches {
  readonly buffers: Buffer[]
  readonly slices: LogSlice[]
  sizeBytes: number
  errorCode: number
  /** False if the log had no batch at the next available offset. */
  hasAdvanced: boolean
}

export interface ReadBounds {
  readonly sizeBytesMax: number
  /** The response is empty so far, so the first batch may exceed the limit (KIP-74). */
  readonly isFirst: boolean
  readonly readsCommitted: boolean
}

export function readLog(
  log: PartitionLog,
  offset: number,
  options: { readonly sizeBytesMax: number; readonly upperBoundOffset: number },
): Promise<ReadOutcome> {
  return new Promise((resolve) =>
    log.read(offset, { ...options, atLeastOneBatch: true, skipsEmptyBatches: false }, resolve),
  )
}

export function readableEndOffset(log: PartitionLog, readsCommitted: boolean): number {
  return readsCommitted ? log.lastStableOffset : log.highWatermark
}

/** Call for each batch in order. A marker removes the transaction that it ends from `aborted`. */
function isDeliverable(buffer: Buffer, at: number, aborted: AbortedTransaction[]): boolean {
  const isMarker = isControl(buffer, at)
  if (aborted.length > 0 && isTransactional(buffer, at)) {
    const [producer, offset] = [producerId(buffer, at), lastOffset(buffer, at)]
    const index = aborted.findIndex((one) => one.producerId === producer && one.firstOffset <= offset)
    if (index >= 0 && isMarker) aborted.splice(index, 1)
    if (index >= 0) return false
  }
  return !isMarker && recordCount(buffer, at) > 0
}

export class BatchReader {
  /** A fetch may allow 50 MB and want 500 records, so reads are sized by the previous one. */
  #previous: { readonly bytesPerOffset: number; readonly batchBytes: number } | null = null

  /** Stops early once `isActive` returns false. */
  async read(
    log: PartitionLog,
    acquisition: Acquisition,
    bounds: ReadBounds,
    isActive: () => boolean,
  ): Promise<AcquiredBatches> {
    const batches: AcquiredBatches = {
      buffers: [],
      slices: [],
      sizeBytes: 0,
      errorCode: 0,
      hasAdvanced: false,
    }
    for (let reads = 0; reads < shareLimits.readsPerAttemptMax; reads++) {
      const next = acquisition.nextRead()
      const upperBoundOffset = readableEndOffset(log, bounds.readsCommitted)
      if (next === null || next.offset >= upperBoundOffset) break
      const spaceBytes = Math.max(0, bounds.sizeBytesMax - batches.sizeBytes)
      const sizeBytesMax = Math.min(spaceBytes, this.#expectedBytes(next.count))
      const slice = await readLog(log, next.offset, { sizeBytesMax, upperBoundOffset })
      if (!slice.ok) {
        // The log start offset has moved. The next attempt begins there.
        if (slice.errorCode === errorCode.OFFSET_OUT_OF_RANGE) batches.hasAdvanced = true
        else batches.errorCode = slice.errorCode
        break
      }
      batches.slices.push(slice)
      const fits = slice.sizeBytes <= spaceBytes || (bounds.isFirst && batches.sizeBytes === 0)
      if (slice.sizeBytes === 0 || !isActive()) break
      batches.hasAdvanced = true
      if (!fits) break
      const aborted = bounds.readsCommitted ? log.abortedTransactions(slice.baseOffset, slice.nextOffset) : []
      if (aborted === null) return { ...batches, errorCode: errorCode.KAFKA_STORAGE_ERROR }
      const sizeBytesBefore = batches.sizeBytes
      this.#offer(slice, [...aborted], acquisition, batches)
      if (batches.sizeBytes === sizeBytesBefore) batches.slices.pop()?.release()
    }
    return batches
  }

  #expectedBytes(count: number): number {
    const previous = this.#previous
    if (previous === null) return shareLimits.firstReadBytes
    return Math.ceil(count * previous.bytesPerOffset) + previous.batchBytes
  }

  #offer(
    slice: LogSlice,
    aborted: AbortedTransaction[],
    acquisition: Acquisition,
    into: AcquiredBatches,
  ): void {
    let batchBytes = 0
    for (const buffer of slice.buffers) {
      // Neighbouring batches are sent as one buffer.
      let runStart = 0
      let at = 0
      const endRun = (): void => {
        if (at > runStart) into.buffers.push(buffer.subarray(runStart, at))
        into.sizeBytes += at - runStart
      }
      while (at < buffer.length && !acquisition.isFull) {
        const sizeBytes = batchSizeBytes(buffer, at)
        const isAcquired = acquisition.offer({
          baseOffset: baseOffset(buffer, at),
          lastOffset: lastOffset(buffer, at),
          isDeliverable: isDeliverable(buffer, at, aborted),
        })
        if (!isAcquired) {
          endRun()
          runStart = at + sizeBytes
        }
        at += sizeBytes
        batchBytes = Math.max(batchBytes, sizeBytes)
      }
      endRun()
    }
    this.#previous = { bytesPerOffset: slice.sizeBytes / (slice.nextOffset - slice.baseOffset), batchBytes }
  }
}
