/** Reads the batches of a metadata log that is not open, including those after a corrupt one. */
import {
  BATCH_HEADER_BYTES,
  BATCH_OVERHEAD_BYTES,
  BatchField,
  baseOffset,
  batchSizeBytes,
  isCrcValid,
  lastOffset,
  MAGIC,
  magicOf,
  setBaseOffset,
} from '../../../protocol/records/batch.ts'
import { type Disk, type DiskFile, joinPath } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import {
  correctBitAfterCrc,
  differInOneBit,
  sizesOneBitAway,
} from '../../../storage/checksums/bit-correction.ts'
import { parseSegmentFileName } from '../../../storage/segment/segment-names.ts'

export interface StoredBatch {
  readonly path: string
  readonly position: number
  /** Passes its checksum. */
  readonly bytes: Buffer
  /** The file has one bit that differs from `bytes`. */
  readonly isCorrected: boolean
}

class BatchFile {
  readonly sizeBytes: number
  readonly #file: DiskFile
  #window = Buffer.alloc(0)
  #windowStart = 0

  constructor(file: DiskFile) {
    this.#file = file
    this.sizeBytes = file.sizeBytes()
  }

  /** Returns null if no batch of that size fits there. */
  read(position: number, sizeBytes: number): Buffer | null {
    const leftBytes = this.sizeBytes - position
    if (sizeBytes < BATCH_HEADER_BYTES || sizeBytes > leftBytes) return null
    if (position < this.#windowStart || position + sizeBytes > this.#windowStart + this.#window.length) {
      this.#window = Buffer.alloc(Math.min(leftBytes, Math.max(sizeBytes, limits.readChunkBytes)))
      this.#windowStart = position
      this.#file.readSync(this.#window, 0, this.#window.length, position)
    }
    const start = position - this.#windowStart
    return this.#window.subarray(start, start + sizeBytes)
  }

  header(position: number): Buffer | null {
    return this.read(position, BATCH_HEADER_BYTES)
  }

  validBatch(position: number): Buffer | null {
    const header = this.header(position)
    if (header === null || magicOf(header, 0) !== MAGIC) return null
    const batch = this.read(position, batchSizeBytes(header, 0))
    return batch !== null && isCrcValid(batch, 0) ? batch : null
  }

  /** The position of the next valid batch, or the size of the file. */
  findBatch(fromPosition: number, offsetMin: number): number {
    for (let position = fromPosition; ; position++) {
      const header = this.header(position)
      if (header === null) return this.sizeBytes
      // A record takes at least one byte. This bound spares most positions the checksum.
      const skipped = baseOffset(header, 0) - offsetMin
      if (skipped >= 0 && skipped <= position && this.validBatch(position) !== null) return position
    }
  }
}

/** The valid batch at `offset` that differs from the file in one bit, or null. */
function correctedBatch(file: BatchFile, position: number, offset: number): Buffer | null {
  const header = file.header(position)
  if (header === null) return null
  if (baseOffset(header, 0) !== offset) return withCorrectedOffset(file, position, offset)

  // Try the length first. A wrong one covers arbitrary bytes, which could pass for a batch with a flipped bit.
  for (const sizeBytes of sizesOneBitAway(header)) {
    const stored = file.read(position, sizeBytes)
    if (stored === null) continue
    const batch = Buffer.from(stored)
    batch.writeInt32BE(sizeBytes - BATCH_OVERHEAD_BYTES, BatchField.LENGTH)
    if (isCrcValid(batch, 0)) return batch
  }

  const stored = file.read(position, batchSizeBytes(header, 0))
  if (stored === null) return null
  const batch = Buffer.from(stored)
  if (magicOf(batch, 0) === MAGIC) return correctBitAfterCrc(batch.subarray(BatchField.CRC)) ? batch : null
  if (!differInOneBit(batch.readUInt8(BatchField.MAGIC_BYTE), MAGIC)) return null
  batch.writeUInt8(MAGIC, BatchField.MAGIC_BYTE)
  return isCrcValid(batch, 0) ? batch : null
}

/** The checksum does not cover the base offset, but the metadata log has no gaps. */
function withCorrectedOffset(file: BatchFile, position: number, offset: number): Buffer | null {
  const stored = file.validBatch(position)
  if (stored === null) return null
  const difference = stored.readBigUInt64BE(0) ^ BigInt(offset)
  if ((difference & (difference - 1n)) !== 0n) return null
  const batch = Buffer.from(stored)
  setBaseOffset(batch, 0, offset)

  // A misdirected write also leaves valid batches with other offsets.
  const end = position + batch.length
  const next = file.header(end)
  const fits = next === null ? end === file.sizeBytes : baseOffset(next, 0) === lastOffset(batch, 0) + 1
  return fits ? batch : null
}

/** The batches of a segment or snapshot, without those that cannot be corrected. Throws `DiskError`. */
export function* batchesOfFile(disk: Disk, path: string, firstOffset: number): Generator<StoredBatch> {
  const opened = disk.open(path, 'read')
  try {
    const file = new BatchFile(opened)
    let offset = firstOffset
    for (let position = 0; position < file.sizeBytes;) {
      const valid = file.validBatch(position)
      const bytes =
        valid !== null && baseOffset(valid, 0) === offset ? valid : correctedBatch(file, position, offset)
      if (bytes === null) {
        position = file.findBatch(position + 1, offset)
        const header = file.header(position)
        if (header !== null) offset = baseOffset(header, 0)
        continue
      }
      yield { path, position, bytes, isCorrected: bytes !== valid }
      position += bytes.length
      offset = lastOffset(bytes, 0) + 1
    }
  } finally {
    opened.close()
  }
}

/** Like `batchesOfFile`, for all segments in `dir`. */
export function* batchesOfLog(disk: Disk, dir: string): Generator<StoredBatch> {
  const names = disk.list(dir).map(({ name }) => name)
  for (const name of names.sort()) {
    const file = parseSegmentFileName(name)
    if (file?.role === 'log' && file.stage === 'live')
      yield* batchesOfFile(disk, joinPath(dir, name), file.offset)
  }
}
