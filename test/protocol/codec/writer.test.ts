/** The writer never overwrites finished messages, does not copy large records, and sizes tagged fields. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Reader } from '../../../src/protocol/codec/reader.ts'
import { Writer } from '../../../src/protocol/codec/writer.ts'
import { protocolLimits } from '../../../src/protocol/limits.ts'
import { EncodeError } from '../../../src/protocol/wire-error.ts'

describe('memory', () => {
  test('passes large records through and copies small ones', () => {
    const large = Buffer.alloc(protocolLimits.recordsCopySizeBytesMax + 1, 7)
    const small = Buffer.alloc(protocolLimits.recordsCopySizeBytesMax, 8)
    const writer = new Writer()
    writer.int32(0, 'size')
    writer.records32([small, large, large], 'records')
    writer.int8(5, 'end')
    expect(writer.sizeBytes).toBe(4 + 4 + small.length + 2 * large.length + 1)
    writer.patchInt32(0, writer.sizeBytes - 4)
    const chunks = writer.finish()
    expect(chunks.length).toBe(4)
    expect(chunks[1]).toBe(large)
    expect(chunks[2]).toBe(large)
    const all = Buffer.concat(chunks)
    expect(all.readInt32BE(0)).toBe(all.length - 4)
    expect(all.readInt32BE(4)).toBe(small.length + 2 * large.length)
    expect(all.at(-1)).toBe(5)
  })

  test('rejects a message above the size limit', () => {
    const writer = new Writer()
    const piece = Buffer.alloc(2 ** 24)
    expect(() => {
      for (let pieces = 0; pieces < 20; pieces++) writer.raw(piece)
    }).toThrow(EncodeError)
  })

  test('never overwrites a finished message, even with concurrent writers', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(200_000), fc.nat(1)), { maxLength: 30 }), (writes) => {
        const finished: { chunks: Buffer[]; fill: number; length: number }[] = []
        writes.forEach(([length, order], index) => {
          const fill = index % 251
          const one = new Writer()
          const other = new Writer()
          one.raw(Buffer.alloc(length % 70, fill))
          other.raw(Buffer.alloc(length, fill))
          const [first, second] = order === 0 ? [one, other] : [other, one]
          finished.push({ chunks: first.finish(), fill, length: order === 0 ? length % 70 : length })
          finished.push({ chunks: second.finish(), fill, length: order === 0 ? length : length % 70 })
        })
        for (const { chunks, fill, length } of finished) {
          expect(Buffer.concat(chunks).equals(Buffer.alloc(length, fill))).toBe(true)
        }
      }),
      { numRuns: 30 },
    )
  })
})

const FREE_BYTES_MIN = 512

/** Fills the shared slab until exactly `FREE_BYTES_MIN` bytes remain for the next writer. */
function nearlyFillSlab(): void {
  const begin = (sizeBytes: number): number => {
    const writer = new Writer()
    writer.raw(Buffer.alloc(sizeBytes))
    return writer.finish()[0]?.byteOffset ?? -1
  }
  while (begin(400) !== 0);
  expect(begin(protocolLimits.writerSlabSizeBytes - 400 - FREE_BYTES_MIN)).toBe(400)
}

test('can grow at any byte of any type', () => {
  const write = (writer: Writer): void => {
    for (let round = 0; round < 5; round++) {
      writer.bool(round % 2 === 0, 'f')
      writer.int8(-round, 'f')
      writer.int16(round * 1000, 'f')
      writer.int32(round * 100_000_000 - 7, 'f')
      writer.int64(BigInt(round) * -123_456_789_012n, 'f')
      writer.float64(round / 7, 'f')
      writer.uuid('LP_b7D5RUizXYAZRfNPcqg', 'f')
      writer.uvarint(round * 300_000_000)
      writer.varlong(BigInt(round) << 55n)
      writer.text16('sixteen bits', 'f')
      writer.compactText('größer als vierzig Zeichen, also nicht kurz', 'f')
      writer.bytes32(Buffer.from('bytes'), 'f')
      const at = writer.beginTag(round)
      writer.raw(Buffer.alloc(round * 40, round))
      writer.endTag(at)
      const short = writer.beginTag(round)
      writer.int8(round, 'f')
      writer.endTag(short)
    }
  }
  const first = new Writer()
  write(first)
  const expected = first.finishFlat()
  expect(expected.length).toBeGreaterThan(FREE_BYTES_MIN)
  for (let left = 0; left <= FREE_BYTES_MIN; left++) {
    nearlyFillSlab()
    const writer = new Writer()
    const before = Buffer.alloc(FREE_BYTES_MIN - left, 0xee)
    writer.raw(before)
    write(writer)
    const written = writer.finishFlat()
    if (!written.equals(Buffer.concat([before, expected]))) throw new Error(`differs with ${left} bytes left`)
  }
})

describe('primitive types', () => {
  test('round-trips 32-bit and 64-bit varints', async () => {
    const edges = [0, 1, -1, 63, 64, -64, -65, 127, 128, 16383, 16384, 2 ** 31 - 1, -(2 ** 31)]
    await fc.assert(
      fc.property(
        fc.oneof(fc.constantFrom(...edges), fc.integer()),
        fc.oneof(
          fc.constantFrom(...edges.map(BigInt), 2n ** 63n - 1n, -(2n ** 63n)),
          fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
        ),
        (int, long) => {
          const writer = new Writer()
          writer.varint(int)
          writer.uvarint(int >>> 0)
          writer.varlong(long)
          const reader = new Reader(writer.finishFlat())
          expect([reader.varint(), reader.uvarint(), reader.varlong()]).toEqual([int, int >>> 0, long])
          expect(reader.remaining).toBe(0)
        },
      ),
    )
  })

  test('prefixes a tagged field of any length with its size', () => {
    for (const length of [0, 1, 127, 128, 16_383, 16_384, 70_000, 2_097_151, 2_097_152]) {
      const writer = new Writer()
      const at = writer.beginTag(3)
      writer.raw(Buffer.alloc(length, 9))
      writer.endTag(at)
      writer.int8(1, 'after')
      const reader = new Reader(writer.finishFlat())
      expect(reader.uvarint()).toBe(3)
      expect(reader.tagEnd() - reader.position).toBe(length)
      expect(reader.slice(length).equals(Buffer.alloc(length, 9))).toBe(true)
      expect(reader.int8()).toBe(1)
    }
  })

  test('throws for a value of the wrong type', () => {
    const writer = new Writer()
    const wrong = (value: unknown) => value as never
    expect(() => writer.int8(128, 'f')).toThrow(EncodeError)
    expect(() => writer.int16(1.5, 'f')).toThrow(EncodeError)
    expect(() => writer.int32(wrong(undefined), 'f')).toThrow(EncodeError)
    expect(() => writer.uint16(-1, 'f')).toThrow(EncodeError)
    expect(() => writer.uint32(2 ** 32, 'f')).toThrow(EncodeError)
    expect(() => writer.int64(wrong(1), 'f')).toThrow(EncodeError)
    expect(() => writer.float64(wrong('1'), 'f')).toThrow(EncodeError)
    expect(() => writer.bool(wrong(1), 'f')).toThrow(EncodeError)
    expect(() => writer.uuid('too short', 'f')).toThrow(EncodeError)
    expect(() => writer.text16('x'.repeat(32_768), 'f')).toThrow(EncodeError)
    expect(() => writer.compactText('ü'.repeat(20_000), 'f')).toThrow(EncodeError)
    expect(() => writer.bytes32(wrong('text'), 'f')).toThrow(EncodeError)
    expect(() => writer.records32(wrong('text'), 'f')).toThrow(EncodeError)
  })
})
