/**
 * The cleaner's offset map: the latest offset of each key in the dirty range, in bounded memory.
 *
 * Keys are stored as 128-bit MurmurHash3 hashes in one array, at 20 bytes per slot. A cryptographic hash is
 * not needed: a client that can forge a collision could also write a tombstone for the other key.
 */
import type { RecordVisitor, ScannedRecord } from '../../protocol/records/record-scanner.ts'
import { limits } from '../../runtime/limits.ts'

/** A slot is the four words of the hash, then a value, which is 0 if the slot is free. */
export const SLOT_WORDS = 5
export const VALUE_WORD = 4
const DISTANCE_MAX = 2 ** 32 - 1
export const LOAD_MAX = 0.8

const hash = new Uint32Array(4)

function rotateLeft(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}

function finalMix(value: number): number {
  let h = value
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return h ^ (h >>> 16)
}

const C1 = 0x239b961b
const C2 = 0xab0e9789 | 0
const C3 = 0x38b34ae5
const C4 = 0xa1e38b93 | 0

/** MurmurHash3_x86_128 of the key into `hash`. */
function hashKey(key: Buffer): void {
  let h1 = 0
  let h2 = 0
  let h3 = 0
  let h4 = 0
  const blocks = key.length >>> 4
  for (let i = 0; i < blocks; i++) {
    const at = i * 16
    h1 ^= Math.imul(rotateLeft(Math.imul(key.readInt32LE(at), C1), 15), C2)
    h1 = (Math.imul(rotateLeft(h1, 19) + h2, 5) + 0x561ccd1b) | 0
    h2 ^= Math.imul(rotateLeft(Math.imul(key.readInt32LE(at + 4), C2), 16), C3)
    h2 = (Math.imul(rotateLeft(h2, 17) + h3, 5) + 0x0bcaa747) | 0
    h3 ^= Math.imul(rotateLeft(Math.imul(key.readInt32LE(at + 8), C3), 17), C4)
    h3 = (Math.imul(rotateLeft(h3, 15) + h4, 5) + 0x96cd1c35) | 0
    h4 ^= Math.imul(rotateLeft(Math.imul(key.readInt32LE(at + 12), C4), 18), C1)
    h4 = (Math.imul(rotateLeft(h4, 13) + h1, 5) + 0x32ac3b17) | 0
  }

  const word = (start: number): number => {
    let value = 0
    for (let i = Math.min(start + 4, key.length) - 1; i >= start; i--) value = (value << 8) | (key[i] ?? 0)
    return value
  }
  const tail = blocks * 16
  const rest = key.length & 15
  if (rest > 12) h4 ^= Math.imul(rotateLeft(Math.imul(word(tail + 12), C4), 18), C1)
  if (rest > 8) h3 ^= Math.imul(rotateLeft(Math.imul(word(tail + 8), C3), 17), C4)
  if (rest > 4) h2 ^= Math.imul(rotateLeft(Math.imul(word(tail + 4), C2), 16), C3)
  if (rest > 0) h1 ^= Math.imul(rotateLeft(Math.imul(word(tail), C1), 15), C2)

  h1 ^= key.length
  h2 ^= key.length
  h3 ^= key.length
  h4 ^= key.length
  h1 = (h1 + h2 + h3 + h4) | 0
  h2 = (h2 + h1) | 0
  h3 = (h3 + h1) | 0
  h4 = (h4 + h1) | 0

  h1 = finalMix(h1)
  h2 = finalMix(h2)
  h3 = finalMix(h3)
  h4 = finalMix(h4)
  h1 = (h1 + h2 + h3 + h4) | 0
  hash[0] = h1
  hash[1] = h2 + h1
  hash[2] = h3 + h1
  hash[3] = h4 + h1
}

const KEY_BYTES_MAX = 64 * 1024
const NO_BYTES: Buffer = Buffer.alloc(0)

/**
 * A visitor that passes each record to `visit` with its key. To bound memory, the leading blocks of a very long key
 * are replaced by their hash, so equal keys stay equal however they were split into chunks.
 */
export function keyedVisitor(
  visit: (record: Readonly<ScannedRecord>, key: Buffer | null) => boolean,
): RecordVisitor {
  let key = NO_BYTES
  return {
    onRecordStart() {
      key = NO_BYTES
    },
    onKeyBytes(bytes) {
      key = key.length === 0 ? bytes : Buffer.concat([key, bytes])
      while (key.length > KEY_BYTES_MAX) {
        hashKey(key.subarray(0, KEY_BYTES_MAX))
        key = Buffer.concat([new Uint8Array(hash.buffer), key.subarray(KEY_BYTES_MAX)])
      }
    },
    onRecord: (record) => visit(record, record.hasKey ? key : null),
  }
}

/** The position of the slot that has the hash at `source[from]`, or of the free slot where it belongs. */
export function findSlot(table: Uint32Array, source: Uint32Array, from: number): number {
  const first = source[from] as number
  let at = Math.floor((first / 2 ** 32) * (table.length / SLOT_WORDS)) * SLOT_WORDS
  while (table[at + VALUE_WORD] !== 0) {
    const isSame =
      table[at] === first &&
      table[at + 1] === source[from + 1] &&
      table[at + 2] === source[from + 2] &&
      table[at + 3] === source[from + 3]
    if (isSame) break
    at += SLOT_WORDS
    if (at === table.length) at = 0
  }
  return at
}

export function writeSlot(target: Uint32Array, at: number, key: Buffer, value: number): void {
  hashKey(key)
  for (let word = 0; word < VALUE_WORD; word++) target[at + word] = hash[word] as number
  target[at + VALUE_WORD] = value
}

export function copySlot(source: Uint32Array, from: number, target: Uint32Array, at: number): void {
  for (let word = 0; word < SLOT_WORDS; word++) target[at + word] = source[from + word] as number
}

export class OffsetMap {
  readonly #words: Uint32Array
  readonly #keysMax: number
  /** One less than the first offset. Slots store the distance from it, so 0 marks a free slot. */
  #origin = 0
  #count = 0

  /** Sizes the map for `keysExpected` keys, up to `bytesMax`. Memory that no key touches is not resident. */
  constructor(keysExpected: number, bytesMax: number = limits.compactionMapBytes) {
    const slotsMax = Math.floor(Math.min(bytesMax, limits.compactionMapBytesMax) / (4 * SLOT_WORDS))
    const slots = Math.max(16, Math.min(slotsMax, 2 * keysExpected))
    this.#words = new Uint32Array(slots * SLOT_WORDS)
    this.#keysMax = Math.floor(slots * LOAD_MAX)
  }

  /** For reuse once the map is no longer needed. */
  get memory(): Uint32Array {
    return this.#words
  }

  get count(): number {
    return this.#count
  }

  /** Offsets must increase. Returns false if the map has no space for a new key, or for so distant an offset. */
  put(key: Buffer, offset: number): boolean {
    if (this.#count === 0) this.#origin = offset - 1
    if (offset - this.#origin > DISTANCE_MAX) return false
    hashKey(key)
    const at = findSlot(this.#words, hash, 0)
    if (this.#words[at + VALUE_WORD] === 0) {
      if (this.#count >= this.#keysMax) return false
      this.#count++
      this.#words.set(hash, at)
    }
    this.#words[at + VALUE_WORD] = offset - this.#origin
    return true
  }

  /** Returns -1 for an unknown key. */
  get(key: Buffer): number {
    hashKey(key)
    const distance = this.#words[findSlot(this.#words, hash, 0) + VALUE_WORD] as number
    return distance === 0 ? -1 : this.#origin + distance
  }
}
