/** A crash has interrupted a swap, and the new segment is corrupt. */
import { expect, it } from 'vitest'
import { baseOffset } from '../../../src/protocol/records/batch.ts'
import { batchAt, Replica } from '../scrub/support.ts'
import { corruptOffsets } from '../support/world.ts'

const BATCHES = Array.from({ length: 10 }, (_, offset) => batchAt(offset))
const SIZE = BATCHES[0].length
/** Replaces the first three of five segments. */
const CLEANED = [0, 2, 3, 5].map((offset) => BATCHES[offset])

it.each(['crashed', 'checkpointed'] as const)(
  'keeps the later segments whichever byte is wrong: %s',
  async (how) => {
    const config = { compacts: true, segmentBytes: 2 * SIZE }
    const peer = new Replica([...CLEANED, ...BATCHES.slice(6)], config)
    for (let at = 0; at < CLEANED.length * SIZE; at++) {
      const replica = new Replica(BATCHES, config)
      const swap = Buffer.concat(CLEANED)
      swap[at] ^= 0x40
      replica.restart(how, () =>
        replica.world.disk.open('/data/t-0/00000000000000000000.log.swap', 'create').writeSync([swap], 0),
      )
      expect(replica.log.logEndOffset, `byte ${at}`).toBe(10)

      await replica.repair([peer])
      const later = BATCHES.slice(6)
      expect(
        later.map((batch) => replica.read(baseOffset(batch, 0))),
        `byte ${at}`,
      ).toEqual(later)
    }
  },
)

it.each([
  ['its own batches', CLEANED.slice(2), [0, 6, 8]],
  ["another log's batches", [batchAt(50), batchAt(51)], [0, 2, 4, 6, 8]],
])('removes only the segments that it covers, with %s after corrupt bytes', (_, batches, baseOffsets) => {
  const replica = new Replica(BATCHES, { compacts: true, segmentBytes: 2 * SIZE })
  const swap = [CLEANED[0], Buffer.alloc(SIZE, 0x55), ...batches]
  replica.restart('crashed', () =>
    replica.world.disk.open('/data/t-0/00000000000000000000.log.swap', 'create').writeSync(swap, 0),
  )
  expect(replica.segmentNames.map((name) => Number.parseInt(name, 10))).toEqual(baseOffsets)
})

function afterInterruptedSwap(how: 'crashed' | 'checkpointed', damage: (swap: Buffer) => void): Replica {
  const replica = new Replica(BATCHES, { compacts: true, segmentBytes: 2 * SIZE })
  const swap = Buffer.concat(CLEANED)
  damage(swap)
  replica.restart(how, () =>
    replica.world.disk.open('/data/t-0/00000000000000000000.log.swap', 'create').writeSync([swap], 0),
  )
  replica.world.settle()
  return replica
}

const keptAside = ({ world }: Replica) =>
  world
    .files()
    .filter((name) => name.includes('.replaced'))
    .sort()
const flipAt = (position: number, bit: number) => (swap: Buffer) => {
  swap[position] ^= 1 << bit
}

it('removes the old segments if the new one is valid', () => {
  const replica = afterInterruptedSwap('crashed', () => {})
  expect([keptAside(replica), replica.bytes]).toEqual([[], Buffer.concat([...CLEANED, ...BATCHES.slice(6)])])
})

it.each(['crashed', 'checkpointed'] as const)(
  'keeps the old segments aside, and reports the corrupt batch at once: %s',
  (how) => {
    const replica = afterInterruptedSwap(how, flipAt(2 * SIZE - 2, 0))
    const kept = keptAside(replica).map((name) => replica.world.content(name))
    expect(Buffer.concat(kept)).toEqual(Buffer.concat(BATCHES.slice(0, 6)))
    expect(corruptOffsets(replica.log)).toEqual([[1, 3]])
  },
)

it.each([
  ['crashed', 0],
  ['crashed', 1],
  ['checkpointed', 0],
  ['checkpointed', 1],
] as const)('keeps the later segments if the last base offset is wrong: %s, bit %i', (how, bit) => {
  const replica = afterInterruptedSwap(how, flipAt(3 * SIZE + 7, bit))
  expect(replica.bytes.subarray(-4 * SIZE)).toEqual(Buffer.concat(BATCHES.slice(6)))
})

it.each([
  [0, 3],
  [0, 2],
  [0x55, 3],
])('keeps the later segments at a second start: byte %i from batch %i on', (byte, index) => {
  const replica = afterInterruptedSwap('crashed', (swap) => swap.fill(byte, index * SIZE))
  const { bytes } = replica
  const ranges = corruptOffsets(replica.log)
  replica.restart('crashed')
  expect([replica.log.logEndOffset, corruptOffsets(replica.log), replica.bytes]).toEqual([10, ranges, bytes])
})
