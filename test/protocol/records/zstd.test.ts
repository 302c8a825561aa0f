import zlib from 'node:zlib'
import { expect, test } from 'vitest'
import { compressZstd, decompressZstd } from '../../../src/protocol/compression/zstd.ts'
import { bombs } from './bombs.ts'

const MiB = 2 ** 20
const text = Buffer.from(Array.from({ length: 50_000 }, (_, n) => n * 7).join())
const frame = zlib.zstdCompressSync(text, {
  params: { [zlib.constants.ZSTD_c_checksumFlag]: 1, [zlib.constants.ZSTD_c_contentSizeFlag]: 0 },
})

test.each([-5, 3, 12])('round-trips at level %i, within an exact limit', (level) => {
  const compressed = compressZstd(text, level)
  expect(String(decompressZstd(compressed, text.length))).toBe(String(text))
  expect(decompressZstd(compressed, text.length - 1)).toBe('too-large')
})

test('reads every frame and ignores skippable ones', () => {
  const skippable = Buffer.from([0x53, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 9, 9])
  const frames = Buffer.concat([skippable, frame, skippable, frame])
  expect(String(decompressZstd(frames, MiB))).toBe(String(text).repeat(2))
  expect(decompressZstd(frames, 2 * text.length - 1)).toBe('too-large')
})

test('rejects a truncated frame, trailing bytes and a wrong checksum', () => {
  for (const end of [0, 5, 9, 1000, -100, -1])
    expect(decompressZstd(frame.subarray(0, end), MiB)).toBe('corrupt')
  expect(decompressZstd(Buffer.concat([frame, Buffer.alloc(3)]), MiB)).toBe('corrupt')
  expect(decompressZstd(Buffer.from(frame).fill(0, frame.length - 4), MiB)).toBe('corrupt')
})

test('stops at the limit', () => {
  expect(decompressZstd(bombs['zstd, window of 2 MiB']?.make() as Buffer, MiB)).toBe('too-large')
})
