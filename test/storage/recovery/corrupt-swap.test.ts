/** A crash has interrupted a swap, and the new segment is corrupt. */
import { expect, it } from 'vitest'
import { baseOffset } from '../../../src/protocol/records/batch.ts'
import { batchAt, Replica } from '../verification/support.ts'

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
