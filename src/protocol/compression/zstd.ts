/** zstd through `node:zlib`. */
import zlib from 'node:zlib'
import { type CompressionFailure, catchLibraryFailure } from './codec-failure.ts'
import { splitZstdFrames, type ZstdFrame } from './zstd-frames.ts'

const DEFAULT_LEVEL = 3
/** Levels up to 19 need no larger window. */
const USUAL_WINDOW_BYTES = 8 * 1024 * 1024
/** The output keeps its whole chunk in memory, so a chunk is at most this many times the frame. */
const CHUNK_RATIO_MAX = 8
const CHUNK_BYTES_MAX = 256 * 1024

/** Compresses into one frame. */
export function compressZstd(bytes: Buffer, level: number = DEFAULT_LEVEL): Buffer {
  return zlib.zstdCompressSync(bytes, { params: { [zlib.constants.ZSTD_c_compressionLevel]: level } })
}

/** Decompresses all frames, to at most `sizeBytesMax` bytes in total. */
export function decompressZstd(bytes: Buffer, sizeBytesMax: number): Buffer | CompressionFailure {
  const frames = splitZstdFrames(bytes)
  if (frames === null) return 'corrupt'
  const parts: Buffer[] = []
  let remaining = sizeBytesMax
  for (const frame of frames) {
    const part = decodeFrame(frame, remaining)
    if (typeof part === 'string') return part
    remaining -= part.length
    if (remaining < 0) return 'too-large'
    parts.push(part)
  }
  return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
}

function decodeFrame(frame: ZstdFrame, sizeBytesMax: number): Buffer | CompressionFailure {
  // The decoder fills its window as well as the output, so a large window shares the limit.
  const outputBytesMax = frame.windowBytes > USUAL_WINDOW_BYTES ? Math.ceil(sizeBytesMax / 2) : sizeBytesMax
  // Output that fits into one chunk needs one call of the decoder and no concatenation.
  const expectedBytes = Math.min(frame.contentBytesMax, frame.bytes.length * CHUNK_RATIO_MAX, CHUNK_BYTES_MAX)
  const chunkSize = Math.max(zlib.constants.Z_MIN_CHUNK, expectedBytes + 1)
  return catchLibraryFailure(() =>
    zlib.zstdDecompressSync(frame.bytes, { chunkSize, maxOutputLength: Math.max(1, outputBytesMax) }),
  )
}
