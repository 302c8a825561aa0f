/** The native decoders read what the portable encoders write, and the sizes are close to the native ones. */
import * as fc from 'fast-check'
import * as lz4 from 'lz4-napi'
import * as snappy from 'snappy'
import { describe, expect, test } from 'vitest'
import { encodeLz4Block, encodeSnappyBlock } from '../../../src/protocol/compression/block-encoders.ts'
import { IS_FULL } from '../../support/counts.ts'
import { Random } from '../fuzz/mutate.ts'

const RUNS = { numRuns: IS_FULL ? 20_000 : 500, seed: 1 }
const KIB = 1_024

function noise(length: number, seed = 1): Buffer {
  const random = new Random(seed)
  return Buffer.from(Array.from({ length }, () => random.bits() >>> 24))
}

/** Lengths on both sides of each change of form. */
const lengths = fc.oneof(
  fc.nat(80),
  fc.integer({ min: 250, max: 290 }),
  fc.integer({ min: 2_030, max: 2_060 }),
  fc.nat(20_000),
)

/** Noise, and copies of earlier bytes at any distance. */
function contents(sizeBytesMax: number): fc.Arbitrary<Buffer> {
  return fc.array(fc.tuple(fc.nat(), lengths, lengths), { maxLength: 20 }).map((parts) => {
    let bytes = Buffer.alloc(0)
    for (const [seed, length, distance] of parts) {
      const isCopy = seed % 3 > 0 && distance > 0 && distance <= bytes.length
      bytes = Buffer.concat([
        bytes,
        isCopy ? Buffer.alloc(length, bytes.subarray(-distance)) : noise(length, seed),
      ])
    }
    // The odd start is for code that would ignore `byteOffset`.
    return bytes.subarray(1, 1 + sizeBytesMax)
  })
}

function decodeLz4(block: Buffer, sizeBytes: number): Buffer {
  const size = Buffer.alloc(4)
  size.writeUInt32LE(sizeBytes)
  return lz4.uncompressSync(Buffer.concat([size, block]))
}

const orders = Buffer.from(
  Array.from({ length: 900 }, (_, id) =>
    JSON.stringify({ id, customer: `c-${(id * 7919) % 1_000}`, total: id * 1.25 }),
  ).join(),
)

describe.each([
  ['LZ4', encodeLz4Block, decodeLz4, (plain) => lz4.compressSync(plain).subarray(4), 64 * KIB],
  ['Snappy', encodeSnappyBlock, (block) => snappy.uncompressSync(block), snappy.compressSync, 200 * KIB],
])('%s', async (_, encode, decode, encodeNatively, sizeBytesMax) => {
  function expectRoundTrip(plain: Buffer) {
    expect(plain.equals(decode(encode(plain), plain.length))).toBe(true)
  }

  test('round-trips through the native decoder', async () => {
    await fc.assert(fc.property(contents(sizeBytesMax), expectRoundTrip), RUNS)
  })

  test('round-trips every short length, and the longest', () => {
    for (const length of [...Array(300).keys(), 16_383, 16_384, 64 * KIB, sizeBytesMax])
      for (const plain of [Buffer.alloc(length), Buffer.alloc(length, 'abcde'), noise(length)])
        expectRoundTrip(plain)
  })

  test('compresses within a tenth of the native size', () => {
    for (const plain of [orders, orders.subarray(0, 500), Buffer.alloc(60_000), noise(60_000)])
      expect(encode(plain).length).toBeLessThan(encodeNatively(plain).length * 1.1)
  })

  test('writes the same bytes whatever it encoded before', () => {
    const first = encode(orders)
    encode(orders.subarray(7))
    expect(encode(orders).equals(first)).toBe(true)
  })
})

test("an LZ4 block keeps its matches away from its end, as the format's reference decoder requires", () => {
  // A token, one literal, a match at distance 1, and then a token with five literals.
  expect([...encodeLz4Block(Buffer.alloc(13, 7))]).toEqual([0x13, 7, 1, 0, 0x50, 7, 7, 7, 7, 7])
  expect([...encodeLz4Block(Buffer.alloc(12, 7))]).toEqual([0xc0, ...Buffer.alloc(12, 7)])
})
