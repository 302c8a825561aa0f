/**
 * Skips records that are well-formed and pass a filter, in one loop without calls to a visitor.
 *
 * It only ever accepts. It stops before a record that is malformed, incomplete, unusual or outside the filter, and leaves
 * the verdict on that one to `RecordScanner`.
 */

/** A record passes if its offset equals its index, and it meets these conditions. */
export interface RecordFilter {
  readonly requiresKey: boolean
  /** Both are inclusive. */
  readonly earliestMs: number
  readonly latestMs: number
}

const ATTRIBUTES_BYTES = 1
/** A packed varint is its zigzag value, followed by two bits for its size less one. */
const SIZE_BITS = 2
const SIZE_MASK = 3
/** The zigzag value of -1, which is the length of null. Other negative values are odd too. */
const NULL_LENGTH = 1

/** Reads a varint of up to four bytes, packed. Returns -1 for one that is longer or incomplete. */
function varintAt(bytes: Buffer, at: number): number {
  const first = bytes[at] as number
  if (first < 0x80) return first << SIZE_BITS
  const second = bytes[at + 1] as number
  return second < 0x80 ? ((first & 0x7f) << 2) | (second << 9) | 1 : longVarintAt(bytes, at)
}

/** Apart from `varintAt`, so that V8 can inline that at every call. */
function longVarintAt(bytes: Buffer, at: number): number {
  let zigzag = 0
  for (let index = 0; index <= SIZE_MASK && at + index < bytes.length; index++) {
    const byte = bytes[at + index] as number
    zigzag |= (byte & 0x7f) << (7 * index)
    if (byte < 0x80) return (zigzag << SIZE_BITS) | index
  }
  return -1
}

/** For a batch with the base offset 0 and the timestamp type CreateTime. */
export class PlainRecords {
  /** The index of the record before which the last call stopped. */
  index = 0
  /** Of all records skipped so far. */
  maxTimestampMs: number = Number.NEGATIVE_INFINITY
  readonly #filter: RecordFilter
  readonly #count: number
  readonly #baseTimestampMs: number

  constructor(filter: RecordFilter, count: number, baseTimestampMs: number) {
    this.#filter = filter
    this.#count = count
    this.#baseTimestampMs = baseTimestampMs
  }

  /** Starts with the record `firstIndex` at `start`, and returns the position of the first one that it did not skip. */
  skip(bytes: Buffer, start: number, firstIndex: number): number {
    const { requiresKey, earliestMs, latestMs } = this.#filter
    const baseTimestampMs = this.#baseTimestampMs
    const count = this.#count
    const { length } = bytes
    let { maxTimestampMs } = this
    let position = start
    let index = firstIndex

    // Bit 2 of a packed varint is its sign, and the bits above are its magnitude. A failed read looks negative.
    records: for (; index < count && position < length; index++) {
      let packed = varintAt(bytes, position)
      let at = position + (packed & SIZE_MASK) + 1
      const end = at + (packed >> 3)
      if ((packed & 4) !== 0 || end > length) break

      at += ATTRIBUTES_BYTES
      packed = varintAt(bytes, at)
      at += (packed & SIZE_MASK) + 1
      const timestampMs = baseTimestampMs + ((packed >> 3) ^ -((packed >> 2) & 1))
      if (packed < 0 || !(timestampMs >= earliestMs && timestampMs <= latestMs)) break

      packed = varintAt(bytes, at)
      at += (packed & SIZE_MASK) + 1
      if (packed >> SIZE_BITS !== 2 * index) break

      // The key, and then the value. Null has the magnitude 0.
      packed = varintAt(bytes, at)
      at += (packed & SIZE_MASK) + 1 + (packed >> 3)
      if ((packed & 4) !== 0 && (requiresKey || packed >> SIZE_BITS !== NULL_LENGTH)) break
      packed = varintAt(bytes, at)
      at += (packed & SIZE_MASK) + 1 + (packed >> 3)
      if ((packed & 4) !== 0 && packed >> SIZE_BITS !== NULL_LENGTH) break

      packed = varintAt(bytes, at)
      at += (packed & SIZE_MASK) + 1
      if ((packed & 4) !== 0) break
      // Keys and values of headers alternate. Only a value, which has an odd number of fields left, may be null.
      for (let fieldsLeft = 2 * (packed >> 3); fieldsLeft > 0; fieldsLeft--) {
        if (at >= end) break records
        packed = varintAt(bytes, at)
        at += (packed & SIZE_MASK) + 1 + (packed >> 3)
        if ((packed & 4) !== 0 && ((fieldsLeft & 1) === 0 || packed >> SIZE_BITS !== NULL_LENGTH))
          break records
      }
      if (at !== end) break

      if (timestampMs > maxTimestampMs) maxTimestampMs = timestampMs
      position = end
    }

    this.index = index
    this.maxTimestampMs = maxTimestampMs
    return position
  }
}
