/**
 * Decides whether a replay would overwrite valid batches that are not its own. That can happen if the journal has lost a
 * release, or an operator has replaced the segment. Corruption elsewhere in the segment is no conflict.
 */
import { BATCH_HEADER_BYTES, BatchField, baseOffset } from '../../protocol/records/batch.ts'
import { limits } from '../../runtime/limits.ts'
import { parentOf } from '../atomic-file.ts'
import { isBatchAt } from '../log/read/batch-selection.ts'
import type { BatchInfo } from '../segment/batch-info.ts'
import type { BufferPool } from '../segment/buffer-pool.ts'
import { RELATIVE_OFFSET_MAX } from '../segment/offset-index.ts'
import type { PooledFile } from '../segment/open-files.ts'
import { scanSegment } from '../segment/segment-scan.ts'
import type { JournaledWrite } from './journal-format.ts'

/** Whether the file has the write, or parts of it between zeros. That is how lost pages read on most file systems. */
export function isSameOrLost(file: PooledFile, { position, bytes }: JournaledWrite): boolean {
  const found = Buffer.alloc(bytes.length)
  file.use().readSync(found, 0, found.length, position)
  return found.equals(bytes) || found.every((byte, at) => byte === 0 || byte === bytes[at])
}

/** A batch starts at `fromPosition`, which is not above the write. Throws `DiskError`. */
export function overlapsOtherBatches(
  file: PooledFile,
  buffers: BufferPool,
  write: JournaledWrite,
  fromPosition: number,
): boolean {
  const { position, bytes } = write
  let isOther = false
  const visit = (batch: BatchInfo, chunk: Buffer, at: number): boolean => {
    if (batch.position >= position + bytes.length) return false
    isOther =
      batch.position + batch.sizeBytes > position &&
      !isInWrite(chunk.subarray(at, at + batch.sizeBytes), batch.position, write)
    return !isOther
  }
  const offsetMin = Number.parseInt(file.path.slice(parentOf(file.path).length + 1), 10)
  const scan = { endPosition: file.use().sizeBytes(), offsetMin, visit }
  for (let startPosition = fromPosition; ; ) {
    const { endPosition } = scanSegment(file, buffers, { ...scan, startPosition })
    if (isOther || endPosition >= position) return isOther
    startPosition = findHeader(file, Math.max(endPosition, startPosition + 1), position, offsetMin)
  }
}

/** Ignores the base offset and the leader epoch, because a flipped bit there leaves a batch valid. */
function isInWrite(batch: Buffer, batchPosition: number, { position, bytes }: JournaledWrite): boolean {
  const start = batchPosition - position
  return (
    start >= 0 &&
    batch.subarray(BatchField.CRC).equals(bytes.subarray(start + BatchField.CRC, start + batch.length))
  )
}

/** The position of the first plausible batch header in [from, limit), or `limit`. */
function findHeader(file: PooledFile, from: number, limit: number, offsetMin: number): number {
  const stepBytes = Math.min(limits.readChunkBytes, limit - from)
  const chunk = Buffer.alloc(stepBytes + BATCH_HEADER_BYTES)
  for (let position = from; position < limit; position += stepBytes) {
    file.use().readSync(chunk, 0, chunk.length, position)
    for (let at = 0; at < Math.min(stepBytes, limit - position); at++) {
      const relativeOffset = isBatchAt(chunk, at) ? baseOffset(chunk, at) - offsetMin : -1
      if (relativeOffset >= 0 && relativeOffset <= RELATIVE_OFFSET_MAX) return position + at
    }
  }
  return limit
}
