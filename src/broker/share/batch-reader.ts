/** Reads a log for one share partition, and offers its batches to an acquisition. */
import { shareLimits } from '../../coordination/share/limits.ts'
import type { Acquisition } from '../../coordination/share/partition/acquisition.ts'
import type { AcquiredRange } from '../../coordination/share/partition/share-partition.ts'
import { errorCode } from '../../protocol/errors.ts'
import type {
  OversizedBatchGate,
  PendingRead,
  ReadFailure,
  ReadOptions,
  TieredSlice,
} from '../../storage/log/read/read-outcome.ts'
import type { Partition } from '../partitions/partition.ts'
import type { TieredLog } from '../partitions/tiered-log.ts'
import { Chunk, type ChunkBatch, type ReadAheadCache } from './read-ahead.ts'

type ReadPartition = Pick<Partition, 'log' | 'records' | 'readableOffset'>

/** Records that are acquired but not yet sent, and the batches that contain them. */
export class Reservation {
  readonly acquisition: Acquisition
  readonly buffers: Buffer[] = []
  readonly chunks: Chunk[] = []
  sizeBytes = 0
  errorCode = 0
  /** False if the log had no batch at the next available offset. */
  hasAdvanced = false
  /** Set if the next batch is being loaded from tiered storage. */
  pending: PendingRead | null = null

  constructor(acquisition: Acquisition) {
    this.acquisition = acquisition
  }

  get ranges(): readonly AcquiredRange[] {
    return this.acquisition.ranges
  }

  get count(): number {
    return this.acquisition.count
  }

  /** Ends the use of `buffers`. */
  release(): void {
    for (const chunk of this.chunks.splice(0)) chunk.release()
  }
}

export interface ReadBounds {
  readonly sizeBytesMax: number
  /** The response is empty so far, so the first batch may exceed the limit (KIP-74). */
  readonly isFirst: boolean
  readonly gate?: OversizedBatchGate
}

/** A response that has records takes only batches that fit, so reading a larger one would be wasted. */
function gateOfSpace(spaceBytes: number): OversizedBatchGate {
  return { admitsOversized: (sizeBytes) => sizeBytes <= spaceBytes }
}

export function readLog(
  log: Pick<TieredLog, 'read'>,
  offset: number,
  options: Pick<ReadOptions, 'sizeBytesMax' | 'upperBoundOffset' | 'gate'>,
): Promise<TieredSlice | ReadFailure> {
  return new Promise((resolve) =>
    log.read(offset, { ...options, atLeastOneBatch: true, skipsEmptyBatches: false }, resolve),
  )
}

/** Returns false if the response has no room for the next batch. */
function offerBatches(chunk: Chunk, offset: number, bounds: ReadBounds, into: Reservation): boolean {
  const { acquisition, buffers } = into
  let previous: ChunkBatch | null = null
  let runStart = 0
  for (let index = chunk.indexOf(offset); index < chunk.batches.length && !acquisition.isFull; index++) {
    const batch = chunk.batches[index] as ChunkBatch
    const { buffer, position, sizeBytes } = batch
    const mayExceed = bounds.isFirst && into.sizeBytes === 0
    if (into.sizeBytes + sizeBytes > bounds.sizeBytesMax && !mayExceed) return false
    if (!acquisition.offer(batch)) continue
    if (previous === null) into.chunks.push(chunk.retain())
    // Neighbouring batches are sent as one buffer.
    if (previous?.buffer === buffer && previous.position + previous.sizeBytes === position) buffers.pop()
    else runStart = position
    buffers.push(buffer.subarray(runStart, position + sizeBytes))
    into.sizeBytes += sizeBytes
    previous = batch
  }
  return true
}

export class BatchReader {
  readonly #cache: ReadAheadCache
  /** A fetch may allow 50 MB and want 500 records, so reads are sized by the previous one. */
  #bytesPerOffset = 0
  /** The log's `removalCount` before the cached chunk was read. */
  #removalCount = 0
  #isClosed = false

  constructor(cache: ReadAheadCache) {
    this.#cache = cache
  }

  async read(
    partition: ReadPartition,
    readsCommitted: boolean,
    bounds: ReadBounds,
    into: Reservation,
  ): Promise<void> {
    const { acquisition } = into
    for (let reads = 0; reads < shareLimits.readsPerAttemptMax && !this.#isClosed; reads++) {
      const next = acquisition.nextRead()
      if (next === null || next.offset >= partition.readableOffset(readsCommitted)) return
      const spaceBytes = bounds.sizeBytesMax - into.sizeBytes
      const wantedBytes = Math.min(spaceBytes, next.count * this.#bytesPerOffset)
      const gate = bounds.isFirst && into.sizeBytes === 0 ? bounds.gate : gateOfSpace(spaceBytes)
      this.#dropIfOutdated(partition)
      const chunk =
        this.#cached(next.offset, readsCommitted) ??
        (await this.#readChunk(partition, next.offset, wantedBytes, readsCommitted, gate))
      if (typeof chunk === 'object' && 'retry' in chunk) {
        into.pending = chunk
        if (chunk.failure !== null && into.count === 0) into.errorCode = errorCode.KAFKA_STORAGE_ERROR
        return
      }
      if (typeof chunk === 'number') {
        // The log start offset has moved. The next attempt begins there.
        if (chunk === errorCode.OFFSET_OUT_OF_RANGE) into.hasAdvanced = true
        else into.errorCode = chunk
        return
      }
      const hasRoom = !this.#isClosed && offerBatches(chunk, next.offset, bounds, into)
      into.hasAdvanced = true
      if (acquisition.endOffset >= chunk.nextOffset && this.#cache.get(this) === chunk)
        this.#cache.delete(this)
      chunk.release()
      if (!hasRoom) return
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cache.delete(this)
  }

  /** An idle group would otherwise get values that compaction erased long ago. */
  #dropIfOutdated({ log }: ReadPartition): void {
    if (log.removalCount !== this.#removalCount) this.#cache.delete(this)
    this.#removalCount = log.removalCount
  }

  #cached(offset: number, readsCommitted: boolean): Chunk | undefined {
    const chunk = this.#cache.get(this)
    const isUsable =
      chunk?.readsCommitted === readsCommitted && offset >= chunk.fromOffset && offset < chunk.nextOffset
    return isUsable ? chunk.retain() : undefined
  }

  /** Returns an error code, or 0 if there is nothing to read. */
  async #readChunk(
    partition: ReadPartition,
    offset: number,
    wantedBytes: number,
    readsCommitted: boolean,
    gate: OversizedBatchGate | undefined,
  ): Promise<Chunk | PendingRead | number> {
    // A redelivery from further back leaves the chunk ahead of it in the cache.
    const kept = this.#cache.get(this)
    const isBehind = kept?.readsCommitted === readsCommitted && offset < kept.fromOffset
    if (!isBehind) this.#cache.delete(this)
    const readsAhead = !isBehind && this.#cache.makeRoom()
    const { records } = partition
    const slice = await readLog(records, offset, {
      sizeBytesMax: Math.max(Math.ceil(wantedBytes), readsAhead ? shareLimits.readAheadBytes : 0),
      upperBoundOffset: partition.readableOffset(readsCommitted),
      gate,
    })
    if (!slice.ok) return slice.errorCode
    if (slice.pending !== undefined) return slice.pending
    const isUnused = slice.sizeBytes === 0 || this.#isClosed
    const aborted = readsCommitted && !isUnused ? records.abortedIn(slice) : null
    if (isUnused || (readsCommitted && aborted === null)) {
      slice.release()
      return isUnused ? 0 : errorCode.KAFKA_STORAGE_ERROR
    }
    this.#bytesPerOffset = slice.sizeBytes / (slice.nextOffset - slice.baseOffset)
    const chunk = new Chunk(offset, slice, aborted)
    if (readsAhead && slice.sizeBytes <= shareLimits.readAheadBytesMax) this.#cache.offer(this, chunk)
    return chunk
  }
}
