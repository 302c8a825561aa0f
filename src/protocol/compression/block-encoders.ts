/**
 * Encodes LZ4 and Snappy blocks where the native packages do not load.
 *
 * Both formats alternate literals with matches, which repeat earlier bytes. So they share one greedy search, and differ
 * only in how they write its result.
 */
import { assert } from '../../common/assert.ts'

/** The positions and distances within such a fragment fit 16 bits. */
const FRAGMENT_BYTES_MAX = 64 * 1024
const MATCH_BYTES_MIN = 4
const HASH_BITS_MAX = 13
const HASH_MULTIPLIER = 0x1e35a7bd
/** LZ4's decoders rely on these distances between the last match and the end of a block. */
const LAST_MATCH_START_GAP = 12
const LAST_MATCH_END_GAP = 5
/** Literals of at least this length use a native copy. */
const NATIVE_COPY_BYTES_MIN = 48

/** The last position of each hash of four bytes. */
const positions = new Uint16Array(2 ** HASH_BITS_MAX)
/** The result of the last search: the start, distance and length of each match. */
const matches = new Uint16Array((3 * FRAGMENT_BYTES_MAX) / MATCH_BYTES_MIN)

/** Fills `matches`, and returns the number of its entries. */
function findMatches(source: Buffer): number {
  assert(source.length <= FRAGMENT_BYTES_MAX, 'a fragment has at most 64 KiB')
  const words = new DataView(source.buffer, source.byteOffset, source.length)
  const startMax = source.length - LAST_MATCH_START_GAP
  const endMax = source.length - LAST_MATCH_END_GAP
  // A small fragment clears and uses only a part of the table.
  const hashShift = Math.max(32 - HASH_BITS_MAX, Math.clz32(source.length))
  positions.fill(0, 0, 2 ** (32 - hashShift))

  let count = 0
  let literalsStart = 0
  for (let at = 1; at <= startMax;) {
    const word = words.getInt32(at, true)
    const slot = Math.imul(word, HASH_MULTIPLIER) >>> hashShift
    const distance = at - (positions[slot] as number)
    positions[slot] = at
    if (words.getInt32(at - distance, true) !== word) {
      // The steps grow in data that does not compress.
      at += 1 + ((at - literalsStart) >>> 5)
      continue
    }

    let end = at + MATCH_BYTES_MIN
    while (end + 4 <= endMax && words.getInt32(end, true) === words.getInt32(end - distance, true)) end += 4
    while (end < endMax && source[end] === source[end - distance]) end++
    while (at > literalsStart && at > distance && source[at - 1] === source[at - 1 - distance]) at--

    matches[count++] = at
    matches[count++] = distance
    matches[count++] = end - at
    at = end
    literalsStart = end
  }
  return count
}

/** Enough for any input in either format. */
function allocateFor(source: Buffer): Buffer {
  return Buffer.allocUnsafe(32 + source.length + Math.ceil(source.length / 6))
}

/** Like the other writers here, it returns the next position in `target`. */
function copyLiterals(source: Buffer, start: number, end: number, target: Buffer, position: number): number {
  if (end - start >= NATIVE_COPY_BYTES_MIN) return position + source.copy(target, position, start, end)
  let to = position
  for (let from = start; from < end; from++) target[to++] = source[from] as number
  return to
}

/** A length of 15 in a token continues in further bytes. */
function writeLz4Length(length: number, target: Buffer, position: number): number {
  let to = position
  for (let rest = length - 15; rest >= 0; rest -= 255) target[to++] = Math.min(rest, 255)
  return to
}

/** `source` has at most 64 KiB. */
export function encodeLz4Block(source: Buffer): Buffer {
  const target = allocateFor(source)
  const count = findMatches(source)
  let from = 0
  let to = 0
  for (let index = 0; index < count; index += 3) {
    const start = matches[index] as number
    const distance = matches[index + 1] as number
    const length = matches[index + 2] as number
    target[to++] = (Math.min(start - from, 15) << 4) | Math.min(length - MATCH_BYTES_MIN, 15)
    to = writeLz4Length(start - from, target, to)
    to = copyLiterals(source, from, start, target, to)
    target[to++] = distance
    target[to++] = distance >>> 8
    to = writeLz4Length(length - MATCH_BYTES_MIN, target, to)
    from = start + length
  }

  // The last sequence has literals only.
  target[to++] = Math.min(source.length - from, 15) << 4
  to = writeLz4Length(source.length - from, target, to)
  return target.subarray(0, copyLiterals(source, from, source.length, target, to))
}

function writeSnappyLiterals(
  source: Buffer,
  start: number,
  end: number,
  target: Buffer,
  position: number,
): number {
  if (start === end) return position
  const stored = end - start - 1
  let to = position
  if (stored < 60) target[to++] = stored << 2
  else {
    // 61 announces a length of two bytes.
    target[to++] = 61 << 2
    target[to++] = stored
    target[to++] = stored >>> 8
  }
  return copyLiterals(source, start, end, target, to)
}

function writeSnappyMatch(distance: number, length: number, target: Buffer, position: number): number {
  let to = position
  if (length < 12 && distance < 2_048) {
    target[to++] = 1 | ((length - MATCH_BYTES_MIN) << 2) | ((distance >>> 8) << 5)
    target[to++] = distance
    return to
  }
  for (let rest = length; rest > 0; rest -= 64) {
    target[to++] = 2 | ((Math.min(rest, 64) - 1) << 2)
    target[to++] = distance
    target[to++] = distance >>> 8
  }
  return to
}

/** Encodes `source`, of any size, as one raw block. */
export function encodeSnappyBlock(source: Buffer): Buffer {
  const target = allocateFor(source)
  let to = 0
  let size = source.length
  for (; size >= 0x80; size >>>= 7) target[to++] = size | 0x80
  target[to++] = size

  for (let at = 0; at < source.length; at += FRAGMENT_BYTES_MAX) {
    const fragment = source.subarray(at, at + FRAGMENT_BYTES_MAX)
    const count = findMatches(fragment)
    let from = 0
    for (let index = 0; index < count; index += 3) {
      const start = matches[index] as number
      const length = matches[index + 2] as number
      to = writeSnappyLiterals(fragment, from, start, target, to)
      to = writeSnappyMatch(matches[index + 1] as number, length, target, to)
      from = start + length
    }
    to = writeSnappyLiterals(fragment, from, fragment.length, target, to)
  }
  return target.subarray(0, to)
}
