/** Scans the local metadata log at startup, in chunks of whole batches. */
import { limits } from '../../../runtime/limits.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import type { LogSlice } from '../../../storage/log/read/read-outcome.ts'

export interface MetadataLogChunk {
  readonly batches: Buffer
  /** One past its last offset. */
  readonly nextOffset: number
}

/** Yields everything below `endOffset`. Throws if the log cannot be read. */
export async function* metadataLogChunks(
  log: PartitionLog,
  endOffset: number,
): AsyncGenerator<MetadataLogChunk> {
  for (let offset = log.logStartOffset; offset < endOffset;) {
    const slice = await read(log, offset, endOffset)
    if (slice.sizeBytes === 0)
      throw new Error(`The metadata log ends at offset ${offset}, expected ${endOffset}`)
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
      else reject(new Error(`Cannot read the metadata log at offset ${offset}: ${outcome.message}`))
    })
  })
}
