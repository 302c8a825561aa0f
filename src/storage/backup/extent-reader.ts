/** Reads the record batches of a restore point in order, with read-ahead in bounded memory. */
import { reportedElsewhere } from '../../common/errors.ts'
import { BATCH_HEADER_BYTES, batchSizeBytes, isCrcValid, lastOffset } from '../../protocol/records/batch.ts'
import { UnreadableObject } from '../object-store/blocks.ts'
import { type BackupStore, keyOfExtent, type StoredExtent } from './backup-store.ts'

const READS_AHEAD_MAX = 16
const BYTES_AHEAD_MAX = 32 * 1024 * 1024

export class ExtentReader {
  readonly #store: BackupStore
  readonly #backupId: string
  readonly #extents: readonly StoredExtent[]
  readonly #ahead: { readonly extent: StoredExtent; readonly blocks: Promise<Buffer[]> }[] = []
  #requestedCount = 0
  #bytesAhead = 0

  /** The caller will read `extents` in this order. They may belong to several partitions. */
  constructor(store: BackupStore, backupId: string, extents: readonly StoredExtent[]) {
    this.#store = store
    this.#backupId = backupId
    this.#extents = extents
  }

  /** Returns the blocks of the next extent. Each holds whole batches. */
  next(): Promise<Buffer[]> {
    while (this.#ahead.length < READS_AHEAD_MAX && this.#bytesAhead < BYTES_AHEAD_MAX) {
      const extent = this.#extents[this.#requestedCount]
      if (extent === undefined) break
      const blocks = this.#store.readExtent(this.#backupId, extent)
      void reportedElsewhere(blocks)
      this.#ahead.push({ extent, blocks })
      this.#requestedCount++
      this.#bytesAhead += extent.sizeBytes
    }

    const first = this.#ahead.shift()
    if (first === undefined) throw new Error('All extents have been read')
    this.#bytesAhead -= first.extent.sizeBytes
    return first.blocks
  }
}

export function* batchesIn(block: Buffer): Generator<Buffer> {
  for (let at = 0; at < block.length; at += batchSizeBytes(block, at))
    yield block.subarray(at, at + batchSizeBytes(block, at))
}

/** Checks what the blocks' checksums cannot: that the batches were valid when they were uploaded. */
export function checkBatches(backupId: string, extent: StoredExtent, blocks: readonly Buffer[]): void {
  let nextOffset = extent.baseOffset
  for (const block of blocks) {
    for (const batch of batchesIn(block)) {
      const isWhole = batch.length >= BATCH_HEADER_BYTES && batch.length === batchSizeBytes(batch, 0)
      const endOffset = isWhole && isCrcValid(batch, 0) ? lastOffset(batch, 0) + 1 : -1
      if (endOffset <= nextOffset || endOffset > extent.endOffset)
        throw new UnreadableObject(
          keyOfExtent(backupId, extent),
          `has an invalid record batch at offset ${nextOffset}`,
        )
      nextOffset = endOffset
    }
  }
}
