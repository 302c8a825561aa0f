/**
 * Measures one LZ4 block, and decodes it where `block-decoders.ts` cannot.
 *
 * The native package is not used for this: it allocates its output, and collecting those buffers costs more than
 * it saves. The decoder never reads past the block or writes past the target. It returns -1 for a block that would require that.
 */

/** Matches and literals of at least this length use a native copy. Shorter ones are copied in words. */
const NATIVE_COPY_BYTES_MIN = 64
const WORD_BYTES = 4
/** A short sequence has both lengths in its token: up to 14 literals, a distance of 2 bytes, and a match of up to 18. */
const SHORT_SOURCE_BYTES = 16
const SHORT_TARGET_BYTES = 32

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** May read and write up to three bytes more. */
function copyWords(source: DataView, from: number, target: DataView, to: number, length: number): void {
  for (let at = 0; at < length; at += WORD_BYTES)
    target.setInt32(to + at, source.getInt32(from + at, true), true)
}

/** Copies front to back, so the ranges may overlap if they are at least a word apart. */
function copy16(source: DataView, from: number, target: DataView, to: number): void {
  target.setInt32(to, source.getInt32(from, true), true)
  target.setInt32(to + 4, source.getInt32(from + 4, true), true)
  target.setInt32(to + 8, source.getInt32(from + 8, true), true)
  target.setInt32(to + 12, source.getInt32(from + 12, true), true)
}

/**
 * Decompresses `source[start, end)` into `target` at `position`. Matches may reach back to `windowStart`.
 * Returns the end position in `target`, or -1. The bytes of `target` after that position are overwritten too.
 */
export function decodeLz4Block(
  source: Buffer,
  start: number,
  end: number,
  target: Buffer,
  position: number,
  windowStart: number,
): number {
  let from = start
  let to = position
  const limit = target.length
  const sourceWords = viewOf(source)
  const targetWords = viewOf(target)

  while (from < end) {
    const token = source[from++] as number
    let literals = token >>> 4
    let length = (token & 15) + 4
    // Most sequences are short. Copying the most that one can hold is faster than branching on its lengths.
    if (
      literals < 15 &&
      length < 19 &&
      from <= end - SHORT_SOURCE_BYTES &&
      to <= limit - SHORT_TARGET_BYTES
    ) {
      const distance = sourceWords.getUint16(from + literals, true)
      const match = to + literals - distance
      if (distance >= WORD_BYTES && match >= windowStart) {
        copy16(sourceWords, from, targetWords, to)
        from += literals + 2
        to += literals
        copy16(targetWords, match, targetWords, to)
        targetWords.setInt16(to + 16, targetWords.getInt16(match + 16, true), true)
        to += length
        continue
      }
    }
    if (literals === 15) {
      let more = 255
      while (more === 255) {
        if (from >= end) return -1
        more = source[from++] as number
        literals += more
      }
    }
    if (literals > end - from || literals > limit - to) return -1
    if (literals < NATIVE_COPY_BYTES_MIN && literals + WORD_BYTES <= Math.min(end - from, limit - to))
      copyWords(sourceWords, from, targetWords, to, literals)
    else source.copy(target, to, from, from + literals)
    to += literals
    from += literals
    // The last sequence of a block has literals only.
    if (from === end) return to
    if (end - from < 2) return -1
    const distance = (source[from] as number) | ((source[from + 1] as number) << 8)
    from += 2
    if (length === 19) {
      let more = 255
      while (more === 255) {
        if (from >= end) return -1
        more = source[from++] as number
        length += more
      }
    }
    const match = to - distance
    if (distance === 0 || match < windowStart || length > limit - to) return -1
    if (length >= NATIVE_COPY_BYTES_MIN && distance >= length) target.copyWithin(to, match, match + length)
    else if (distance >= WORD_BYTES && length + WORD_BYTES <= limit - to)
      copyWords(targetWords, match, targetWords, to, length)
    else for (let at = 0; at < length; at++) target[to + at] = target[match + at] as number
    to += length
  }
  return -1
}

/** The decompressed size of `source[start, end)`, or -1 if the block is malformed. */
export function lz4BlockSizeBytes(source: Buffer, start: number, end: number): number {
  let from = start
  let sizeBytes = 0
  while (from < end) {
    const token = source[from++] as number
    let literals = token >>> 4
    if (literals === 15) {
      let more = 255
      while (more === 255) {
        if (from >= end) return -1
        more = source[from++] as number
        literals += more
      }
    }
    sizeBytes += literals
    from += literals
    if (from === end) return sizeBytes
    from += 2
    if (from > end) return -1
    let length = (token & 15) + 4
    if (length === 19) {
      let more = 255
      while (more === 255) {
        if (from >= end) return -1
        more = source[from++] as number
        length += more
      }
    }
    sizeBytes += length
  }
  return -1
}
