/**
 * Encodes and decodes the records in an uncompressed batch payload (magic 2, KIP-98).
 *
 * Lengths and deltas are zigzag varints. Null and empty keys, values and header values are distinct. Every
 * length is checked against the remaining bytes. Decoded keys and values are views of the payload.
 */
import { Reader } from '../codec/reader.ts'
import { protocolLimits } from '../limits.ts'
import { catchWireFault, type Decoded, WireFault } from '../wire-error.ts'

export interface RecordHeader {
  readonly key: string
  readonly value: Buffer | null
}

/** A record whose offset and timestamp are relative to its batch. */
export interface BatchedRecord {
  readonly offsetDelta: number
  readonly timestampDelta: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
}

const NO_HEADERS: readonly RecordHeader[] = []

/** A record has at least its length, attributes, two deltas, two lengths and a count. */
export const RECORD_SIZE_BYTES_MIN = 7
const HEADER_SIZE_BYTES_MIN = 2

/** Iterates over the records of a payload. */
export class RecordCursor {
  readonly #reader: Reader

  constructor(payload: Buffer, position = 0, end = payload.length) {
    this.#reader = new Reader(payload, position, end)
  }

  get atEnd(): boolean {
    return this.#reader.remaining === 0
  }

  get position(): number {
    return this.#reader.position
  }

  /** Throws a `WireFault` if the record is malformed. */
  next(): BatchedRecord {
    const reader = this.#reader
    const sizeBytes = reader.varint()
    const start = reader.position
    if (sizeBytes < 0 || sizeBytes > reader.remaining) this.#fault(`invalid record size ${sizeBytes}`)
    reader.take(1)
    const timestampDelta = reader.varlong()
    const offsetDelta = reader.varint()
    const key = this.#bytes()
    const value = this.#bytes()
    const headers = this.#headers()
    if (reader.position !== start + sizeBytes) {
      this.#fault(`a record declares ${sizeBytes} bytes but has ${reader.position - start}`)
    }
    return { offsetDelta, timestampDelta, key, value, headers }
  }

  #headers(): readonly RecordHeader[] {
    const count = this.#reader.varint()
    if (count === 0) return NO_HEADERS
    if (count < 0 || count * HEADER_SIZE_BYTES_MIN > this.#reader.remaining)
      this.#fault(`invalid header count ${count}`)
    const headers: RecordHeader[] = []
    for (let index = 0; index < count; index++) {
      const length = this.#reader.varint()
      if (length < 0) this.#fault('a header without a key')
      headers.push({ key: this.#reader.text(length), value: this.#bytes() })
    }
    return headers
  }

  #bytes(): Buffer | null {
    const length = this.#reader.varint()
    if (length === -1) return null
    if (length < 0) this.#fault(`invalid length ${length}`)
    return this.#reader.slice(length)
  }

  #fault(message: string): never {
    throw new WireFault('records', message, this.#reader.position)
  }
}

/** Decodes an uncompressed payload, which must hold exactly `count` records. */
export function decodeRecords(payload: Buffer, count: number): Decoded<BatchedRecord[]> {
  return catchWireFault<BatchedRecord[]>(() => {
    const cursor = new RecordCursor(payload)
    const records: BatchedRecord[] = []
    let elements = 0
    while (!cursor.atEnd && records.length < count) {
      const record = cursor.next()
      records.push(record)
      if ((elements += 1 + record.headers.length) > protocolLimits.recordsAndHeadersPerBatchMax) {
        throw new WireFault('limit', 'too many records and headers in one batch', cursor.position)
      }
    }
    if (records.length !== count || !cursor.atEnd) {
      throw new WireFault(
        'records',
        `the payload does not hold the ${count} declared records`,
        cursor.position,
      )
    }
    return { ok: true, value: records, position: cursor.position }
  })
}

function zigzag(value: number): number {
  return (value << 1) ^ (value >> 31)
}

function varintBytes(value: number): number {
  let bytes = 1
  for (let rest = zigzag(value) >>> 7; rest !== 0; rest >>>= 7) bytes++
  return bytes
}

function varlongBytes(value: bigint): number {
  let bytes = 1
  for (let rest = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n)) >> 7n; rest !== 0n; rest >>= 7n) bytes++
  return bytes
}

function fieldBytes(field: Buffer | null): number {
  return field === null ? 1 : varintBytes(field.length) + field.length
}

/** The size of a record without its length prefix. */
function bodyBytes(record: BatchedRecord): number {
  let size = 1 + varlongBytes(record.timestampDelta) + varintBytes(record.offsetDelta)
  size += fieldBytes(record.key) + fieldBytes(record.value) + varintBytes(record.headers.length)
  for (const header of record.headers) {
    const keyBytes = Buffer.byteLength(header.key)
    size += varintBytes(keyBytes) + keyBytes + fieldBytes(header.value)
  }
  return size
}

/** The size of a record including its length prefix. */
export function recordSizeBytes(record: BatchedRecord): number {
  const body = bodyBytes(record)
  return varintBytes(body) + body
}

/** Returns the end position. The caller must have reserved the space. */
export function writeRecord(target: Buffer, position: number, record: BatchedRecord): number {
  let at = writeVarint(target, position, bodyBytes(record))
  target[at++] = 0
  at = writeVarlong(target, at, record.timestampDelta)
  at = writeVarint(target, at, record.offsetDelta)
  at = writeField(target, at, record.key)
  at = writeField(target, at, record.value)
  at = writeVarint(target, at, record.headers.length)
  for (const header of record.headers) {
    at = writeField(target, at, Buffer.from(header.key))
    at = writeField(target, at, header.value)
  }
  return at
}

/** The length, attributes, timestamp delta and optional offset delta of a record whose remaining fields take `tailBytes`. */
export function encodeRecordHead(timestampDelta: bigint, tailBytes: number, offsetDelta?: number): Buffer {
  const offsetBytes = offsetDelta === undefined ? 0 : varintBytes(offsetDelta)
  const body = 1 + varlongBytes(timestampDelta) + offsetBytes + tailBytes
  const head = Buffer.allocUnsafe(varintBytes(body) + body - tailBytes)
  const at = writeVarint(head, 0, body)
  head[at] = 0
  const end = writeVarlong(head, at + 1, timestampDelta)
  if (offsetDelta !== undefined) writeVarint(head, end, offsetDelta)
  return head
}

function writeVarint(target: Buffer, position: number, value: number): number {
  let at = position
  let rest = zigzag(value) >>> 0
  while (rest > 0x7f) {
    target[at++] = (rest & 0x7f) | 0x80
    rest >>>= 7
  }
  target[at++] = rest
  return at
}

function writeVarlong(target: Buffer, position: number, value: bigint): number {
  let at = position
  let rest = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n))
  while (rest > 0x7fn) {
    target[at++] = Number(rest & 0x7fn) | 0x80
    rest >>= 7n
  }
  target[at++] = Number(rest)
  return at
}

function writeField(target: Buffer, position: number, field: Buffer | null): number {
  if (field === null) return writeVarint(target, position, -1)
  const at = writeVarint(target, position, field.length)
  return at + field.copy(target, at)
}
