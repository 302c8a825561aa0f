/** Decoding into a given buffer agrees with the native encoder and with decoding into new buffers. */
import * as fc from 'fast-check'
import { compressFrameSync } from 'lz4-napi'
import { expect, test } from 'vitest'
import { compressLz4, decompressLz4, decompressLz4Into } from '../../../src/protocol/compression/lz4.ts'

/** Runs with short periods give overlapping matches, and long ones give several blocks. */
const run = fc
  .tuple(fc.uint8Array({ minLength: 1, maxLength: 80 }), fc.oneof(fc.nat(100), fc.nat(50_000)))
  .map(([pattern, length]) => Buffer.alloc(length, pattern))
/** Words from a small vocabulary give short literals and short matches. */
const text = fc
  .tuple(
    fc.array(fc.string({ maxLength: 20 }), { minLength: 9 }),
    fc.array(fc.nat(8), { maxLength: 200, size: 'max' }),
  )
  .map(([words, picks]) => Buffer.from(picks.map((pick) => words[pick]).join('')))
const content = fc.array(fc.oneof(run, text), { maxLength: 6 }).map((runs) => Buffer.concat(runs))

test.each([compressLz4, compressFrameSync])(
  'fills a buffer of the exact size, and no smaller one',
  async (compress) => {
    const property = fc.property(content, (plain) => {
      const frame = compress(plain)
      for (const spare of [0, 9]) {
        const decoded = decompressLz4Into(frame, Buffer.alloc(plain.length + spare))
        expect(Buffer.isBuffer(decoded) && decoded.equals(plain)).toBe(true)
      }
      if (plain.length > 0) expect(decompressLz4Into(frame, Buffer.alloc(plain.length - 1))).toBe('too-large')
    })
    await fc.assert(property, { numRuns: 300, seed: 1 })
  },
)

test('a corrupt frame reveals nothing that the buffer held before', async () => {
  const property = fc.property(content, fc.nat(), fc.nat(255), (plain, place, byte) => {
    const frame = compressLz4(plain)
    frame[place % frame.length] = byte
    const [expected, actual] = [
      decompressLz4(frame, 500_000),
      decompressLz4Into(frame, Buffer.alloc(500_000, 'secret')),
    ]
    expect(Buffer.isBuffer(actual) ? actual.equals(expected as Buffer) : actual === expected).toBe(true)
  })
  await fc.assert(property, { numRuns: 1_000, seed: 1 })
})
