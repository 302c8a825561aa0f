/** Reads the record batches of a restore point in order, with read-ahead in bounded memory. */
import { reportedElsewhere } from '../../common/errors.ts'
import { BATCH_HEADER_BYTES, batchSizeBytes, isCrcValid, lastOffset } from '../../protocol/records/batch.ts'
import { UnreadableObject } from '../object-store/blocks.ts'
import { keyOfExtent, type StoredExtent } from './backup-store.ts'

const READS_AHEAD_MAX = 16
const BYTES_AHEAD_MAX = 32 * 1024 * 1024

export class ExtentReader<Extent extends { readonly sizeBytes: number }, Content> {
  readonly #extents: readonly Extent[]
  readonly #read: (extent: Extent) => Promise<Content>
  readonly #ahead: { readonly extent: Extent; readonly content: Promise<Content> }[] = []
  #requestedCount = 0
  #bytesAhead = 0

  /** The caller will read `extents` in this order. They may belong to several partitions. */
  constructor(extents: readonly Extent[], read: (extent: Extent) => Promise<Content>) {
    this.#extents = extents
    this.#read = read
  }

  next(): Promise<Content> {
    while (this.#ahead.length < READS_AHEAD_MAX && this.#bytesAhead < BYTES_AHEAD_MAX) {
      const extent = this.#extents[this.#requestedCount]
      if (extent === undefined) break
      const content = this.#read(extent)
      void reportedElsewhere(content)
      this.#ahead.push({ extent, content })
      this.#requestedCount++
      this.#bytesAhead += extent.sizeBytes
    }

    const first = this.#ahead.shift()
    if (first === undefined) throw new Error('All extents have been read')
    this.#bytesAhead -= first.extent.sizeBytes
    return first.content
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
