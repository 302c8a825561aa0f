/**
 * Snappy as Kafka's clients write it: in the framing of snappy-java, or as one raw block.
 *
 * A block starts with its decompressed size. That size is checked before memory is allocated for it. The native
 * package compresses, and WebAssembly decodes. JavaScript does what they cannot.
 */
import { loadNativeSnappy } from '../lazy-modules.ts'
import { decodeBlockInWasm } from './block-decoders.ts'
import { encodeSnappyBlock } from './block-encoders.ts'
import { CodecError, type CompressionFailure, catchCodecFailure } from './codec-failure.ts'
import { decodeSnappyElements } from './snappy-block.ts'

/** 0x82 "SNAPPY" 0. Two int32 values follow: the version and the minimum compatible version. */
const FRAMING_MAGIC = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0])
export const SNAPPY_HEADER: Buffer = Buffer.concat([FRAMING_MAGIC, Buffer.from([0, 0, 0, 1, 0, 0, 0, 1])])
const WRITTEN_BLOCK_BYTES = 32 * 1024
/** A three-byte copy produces at most 64 bytes, which bounds the expansion of a block. */
const GROWTH_MAX = 22

export interface SnappyBlock {
  readonly bytes: Buffer
  /** The size of the varint that declares `contentBytes`. */
  readonly headerBytes: number
  readonly contentBytes: number
}

/** Compresses into the framing of snappy-java. */
export function compressSnappy(bytes: Buffer): Buffer {
  return Buffer.concat([SNAPPY_HEADER, ...encodeSnappyBlocks(bytes)])
}

/** Compresses into one block without framing. */
export function compressRawSnappy(bytes: Buffer): Buffer {
  return loadNativeSnappy()?.compressSync(bytes) ?? encodeSnappyBlock(bytes)
}

/** Yields the part of a framed stream that holds `bytes`. */
export function* encodeSnappyBlocks(bytes: Buffer): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += WRITTEN_BLOCK_BYTES) {
    const block = compressRawSnappy(bytes.subarray(at, at + WRITTEN_BLOCK_BYTES))
    const length = Buffer.allocUnsafe(4)
    length.writeInt32BE(block.length)
    yield Buffer.concat([length, block])
  }
}

/** Decompresses framed or raw input to at most `sizeBytesMax` bytes. */
export function decompressSnappy(bytes: Buffer, sizeBytesMax: number): Buffer | CompressionFailure {
  return decodeBlocks(bytes, sizeBytesMax, Buffer.allocUnsafe)
}

/** Like `decompressSnappy`, but the result is a view of `target`. */
export function decompressSnappyInto(bytes: Buffer, target: Buffer): Buffer | CompressionFailure {
  return decodeBlocks(bytes, target.length, (sizeBytes) => target.subarray(0, sizeBytes))
}

/** Throws `CodecError`. */
export function decodeSnappyBlock(block: SnappyBlock): Buffer {
  const target = Buffer.allocUnsafe(block.contentBytes)
  decodeBlockInto(block, target)
  return target
}

function decodeBlocks(
  bytes: Buffer,
  sizeBytesMax: number,
  allocate: (sizeBytes: number) => Buffer,
): Buffer | CompressionFailure {
  return catchCodecFailure(() => {
    const blocks = [...splitSnappyBlocks(bytes)]
    const sizeBytes = blocks.reduce((sum, block) => sum + block.contentBytes, 0)
    if (sizeBytes > sizeBytesMax) throw new CodecError('too-large')

    const target = allocate(sizeBytes)
    let position = 0
    for (const block of blocks) {
      decodeBlockInto(block, target.subarray(position, position + block.contentBytes))
      position += block.contentBytes
    }
    return target
  })
}

/** Fills all of `target`, which has the size that the block declares, or throws. */
function decodeBlockInto({ bytes, headerBytes }: SnappyBlock, target: Buffer): void {
  const elements = bytes.subarray(headerBytes)
  const end = decodeBlockInWasm('snappy', elements, target, 0) ?? decodeSnappyElements(elements, target)
  if (end !== target.length) throw new CodecError('corrupt')
}

/** Yields the raw blocks of framed or raw input. Throws `CodecError`. */
export function* splitSnappyBlocks(bytes: Buffer): Generator<SnappyBlock> {
  if (bytes.length < SNAPPY_HEADER.length || FRAMING_MAGIC.compare(bytes, 0, FRAMING_MAGIC.length) !== 0) {
    yield measureBlock(bytes)
    return
  }
  for (let at = SNAPPY_HEADER.length; at < bytes.length;) {
    if (bytes.length - at < 4) throw new CodecError('corrupt')
    const end = at + 4 + bytes.readUInt32BE(at)
    if (end > bytes.length) throw new CodecError('corrupt')
    yield measureBlock(bytes.subarray(at + 4, end))
    at = end
  }
}

function measureBlock(bytes: Buffer): SnappyBlock {
  let contentBytes = 0
  for (let at = 0; at < Math.min(5, bytes.length); at++) {
    const byte = bytes[at] as number
    contentBytes += (byte & 0x7f) * 2 ** (7 * at)
    if (contentBytes > bytes.length * GROWTH_MAX) break
    if (byte < 0x80) return { bytes, headerBytes: at + 1, contentBytes }
  }
  throw new CodecError('corrupt')
}
