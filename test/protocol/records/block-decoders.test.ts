/** The WebAssembly decoders accept the same blocks as the decoders that they replace, and return the same bytes. */
import { readFileSync } from 'node:fs'
import * as fc from 'fast-check'
import * as lz4 from 'lz4-napi'
import * as snappy from 'snappy'
import { describe, expect, test } from 'vitest'
import { decodeBlockInWasm, WASM_BLOCK_BYTES_MAX } from '../../../src/protocol/compression/block-decoders.ts'
import { decodeLz4Block } from '../../../src/protocol/compression/lz4-block.ts'
import {
  decompressSnappy,
  decompressSnappyInto,
  splitSnappyBlocks,
} from '../../../src/protocol/compression/snappy.ts'
import { decodeSnappyElements } from '../../../src/protocol/compression/snappy-block.ts'
import { assembleWasm, BINARY_MODULE } from '../../../tools/build-wasm.js'
import { IS_FULL } from '../../support/counts.ts'

const RUNS = { numRuns: IS_FULL ? 50_000 : 2_000 }

const compressLz4Block = (plain: Buffer): Buffer => lz4.compressSync(plain).subarray(4)

/** Runs with short periods give overlapping matches, and random bytes give literals. */
const content = fc
  .array(fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 300 }), fc.nat(600)), { maxLength: 8 })
  .map((runs) => Buffer.concat(runs.map(([pattern, length]) => Buffer.alloc(length, pattern))))

/** Sequences that no compressor would choose: any length, and distances on both sides of what is valid. */
const sequences = fc.array(
  fc.record({
    literals: fc.oneof(fc.uint8Array({ minLength: 1, maxLength: 70, size: 'max' }), fc.uint8Array()),
    length: fc.oneof(fc.nat(40), fc.nat(600)),
    distance: fc.oneof({ arbitrary: fc.integer({ min: 1, max: 40 }), weight: 20 }, fc.nat(300)),
    form: fc.nat(59),
  }),
  { maxLength: 6 },
)

function writeLz4(list): Buffer {
  const rest = (length: number): number[] =>
    length < 15 ? [] : [...Array(Math.floor((length - 15) / 255)).fill(255), (length - 15) % 255]
  const bytes = list.flatMap(({ literals, length, distance }, index) => [
    (Math.min(15, literals.length) << 4) | Math.min(15, length),
    ...rest(literals.length),
    ...literals,
    ...(index === list.length - 1 ? [] : [distance & 255, distance >> 8, ...rest(length)]),
  ])
  return Buffer.from(bytes)
}

function writeSnappy(list): Buffer {
  const bytes: number[] = []
  let sizeBytes = 0
  for (const { literals, length, distance, form } of list) {
    const lengthBytes = Math.max(form % 5, literals.length > 60 ? 1 : 0)
    const tag = lengthBytes === 0 ? literals.length - 1 : 59 + lengthBytes
    if (literals.length > 0)
      bytes.push(tag << 2, ...[literals.length - 1, 0, 0, 0].slice(0, lengthBytes), ...literals)
    sizeBytes += literals.length

    const kind = form % 4
    if (kind === 1) bytes.push(1 | ((length % 8) << 2) | ((distance >> 8) << 5), distance & 255)
    if (kind >= 2) bytes.push(kind | ((length % 64) << 2), distance & 255, distance >> 8)
    if (kind === 3) bytes.push(0, 0)
    if (kind > 0) sizeBytes += kind === 1 ? 4 + (length % 8) : 1 + (length % 64)
  }
  return Buffer.from([(sizeBytes & 127) | 128, sizeBytes >> 7, ...bytes])
}

/** Half of the blocks stay as they are. */
function sometimesCorrupt(blocks: fc.Arbitrary<Buffer>): fc.Arbitrary<Buffer> {
  return fc.tuple(blocks, fc.nat(5), fc.nat(), fc.nat(255)).map(([block, fault, place, byte]) => {
    if (fault === 0) return block.subarray(0, Math.max(0, block.length - 1 - (place % 20)))
    if (fault === 1) return Buffer.concat([block, Buffer.alloc(1 + (place % 4), byte)])
    return fault === 2
      ? Buffer.from(block).fill(
          byte,
          place % (block.length || 1),
          (place % (block.length || 1)) + Math.min(1, block.length),
        )
      : block
  })
}

/** Leaves other bytes all over the module's input and output, where a faulty decoder would pick them up. */
const secret = Buffer.alloc(8_000, 'secret')
const secretBlock = writeLz4([{ literals: secret, length: 0, distance: 0 }])
function decodeSecret(): void {
  expect(decodeBlockInWasm('lz4', secretBlock, Buffer.alloc(secret.length), 0)).toBe(secret.length)
}

test('the committed binary is that of the source', async () => {
  expect(readFileSync(BINARY_MODULE, 'utf8')).toBe(await assembleWasm())
})

describe('LZ4', () => {
  test('agrees with the JavaScript decoder, and writes nothing beside the content', async () => {
    const blocks = sometimesCorrupt(fc.oneof(content.map(compressLz4Block), sequences.map(writeLz4)))
    const outcomes = { valid: 0, refused: 0 }
    const property = fc.property(
      blocks,
      fc.integer({ min: -3, max: 40 }),
      fc.nat(9),
      (block, spare, position) => {
        const sizeBytes = decodeLz4Block(block, 0, block.length, Buffer.alloc(8_000), 0, 0)
        const expected = Buffer.alloc(position + Math.max(0, (sizeBytes < 0 ? 5_000 : sizeBytes) + spare), 7)
        const actual = Buffer.from(expected)
        const end = decodeLz4Block(block, 0, block.length, expected, position, position)

        decodeSecret()
        expect(decodeBlockInWasm('lz4', block, actual, position)).toBe(end)
        expect(actual.equals(expected.fill(7, Math.max(0, end)))).toBe(true)
        outcomes[end < 0 ? 'refused' : 'valid']++
      },
    )
    await fc.assert(property, RUNS)
    expect(Math.min(outcomes.valid, outcomes.refused)).toBeGreaterThan(RUNS.numRuns / 5)
  })

  test('fills its memory to the last byte, and refuses one more', () => {
    const target = Buffer.alloc(WASM_BLOCK_BYTES_MAX)
    const plain = Buffer.alloc(WASM_BLOCK_BYTES_MAX + 1, 'abc')
    expect(decodeBlockInWasm('lz4', compressLz4Block(plain.subarray(1)), target, 0)).toBe(target.length)
    expect(target.equals(plain.subarray(1))).toBe(true)
    expect(decodeBlockInWasm('lz4', compressLz4Block(plain), target, 0)).toBe(-1)
    expect(decodeBlockInWasm('lz4', Buffer.alloc(WASM_BLOCK_BYTES_MAX, 255), target, 0)).toBe(-1)
  })
})

function decodeSnappyInJavaScript(bytes: Buffer): string {
  let block: object
  try {
    block = splitSnappyBlocks(bytes).next().value
  } catch {
    return 'corrupt'
  }
  const target = Buffer.alloc(block.contentBytes, 'secret')
  const end = decodeSnappyElements(bytes.subarray(block.headerBytes), target)
  expect(end).toBeLessThanOrEqual(target.length)
  return end === target.length ? target.toString('hex') : 'corrupt'
}

describe('Snappy', () => {
  test('agrees with the native decoder, and so does the one in JavaScript', async () => {
    const compressed = content.map((plain) => snappy.compressSync(plain))
    const outcomes = { valid: 0, refused: 0 }
    const property = fc.property(
      sometimesCorrupt(fc.oneof(compressed, sequences.map(writeSnappy))),
      (block) => {
        // Only this decoder checks the declared size before it allocates.
        if (decompressSnappy(block, 100_000) === 'too-large') return
        let expected = 'corrupt'
        try {
          if (block.length > 0) expected = snappy.uncompressSync(block).toString('hex')
        } catch {
          // The native decoder refuses by throwing.
        }

        decodeSecret()
        expect(decompressSnappy(block, 100_000).toString('hex')).toBe(expected)
        expect(decompressSnappyInto(block, Buffer.alloc(100_000, 'secret')).toString('hex')).toBe(expected)
        expect(decodeSnappyInJavaScript(block)).toBe(expected)
        outcomes[expected === 'corrupt' ? 'refused' : 'valid']++
      },
    )
    await fc.assert(property, RUNS)
    expect(Math.min(outcomes.valid, outcomes.refused)).toBeGreaterThan(RUNS.numRuns / 5)
  })

  test.each([0xffffffff, 0xfffffffe, 0x80000000, 0x7fffffff])(
    'refuses the length and the distance %d',
    (word) => {
      const bytes = Buffer.alloc(4)
      bytes.writeUInt32LE(word)
      expect(decompressSnappy(Buffer.from([1, 63 << 2, ...bytes, 0, 97]), 100)).toBe('corrupt')
      expect(decompressSnappy(Buffer.from([2, 0, 97, 3, ...bytes]), 100)).toBe('corrupt')
      expect(decodeSnappyInJavaScript(Buffer.from([1, 63 << 2, ...bytes, 0, 97]))).toBe('corrupt')
      expect(decodeSnappyInJavaScript(Buffer.from([2, 0, 97, 3, ...bytes]))).toBe('corrupt')
    },
  )

  test.each([0, 1])('decodes a block of the largest size for WebAssembly plus %d', (excess) => {
    const plain = Buffer.alloc(WASM_BLOCK_BYTES_MAX + excess, 'abcde')
    const block = snappy.compressSync(plain)
    expect(plain.equals(decompressSnappy(block, plain.length) as Buffer)).toBe(true)
    expect(decompressSnappyInto(block, Buffer.alloc(plain.length - 1))).toBe('too-large')
  })
})
