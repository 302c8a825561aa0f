/** Reads the integers and strings of binlog events. Reading past the end throws. */

export class ByteReader {
  readonly buffer: Buffer
  offset: number

  constructor(buffer: Buffer, offset = 0) {
    this.buffer = buffer
    this.offset = offset
  }

  get remaining(): number {
    return this.buffer.length - this.offset
  }

  /** Returns the offset of the skipped bytes. */
  skip(size: number): number {
    if (size > this.remaining) throw new RangeError('The binlog event ends too early')
    this.offset += size
    return this.offset - size
  }

  /** Little-endian, of up to 6 bytes. */
  uint(size: number): number {
    return this.buffer.readUIntLE(this.skip(size), size)
  }

  int(size: number): number {
    return this.buffer.readIntLE(this.skip(size), size)
  }

  uintBigEndian(size: number): number {
    return size === 0 ? 0 : this.buffer.readUIntBE(this.skip(size), size)
  }

  uint64(): bigint {
    return this.buffer.readBigUInt64LE(this.skip(8))
  }

  int64(): bigint {
    return this.buffer.readBigInt64LE(this.skip(8))
  }

  /** The length-encoded integer of the client protocol. */
  packed(): number {
    const first = this.uint(1)
    if (first < 251) return first
    return first === 254 ? Number(this.uint64()) : this.uint(first - 250)
  }

  /** A view, which retains the whole event. */
  bytes(size = this.remaining): Buffer {
    return this.buffer.subarray(this.skip(size), this.offset)
  }

  text(size = this.remaining): string {
    return this.buffer.toString('utf8', this.skip(size), this.offset)
  }

  /** Calls `read` until the bytes end. */
  repeat<Item>(read: () => Item): Item[] {
    const items: Item[] = []
    while (this.remaining > 0) items.push(read())
    return items
  }
}

/** The first bit is the lowest of the first byte. */
export function hasBit(bytes: Buffer, index: number, start = 0): boolean {
  return ((bytes[start + (index >> 3)] ?? 0) & (1 << (index & 7))) !== 0
}
