/** Reads zigzag varints of up to four bytes, which is what nearly all records contain. */

const EMPTY: Buffer = Buffer.alloc(0)
const SHIFT_MAX = 21

export class ShortVarints {
  /** After a varint that is longer or incomplete, this stays beyond the end of the bytes. */
  position = 0
  #bytes = EMPTY

  moveTo(bytes: Buffer, position: number): this {
    this.#bytes = bytes
    this.position = position
    return this
  }

  /** Returns 0 for a varint that is longer or incomplete. */
  next(): number {
    const bytes = this.#bytes
    let zigzag = 0
    for (let at = this.position, shift = 0; at < bytes.length && shift <= SHIFT_MAX; shift += 7) {
      const byte = bytes[at++] as number
      zigzag |= (byte & 0x7f) << shift
      if (byte < 0x80) {
        this.position = at
        return (zigzag >>> 1) ^ -(zigzag & 1)
      }
    }
    this.position = bytes.length + 1
    return 0
  }

  /** Reads a length, skips that many bytes and returns it. */
  skipField(): number {
    const length = this.next()
    if (length > 0) this.position += length
    return length
  }
}
