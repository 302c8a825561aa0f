/**
 * Decodes the records of one batch straight into the objects that the application receives.
 *
 * This is the consumer's hot path. Unlike the general `RecordCursor`, it allocates no bigint and no intermediate
 * record.
 */
import { protocolLimits } from '../../protocol/limits.ts'
import {
  baseOffset,
  baseTimestamp,
  hasLogAppendTime,
  leaderEpoch,
  maxTimestamp,
  recordCount,
} from '../../protocol/records/batch.ts'
import type { RecordHeaders, TopicPartition } from '../types.ts'
import type { ConsumerRecord } from './consumer-record.ts'

type BufferView = new (memory: ArrayBufferLike, byteOffset: number, length: number) => Buffer

/** The constructor behind `subarray`, without its argument handling and its lookup of the ArrayBuffer. */
const View = (Buffer as unknown as { [Symbol.species]: BufferView })[Symbol.species]

const NO_HEADERS: RecordHeaders = Object.freeze([])
/** Seven bits in each of ten bytes hold 64 bits. */
const VARLONG_SCALE_MAX = 2 ** 63

export class RecordDecoder {
  readonly #bytes: Buffer
  readonly #memory: ArrayBufferLike
  readonly #memoryOffset: number
  #at = 0
  #elementsLeft: number = protocolLimits.recordsAndHeadersPerBatchMax

  /** `payload` is the uncompressed payload of one batch. */
  constructor(payload: Buffer) {
    this.#bytes = payload
    this.#memory = payload.buffer
    this.#memoryOffset = payload.byteOffset
  }

  /** Appends the records from `fromOffset` up to `maxOffset`. The batch's header is at `position`. Throws if they are malformed. */
  decode(
    header: Buffer,
    position: number,
    { topic, partition }: TopicPartition,
    fromOffset: number,
    records: ConsumerRecord[],
    maxOffset = Number.POSITIVE_INFINITY,
  ): void {
    const firstOffset = baseOffset(header, position)
    const epoch = leaderEpoch(header, position)
    const isAppendTime = hasLogAppendTime(header, position)
    const baseMs = isAppendTime ? maxTimestamp(header, position) : baseTimestamp(header, position)
    const count = recordCount(header, position)
    this.#reserve(count)
    for (let index = 0; index < count; index++) {
      const end = this.#varint() + this.#at
      // Skip the unused attributes.
      this.#at++
      const deltaMs = this.#varint()
      const offset = firstOffset + this.#varint()
      if (offset < fromOffset || offset > maxOffset) {
        this.#take(end - this.#at)
        continue
      }
      const key = this.#field()
      const value = this.#field()
      const headers = this.#headers()
      if (this.#at !== end) throw new Error(`the record at offset ${offset} does not have its declared size`)
      const timestampMs = isAppendTime ? baseMs : baseMs + deltaMs
      records.push({ topic, partition, offset, leaderEpoch: epoch, timestampMs, key, value, headers })
    }
    if (this.#at !== this.#bytes.length)
      throw new Error(`the payload does not hold the ${count} declared records`)
  }

  #reserve(elements: number): void {
    this.#elementsLeft -= elements
    if (elements < 0 || this.#elementsLeft < 0)
      throw new Error(`invalid count of records or headers: ${elements}`)
  }

  /** A zigzag varint or varlong, exact up to 2^52. */
  #varint(): number {
    const first = this.#byte()
    if (first < 0x80) return (first >>> 1) ^ -(first & 1)
    const second = this.#byte()
    const low = (first & 0x7f) | ((second & 0x7f) << 7)
    return second < 0x80 ? (low >>> 1) ^ -(low & 1) : this.#longVarint(low)
  }

  #longVarint(low: number): number {
    let raw = low
    for (let scale = 2 ** 14; scale <= VARLONG_SCALE_MAX; scale *= 128) {
      const byte = this.#byte()
      raw += (byte & 0x7f) * scale
      if (byte < 0x80) return (low & 1) === 0 ? raw / 2 : -(raw + 1) / 2
    }
    throw new Error('a varint has more than 64 bits')
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++]
    if (byte === undefined) throw new Error('a record is truncated')
    return byte
  }

  /** Returns the start of the next `length` bytes. */
  #take(length: number): number {
    const start = this.#at
    if (length < 0 || length > this.#bytes.length - start) throw new Error(`invalid length ${length}`)
    this.#at = start + length
    return start
  }

  #field(): Buffer | null {
    const length = this.#varint()
    return length === -1 ? null : new View(this.#memory, this.#memoryOffset + this.#take(length), length)
  }

  #headers(): RecordHeaders {
    const count = this.#varint()
    if (count === 0) return NO_HEADERS
    this.#reserve(count)
    const headers: RecordHeaders[number][] = []
    for (let index = 0; index < count; index++) {
      const start = this.#take(this.#varint())
      headers.push({ key: this.#bytes.toString('utf8', start, this.#at), value: this.#field() })
    }
    return headers
  }
}
