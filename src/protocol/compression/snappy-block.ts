/** Decodes one Snappy block where `block-decoders.ts` cannot. */

/** Runs of at least this length use a native copy. */
const NATIVE_COPY_BYTES_MIN = 48
/** By the low two bits of a tag: the bytes of a match's distance that follow it. */
const DISTANCE_BYTES = [0, 1, 2, 4]

/** `source` follows the block's size. Returns the end position in `target`, or -1 if the block is corrupt or does not fit. */
export function decodeSnappyElements(source: Buffer, target: Buffer): number {
  let from = 0
  let to = 0
  while (from < source.length) {
    const tag = source[from++] as number
    const kind = tag & 3
    let length = (tag >>> 2) + 1

    // The lengths 61 to 64 of a literal announce 1 to 4 bytes that hold the real length, less one.
    const operandBytes = kind === 0 ? Math.max(0, length - 60) : (DISTANCE_BYTES[kind] as number)
    if (operandBytes > source.length - from) return -1
    let operand = 0
    for (let index = operandBytes - 1; index >= 0; index--)
      operand = operand * 256 + (source[from + index] as number)
    from += operandBytes

    if (kind === 0) {
      if (operandBytes > 0) length = operand + 1
      if (length > source.length - from || length > target.length - to) return -1
      if (length >= NATIVE_COPY_BYTES_MIN) source.copy(target, to, from, from + length)
      else for (let index = 0; index < length; index++) target[to + index] = source[from + index] as number
      from += length
    } else {
      const distance = kind === 1 ? ((tag >>> 5) << 8) | operand : operand
      if (kind === 1) length = ((tag >>> 2) & 7) + 4
      if (distance === 0 || distance > to || length > target.length - to) return -1
      for (let at = to; at < to + length; at++) target[at] = target[at - distance] as number
    }
    to += length
  }
  return to
}
