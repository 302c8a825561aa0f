/** A flipped bit in the two header fields that the CRC does not cover, above the recovery point. */

import { expect, it } from 'vitest'
import { randomSurvival } from '../../../src/runtime/memory/crash-survival.ts'
import type { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { reopenLog } from '../../../src/storage/recovery/log-open.ts'
import { RangeReplacement } from '../../../src/storage/scrub/range-replacement.ts'
import { itIsKnownToFail } from '../../support/known-failure.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { corruptOffsets, DIRECTORY, TestWorld, withoutTailMark } from '../support/world.ts'

const SEGMENT = `${DIRECTORY}/t-0/00000000000000000000.log`
const BATCH_BYTES = sizedBatch(300).length
const LOWEST_OFFSET_BYTE = 7
const LOWEST_EPOCH_BYTE = 15
const COMPACTED = { compacts: true, deletes: false, segmentBytes: 1_500, minCleanableDirtyRatio: 0 }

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

async function completed<T>(world: TestWorld, work: Promise<T>): Promise<T> {
  let isDone = false
  const result = work.finally(() => {
    isDone = true
  })
  while (!isDone) await Promise.resolve(world.clock.advance(1))
  return await result
}

/** A log from which compaction removes offsets 0 and 2. */
function compactable() {
  const world = new TestWorld()
  const log = world.create(COMPACTED)
  for (const key of 'abacadefgh') world.append(log, testBatch({ records: [{ key, value: 'v'.repeat(200) }] }))
  log.requestDurable()
  world.settle()
  log.setHighWatermark(5)
  return { world, compact: () => completed(world, log.cleanup.clean(log.cleanup.planCleaning(null))) }
}

/** What recovery finds after a truncation into the first segment. */
function truncatedAndCrashed(world: TestWorld) {
  world.open({ recoveryPoint: 0 }).truncateTo(4, () => {})
  world.settle()
  world.die()
  const log = world.open({ recoveryPoint: 0 })
  return { corrupt: corruptOffsets(log), end: log.logEndOffset }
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
  const { world, compact } = compactable()
  expect(await compact()).toMatchObject({ cleanedOffset: 5, recordsDropped: 2 })
  world.die()
  expect(truncatedAndCrashed(world)).toEqual({ corrupt: [], end: 4 })
})

it('raises the mark durably before a swap can survive a power loss', async () => {
  for (let lostChange = 0; lostChange <= 12; lostChange++) {
    const { world, compact } = compactable()
    let duringSwap: MemoryDisk | undefined
    world.disk.fault = (operation) => {
      if (operation === 'syncDirectory' && world.files().some((name) => name.endsWith('.log.swap')))
        duringSwap ??= world.disk.copy({
          later: (callback) => world.clock.schedule(1, callback),
          tracksDurability: true,
          wallMs: () => world.clock.nowMs,
        })
      return null
    }
    await compact()

    world.disk = duringSwap
    world.disk.crashLeaving({ ...randomSurvival(() => 0), keepsNames: (_, index) => index !== lostChange })
    world.die()
    expect(truncatedAndCrashed(world), `change ${lostChange} is lost`).toEqual({ corrupt: [], end: 4 })
  }
})

it('compacts a log whose mark an operator has removed', async () => {
  const { world, compact } = compactable()
  world.disk.remove(`${DIRECTORY}/t-0/gapless-from-0.deleted`)
  expect(await compact()).toMatchObject({ cleanedOffset: 5 })
  expect(world.failures).toEqual([])
})

it('accepts the gap that a repair from a compacted replica leaves', async () => {
  const world = crashed([0, 0, 0, 0, 0])
  world.disk.flipBit(SEGMENT, 2 * BATCH_BYTES + 100, 1)
  const log = world.open({ recoveryPoint: 0 }, COMPACTED)
  const [range] = log.integrity.corruptRanges
  const replacement = new RangeReplacement(log, log.state.segments.first, range)
  expect(
    await completed(
      world,
      replacement.rewrite({ ...range, batches: [] }, async () => null),
    ),
  ).toBe(true)
  world.settle()

  const reopened = reopenLog(log, -1)
  expect({ corrupt: corruptOffsets(reopened), end: reopened.logEndOffset }).toEqual({ corrupt: [], end: 5 })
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

// The limits in the guarantees list these two. Only a comparison with another replica finds them.
itIsKnownToFail(
  'finds a base offset that has moved within a gap of a compacted log',
  'expected [] to have a length of 1',
  () => {
    const world = crashed([1, 1, 1], { offsets: [0, 4, 9] })
    world.disk.flipBit(SEGMENT, BATCH_BYTES + LOWEST_OFFSET_BYTE, 0)
    expect(corruptOffsets(world.open({ recoveryPoint: 0 }, { compacts: true }))).toHaveLength(1)
  },
)

itIsKnownToFail(
  "finds another log's batch whose offset and epoch fit",
  'expected [] to have a length of 1',
  () => {
    const world = crashed([1, 1, 1])
    const foreign = sizedBatch(300, { baseOffset: 1, leaderEpoch: 1, baseTimestamp: 7 })
    world.disk.corrupt(SEGMENT, BATCH_BYTES, foreign)
    expect(corruptOffsets(world.open({ recoveryPoint: 0 }))).toHaveLength(1)
  },
)
