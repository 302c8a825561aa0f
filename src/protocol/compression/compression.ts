/**
 * Compresses and decompresses batch payloads with Kafka's five codecs.
 *
 * A small batch can decompress to gigabytes, so decompression stops at the caller's limit. Memory use stays
 * within that limit plus a few MiB.
 */
import { gunzipSync, gzipSync } from 'node:zlib'
import { type CompressionFailure, catchLibraryFailure } from './codec-failure.ts'
import { compressLz4, decompressLz4, decompressLz4Into } from './lz4.ts'
import { compressSnappy, decompressSnappy, decompressSnappyInto } from './snappy.ts'
import { compressZstd, decompressZstd } from './zstd.ts'

export type CompressionCodec = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

/** Indexed by the code in a batch's attributes. */
const codecs: readonly CompressionCodec[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

export type Decompressed =
  { readonly ok: true; readonly bytes: Buffer } | { readonly ok: false; readonly error: CompressionFailure }

/** Returns null for the unassigned codes 5 to 7. */
export function codecOfCode(code: number): CompressionCodec | null {
  return codecs[code] ?? null
}

export function codeOfCodec(codec: CompressionCodec): number {
  return codecs.indexOf(codec)
}

/** `level` applies to gzip (1 to 9) and zstd (1 to 22), and defaults to the codec's own. */
export function compress(codec: CompressionCodec, bytes: Buffer, level?: number): Buffer {
  switch (codec) {
    case 'none':
      return bytes
    case 'gzip':
      return gzipSync(bytes, level === undefined ? {} : { level })
    case 'snappy':
      return compressSnappy(bytes)
    case 'lz4':
      return compressLz4(bytes)
    case 'zstd':
      return compressZstd(bytes, level)
  }
}

/**
 * Decompresses to at most `sizeBytesMax` bytes. `hasMagic0Checksum` accepts the LZ4 header checksum of magic
 * 0 message sets.
 */
export function decompress(
  codec: CompressionCodec,
  bytes: Buffer,
  sizeBytesMax: number,
  hasMagic0Checksum = false,
): Decompressed {
  switch (codec) {
    case 'none':
      return bytes.length > sizeBytesMax ? { ok: false, error: 'too-large' } : { ok: true, bytes }
    case 'gzip':
      return outcome(
        catchLibraryFailure(() => gunzipSync(bytes, { maxOutputLength: Math.max(1, sizeBytesMax) })),
      )
    case 'snappy':
      return outcome(decompressSnappy(bytes, sizeBytesMax))
    case 'lz4':
      return outcome(decompressLz4(bytes, sizeBytesMax, hasMagic0Checksum))
    case 'zstd':
      return outcome(decompressZstd(bytes, sizeBytesMax))
  }
}

/** Like `decompress` with the size of `target` as its limit. For LZ4 and Snappy, it returns a view of `target`. */
export function decompressInto(codec: CompressionCodec, bytes: Buffer, target: Buffer): Decompressed {
  if (codec === 'lz4') return outcome(decompressLz4Into(bytes, target))
  if (codec === 'snappy') return outcome(decompressSnappyInto(bytes, target))
  return decompress(codec, bytes, target.length)
}

function outcome(result: Buffer | CompressionFailure): Decompressed {
  return typeof result === 'string' ? { ok: false, error: result } : { ok: true, bytes: result }
}
