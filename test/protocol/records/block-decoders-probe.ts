/** Prints whether WebAssembly is in use, and what the codecs make of valid, truncated and oversized input. */
import { decodeBlockInWasm } from '../../../src/protocol/compression/block-decoders.ts'
import { compress, decompress, decompressInto } from '../../../src/protocol/compression/compression.ts'

const plain = Buffer.from(Array.from({ length: 20_000 }, (_, index) => `record ${index % 777}`).join())
const outcomes = (['lz4', 'snappy'] as const).flatMap((codec) => {
  const bytes = compress(codec, plain)
  return [
    decompress(codec, bytes, plain.length),
    decompressInto(codec, bytes, Buffer.alloc(plain.length)),
    decompressInto(codec, bytes.subarray(0, -9), Buffer.alloc(plain.length)),
    decompressInto(codec, bytes, Buffer.alloc(plain.length - 1)),
  ].map((result) => (result.ok ? result.bytes.equals(plain) : result.error))
})
const usesWasm = decodeBlockInWasm('lz4', Buffer.from([0]), Buffer.alloc(0), 0) !== null
console.log(JSON.stringify({ usesWasm, outcomes }))
