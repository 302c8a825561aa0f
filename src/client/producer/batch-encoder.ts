/** Encodes records straight into the buffer of a record batch (magic 2). */
import { BATCH_HEADER_BYTES, BATCH_OVERHEAD_BYTES, MAGIC, refreshCrc } from '../../protocol/records/batch.ts'
import { decodeRecords } from '../../protocol/records/record.ts'
import type { BufferPool } from './buffer-pool.ts'
import { type Bytes, byteLength, type SerializedRecord, serialize, varintBytes } from './records.ts'

export interface ProducerEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** The most that a record adds to its fields: length, attributes, timestamp delta and offset delta. */
export const RECORD_HEAD_BYTES_MAX = 5 + 1 + 8 + 5
/** Up to this length, a loop copies faster than a call into the runtime. */
const SHORT_FIELD_BYTES = 24

/** Writes a zigzag varint. `value` may be any safe integer whose double is safe too. */
function writeVarint(target: Buffer, position: number, value: number): number {
  let at = position
  let rest = value < 0 ? -2 * value - 1 : 2 * value
  for (; rest > 0x7fffffff; rest = Math.floor(rest / 128)) target[at++] = (rest % 128) | 0x80
  for (; rest > 0x7f; rest >>>= 7) target[at++] = (rest & 0x7f) | 0x80
  target[at++] = rest
  return at
}

function writeField(target: Buffer, position: number, field: Bytes | null, length: number): number {
  const at = writeVarint(target, position, length)
  if (field === null) return at
  if (typeof field !== 'string') target.set(field, at)
  else if (length > SHORT_FIELD_BYTES || length !== field.length) target.write(field, at, length)
  else for (let index = 0; index < length; index++) target[at + index] = field.charCodeAt(index)
  return at + length
}

export class BatchEncoder {
  count = 0
  /** Before compression, with the header. */
  sizeBytes = BATCH_HEADER_BYTES
  readonly #pool: BufferPool
  #buffer: Buffer
  #baseTimestampMs = 0
  #maxTimestampMs = -1

  constructor(pool: BufferPool, expectedBytes: number) {
    this.#pool = pool
    this.#buffer = pool.take(expectedBytes)
  }

  /** The records, uncompressed. */
  get payload(): Buffer {
    return this.#buffer.subarray(BATCH_HEADER_BYTES, this.sizeBytes)
  }

  append(record: SerializedRecord): void {
    const { timestampMs, headers } = record
    if (this.count === 0) this.#baseTimestampMs = timestampMs
    if (timestampMs > this.#maxTimestampMs) this.#maxTimestampMs = timestampMs
    const timestampDelta = timestampMs - this.#baseTimestampMs
    const bodyBytes = 1 + varintBytes(timestampDelta) + varintBytes(this.count) + record.fieldsBytes
    const end = this.sizeBytes + varintBytes(bodyBytes) + bodyBytes
    if (end > this.#buffer.length) this.#grow(end)
    const target = this.#buffer
    let at = writeVarint(target, this.sizeBytes, bodyBytes)
    target[at++] = 0
    at = writeVarint(target, at, timestampDelta)
    at = writeVarint(target, at, this.count++)
    at = writeField(target, at, record.key, record.keyBytes)
    at = writeField(target, at, record.value, record.valueBytes)
    at = writeVarint(target, at, headers.length)
    for (const { key, value } of headers) {
      at = writeField(target, at, key, byteLength(key))
      at = writeField(target, at, value, byteLength(value))
    }
    this.sizeBytes = end
  }

  /** Returns the batch as it goes on the wire. Without compression, that is a view of the encoder's buffer. */
  finish(
    compressed: Buffer | null,
    attributes: number,
    producer: ProducerEpoch | null,
    baseSequence: number,
  ): Buffer {
    const batch =
      compressed === null
        ? this.#buffer.subarray(0, this.sizeBytes)
        : Buffer.concat([this.#buffer.subarray(0, BATCH_HEADER_BYTES), compressed])
    batch.writeBigInt64BE(0n, 0)
    batch.writeInt32BE(batch.length - BATCH_OVERHEAD_BYTES, 8)
    batch.writeInt32BE(-1, 12)
    batch.writeInt8(MAGIC, 16)
    batch.writeInt16BE(attributes, 21)
    batch.writeInt32BE(this.count - 1, 23)
    batch.writeBigInt64BE(BigInt(this.#baseTimestampMs), 27)
    batch.writeBigInt64BE(BigInt(this.#maxTimestampMs), 35)
    batch.writeBigInt64BE(producer?.producerId ?? -1n, 43)
    batch.writeInt16BE(producer?.producerEpoch ?? -1, 51)
    batch.writeInt32BE(baseSequence, 53)
    batch.writeInt32BE(this.count, 57)
    refreshCrc(batch, 0)
    return batch
  }

  /** Re-encodes each half of the records, because their offset and timestamp deltas change. */
  split(frontCount = this.count >> 1): [BatchEncoder, BatchEncoder] {
    const decoded = decodeRecords(this.payload, this.count)
    if (!decoded.ok) throw new Error(`the producer cannot decode its own batch: ${decoded.error.message}`)
    const front = new BatchEncoder(this.#pool, this.sizeBytes >> 1)
    const back = new BatchEncoder(this.#pool, this.sizeBytes >> 1)
    for (const record of decoded.value) {
      const timestampMs = this.#baseTimestampMs + Number(record.timestampDelta)
      const half = record.offsetDelta < frontCount ? front : back
      half.append(serialize('', record, timestampMs) as SerializedRecord)
    }
    return [front, back]
  }

  /** The encoder must not be used again. */
  release(): void {
    this.#pool.release(this.#buffer)
  }

  #grow(sizeBytes: number): void {
    const buffer = this.#pool.take(sizeBytes)
    this.#buffer.copy(buffer, 0, 0, this.sizeBytes)
    this.#pool.release(this.#buffer)
    this.#buffer = buffer
  }
}
