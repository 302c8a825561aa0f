import zlib from 'node:zlib'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { compress, decompress, decompressInto } from '../../../src/protocol/compression/compression.ts'

const target = Buffer.alloc(4_096)
const text = (seed, length) => Buffer.from(`record ${seed} `.repeat(length)).subarray(0, length)

const corruptions = {
  none: (bytes) => bytes,
  truncated: (bytes, at) => bytes.subarray(0, at % bytes.length),
  flipped: (bytes, at) =>
    Buffer.from(bytes.map((byte, index) => (index === at % bytes.length ? byte ^ 4 : byte))),
  doubled: (bytes) => Buffer.concat([bytes, bytes]),
  padded: (bytes, at) => Buffer.concat([bytes, Buffer.alloc(1 + (at % 20), at % 3)]),
}

describe.each(['gzip', 'zstd', 'lz4', 'snappy'])('decompressInto with %s', async (codec) => {
  test('agrees with decompress, whatever the decoder saw before', async () => {
    const input = fc.record({
      length: fc.oneof(fc.nat(6_000), fc.constantFrom(0, 4_095, 4_096, 4_097)),
      corruption: fc.constantFrom('none', ...Object.keys(corruptions)),
      at: fc.nat(1_000),
    })
    await fc.assert(
      fc.property(input, ({ length, corruption, at }) => {
        const bytes = corruptions[corruption](compress(codec, text(at, length)), at)
        const summary = (result) => (result.ok ? result.bytes.toString('latin1') : result)
        expect(summary(decompressInto(codec, bytes, target))).toEqual(
          summary(decompress(codec, bytes, target.length)),
        )
      }),
      { seed: 1, numRuns: 500 },
    )
  })

  test('decodes again and again, and after a corrupt input', () => {
    for (const seed of [1, 2, 3]) {
      const bytes = compress(codec, text(seed, 3_000))
      const result = decompressInto(codec, bytes, target)
      expect(result.bytes.buffer === target.buffer).toBe(codec === 'lz4' || codec === 'snappy')
      expect(result.bytes).toEqual(text(seed, 3_000))
      if (seed === 2) expect(decompressInto(codec, bytes.subarray(0, -2), target).ok).toBe(false)
    }
  })

  test('refuses any output if the target is empty', () => {
    const result = decompressInto(codec, compress(codec, text(1, 100)), target.subarray(0, 0))
    expect(result).toEqual({ ok: false, error: 'too-large' })
  })
})

test('a zstd frame with a wrong checksum is corrupt, and the next one is not', () => {
  const bytes = zlib.zstdCompressSync(text(1, 500), { params: { [zlib.constants.ZSTD_c_checksumFlag]: 1 } })
  const wrong = corruptions.flipped(bytes, bytes.length - 1)
  expect(decompressInto('zstd', wrong, target)).toEqual({ ok: false, error: 'corrupt' })
  expect(decompressInto('zstd', bytes, target)).toEqual({ ok: true, bytes: text(1, 500) })
})
