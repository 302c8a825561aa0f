/** Which contents of a segment a replay may overwrite. */
import { expect, it } from 'vitest'
import { refreshCrc } from '../../../src/protocol/records/batch.ts'
import { isSameOrLost, overlapsOtherBatches } from '../../../src/storage/journal/replay-conflict.ts'
import { RELATIVE_OFFSET_MAX } from '../../../src/storage/segment/offset-index.ts'
import { PooledFile } from '../../../src/storage/segment/open-files.ts'
import { batchAt } from '../scrub/support.ts'
import { TestWorld } from '../support/world.ts'

const BASE = 100
const [FIRST, WRITTEN, OTHER] = [100, 101, 150].map((offset) => batchAt(offset))
const SIZE = WRITTEN.length
const WRITE = { position: SIZE, bytes: WRITTEN }

function fileOf(parts: readonly Buffer[]): PooledFile {
  const file = new PooledFile(
    new TestWorld().environment.files,
    `/data/${String(BASE).padStart(20, '0')}.log`,
  )
  file.useOrCreate().writeSync(parts, 0)
  return file
}

const junk = (length: number) => Buffer.alloc(length, 0x55)

function changed(batch: Buffer, change: (copy: Buffer) => unknown): Buffer {
  const copy = Buffer.from(batch)
  change(copy)
  return copy
}

const flipped = (at: number, mask: number) => changed(WRITTEN, (copy) => copy.writeUInt8(copy[at] ^ mask, at))
const withRecordCount = (count: number) =>
  changed(OTHER, (copy) => {
    copy.writeInt32BE(count, 57)
    refreshCrc(copy, 0)
  })
const atOffset = (offset: number) => changed(OTHER, (copy) => copy.writeBigInt64BE(BigInt(offset)))

it.each([
  ['the same bytes', [FIRST, WRITTEN], true],
  ['nothing', [FIRST], true],
  ['a part of them', [FIRST, Buffer.from(WRITTEN).fill(0, 30)], true],
  ['another byte', [FIRST, flipped(30, 1)], false],
])('needs no search for %s: %#', (_, parts, expected) => {
  expect(isSameOrLost(fileOf(parts), WRITE)).toBe(expected)
})

it.each([
  ['a batch in its place', [FIRST, OTHER], true],
  ['a batch that ends one byte into it', [junk(1), OTHER, junk(SIZE)], true],
  ['a batch that starts at its last byte', [FIRST, junk(SIZE - 1), OTHER], true],
  ['its own batch at another position', [junk(1), WRITTEN, junk(SIZE)], true],
  ['its own batch with two flipped bits', [FIRST, flipped(7, 0x18)], true],
  ['an empty batch', [FIRST, withRecordCount(0)], true],
  ["a batch at the segment's first offset", [FIRST, atOffset(BASE)], true],
  ["a batch at the segment's last offset", [FIRST, atOffset(BASE + RELATIVE_OFFSET_MAX)], true],
  ['batches that only touch it', [FIRST, junk(SIZE), OTHER], false],
  ['its own batch with a flipped bit in the epoch', [FIRST, flipped(15, 2)], false],
  ['an invalid batch', [FIRST, Buffer.from(OTHER).fill(1, 40, 44)], false],
  ['a batch in which the file ends', [FIRST, OTHER.subarray(0, -1)], false],
  ['a batch of an earlier segment', [FIRST, atOffset(BASE - 1)], false],
  ['a batch of a later segment', [FIRST, atOffset(BASE + RELATIVE_OFFSET_MAX + 1)], false],
  ['a batch with more records than offsets', [FIRST, withRecordCount(2)], false],
  ['a batch with a negative record count', [FIRST, withRecordCount(-1)], false],
])('conflict with %s: %#', (_, parts, expected) => {
  expect(overlapsOtherBatches(fileOf(parts), WRITE, 0)).toBe(expected)
})

it('does not search what it has just replayed', () => {
  const file = fileOf([junk(1), OTHER, junk(SIZE)])
  expect([1, 2, 3 * SIZE].map((replayedEnd) => overlapsOtherBatches(file, WRITE, replayedEnd))).toEqual([
    true,
    false,
    false,
  ])
})
