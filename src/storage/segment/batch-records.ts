/** Synchronous access to the records of a small batch. `PayloadStreams` handles batches of any size. */

import type { CompressionFailure } from '../../protocol/compression/codec-failure.ts'
import {
  type CompressionCodec,
  codecOfCode,
  codeOfCodec,
  type Decompressed,
  decompress,
  decompressInto,
} from '../../protocol/compression/compression.ts'
import { splitZstdFrames } from '../../protocol/compression/zstd-frames.ts'
import {
  attributes,
  BATCH_HEADER_BYTES,
  BATCH_OVERHEAD_BYTES,
  BatchField,
  batchSizeBytes,
  COMPRESSION_MASK,
  compressionCode,
  refreshCrc,
} from '../../protocol/records/batch.ts'
import { RecordScanner, type RecordVisitor } from '../../protocol/records/record-scanner.ts'
import { limits } from '../../runtime/limits.ts'

/** Decompression that hits its size limit is wasted, so it starts only if the payload would fit at this ratio. */
const EXPECTED_COMPRESSION_RATIO = 4

/** Shared by all inline scans. A buffer per batch would cause a full V8 collection every few hundred batches. */
let scratch: Buffer | null = null

export type RecordScanResult =
  | { readonly ok: true; readonly payloadBytes: number }
  | { readonly ok: false; readonly failure: CompressionFailure | 'malformed'; readonly reason: string }

/** The bytes of the batch at `position`. */
export function wholeBatch(buffer: Buffer, position: number): Buffer {
  return buffer.subarray(position, position + batchSizeBytes(buffer, position))
}

/** Null for an unknown codec. */
export function codecOf(batch: Buffer): CompressionCodec | null {
  // A batch that compaction emptied has no payload, whatever its attributes say.
  return batch.length === BATCH_HEADER_BYTES ? 'none' : codecOfCode(compressionCode(batch, 0))
}

/** The decompressed payload of the batch at `position`, for logs that only brokers write. */
export function payloadOf(buffer: Buffer, position: number): Decompressed {
  const batch = wholeBatch(buffer, position)
  const codec = codecOf(batch)
  if (codec === null) return { ok: false, error: 'corrupt' }
  return decompress(codec, batch.subarray(BATCH_HEADER_BYTES), limits.decompressedBatchBytesMax)
}

/** Decompresses the payload, unless it is or may well be larger than `sizeBytesMax`. */
export function decompressInline(
  batch: Buffer,
  sizeBytesMax: number,
  decode = decompress,
): Buffer | CompressionFailure {
  const codec = codecOf(batch)
  if (codec === null) return 'corrupt'
  const payload = batch.subarray(BATCH_HEADER_BYTES)
  if (codec !== 'none' && payload.length * EXPECTED_COMPRESSION_RATIO > sizeBytesMax) return 'too-large'
  if (codec === 'zstd') {
    // Each frame needs a new decoder, and one that stops at the limit has worked in vain.
    const frames = splitZstdFrames(payload) ?? []
    if (frames.length > 1 || (frames[0]?.contentBytesMax ?? 0) > sizeBytesMax) return 'too-large'
  }
  const result = decode(codec, payload, sizeBytesMax)
  return result.ok ? result.bytes : result.error
}

/** Like `decompress`, but the result is valid only until the next call. */
export function decompressTransient(
  codec: CompressionCodec,
  payload: Buffer,
  sizeBytesMax: number,
): Decompressed {
  if (codec === 'none' || sizeBytesMax > limits.inlinePayloadBytes)
    return decompress(codec, payload, sizeBytesMax)
  scratch ??= Buffer.allocUnsafeSlow(limits.inlinePayloadBytes)
  return decompressInto(codec, payload, scratch.subarray(0, sizeBytesMax))
}

/**
 * Visits the records of a batch. Returns null, without having visited any, if the batch is too large. The visitor
 * must not keep the key bytes that it receives.
 */
export function scanInline(
  batch: Buffer,
  visitor: RecordVisitor,
  sizeBytesMax: number,
): RecordScanResult | null {
  const payload = decompressInline(batch, sizeBytesMax, decompressTransient)
  if (payload === 'too-large') return null
  if (payload === 'corrupt') return scanFailure(payload)
  const scanner = new RecordScanner(batch, visitor)
  scanner.push(payload)
  return scanResult(scanner)
}

/** The result of a scanner that has received its last chunk. */
export function scanResult(scanner: RecordScanner): RecordScanResult {
  const reason = scanner.finish()
  return reason === null
    ? { ok: true, payloadBytes: scanner.scannedBytes }
    : { ok: false, failure: 'malformed', reason }
}

/** The result of a scan whose decompression failed. */
export function scanFailure(failure: CompressionFailure): RecordScanResult {
  const reason =
    failure === 'too-large'
      ? `The batch may decompress to more than ${limits.bufferedPayloadBytesMax} bytes, the limit for its codec on this broker.`
      : 'The records of the batch cannot be decompressed.'
  return { ok: false, failure, reason }
}

/** A new batch with the header of `batch` and a payload that is compressed with `codec`. */
export function withPayload(batch: Buffer, codec: CompressionCodec, payload: Buffer | Buffer[]): Buffer {
  const result = Buffer.concat([batch.subarray(0, BATCH_HEADER_BYTES)].concat(payload))
  result.writeInt16BE((attributes(batch, 0) & ~COMPRESSION_MASK) | codeOfCodec(codec), BatchField.ATTRIBUTES)
  result.writeInt32BE(result.length - BATCH_OVERHEAD_BYTES, BatchField.LENGTH)
  refreshCrc(result, 0)
  return result
}
