/** Torn writes that resemble corruption. */
import { expect, it } from 'vitest'
import { encodeEpochStarts } from '../../../src/storage/checkpoint-format.ts'
import { writeInPlace } from '../../../src/storage/log/metadata-files.ts'
import { corruptOffsets } from '../support/world.ts'
import { batchAt, Replica } from './support.ts'

const BATCHES = Array.from({ length: 7 }, (_, offset) => batchAt(offset, 1, {}, 58))
const SIZE = BATCHES[0].length

it.each([
  ['torn', 3, [], 3],
  ['corrupt, since one flipped bit explains it too', 4, [[4, 5]], 5],
])('a header whose first bytes are in a blank sector is %s', (_, offset, ranges, endOffset) => {
  const lostBytes = 11
  const first = Array.from({ length: 512 }, (_, valueBytes) => batchAt(0, offset, {}, valueBytes)).find(
    ({ length }) => (length + lostBytes) % 512 < offset,
  )
  const replica = new Replica([first, batchAt(offset)])
  replica.restart('crashed', () => replica.corrupt(first.length, Buffer.alloc(lostBytes)))
  expect([corruptOffsets(replica.log), replica.log.logEndOffset]).toEqual([ranges, endOffset])
})

it('a torn write is not taken for a corrupt range that was truncated', () => {
  const replica = new Replica(BATCHES)
  replica.flip(6 * SIZE - 2)
  replica.read(5)
  replica.world.settle()
  expect(replica.world.files()).toContain('corrupt-segments')
  replica.log.truncateTo(4, () => {})
  replica.world.settle()
  for (const batch of BATCHES.slice(4)) replica.append(batch)
  replica.restart('crashed', () => replica.corrupt(5 * SIZE, Buffer.alloc(2 * SIZE)))
  expect([replica.log.corruption, replica.log.logEndOffset]).toEqual([null, 5])
})

it('keeps the synced batches that a foreign length happens to skip', () => {
  const replica = new Replica(BATCHES.slice(0, 3))
  replica.restart('checkpointed')
  for (const batch of BATCHES.slice(3, 5)) replica.append(batch)
  replica.world.die()
  // Its length leads to the last batch.
  const foreign = Array.from({ length: 4 * SIZE }, (_, valueBytes) => batchAt(90, 1, {}, valueBytes)).find(
    ({ length }) => length === 4 * SIZE,
  )
  replica.corrupt(0, foreign.subarray(0, 3 * SIZE))

  const log = replica.world.open({ recoveryPoint: 3 })
  expect([corruptOffsets(log), log.logEndOffset]).toEqual([[[0, 3]], 5])
})

it.each([[[1, 1, 2]], [[1, 1, 2, 3, 3]]])(
  'believes a batch that a replica confirms, and not a lagging epoch checkpoint: %j',
  async (epochs) => {
    const batches = epochs.map((leaderEpoch, offset) => batchAt(offset, 1, { leaderEpoch }))
    const [replica, peer] = [new Replica(batches), new Replica(batches)]
    const lagging = encodeEpochStarts([{ epoch: 1, startOffset: 0 }])
    replica.restart('checkpointed', () =>
      writeInPlace(replica.world.disk, '/data/t-0/leader-epoch-checkpoint', lagging),
    )

    await replica.repair([peer])
    await replica.check()
    expect([replica.log.corruption, corruptOffsets(replica.log)]).toEqual([null, []])
    expect(replica.log.state.epochs.entries).toEqual(peer.log.state.epochs.entries)
  },
)
