/**
 * Reads Kafka's primitive types from untrusted bytes.
 *
 * It throws only `WireFault`, which the entry points turn into error values. Before allocating, it checks
 * every length and count against the remaining bytes and the message's budget.
 */
import { protocolLimits } from '../limits.ts'
import type { UnknownTaggedField } from '../schema/field.ts'
import { readUuid } from '../uuid.ts'
import { WireFault } from '../wire-error.ts'
import { float64Bits, highWord, int64Bits, lowWord, wordBits } from './bits.ts'
import { type DecodeBudget, defaultBudget } from './budget.ts'

/** V8 keeps a buffer of up to this size in its heap, until a native call makes it allocate memory outside. */
const HEAP_BUFFER_BYTES_MAX = 64

export class Reader {
  readonly buffer: Buffer
  position: number
  readonly end: number
  readonly #budget: DecodeBudget
  #elements = 0
  #copiedBytes = 0
  #longNameBytes = 0
  #taggedFields = 0

  constructor(buffer: Buffer, position = 0, end = buffer.length, budget: DecodeBudget = defaultBudget) {
    this.buffer = buffer
    this.position = position
    this.end = end
    this.#budget = budget
  }

  /** The array elements read so far. */
  get elements(): number {
    return this.#elements
  }

  get remaining(): number {
    return this.end - this.position
  }

  /** Skips `sizeBytes` bytes and returns their start position. */
  take(sizeBytes: number): number {
    const start = this.position
    if (sizeBytes > this.end - start) {
      throw new WireFault('truncated', `expected ${sizeBytes} bytes, ${this.end - start} remaining`, start)
    }
    this.position = start + sizeBytes
    return start
  }

  bool(): boolean {
    return this.buffer[this.take(1)] !== 0
  }

  int8(): number {
    return ((this.buffer[this.take(1)] as number) << 24) >> 24
  }

  uint16(): number {
    const at = this.take(2)
    const b = this.buffer
    return ((b[at] as number) << 8) | (b[at + 1] as number)
  }

  int16(): number {
    return (this.uint16() << 16) >> 16
  }

  int32(): number {
    const at = this.take(4)
    const b = this.buffer
    return (
      ((b[at] as number) << 24) |
      ((b[at + 1] as number) << 16) |
      ((b[at + 2] as number) << 8) |
      (b[at + 3] as number)
    )
  }

  uint32(): number {
    return this.int32() >>> 0
  }

  int64(): bigint {
    wordBits[highWord] = this.int32()
    wordBits[lowWord] = this.int32()
    return int64Bits[0] as bigint
  }

  float64(): number {
    wordBits[highWord] = this.int32()
    wordBits[lowWord] = this.int32()
    return float64Bits[0] as number
  }

  uuid(): string {
    return readUuid(this.buffer, this.take(16))
  }

  /** An unsigned varint of up to 32 bits. */
  uvarint(): number {
    const start = this.position
    const b = this.buffer
    let value = 0
    for (let i = 0; i < protocolLimits.varintSizeBytesMax; i++) {
      const byte = b[this.take(1)] as number
      value |= (byte & 0x7f) << (7 * i)
      if (byte < 0x80) {
        if (i === 4 && byte > 0x0f) break
        return value >>> 0
      }
    }
    throw new WireFault('varint', 'varint of more than 32 bits', start)
  }

  /** A zigzag varint of up to 32 bits. */
  varint(): number {
    const raw = this.uvarint()
    return (raw >>> 1) ^ -(raw & 1)
  }

  /** A zigzag varint of up to 64 bits. */
  varlong(): bigint {
    const start = this.position
    let low = 0
    let high = 0
    for (let i = 0; i < protocolLimits.varlongSizeBytesMax; i++) {
      const byte = this.buffer[this.take(1)] as number
      const seven = byte & 0x7f
      if (i < 4) low |= seven << (7 * i)
      else if (i === 4) {
        low |= seven << 28
        high |= seven >>> 4
      } else high |= seven << (7 * i - 32)
      if (byte < 0x80) {
        if (i === 9 && byte > 1) break
        const sign = -(low & 1)
        wordBits[lowWord] = ((low >>> 1) | (high << 31)) ^ sign
        wordBits[highWord] = (high >>> 1) ^ sign
        return int64Bits[0] as bigint
      }
    }
    throw new WireFault('varint', 'varint of more than 64 bits', start)
  }

  /** The int16 length of a string in a non-flexible version, or -1 for null. */
  length16(): number {
    return this.#checked(this.int16())
  }

  /** The int32 length of bytes or records in a non-flexible version, or -1 for null. */
  length32(): number {
    return this.#checked(this.int32())
  }

  /**
   * A length in a flexible version, or -1 for null. It is encoded as an unsigned varint of the length plus
   * one.
   */
  compactLength(): number {
    return this.#checked(this.uvarint() - 1)
  }

  /**
   * The length of an array in a non-flexible version, or -1 for null. Each element takes at least
   * `elementSizeBytesMin`. `nameLength` is the total length of the strings before it in the enclosing structs.
   */
  count32(elementSizeBytesMin: number, nameLength = 0): number {
    return this.#counted(this.int32(), elementSizeBytesMin, nameLength)
  }

  /** The length of an array in a flexible version, or -1 for null. */
  compactCount(elementSizeBytesMin: number, nameLength = 0): number {
    return this.#counted(this.uvarint() - 1, elementSizeBytesMin, nameLength)
  }

  /** Decodes UTF-8. Invalid bytes become U+FFFD. */
  text(sizeBytes: number): string {
    const start = this.take(sizeBytes)
    return sizeBytes === 0 ? '' : this.buffer.toString('utf8', start, start + sizeBytes)
  }

  /**
   * Reads a string field. Like Kafka, it rejects a string that is too long to encode again, because a
   * response or a stored record that repeats it would fail much later. Each invalid byte grows to the three
   * bytes of U+FFFD.
   */
  string(sizeBytes: number): string {
    this.#chargeCopy(sizeBytes)
    this.#chargeName(sizeBytes, 1)
    const text = this.text(sizeBytes)
    const { stringSizeBytesMax } = protocolLimits
    if (sizeBytes * 3 > stringSizeBytesMax && Buffer.byteLength(text) > stringSizeBytesMax) {
      throw new WireFault('length', `a string of ${Buffer.byteLength(text)} bytes is too long`, this.position)
    }
    return text
  }

  /** Returns a copy of the next bytes. */
  copy(sizeBytes: number): Buffer {
    this.#chargeCopy(sizeBytes)
    const start = this.take(sizeBytes)
    const copy = Buffer.allocUnsafeSlow(sizeBytes)
    if (sizeBytes > HEAP_BUFFER_BYTES_MAX) this.buffer.copy(copy, 0, start, start + sizeBytes)
    else for (let i = 0; i < sizeBytes; i++) copy[i] = this.buffer[start + i] as number
    return copy
  }

  /** Returns a view of the next bytes. */
  slice(sizeBytes: number): Buffer {
    const start = this.take(sizeBytes)
    return this.buffer.subarray(start, start + sizeBytes)
  }

  /** Reads the presence marker of a nullable struct. */
  present(): boolean {
    const marker = this.int8()
    if (marker === 1) return true
    if (marker === -1) return false
    throw new WireFault('marker', `invalid marker ${marker} before a nullable struct`, this.position - 1)
  }

  /** Like `present`, inside a tagged field, where Kafka writes 0 for null. */
  taggedPresent(): boolean {
    const marker = this.int8()
    if (marker === 1) return true
    if (marker === 0) return false
    throw new WireFault(
      'marker',
      `invalid marker ${marker} before a nullable tagged struct`,
      this.position - 1,
    )
  }

  tagCount(): number {
    const count = this.uvarint()
    if (count === 0) return 0
    if (count * 2 > this.remaining) {
      throw new WireFault('count', `${count} tagged fields in ${this.remaining} bytes`, this.position)
    }
    const { taggedFieldsPerStructMax: countMax } = protocolLimits
    if (count > countMax) throw this.#overBudget(`a struct has ${count} tagged fields`, countMax)
    const { taggedFields } = this.#budget
    if ((this.#taggedFields += count) > taggedFields)
      throw this.#overBudget('too many tagged fields', taggedFields)
    return count
  }

  /** Reads the size of a tagged field and returns its end position. */
  tagEnd(): number {
    const sizeBytes = this.uvarint()
    if (sizeBytes > this.remaining) {
      throw new WireFault('truncated', `tagged field of ${sizeBytes} bytes`, this.position)
    }
    return this.position + sizeBytes
  }

  /** Checks that a known tagged field had exactly its declared size. */
  tagDone(end: number): void {
    if (this.position !== end)
      throw new WireFault('tag', 'tagged field does not match its declared size', this.position)
  }

  /** Adds an unknown tagged field to `fields`, keeping them in ascending order. */
  unknownTag(fields: UnknownTaggedField[] | undefined, tag: number, end: number): UnknownTaggedField[] {
    const data = this.copy(end - this.position)
    if (fields === undefined) return [{ tag, data }]
    let at = fields.length
    while (at > 0 && (fields[at - 1] as UnknownTaggedField).tag > tag) at--
    if (at > 0 && fields[at - 1]?.tag === tag) throw this.tagFault(tag, 'occurs twice')
    fields.splice(at, 0, { tag, data })
    return fields
  }

  tagFault(tag: number, why: string): WireFault {
    return new WireFault('tag', `tag ${tag} ${why}`, this.position)
  }

  nullFault(field: string): WireFault {
    return new WireFault('null', `${field} must not be null`, this.position)
  }

  #checked(length: number): number {
    if (length > this.end - this.position || length < -1) {
      throw new WireFault(
        'length',
        `invalid length ${length}, ${this.remaining} bytes remaining`,
        this.position,
      )
    }
    return length
  }

  #counted(count: number, elementSizeBytesMin: number, nameLength: number): number {
    if (count <= 0) {
      if (count < -1) throw new WireFault('count', `invalid array length ${count}`, this.position)
      return count
    }
    if (count * elementSizeBytesMin > this.end - this.position) {
      throw new WireFault('count', `${count} elements in ${this.remaining} bytes`, this.position)
    }
    const { arrayLength, elements } = this.#budget
    if (count > arrayLength) throw this.#overBudget(`an array has ${count} elements`, arrayLength)
    if ((this.#elements += count) > elements) throw this.#overBudget('too many array elements', elements)
    this.#chargeName(nameLength, count)
    return count
  }

  #chargeCopy(sizeBytes: number): void {
    const { copiedBytes } = this.#budget
    if ((this.#copiedBytes += sizeBytes) > copiedBytes)
      throw this.#overBudget('too many bytes in strings and byte fields', copiedBytes)
  }

  #chargeName(length: number, uses: number): void {
    if (length <= protocolLimits.ordinaryNameBytes) return
    const { longNameBytes } = this.#budget
    if ((this.#longNameBytes += (length - protocolLimits.ordinaryNameBytes) * uses) > longNameBytes)
      throw this.#overBudget('too many bytes in long names, counted for each of their entries', longNameBytes)
  }

  #overBudget(what: string, limit: number): WireFault {
    return new WireFault('limit', `${what}; the limit is ${limit}`, this.position)
  }
}
