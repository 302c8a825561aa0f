/**
 * The sparse index from timestamp to offset (`.timeindex`).
 *
 * In Kafka's format, an entry has the max timestamp so far (int64) and the relative last offset of the batch
 * that set it (int32). The last entry of a sealed segment holds the segment's max timestamp.
 */
import { IndexFile } from './index-file.ts'
import type { PooledFile } from './open-files.ts'

const ENTRY_BYTES = 12
const HIGH_WORD_LIMIT = 2 ** 31
const INT64_LIMIT = 2n ** 63n

export interface TimestampOffset {
  readonly timestampMs: number
  readonly offset: number
}

/** Reads an int64 timestamp, clamped to the safe integer range. */
export function readTimestamp(bytes: Buffer, start: number): number {
  const value = bytes.readInt32BE(start) * 2 ** 32 + bytes.readUInt32BE(start + 4)
  return Math.min(Number.MAX_SAFE_INTEGER, Math.max(Number.MIN_SAFE_INTEGER, value))
}

/** Clamps to the int64 range. As a number, the largest int64 rounds up to 2^63, which is out of range. */
export function writeTimestamp(bytes: Buffer, value: number, start: number): void {
  const high = Math.floor(value / 2 ** 32)
  if (high < -HIGH_WORD_LIMIT || high >= HIGH_WORD_LIMIT) {
    bytes.writeBigInt64BE(value < 0 ? -INT64_LIMIT : INT64_LIMIT - 1n, start)
    return
  }
  bytes.writeInt32BE(high, start)
  bytes.writeUInt32BE(value - high * 2 ** 32, start + 4)
}

export class TimeIndex {
  readonly entries: IndexFile
  readonly #baseOffset: number

  constructor(file: PooledFile, baseOffset: number, exists: boolean) {
    this.entries = new IndexFile(file, ENTRY_BYTES, exists)
    this.#baseOffset = baseOffset
  }

  /** As in Kafka, adds an entry only if its timestamp exceeds that of the last one. */
  appendIfLater(timestampMs: number, offset: number): void {
    const last = this.last
    if (last !== null && (timestampMs <= last.timestampMs || offset <= last.offset)) return
    const { target, start } = this.entries.extend()
    writeTimestamp(target, timestampMs, start)
    target.writeInt32BE(offset - this.#baseOffset, start + 8)
  }

  #at(index: number): TimestampOffset {
    const { bytes, start } = this.entries.entry(index)
    return {
      timestampMs: readTimestamp(bytes, start),
      offset: this.#baseOffset + bytes.readInt32BE(start + 8),
    }
  }

  get last(): TimestampOffset | null {
    const count = this.entries.count
    return count === 0 ? null : this.#at(count - 1)
  }

  /** The last entry with a timestamp below `timestampMs`, or null. */
  lastBefore(timestampMs: number): TimestampOffset | null {
    const index = this.entries.findLast((bytes, start) => readTimestamp(bytes, start) < timestampMs)
    return index < 0 ? null : this.#at(index)
  }

  /** Drops entries at or above `offset`. */
  truncateTo(offset: number): void {
    const relative = offset - this.#baseOffset
    this.entries.truncate(
      this.entries.findLast((bytes, start) => bytes.readInt32BE(start + 8) < relative) + 1,
    )
  }

  isFull(indexBytesMax: number): boolean {
    return (this.entries.count + 1) * ENTRY_BYTES > indexBytesMax
  }

  /** Whether the entries increase and all lie below `endOffset`. */
  isValid(endOffset: number): boolean {
    const bytes = this.entries.readAll()
    if (bytes.length % ENTRY_BYTES !== 0) return false
    let timestamp = Number.NEGATIVE_INFINITY
    let offset = -1
    for (let at = 0; at < bytes.length; at += ENTRY_BYTES) {
      const nextTimestamp = readTimestamp(bytes, at)
      const nextOffset = bytes.readInt32BE(at + 8)
      if (nextTimestamp <= timestamp || nextOffset <= offset || this.#baseOffset + nextOffset >= endOffset)
        return false
      timestamp = nextTimestamp
      offset = nextOffset
    }
    return true
  }
}
