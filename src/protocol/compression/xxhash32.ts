/** xxHash with 32 bits, the checksum inside LZ4 frames. */
const PRIME_1 = 0x9e3779b1 | 0
const PRIME_2 = 0x85ebca77 | 0
const PRIME_3 = 0xc2b2ae3d | 0
const PRIME_4 = 0x27d4eb2f | 0
const PRIME_5 = 0x165667b1 | 0

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}

function round(sum: number, word: number): number {
  return Math.imul(rotate((sum + Math.imul(word, PRIME_2)) | 0, 13), PRIME_1)
}

const STRIPE_BYTES = 16

/** Computes the checksum, with seed 0, of data that arrives in pieces. */
export class Xxhash32 {
  #lanes: [number, number, number, number] = [(PRIME_1 + PRIME_2) | 0, PRIME_2, 0, -PRIME_1 | 0]
  #sizeBytes = 0
  /** The bytes after the last complete stripe. */
  #rest: Buffer = Buffer.alloc(0)

  update(piece: Buffer): this {
    const bytes = this.#rest.length === 0 ? piece : Buffer.concat([this.#rest, piece])
    let [a, b, c, d] = this.#lanes
    let at = 0
    for (; at + STRIPE_BYTES <= bytes.length; at += STRIPE_BYTES) {
      a = round(a, bytes.readInt32LE(at))
      b = round(b, bytes.readInt32LE(at + 4))
      c = round(c, bytes.readInt32LE(at + 8))
      d = round(d, bytes.readInt32LE(at + 12))
    }
    this.#lanes = [a, b, c, d]
    this.#rest = bytes.subarray(at)
    this.#sizeBytes += piece.length
    return this
  }

  /** An unsigned 32-bit number. */
  digest(): number {
    const [a, b, c, d] = this.#lanes
    const rest = this.#rest
    const merged = rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18)
    let hash = ((this.#sizeBytes < STRIPE_BYTES ? PRIME_5 : merged) + this.#sizeBytes) | 0
    let at = 0
    for (; at + 4 <= rest.length; at += 4) {
      hash = Math.imul(rotate((hash + Math.imul(rest.readInt32LE(at), PRIME_3)) | 0, 17), PRIME_4)
    }
    for (; at < rest.length; at++) {
      hash = Math.imul(rotate((hash + Math.imul(rest[at] ?? 0, PRIME_5)) | 0, 11), PRIME_1)
    }
    hash = Math.imul(hash ^ (hash >>> 15), PRIME_2)
    hash = Math.imul(hash ^ (hash >>> 13), PRIME_3)
    return (hash ^ (hash >>> 16)) >>> 0
  }
}

/** The checksum of `bytes[start, end)`. */
export function xxhash32(bytes: Buffer, start: number, end: number): number {
  return new Xxhash32().update(bytes.subarray(start, end)).digest()
}
