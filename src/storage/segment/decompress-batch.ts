/** Turns a stored batch into an uncompressed one, with bounded memory and without blocking the event loop. */
import { toError } from '../../common/errors.ts'
import { CodecError } from '../../protocol/compression/codec-failure.ts'
import { BATCH_HEADER_BYTES, isCrcValid } from '../../protocol/records/batch.ts'
import { limits } from '../../runtime/limits.ts'
import { decompressInline, decompressTransient, withPayload } from './batch-records.ts'
import type { PayloadStreams } from './payload-streams.ts'

/**
 * Returns the uncompressed batch if it has at most `sizeBytesMax` bytes, and otherwise its size. Measuring holds no memory, and stops
 * once it has passed `measuredBytesMax`. Returns an error if the batch is corrupt, or this process lacks its codec.
 */
export async function decompressBatch(
  streams: PayloadStreams,
  batch: Buffer,
  sizeBytesMax: number,
  measuredBytesMax: number,
): Promise<Buffer | number | Error> {
  await streams.yieldIfBusy()
  // The new checksum would hide the corruption.
  if (!isCrcValid(batch, 0)) return new Error('Its checksum is wrong')

  try {
    const payload = decompressInline(batch, limits.inlinePayloadBytes, decompressTransient)
    if (typeof payload !== 'string') {
      const sizeBytes = BATCH_HEADER_BYTES + payload.length
      return sizeBytes > sizeBytesMax ? sizeBytes : withPayload(batch, 'none', payload)
    }

    const chunks: Buffer[] = []
    let sizeBytes = BATCH_HEADER_BYTES
    const failure = await streams.forEachChunk(batch, (chunk) => {
      sizeBytes += chunk.length
      if (sizeBytes <= sizeBytesMax) chunks.push(chunk)
      else if (sizeBytes > measuredBytesMax) throw new CodecError('too-large')
    })
    if (failure === 'corrupt') return new Error('Its records cannot be decompressed')
    if (sizeBytes > sizeBytesMax) return sizeBytes
    // A codec that cannot stream refuses a batch before it has produced a chunk.
    return failure === null ? withPayload(batch, 'none', chunks) : Number.POSITIVE_INFINITY
  } catch (error) {
    return toError(error)
  }
}
