/**
 * Decodes and encodes the complete header of a record batch (magic 2), without loss of precision.
 *
 * It serves tools, tests and the client. The broker's hot path reads single fields in place with `batch.ts`.
 */
import type { WireError } from '../wire-error.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_OVERHEAD_BYTES,
  batchSizeBytes,
  isCrcValid,
  MAGIC,
  magicOf,
  refreshCrc,
} from './batch.ts'
import { RECORD_SIZE_BYTES_MIN } from './record.ts'

export interface BatchHeader {
  readonly baseOffset: bigint
  /** The number of bytes after this field. */
  readonly batchLength: number
  readonly partitionLeaderEpoch: number
  readonly magic: number
  readonly crc: number
  readonly attributes: number
  readonly lastOffsetDelta: number
  /** In milliseconds. Holds the delete horizon if that attribute is set. */
  readonly baseTimestamp: bigint
  readonly maxTimestamp: bigint
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly recordCount: number
}

/** The length, magic and checksum are derived. */
export type BatchHeaderInput = Omit<BatchHeader, 'batchLength' | 'magic' | 'crc'>

/** The caller must have checked that 61 bytes are available at `position`. */
export function readBatchHeader(buffer: Buffer, position: number): BatchHeader {
  return {
    baseOffset: buffer.readBigInt64BE(position),
    batchLength: buffer.readInt32BE(position + 8),
    partitionLeaderEpoch: buffer.readInt32BE(position + 12),
    magic: buffer.readInt8(position + 16),
    crc: buffer.readUInt32BE(position + 17),
    attributes: buffer.readInt16BE(position + 21),
    lastOffsetDelta: buffer.readInt32BE(position + 23),
    baseTimestamp: buffer.readBigInt64BE(position + 27),
    maxTimestamp: buffer.readBigInt64BE(position + 35),
    producerId: buffer.readBigInt64BE(position + 43),
    producerEpoch: buffer.readInt16BE(position + 51),
    baseSequence: buffer.readInt32BE(position + 53),
    recordCount: buffer.readInt32BE(position + 57),
  }
}

/** The payload must already be compressed with the codec in the attributes. */
export function assembleBatch(header: BatchHeaderInput, payload: Buffer): Buffer {
  const batch = Buffer.allocUnsafe(BATCH_HEADER_BYTES + payload.length)
  batch.writeBigInt64BE(header.baseOffset, 0)
  batch.writeInt32BE(batch.length - BATCH_OVERHEAD_BYTES, 8)
  batch.writeInt32BE(header.partitionLeaderEpoch, 12)
  batch.writeInt8(MAGIC, 16)
  batch.writeInt16BE(header.attributes, 21)
  batch.writeInt32BE(header.lastOffsetDelta, 23)
  batch.writeBigInt64BE(header.baseTimestamp, 27)
  batch.writeBigInt64BE(header.maxTimestamp, 35)
  batch.writeBigInt64BE(header.producerId, 43)
  batch.writeInt16BE(header.producerEpoch, 51)
  batch.writeInt32BE(header.baseSequence, 53)
  batch.writeInt32BE(header.recordCount, 57)
  payload.copy(batch, BATCH_HEADER_BYTES)
  refreshCrc(batch, 0)
  return batch
}

/**
 * Returns an error unless `buffer[position, end)` starts with a complete, valid batch of magic 2. It checks
 * that the record count is plausible, but does not parse the records.
 */
export function validateBatch(buffer: Buffer, position: number, end: number): WireError | null {
  const left = end - position
  const invalid = (reason: WireError['reason'], message: string): WireError => ({ reason, message, position })
  if (left < BATCH_OVERHEAD_BYTES) return invalid('truncated', `${left} bytes are too few for a record batch`)
  const sizeBytes = batchSizeBytes(buffer, position)
  if (sizeBytes < BATCH_HEADER_BYTES) return invalid('length', `invalid record batch size ${sizeBytes}`)
  if (sizeBytes > left)
    return invalid('truncated', `record batch of ${sizeBytes} bytes is truncated after ${left}`)
  const magic = magicOf(buffer, position)
  if (magic !== MAGIC) return invalid('magic', `unsupported record batch magic ${magic}`)
  if (!isCrcValid(buffer, position)) return invalid('crc', 'checksum mismatch in the record batch')
  const header = readBatchHeader(buffer, position)
  if (header.lastOffsetDelta < 0)
    return invalid('records', `invalid last offset delta ${header.lastOffsetDelta}`)
  const isCompressed = (header.attributes & 0x07) !== 0
  const room = isCompressed ? Number.POSITIVE_INFINITY : sizeBytes - BATCH_HEADER_BYTES
  if (header.recordCount < 0 || header.recordCount * RECORD_SIZE_BYTES_MIN > room) {
    return invalid('records', `${header.recordCount} records in ${sizeBytes} bytes`)
  }
  return null
}

/**
 * The sequence number of the record at `offsetDelta`, or -1 without a producer. It wraps to 0 after 2^31 - 1.
 */
export function sequenceAt(baseSequence: number, offsetDelta: number): number {
  if (baseSequence < 0) return -1
  return (baseSequence + offsetDelta) % 2 ** 31
}
