/**
 * Keeps the unconsumed rest of a share partition's last read. A queue's fetches often take a few records each, and
 * would otherwise each read their batch from the file again.
 */
import { binarySearch } from '../../common/collections/binary-search.ts'
import { shareLimits } from '../../coordination/share/limits.ts'
import type { OfferedBatch } from '../../coordination/share/partition/acquisition.ts'
import {
  baseOffset,
  batchSizeBytes,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
} from '../../protocol/records/batch.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { AbortedTransaction, LogSlice } from '../../storage/log/read/read-outcome.ts'

export interface ChunkBatch extends OfferedBatch {
  readonly buffer: Buffer
  readonly position: number
  readonly sizeBytes: number
}

/** Call for each batch in order. A marker removes the transaction that it ends from `aborted`. */
function isDeliverable(buffer: Buffer, at: number, aborted: AbortedTransaction[]): boolean {
  const isMarker = isControl(buffer, at)
  if (aborted.length > 0 && isTransactional(buffer, at)) {
    const producer = producerId(buffer, at)
    const offset = lastOffset(buffer, at)
    const index = aborted.findIndex((one) => one.producerId === producer && one.firstOffset <= offset)
    if (index >= 0 && isMarker) aborted.splice(index, 1)
    if (index >= 0) return false
  }
  return !isMarker && recordCount(buffer, at) > 0
}

/** The batches of one read, shared by the responses that send them. */
export class Chunk {
  readonly batches: ChunkBatch[] = []
  /** The log has no other batches between these two offsets. */
  readonly fromOffset: number
  readonly nextOffset: number
  readonly readsCommitted: boolean
  readonly #slice: LogSlice
  #references = 1

  /** `aborted` is null under read_uncommitted. */
  constructor(fromOffset: number, slice: LogSlice, aborted: readonly AbortedTransaction[] | null) {
    this.fromOffset = Math.min(fromOffset, slice.baseOffset)
    this.nextOffset = slice.nextOffset
    this.readsCommitted = aborted !== null
    this.#slice = slice
    const open = [...(aborted ?? [])]
    for (const buffer of slice.buffers)
      for (let position = 0; position < buffer.length;) {
        const sizeBytes = batchSizeBytes(buffer, position)
        this.batches.push({
          baseOffset: baseOffset(buffer, position),
          lastOffset: lastOffset(buffer, position),
          isDeliverable: isDeliverable(buffer, position, open),
          buffer,
          position,
          sizeBytes,
        })
        position += sizeBytes
      }
  }

  /** The index of the first batch that ends at or after `offset`. */
  indexOf(offset: number): number {
    return binarySearch(
      this.batches.length,
      (index) => (this.batches[index] as ChunkBatch).lastOffset >= offset,
    )
  }

  retain(): this {
    this.#references++
    return this
  }

  release(): void {
    if (--this.#references === 0) this.#slice.release()
  }
}

/** Serves all share partitions of a broker, and has room for a fixed number of them. */
export class ReadAheadCache {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  /** Oldest first. */
  readonly #entries = new Map<object, { readonly chunk: Chunk; readonly storedMs: number }>()

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  get(owner: object): Chunk | undefined {
    return this.#entries.get(owner)?.chunk
  }

  /** Only an old entry gives way. With more busy partitions than entries, each would evict the next one's. */
  makeRoom(): boolean {
    if (this.#entries.size < shareLimits.readAheadPartitionsMax) return true
    const [oldest] = this.#entries
    if (oldest === undefined || this.#clock.monotonicMs() - oldest[1].storedMs < shareLimits.readAheadMsMin)
      return false
    this.delete(oldest[0])
    return true
  }

  /** `owner` must have no entry. */
  offer(owner: object, chunk: Chunk): void {
    if (this.makeRoom())
      this.#entries.set(owner, { chunk: chunk.retain(), storedMs: this.#clock.monotonicMs() })
  }

  delete(owner: object): void {
    this.get(owner)?.release()
    this.#entries.delete(owner)
  }
}
