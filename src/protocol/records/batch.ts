/**
 * Reads and patches the header of a record batch (magic 2, KIP-98) in place, without decoding its records.
 *
 * Every function takes a buffer and the position of the batch. The caller must have checked that the 61
 * header bytes are there. The checksum starts at the attributes, so the base offset and leader epoch can
 * change without recomputing it.
 */
import { crc32c } from './crc32c.ts'

export const NO_TIMESTAMP = -1
/** The base offset and the length field, which the batch length excludes. */
export const BATCH_OVERHEAD_BYTES = 12
export const BATCH_HEADER_BYTES = 61
export const MAGIC = 2

const LENGTH = 8
const LEADER_EPOCH = 12
const MAGIC_BYTE = 16
const CRC = 17
const ATTRIBUTES = 21
const LAST_OFFSET_DELTA = 23
const BASE_TIMESTAMP = 27
const MAX_TIMESTAMP = 35
const PRODUCER_ID = 43
const PRODUCER_EPOCH = 51
const BASE_SEQUENCE = 53
const RECORD_COUNT = 57

/** The positions of the header fields that the log rewrites. */
export const BatchField = {
  LENGTH,
  MAGIC_BYTE,
  CRC,
  ATTRIBUTES,
  LAST_OFFSET_DELTA,
  BASE_TIMESTAMP,
  MAX_TIMESTAMP,
  PRODUCER_ID,
  BASE_SEQUENCE,
  RECORD_COUNT,
} as const

/** The bits of a batch's attributes. */
export const COMPRESSION_MASK = 0x07
export const LOG_APPEND_TIME_BIT = 0x08
export const TRANSACTIONAL_BIT = 0x10
export const CONTROL_BIT = 0x20
export const DELETE_HORIZON_BIT = 0x40

/** Exact up to 2^53, which the log asserts for offsets. */
function readInt64(buffer: Buffer, at: number): number {
  return buffer.readInt32BE(at) * 2 ** 32 + buffer.readUInt32BE(at + 4)
}

export function writeInt64(buffer: Buffer, value: number, at: number): void {
  const high = Math.floor(value / 2 ** 32)
  buffer.writeInt32BE(high, at)
  buffer.writeUInt32BE(value - high * 2 ** 32, at + 4)
}

/** Includes the base offset and the length field. */
export function batchSizeBytes(buffer: Buffer, position: number): number {
  return BATCH_OVERHEAD_BYTES + buffer.readInt32BE(position + LENGTH)
}

export function magicOf(buffer: Buffer, position: number): number {
  return buffer.readInt8(position + MAGIC_BYTE)
}

export function baseOffset(buffer: Buffer, position: number): number {
  return readInt64(buffer, position)
}

export function setBaseOffset(buffer: Buffer, position: number, offset: number): void {
  writeInt64(buffer, offset, position)
}

export function leaderEpoch(buffer: Buffer, position: number): number {
  return buffer.readInt32BE(position + LEADER_EPOCH)
}

export function setLeaderEpoch(buffer: Buffer, position: number, epoch: number): void {
  buffer.writeInt32BE(epoch, position + LEADER_EPOCH)
}

export function storedCrc(buffer: Buffer, position: number): number {
  return buffer.readUInt32BE(position + CRC)
}

export function computedCrc(buffer: Buffer, position: number): number {
  return crc32c(buffer, position + ATTRIBUTES, position + batchSizeBytes(buffer, position))
}

export function isCrcValid(buffer: Buffer, position: number): boolean {
  return storedCrc(buffer, position) === computedCrc(buffer, position)
}

/** Call after changing any field from the attributes on. */
export function refreshCrc(buffer: Buffer, position: number): void {
  buffer.writeUInt32BE(computedCrc(buffer, position), position + CRC)
}

export function attributes(buffer: Buffer, position: number): number {
  return buffer.readInt16BE(position + ATTRIBUTES)
}

/** 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd. */
export function compressionCode(buffer: Buffer, position: number): number {
  return attributes(buffer, position) & COMPRESSION_MASK
}

export function hasLogAppendTime(buffer: Buffer, position: number): boolean {
  return (attributes(buffer, position) & LOG_APPEND_TIME_BIT) !== 0
}

export function isTransactional(buffer: Buffer, position: number): boolean {
  return (attributes(buffer, position) & TRANSACTIONAL_BIT) !== 0
}

export function isControl(buffer: Buffer, position: number): boolean {
  return (attributes(buffer, position) & CONTROL_BIT) !== 0
}

/** If true, the base timestamp is the time from which tombstones may be removed (KIP-534). */
export function hasDeleteHorizon(buffer: Buffer, position: number): boolean {
  return (attributes(buffer, position) & DELETE_HORIZON_BIT) !== 0
}

export function lastOffsetDelta(buffer: Buffer, position: number): number {
  return buffer.readInt32BE(position + LAST_OFFSET_DELTA)
}

export function lastOffset(buffer: Buffer, position: number): number {
  return baseOffset(buffer, position) + lastOffsetDelta(buffer, position)
}

export function baseTimestamp(buffer: Buffer, position: number): number {
  return readInt64(buffer, position + BASE_TIMESTAMP)
}

export function maxTimestamp(buffer: Buffer, position: number): number {
  return readInt64(buffer, position + MAX_TIMESTAMP)
}

/** Sets the timestamp type to LogAppendTime and the max timestamp, and recomputes the checksum. */
export function setLogAppendTime(buffer: Buffer, position: number, timestampMs: number): void {
  buffer.writeInt16BE(attributes(buffer, position) | LOG_APPEND_TIME_BIT, position + ATTRIBUTES)
  writeInt64(buffer, timestampMs, position + MAX_TIMESTAMP)
  refreshCrc(buffer, position)
}

/** A copy of valid batches that a leader accepts again after an append has patched them. Validation restores the max timestamp. */
export function withoutLeaderFields(records: Buffer): Buffer {
  const copy = Buffer.from(records)
  for (let position = 0; position < copy.length; position += batchSizeBytes(copy, position)) {
    setBaseOffset(copy, position, 0)
    if (!hasLogAppendTime(copy, position)) continue
    copy.writeInt16BE(attributes(copy, position) & ~LOG_APPEND_TIME_BIT, position + ATTRIBUTES)
    refreshCrc(copy, position)
  }
  return copy
}

/** Cheaper than comparing `producerId`, which allocates a bigint. */
export function hasProducerId(buffer: Buffer, position: number): boolean {
  return buffer.readInt32BE(position + PRODUCER_ID) >= 0
}

/** -1n when there is none. */
export function producerId(buffer: Buffer, position: number): bigint {
  return buffer.readBigInt64BE(position + PRODUCER_ID)
}

export function producerEpoch(buffer: Buffer, position: number): number {
  return buffer.readInt16BE(position + PRODUCER_EPOCH)
}

export function baseSequence(buffer: Buffer, position: number): number {
  return buffer.readInt32BE(position + BASE_SEQUENCE)
}

export function recordCount(buffer: Buffer, position: number): number {
  return buffer.readInt32BE(position + RECORD_COUNT)
}
