/**
 * The five codecs of record batches: what their numbers mean, packing, and unpacking within a bound.
 *
 * Nothing is unpacked beyond the caller's bound: a small batch may claim to hold gigabytes. Memory stays within
 * the bound and a few MiB (trap: decompression bomb).
 */
import { gunzipSync, gzipSync } from 'node:zlib'
import { type CompressionFailure, catchCodecFailure } from './codec-failure.ts'
import { compressLz4, decompressLz4 } from './lz4.ts'
import { compressSnappy, decompressSnappy } from './snappy.ts'
import { compressZstd, decompressZstd } from './zstd.ts'

export type CompressionCodec = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

/** By the number in a batch's attributes. */
const codecs: readonly CompressionCodec[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

export type Decompressed =
  | { readonly ok: true; readonly bytes: Buffer }
  | { readonly ok: false; readonly error: CompressionFailure }

/** The codec with that number, null for 5 to 7, which mean nothing. */
export function codecOfCode(code: number): CompressionCodec | null {
  return codecs[code] ?? null
}

/** The number of a codec in a batch's attributes. */
export function codeOfCodec(codec: CompressionCodec): number {
  return codecs.indexOf(codec)
}

/** Packs bytes; `level` counts for gzip (1 to 9) and zstd (1 to 22) only, the codec's own default when absent. */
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
 * Unpacks bytes that hold at most `sizeBytesMax` unpacked.
 *
 * `hasMagic0Checksum` accepts the LZ4 header checksum of message sets of magic 0.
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
        catchCodecFailure(() => gunzipSync(bytes, { maxOutputLength: Math.max(1, sizeBytesMax) })),
      )
    case 'snappy':
      return outcome(decompressSnappy(bytes, sizeBytesMax))
    case 'lz4':
      return outcome(decompressLz4(bytes, sizeBytesMax, hasMagic0Checksum))
    case 'zstd':
      return outcome(decompressZstd(bytes, sizeBytesMax))
  }
}

function outcome(result: Buffer | CompressionFailure): Decompressed {
  return typeof result === 'string' ? { ok: false, error: result } : { ok: true, bytes: result }
}
