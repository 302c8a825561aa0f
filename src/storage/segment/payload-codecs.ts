/**
 * Decompresses and compresses a batch's payload as a stream of chunks. Failures are thrown as `CodecError`.
 *
 * gzip, zstd and large snappy blocks go to the codec pool. LZ4 and framed snappy consist of small, cheap blocks, which
 * are processed on the calling thread. Without a pool, everything runs there, and gzip and zstd payloads are buffered whole.
 */
import { CodecError } from '../../protocol/compression/codec-failure.ts'
import { type CompressionCodec, compress, decompress } from '../../protocol/compression/compression.ts'
import { decodeLz4Blocks, encodeLz4Blocks, LZ4_END_MARK, LZ4_HEADER } from '../../protocol/compression/lz4.ts'
import {
  decodeSnappyBlock,
  encodeSnappyBlocks,
  SNAPPY_HEADER,
  splitSnappyBlocks,
} from '../../protocol/compression/snappy.ts'
import { splitZstdFrames } from '../../protocol/compression/zstd-frames.ts'
import type { CodecPool, EncodeOptions } from '../../runtime/codec-pool.ts'
import { limits } from '../../runtime/limits.ts'

/**
 * The peak memory of `decodeChunks`, as far as the payload's headers determine it. It is 0 for gzip and LZ4, whose
 * formats bound the memory. Data that the decoder will reject counts as 0.
 */
export function decoderBytes(
  codec: CompressionCodec | null,
  payload: Buffer,
  pool: CodecPool | undefined,
): number {
  let largestBytes = 0
  if (codec === 'zstd')
    for (const { windowBytes, contentBytesMax } of splitZstdFrames(payload) ?? []) {
      // The part of a window that is never written takes no memory.
      const usedBytes = Math.min(windowBytes, contentBytesMax)
      largestBytes = Math.max(largestBytes, usedBytes + (pool === undefined ? contentBytesMax : 0))
    }
  else if (codec === 'snappy')
    try {
      for (const { contentBytes } of splitSnappyBlocks(payload))
        largestBytes = Math.max(largestBytes, contentBytes)
    } catch (error) {
      // The decoder will report this error, but only after it has decoded the blocks counted so far.
      if (!(error instanceof CodecError)) throw error
    }
  return largestBytes
}

/** Yields the decompressed payload. */
export async function* decodeChunks(
  codec: CompressionCodec,
  payload: Buffer,
  pool: CodecPool | undefined,
): AsyncGenerator<Buffer> {
  if (codec === 'none') yield payload
  else if (codec === 'lz4') yield* decodeLz4Blocks(payload)
  else if (codec === 'snappy') {
    for (const block of splitSnappyBlocks(payload)) {
      if (block.contentBytes <= limits.inlinePayloadBytes || !pool?.decodesSnappy)
        yield decodeSnappyBlock(block)
      else yield* corruptOnError(pool.decode(codec, block.bytes))
    }
  } else if (pool === undefined) {
    const result = decompress(codec, payload, limits.bufferedPayloadBytesMax)
    if (!result.ok) throw new CodecError(result.error)
    yield result.bytes
  } else if (codec === 'gzip') yield* corruptOnError(pool.decode(codec, payload))
  else yield* decodeZstd(payload, pool)
}

async function* decodeZstd(payload: Buffer, pool: CodecPool): AsyncGenerator<Buffer> {
  const frames = splitZstdFrames(payload)
  if (frames === null) throw new CodecError('corrupt')
  for (const frame of frames) yield* corruptOnError(pool.decode('zstd', frame.bytes))
}

async function* corruptOnError(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* chunks
  } catch {
    throw new CodecError('corrupt')
  }
}

/** Yields the compressed form of `chunks`. */
export async function* encodeChunks(
  codec: CompressionCodec,
  chunks: AsyncIterable<Buffer>,
  options: EncodeOptions,
  pool: CodecPool | undefined,
): AsyncGenerator<Buffer> {
  if (codec === 'none') yield* chunks
  else if (codec === 'lz4') {
    yield LZ4_HEADER
    for await (const chunk of chunks) yield Buffer.concat([...encodeLz4Blocks(chunk)])
    yield LZ4_END_MARK
  } else if (codec === 'snappy') {
    yield SNAPPY_HEADER
    for await (const chunk of chunks) yield* encodeSnappyBlocks(chunk)
  } else if (pool === undefined) {
    yield compress(
      codec,
      await collectChunks(chunks, limits.bufferedPayloadBytesMax),
      options.level ?? undefined,
    )
  } else yield* pool.encode(codec, chunks, options)
}

/** Concatenates the chunks, and fails as soon as they exceed the limit. */
export async function collectChunks(chunks: AsyncIterable<Buffer>, sizeBytesMax: number): Promise<Buffer> {
  const parts: Buffer[] = []
  let sizeBytes = 0
  for await (const chunk of chunks) {
    sizeBytes += chunk.length
    if (sizeBytes > sizeBytesMax) throw new CodecError('too-large')
    parts.push(chunk)
  }
  return Buffer.concat(parts)
}
