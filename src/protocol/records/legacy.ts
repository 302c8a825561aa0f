/**
 * Reads message sets of magic 0 and 1, the format before Kafka 0.11 (KIP-31, KIP-32).
 *
 * A compressed message wraps another message set. Its inner offsets are absolute in magic 0. In magic 1 they
 * are relative, and the wrapper has the offset of the last inner message.
 */
import { crc32 } from 'node:zlib'
import { Reader } from '../codec/reader.ts'
import { describeFailure } from '../compression/codec-failure.ts'
import { codecOfCode, decompress } from '../compression/compression.ts'
import { WireFault } from '../wire-error.ts'
import { COMPRESSION_MASK, LOG_APPEND_TIME_BIT } from './batch.ts'

/** CRC, magic, attributes, two lengths. */
const MESSAGE_SIZE_BYTES_MIN = 14

export interface LegacyRecord {
  readonly offset: bigint
  /** Milliseconds; -1 in magic 0. */
  readonly timestamp: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
}

export interface LegacyMessage {
  readonly offset: bigint
  /** The number of bytes after this field. */
  readonly messageSizeBytes: number
  readonly crc: number
  readonly isCrcValid: boolean
  readonly magic: 0 | 1
  readonly attributes: number
  readonly timestamp: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
}

/** Throws a `WireFault` if the message is malformed or incomplete. */
export function readLegacyMessage(reader: Reader): LegacyMessage {
  const offset = reader.int64()
  const messageSizeBytes = reader.int32()
  const start = reader.position
  if (messageSizeBytes < MESSAGE_SIZE_BYTES_MIN || messageSizeBytes > reader.remaining) {
    throw new WireFault('length', `invalid message size ${messageSizeBytes}`, start)
  }
  const crc = reader.uint32()
  const isCrcValid = crc32(reader.buffer.subarray(start + 4, start + messageSizeBytes)) === crc
  const magic = reader.int8()
  if (magic !== 0 && magic !== 1) throw new WireFault('magic', `unsupported message magic ${magic}`, start)
  const attributes = reader.int8()
  const timestamp = magic === 1 ? reader.int64() : -1n
  const key = nullableBytes(reader)
  const value = nullableBytes(reader)
  if (reader.position !== start + messageSizeBytes) {
    throw new WireFault('length', 'a message does not match its declared size', reader.position)
  }
  return { offset, messageSizeBytes, crc, isCrcValid, magic, attributes, timestamp, key, value }
}

function nullableBytes(reader: Reader): Buffer | null {
  const length = reader.length32()
  return length < 0 ? null : reader.slice(length)
}

/** Returns the message itself, or its inner messages decompressed to at most `sizeBytesMax` bytes. */
export function legacyRecords(message: LegacyMessage, sizeBytesMax: number): LegacyRecord[] {
  const codec = codecOfCode(message.attributes & COMPRESSION_MASK)
  if (codec === 'none') return [message]
  if (codec === null || codec === 'zstd')
    throw new WireFault('compression', 'unknown compression codec in a message', 0)
  if (message.value === null) throw new WireFault('compression', 'a compressed message has no value', 0)
  const decompressed = decompress(codec, message.value, sizeBytesMax, message.magic === 0)
  if (!decompressed.ok)
    throw new WireFault('compression', `${codec}: ${describeFailure(decompressed.error, sizeBytesMax)}`, 0)
  const inner: LegacyMessage[] = []
  const reader = new Reader(decompressed.bytes)
  while (reader.remaining > 0) inner.push(readInner(reader, message))
  const last = inner.at(-1)
  if (last === undefined) throw new WireFault('records', 'a compressed message has no inner messages', 0)
  const base = message.magic === 1 ? message.offset - last.offset : 0n
  const hasLogAppendTime = message.magic === 1 && (message.attributes & LOG_APPEND_TIME_BIT) !== 0
  return inner.map(({ offset, timestamp, key, value }) => ({
    offset: base + offset,
    timestamp: hasLogAppendTime ? message.timestamp : timestamp,
    key,
    value,
  }))
}

function readInner(reader: Reader, wrapper: LegacyMessage): LegacyMessage {
  const message = readLegacyMessage(reader)
  if (!message.isCrcValid)
    throw new WireFault('crc', 'checksum mismatch in an inner message', reader.position)
  if (message.magic !== wrapper.magic || (message.attributes & COMPRESSION_MASK) !== 0) {
    throw new WireFault('records', 'an inner message is compressed or has a different magic', reader.position)
  }
  return message
}
