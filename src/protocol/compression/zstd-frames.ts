/**
 * Splits zstd data into frames by reading frame and block headers only (RFC 8878, section 3.1).
 *
 * Depending on its version, `node:zlib` stops after the first frame or accepts a truncated one. Passing it one
 * complete frame at a time gives the same result on every version.
 */

const FRAME_MAGIC = 0xfd2fb528
/** Without the low four bits, which may have any value. */
const SKIPPABLE_FRAME_MAGIC = 0x184d2a5
const RLE_BLOCK = 1
const COMPRESSED_BLOCK = 2
const BLOCK_BYTES_MAX = 128 * 1024

export interface ZstdFrame {
  readonly bytes: Buffer
  /** The history that a decoder keeps in addition to its output. */
  readonly windowBytes: number
  /** An upper bound of the decompressed size. It does not trust the declared content size. */
  readonly contentBytesMax: number
}

/** The data frames, or null unless `bytes` is a sequence of complete frames. */
export function splitZstdFrames(bytes: Buffer): ZstdFrame[] | null {
  const frames: ZstdFrame[] = []
  let at = 0
  while (bytes.length - at >= 8) {
    const magic = bytes.readUInt32LE(at)
    if (magic >>> 4 === SKIPPABLE_FRAME_MAGIC) {
      at += 8 + bytes.readUInt32LE(at + 4)
      continue
    }
    const frame = magic === FRAME_MAGIC ? readFrame(bytes.subarray(at)) : null
    if (frame === null) return null
    frames.push(frame)
    at += frame.bytes.length
  }
  return at === bytes.length && frames.length > 0 ? frames : null
}

function readFrame(bytes: Buffer): ZstdFrame | null {
  const descriptor = bytes[4] as number
  const isSingleSegment = (descriptor & 0x20) !== 0
  const checksumBytes = (descriptor & 0x04) === 0 ? 0 : 4
  const dictionaryIdBytes = (1 << (descriptor & 3)) >>> 1
  const contentSizeAt = (isSingleSegment ? 5 : 6) + dictionaryIdBytes
  const contentSizeBytes = descriptor >>> 6 === 0 && !isSingleSegment ? 0 : 1 << (descriptor >>> 6)
  let at = contentSizeAt + contentSizeBytes
  if (at > bytes.length) return null
  const windowBytes = isSingleSegment
    ? readContentSize(bytes, contentSizeAt, contentSizeBytes)
    : decodeWindowDescriptor(bytes[5] as number)
  let contentBytesMax = 0
  for (let isLast = false; !isLast;) {
    if (bytes.length - at < 3) return null
    const header = bytes.readUIntLE(at, 3)
    const type = (header >>> 1) & 3
    const size = header >>> 3
    isLast = (header & 1) === 1
    contentBytesMax += type === COMPRESSED_BLOCK ? Math.min(windowBytes, BLOCK_BYTES_MAX) : size
    at += 3 + (type === RLE_BLOCK ? 1 : size)
  }
  at += checksumBytes
  return at > bytes.length ? null : { bytes: bytes.subarray(0, at), windowBytes, contentBytesMax }
}

function readContentSize(bytes: Buffer, at: number, width: number): number {
  if (width === 8) return Number(bytes.readBigUInt64LE(at))
  return bytes.readUIntLE(at, width) + (width === 2 ? 256 : 0)
}

function decodeWindowDescriptor(descriptor: number): number {
  return 2 ** (10 + (descriptor >>> 3)) * (1 + (descriptor & 7) / 8)
}
