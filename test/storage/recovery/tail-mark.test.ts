/** A flipped bit in the two header fields that the CRC does not cover, above the recovery point. */
import { expect, it } from 'vitest'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { corruptOffsets, DIRECTORY, TestWorld, withoutTailMark } from '../support/world.ts'

const SEGMENT = `${DIRECTORY}/t-0/00000000000000000000.log`
const BATCH_BYTES = sizedBatch(300).length
const LOWEST_OFFSET_BYTE = 7
const LOWEST_EPOCH_BYTE = 15

/** One durable batch for each epoch, and then a power loss before any checkpoint. */
function crashed(epochs: number[], { offsets = [...epochs.keys()], prepare = (log) => log } = {}) {
  const world = new TestWorld()
  const log = prepare(world.create())
  for (const [index, leaderEpoch] of epochs.entries()) {
    world.append(log, sizedBatch(300, { leaderEpoch, baseOffset: offsets[index] }), {
      origin: 'replica',
      leaderEpoch,
    })
    log.requestDurable()
    world.settle()
  }
  world.die(() => 0)
  return world
}

it.each([
  ['the epoch of the last batch rises', [0, 0, 0], 2, LOWEST_EPOCH_BYTE, 2],
  ['an epoch begins one batch late', [2, 3, 3], 1, LOWEST_EPOCH_BYTE, 0],
  ['an epoch begins one batch early', [2, 2, 3], 1, LOWEST_EPOCH_BYTE, 0],
  ['the offset of the last batch rises', [0, 0, 0], 2, LOWEST_OFFSET_BYTE, 3],
  ['the offset of the last batch falls', [0, 0, 0], 2, LOWEST_OFFSET_BYTE, 1],
])('finds a corrupt batch, and truncates nothing, if %s', (_, epochs, batch, at, bit) => {
  const world = crashed(epochs)
  world.disk.flipBit(SEGMENT, batch * BATCH_BYTES + at, bit)

  const log = world.open({ recoveryPoint: 0 })
  expect({ corrupt: corruptOffsets(log), end: log.logEndOffset, bytes: log.sizeBytes }).toEqual({
    corrupt: [[batch, batch + 1]],
    end: 3,
    bytes: 3 * BATCH_BYTES,
  })
  expect(epochs.map((_, offset) => log.leaderEpochOf(offset))).toEqual(epochs)
})

it('accepts the gaps of a compacted log that a follower has copied, also after another crash', () => {
  const world = crashed([1, 1, 1], { offsets: [0, 1, 6] })
  for (const _ of [1, 2]) {
    const log = world.open({ recoveryPoint: 0 })
    expect({ corrupt: corruptOffsets(log), end: log.logEndOffset }).toEqual({ corrupt: [], end: 7 })
    world.die()
  }
  expect(world.files()).toContain('gapless-from-7.deleted')
})

it('accepts the gaps of a compacted segment that a truncation has made active, before any checkpoint', async () => {
  const world = new TestWorld()
  const log = world.create({ compacts: true, deletes: false, segmentBytes: 1_500, minCleanableDirtyRatio: 0 })
  for (const key of 'abacadefgh') world.append(log, testBatch({ records: [{ key, value: 'v'.repeat(200) }] }))
  log.requestDurable()
  world.settle()
  log.setHighWatermark(5)
  let result: unknown
  void log.cleanup.clean(log.cleanup.planCleaning(null)).then((done) => (result = done))
  while (result === undefined) await Promise.resolve(world.clock.advance(1))
  expect(result).toMatchObject({ cleanedOffset: 5, recordsDropped: 2 })
  log.truncateTo(4, () => {})
  world.settle()
  world.die()

  const reopened = world.open({ recoveryPoint: 0 })
  expect({ corrupt: corruptOffsets(reopened), end: reopened.logEndOffset }).toEqual({ corrupt: [], end: 4 })
})

it('takes the epochs from the batches if an earlier release wrote them, and checks them from then on', () => {
  const world = crashed([0, 0, 1], { prepare: withoutTailMark })
  expect(world.open({ recoveryPoint: 0 }).latestLeaderEpoch).toBe(1)
  world.die()

  world.disk.flipBit(SEGMENT, 2 * BATCH_BYTES + LOWEST_EPOCH_BYTE, 1)
  expect(corruptOffsets(world.open({ recoveryPoint: 0 }))).toEqual([[2, 3]])
})

it('writes no batch before its epoch is durable, and rolls it back if the disk is full', () => {
  const world = new TestWorld()
  const log = world.create()
  world.disk.fault = (operation, path) => (operation === 'write' && path.includes('epoch') ? 'ENOSPC' : null)
  world.append(log, sizedBatch(300), { leaderEpoch: 4 })
  world.settle()
  expect({ end: log.logEndOffset, bytes: log.sizeBytes }).toEqual({ end: 0, bytes: 0 })

  world.disk.fault = () => null
  world.append(log, sizedBatch(300), { leaderEpoch: 4 })
  world.settle()
  expect(log.writtenOffset).toBe(1)

  // Later batches of the epoch are written at once.
  world.append(log, sizedBatch(300), { leaderEpoch: 4 })
  world.clock.turn()
  expect(log.writtenOffset).toBe(2)
})

it('writes the checkpoint again after a crash, which may have left it unsynced', () => {
  const world = crashed([0])
  const log = world.open({ recoveryPoint: 0 })
  world.append(log, sizedBatch(300))
  world.clock.turn()
  expect(log.writtenOffset).toBe(1)
  world.settle()
  expect(log.writtenOffset).toBe(2)
})

// The limits in the guarantees list this. Only a comparison with another replica finds it.
it.fails('finds a base offset that has moved within a gap of a compacted log', () => {
  const world = crashed([1, 1, 1], { offsets: [0, 4, 9] })
  world.disk.flipBit(SEGMENT, BATCH_BYTES + LOWEST_OFFSET_BYTE, 0)
  expect(corruptOffsets(world.open({ recoveryPoint: 0 }, { compacts: true }))).toHaveLength(1)
})
