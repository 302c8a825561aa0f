/**
 * Measures and decodes one LZ4 block.
 *
 * This decoder is for linked blocks, which the native package cannot read, and for small ones, where it is
 * faster. It never reads past the block or writes past the target. It returns -1 for a block that would require that.
 */

/** Matches and literals of at least this length use a native copy. Shorter ones are copied byte by byte. */
const NATIVE_COPY_BYTES_MIN = 24

/**
 * Decompresses `source[start, end)` into `target` at `position`. Matches may reach back to `windowStart`.
 * Returns the end position in `target`, or -1.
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
    if (literals > end - from || literals > limit - to) return -1
    if (literals >= NATIVE_COPY_BYTES_MIN) {
      source.copy(target, to, from, from + literals)
      to += literals
      from += literals
    } else {
      for (let i = 0; i < literals; i++) target[to++] = source[from++] as number
    }
    // The last sequence of a block has literals only.
    if (from === end) return to
    if (end - from < 2) return -1
    const distance = (source[from] as number) | ((source[from + 1] as number) << 8)
    from += 2
    let length = (token & 15) + 4
    if (length === 19) {
      let more = 255
      while (more === 255) {
        if (from >= end) return -1
        more = source[from++] as number
        length += more
      }
    }
    let match = to - distance
    if (distance === 0 || match < windowStart || length > limit - to) return -1
    if (length >= NATIVE_COPY_BYTES_MIN && distance >= length) {
      target.copyWithin(to, match, match + length)
      to += length
    } else {
      for (let i = 0; i < length; i++) target[to++] = target[match++] as number
    }
  }
  return -1
}

/**
 * The decompressed size of `source[start, end)`, or -1 if the block is malformed. Matches may reach
 * `historyBytes` before the block's content.
 */
export function lz4BlockSizeBytes(source: Buffer, start: number, end: number, historyBytes: number): number {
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
    if (end - from < 2) return -1
    const distance = (source[from] as number) | ((source[from + 1] as number) << 8)
    if (distance === 0 || distance > historyBytes + sizeBytes) return -1
    from += 2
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
