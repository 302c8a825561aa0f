/**
 * The metadata log as it lies on this node's disk, from its beginning, piece by piece: for a start, which looks through it.
 *
 * Hands out whole batches. Rejects with an error for people where the log cannot be read.
 */
import { limits } from '../../../runtime/limits.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import type { LogSlice } from '../../../storage/log/read-outcome.ts'

export interface MetadataLogPiece {
  readonly batches: Buffer
  /** One past its last offset. */
  readonly nextOffset: number
}

/** Everything below `endOffset`. */
export async function* metadataLogPieces(
  log: PartitionLog,
  endOffset: number,
): AsyncGenerator<MetadataLogPiece> {
  for (let offset = log.logStartOffset; offset < endOffset; ) {
    const slice = await read(log, offset, endOffset)
    if (slice.sizeBytes === 0) throw new Error(`the metadata log ends at ${offset} instead of ${endOffset}`)
    const batches = Buffer.concat(slice.buffers)
    slice.release()
    offset = slice.nextOffset
    yield { batches, nextOffset: offset }
  }
}

function read(log: PartitionLog, offset: number, endOffset: number): Promise<LogSlice> {
  return new Promise((resolve, reject) => {
    const options = {
      sizeBytesMax: limits.readChunkBytes,
      upperBoundOffset: endOffset,
      atLeastOneBatch: true,
      skipsEmptyBatches: false,
    }
    log.read(offset, options, (outcome) => {
      if (outcome.ok) resolve(outcome)
      else reject(new Error(`the metadata log cannot be read at offset ${offset}: ${outcome.message}`))
    })
  })
}
