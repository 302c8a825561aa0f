/**
 * zstd through `node:zlib`, or through a native package where `node:zlib` lacks it (Node.js 20).
 *
 * Without both, a decoder in JavaScript still reads it. That decoder accepts some invalid frames and can take long over
 * them, so it may get only what a broker has validated.
 */
import zlib from 'node:zlib'
import { decompress as decompressInJavaScript } from 'fzstd'
import { loadNativeZstd } from '../lazy-modules.ts'
import { type CompressionFailure, catchLibraryFailure, MissingCodecError } from './codec-failure.ts'
import { splitZstdFrames, type ZstdFrame } from './zstd-frames.ts'

const DEFAULT_LEVEL = 3
/** Levels up to 19 need no larger window. */
const USUAL_WINDOW_BYTES = 8 * 1024 * 1024
/** Block headers overestimate the content, because encoders do not fill every block. */
const FALLBACK_SLACK_BYTES = 64 * 1024 * 1024
/** The output keeps its whole chunk in memory, so a chunk is at most this many times the frame. */
const CHUNK_RATIO_MAX = 8
const CHUNK_BYTES_MAX = 256 * 1024
/** The decoder in JavaScript misreads the distances of a window of this size. */
const PORTABLE_WINDOW_BYTES_MAX = 32 * 1024 * 1024

export const ZSTD_REQUIREMENT = 'Node.js 22.15 or later, or the optional package @toondepauw/node-zstd'

function hasBuiltInZstd(): boolean {
  return typeof zlib.zstdCompressSync === 'function'
}

/** Whether this process can write zstd, and validate it. */
export function hasNativeZstd(): boolean {
  return hasBuiltInZstd() || loadNativeZstd() !== null
}

/** Compresses into one frame. Throws `MissingCodecError`. */
export function compressZstd(bytes: Buffer, level: number = DEFAULT_LEVEL): Buffer {
  if (hasBuiltInZstd())
    return zlib.zstdCompressSync(bytes, { params: { [zlib.constants.ZSTD_c_compressionLevel]: level } })
  const native = loadNativeZstd()
  if (native === null) throw new MissingCodecError(`writing zstd needs ${ZSTD_REQUIREMENT}`)
  return new native.Encoder(level).encodeSync(bytes)
}

/** Decompresses all frames, to at most `sizeBytesMax` bytes in total. Throws `MissingCodecError`. */
export function decompressZstd(bytes: Buffer, sizeBytesMax: number): Buffer | CompressionFailure {
  const frames = splitZstdFrames(bytes)
  if (frames === null) return 'corrupt'
  const decode = hasBuiltInZstd() ? decodeBuiltIn : decodeWithFallback
  const parts: Buffer[] = []
  let remaining = sizeBytesMax
  for (const frame of frames) {
    const part = decode(frame, remaining)
    if (typeof part === 'string') return part
    remaining -= part.length
    if (remaining < 0) return 'too-large'
    parts.push(part)
  }
  return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
}

function decodeBuiltIn(frame: ZstdFrame, sizeBytesMax: number): Buffer | CompressionFailure {
  // The decoder fills its window as well as the output, so a large window shares the limit.
  const outputBytesMax = frame.windowBytes > USUAL_WINDOW_BYTES ? Math.ceil(sizeBytesMax / 2) : sizeBytesMax
  // Output that fits into one chunk needs one call of the decoder and no concatenation.
  const expectedBytes = Math.min(frame.contentBytesMax, frame.bytes.length * CHUNK_RATIO_MAX, CHUNK_BYTES_MAX)
  const chunkSize = Math.max(zlib.constants.Z_MIN_CHUNK, expectedBytes + 1)
  return catchLibraryFailure(() =>
    zlib.zstdDecompressSync(frame.bytes, { chunkSize, maxOutputLength: Math.max(1, outputBytesMax) }),
  )
}

function decodeWithFallback(frame: ZstdFrame, sizeBytesMax: number): Buffer | CompressionFailure {
  // Neither decoder has an output limit, so the block headers decide.
  if (frame.contentBytesMax > sizeBytesMax + FALLBACK_SLACK_BYTES) return 'too-large'
  const native = loadNativeZstd()
  if (native !== null) return catchLibraryFailure(() => new native.Decoder().decodeSync(frame.bytes))

  if (Math.min(frame.windowBytes, frame.contentBytesMax) >= PORTABLE_WINDOW_BYTES_MAX)
    throw new MissingCodecError(`reading zstd with a window of 32 MiB or more needs ${ZSTD_REQUIREMENT}`)
  return catchLibraryFailure(() => {
    const content = decompressInJavaScript(frame.bytes)
    return Buffer.from(content.buffer, content.byteOffset, content.length)
  })
}
