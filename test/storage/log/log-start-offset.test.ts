/** The checkpointed log start offset may decrease with a truncation, and never otherwise. */

import { expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { saveEpochs } from '../../../src/storage/log/metadata-files.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const FROM_LEADER = { origin: 'replica', leaderEpoch: 1, nowMs: 0 } as const

it.each([
  ['restarts at a lower offset', 'truncateFullyAndStartAt'],
  ['truncates below its start', 'truncateTo'],
] as const)('a follower that %s keeps later appends across a crash', async (_, method) => {
  const world = await ManagedWorld.started()
  const log = world.create()
  for (let offset = 0; offset < 4; offset++)
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.clock.advance(10)
  log.setHighWatermark(4)
  log.deleteRecordsBefore(3)
  await world.checkpoint()
  log[method](0, () => {})
  world.clock.advance(10)
  for (let baseOffset = 0; baseOffset < 5; baseOffset++)
    log.append(testBatch({ baseOffset, leaderEpoch: 1 }), FROM_LEADER)
  log.whenDurable(() => {})
  world.clock.advance(10)
  expect([log.logStartOffset, log.durableOffset]).toEqual([0, 5])
  world.kill()
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([0, 5])
})

it('a log start offset that was rolled back on a full disk hides nothing after a crash', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  const own = { origin: 'client', leaderEpoch: 2, nowMs: 0 } as const
  log.append(testBatch(), own)
  world.clock.advance(10)
  const { later } = world
  const heldBack: Array<() => void> = []
  world.later = (callback, operation) => {
    if (operation === 'write' && heldBack.length === 0) heldBack.push(callback)
    else later(callback, operation)
  }
  log.append(sizedBatch(limits.syncWriteBytesMax * 2, { baseOffset: 1, leaderEpoch: 2 }), {
    ...own,
    origin: 'replica',
  })
  world.clock.turn()
  log.setHighWatermark(2)
  log.deleteRecordsBefore(2)
  await world.checkpoint()
  world.disk.fault = () => 'ENOSPC'
  for (const write of heldBack) write()
  world.disk.fault = () => null
  expect([log.logStartOffset, log.logEndOffset]).toEqual([1, 1])
  log.append(testBatch(), own)
  log.whenDurable(() => {})
  world.clock.advance(10)
  expect(log.durableOffset).toBe(2)
  world.kill()
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([1, 2])
})

it('the log start offset survives a power loss that restores deleted segments', async () => {
  const world = await ManagedWorld.started({ segmentBytes: 100 })
  const log = world.create()
  for (let offset = 0; offset < 5; offset++)
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.clock.advance(10)
  log.setHighWatermark(5)
  log.deleteRecordsBefore(3)
  await world.checkpoint()
  retain(world, log, 0)
  // The first segment's name now implies the log start offset, but only while the earlier segments stay
  // deleted.
  expect(log.state.segments.first.baseOffset).toBe(3)
  await world.checkpoint()
  world.kill(() => 0)
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([3, 5])
})

it('a log start offset above the log end after a power loss does not hide new appends', async () => {
  // With relaxed durability, deleted records may never have been synced.
  const durability = { kind: 'operating-system', flushMessages: 1_000, flushMs: 60_000 } as const
  const world = await ManagedWorld.started({ durability })
  const append = (count: number): void => {
    for (let i = 0; i < count; i++)
      world.log().append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    world.clock.advance(10)
  }
  world.create()
  append(2)
  world.log().whenDurable(() => {})
  world.clock.advance(10)
  append(5)
  world.log().setHighWatermark(7)
  world.log().deleteRecordsBefore(6)
  await world.checkpoint()
  world.kill(() => 0)
  await world.start()
  world.clock.advance(10)
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([2, 2])
  append(3)
  world.kill()
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([2, 5])
})

it('recovers the epoch of records that reappear because only the epochs were checkpointed', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  log.append(testBatch({ records: [{}, {}, {}] }), { origin: 'client', leaderEpoch: 1, nowMs: 0 })
  log.whenDurable(() => {})
  world.clock.advance(10)
  await world.checkpoint()
  log.setHighWatermark(3)
  // As retention does. DeleteRecords would checkpoint the offset at once.
  log.setLogStart(2)
  saveEpochs(log.state, () => {})
  world.clock.advance(10)
  world.kill()
  await world.start()
  expect([world.log().logStartOffset, world.log().leaderEpochOf(0)]).toEqual([0, 1])
  expect(world.log().endOffsetForLeaderEpoch(0).endOffset).toBe(0)
})
