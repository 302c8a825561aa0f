import { randomBytes } from 'node:crypto'
import { zstdCompressSync } from 'node:zlib'
import * as fc from 'fast-check'
import { compressFrameSync, decompressFrameSync } from 'lz4-napi'
import { compressSync } from 'snappy'
import { describe, expect, test } from 'vitest'
import {
  type CompressionCodec,
  codecOfCode,
  codeOfCodec,
  compress,
  decompress,
} from '../../../src/protocol/compression/compression.ts'

const MiB = 2 ** 20
const codecs: readonly CompressionCodec[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const packing = codecs.filter((codec) => codec !== 'none')

/** Repetitive text, random bytes, and a mix of both. */
const contents = fc.oneof(
  fc.uint8Array({ maxLength: 300 }),
  fc
    .tuple(fc.uint8Array({ minLength: 1, maxLength: 40 }), fc.integer({ min: 1, max: 9000 }))
    .map(([part, times]) => Buffer.concat(Array.from({ length: times }, () => part))),
  fc
    .array(fc.tuple(fc.uint8Array({ maxLength: 2000 }), fc.integer({ min: 1, max: 70 })), { maxLength: 8 })
    .map((parts) =>
      Buffer.concat(parts.flatMap(([part, times]) => Array.from({ length: times }, () => part))),
    ),
)

test('maps codecs to their codes', () => {
  expect(codecs.map(codeOfCodec)).toEqual([0, 1, 2, 3, 4])
  expect([0, 1, 2, 3, 4, 5, 7].map(codecOfCode)).toEqual([...codecs, null, null])
})

describe.each(packing)('%s', async (codec) => {
  test('round-trips with a limit of exactly the content size, and fails below it', async () => {
    await fc.assert(
      fc.property(contents, (content) => {
        const bytes = Buffer.from(content)
        const compressed = compress(codec, bytes)
        const unpacked = decompress(codec, compressed, bytes.length)
        expect(unpacked.ok && unpacked.bytes.equals(bytes)).toBe(true)
        if (bytes.length > 1) {
          expect(decompress(codec, compressed, bytes.length - 1)).toEqual({ ok: false, error: 'too-large' })
        }
      }),
      { numRuns: 60 },
    )
  })

  test('never throws or exceeds the limit on truncated or corrupt input', async () => {
    const bytes = Buffer.from(
      'every word of this sentence, every word of this sentence, and then a third. '.repeat(40),
    )
    const compressed = compress(codec, bytes)
    await fc.assert(
      fc.property(
        fc.nat(compressed.length - 1),
        fc.integer({ min: 1, max: 255 }),
        fc.boolean(),
        (at, flip, isTruncated) => {
          const broken = Buffer.from(isTruncated ? compressed.subarray(0, at) : compressed)
          if (!isTruncated) broken[at] = (broken[at] ?? 0) ^ flip
          const result = decompress(codec, broken, 2 * bytes.length)
          if (result.ok) expect(result.bytes.length).toBeLessThanOrEqual(2 * bytes.length)
        },
      ),
      { numRuns: 500 },
    )
  })
})

test('reads unframed snappy as one block', () => {
  const bytes = Buffer.from('raw raw raw raw raw raw raw raw block')
  const unpacked = decompress('snappy', compressSync(bytes), 1000)
  expect(unpacked.ok && unpacked.bytes.equals(bytes)).toBe(true)
})

test('verifies lz4 content and block checksums', () => {
  const bytes = Buffer.from('checked checked checked checked '.repeat(5000))
  const compressed = compressFrameSync(bytes, { contentChecksum: true, blockChecksums: true })
  const unpacked = decompress('lz4', compressed, bytes.length)
  expect(unpacked.ok && unpacked.bytes.equals(bytes)).toBe(true)
  compressed[compressed.length - 1] = (compressed[compressed.length - 1] ?? 0) ^ 1
  expect(decompress('lz4', compressed, bytes.length)).toEqual({ ok: false, error: 'corrupt' })
})

test('reads zstd at the highest level, which uses a large window', () => {
  const bytes = Buffer.alloc(12 * MiB, 'a long window ')
  const unpacked = decompress('zstd', compress('zstd', bytes, 22), 64 * MiB)
  expect(unpacked.ok && unpacked.bytes.equals(bytes)).toBe(true)
  expect(zstdCompressSync(bytes).length).toBeLessThan(bytes.length)
})

test('lz4 frames declare blocks of 64 KiB whatever their size, and another decoder reads them', () => {
  const bytes = Buffer.concat([Buffer.alloc(200_000, 'text'), randomBytes(200_000)])
  const frame = compress('lz4', bytes)
  expect(frame[5]).toBe(0x40)
  expect(decompressFrameSync(frame).equals(bytes)).toBe(true)
})

test.each([0, 3_001])('an LZ4 match at distance %d is corrupt', (distance) => {
  const literals = Buffer.concat([Buffer.from([0xf0, ...Array(11).fill(255), 180]), Buffer.alloc(3_000, 'a')])
  const frameWith = (matchDistance: number): Buffer => {
    const block = Buffer.concat([
      literals,
      Buffer.from([matchDistance & 255, matchDistance >> 8, 0xc0]),
      Buffer.alloc(12),
    ])
    const header = Buffer.from([
      0x04,
      0x22,
      0x4d,
      0x18,
      0x60,
      0x40,
      0x82,
      block.length & 255,
      block.length >> 8,
      0,
      0,
    ])
    return Buffer.concat([header, block, Buffer.alloc(4)])
  }
  expect(decompress('lz4', frameWith(3_000), 10_000)).toEqual({
    ok: true,
    bytes: Buffer.concat([Buffer.alloc(3_004, 'a'), Buffer.alloc(12)]),
  })
  expect(decompress('lz4', frameWith(distance), 10_000)).toEqual({ ok: false, error: 'corrupt' })
})
