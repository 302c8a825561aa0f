/**
 * Transaction recovery when a crash preserves only some of the log, the transaction index and the snapshot.
 */

import { expect, it } from 'vitest'
import { type ContentStep, firstSteps } from '../../../src/runtime/memory/crash-survival.ts'
import type { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { frozenCopy } from '../../simulation/crash-points/scene.ts'
import { markerBatch, testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { withoutTailMark } from '../support/world.ts'

const OWN = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
const marker = (commits: boolean) => markerBatch({ producerId: 9n, producerEpoch: 0, commits })

/** Matches the write of a transaction index entry. */
const isAbort = (step: ContentStep): boolean => step.kind === 'write' && step.bytes.length === 34

/** A transaction with a record in each of two segments, and no snapshot at the start of the second. */
async function withTransaction(...then: readonly Buffer[]): Promise<ManagedWorld> {
  const world = await ManagedWorld.started({ verifiesTransactions: false, retentionMs: -1 })
  const producer = { producerId: 9n, producerEpoch: 0, attributes: 0x10 }
  withoutTailMark(world.create()).append(testBatch({ ...producer, baseSequence: 0 }), OWN)
  world.log().roll(world.clock.nowMs)
  for (const batch of [testBatch({ ...producer, baseSequence: 1 }), ...then]) world.log().append(batch, OWN)
  world.clock.turn()
  await world.restartWithoutSnapshots()
  withoutTailMark(world.log()).setHighWatermark(world.log().logEndOffset)
  world.log().deleteRecordsBefore(1)
  return world
}

it('an abort also covers the records that a power loss restores', async () => {
  const world = await withTransaction(marker(false))
  expect(retain(world, world.log())).toBeGreaterThan(0)
  world.kill(() => 0)
  await world.start()
  expect(world.log().logStartOffset).toBe(0)
  expect(world.log().abortedTransactions(0, 3)).toEqual([{ producerId: 9n, firstOffset: 0 }])
})

it('a transaction reopens when a power loss removes its marker', async () => {
  const world = await withTransaction()
  world.log().append(marker(true), OWN)
  world.clock.turn()
  expect(retain(world, world.log())).toBeGreaterThan(0)
  world.kill(() => 0)
  await world.start()
  world.log().setHighWatermark(2)
  expect([world.log().logStartOffset, world.log().lastStableOffset]).toEqual([0, 0])
})

it('a synced abort stays on disk while startup replays the producers', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const producer = { producerId: 9n, producerEpoch: 0, attributes: 0x10 }
  world.create().append(testBatch({ ...producer, baseSequence: 0 }), OWN)
  world.log().append(marker(false), OWN)
  world.log().whenDurable(() => {})
  world.settle()
  await world.checkpoint()
  world.kill()
  await world.start()
  world.log().roll(world.clock.nowMs)
  world.log().append(testBatch(), OWN)
  world.log().whenDurable(() => {})
  world.clock.advance(10)
  world.kill()
  // The last write of every file reached the disk, except for the transaction index.
  world.disk.crashLeaving({
    keepsNames: () => true,
    content: (_file, steps) => firstSteps(steps.some(isAbort) ? steps.findIndex(isAbort) : steps.length),
  })
  await world.start()
  expect(world.log().abortedTransactions(0, 2)).toEqual([{ producerId: 9n, firstOffset: 0 }])
})

it('an index entry for a lost abort does not hide later appends', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const sent = { producerId: 9n, producerEpoch: 0, attributes: 0x10, baseSequence: 0 }
  const log = world.create()
  for (const batch of [testBatch(sent), marker(false)]) log.append(batch, OWN)
  world.clock.turn()
  world.kill()
  world.disk.crashLeaving({
    keepsNames: () => true,
    content: (_file, steps) => firstSteps(steps.filter(isAbort).length),
  })
  await world.start()
  expect(world.log().logEndOffset).toBe(0)
  for (const batch of [testBatch(sent), marker(true)]) world.log().append(batch, OWN)
  world.clock.turn()
  expect(world.log().abortedTransactions(0, 2)).toEqual([])
})

it('ignores zeros that a power loss left in a transaction index', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const log = world.create()
  const sent = { producerId: 9n, producerEpoch: 0, attributes: 0x10, baseSequence: 0 }
  log.append(testBatch(), OWN)
  log.whenDurable(() => {})
  world.clock.advance(200)
  expect(log.recoveryTracker.recoveryPoint).toBe(1)
  for (const batch of [testBatch(sent), marker(false)]) log.append(batch, OWN)
  world.clock.turn()
  world.kill()
  world.disk.crashLeaving({
    keepsNames: () => true,
    content: (_file, steps) => {
      const isIndex = steps.some(isAbort)
      return { keptSteps: steps.length, tornBytes: 0, losesSector: () => isIndex }
    },
  })
  await world.start()
  expect(world.log().abortedTransactions(0, 3)).toEqual([{ producerId: 9n, firstOffset: 1 }])
})

it('an abort is reported while its batches exist, wherever their deletion crashed', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false, retentionMs: -1 })
  const log = world.create()
  log.append(testBatch({ producerId: 9n, producerEpoch: 0, baseSequence: 0, attributes: 0x10 }), OWN)
  log.append(marker(false), OWN)
  log.roll(world.clock.nowMs)
  log.append(testBatch(), OWN)
  log.whenDurable(() => {})
  world.clock.advance(200)
  expect(log.recoveryTracker.recoveryPoint).toBe(3)
  log.setHighWatermark(3)
  log.deleteRecordsBefore(2)
  const left: MemoryDisk[] = []
  world.disk.fault = (_, path) => {
    left.push(frozenCopy(world.disk))
    // Only the segments show where the log starts.
    return path.includes('log-start-offset') ? 'ENOSPC' : null
  }
  expect(retain(world, log)).toBeGreaterThan(0)
  world.disk.fault = () => null
  for (const disk of left) {
    const next = await ManagedWorld.started({}, ['/data'], 1, world.clock, disk)
    const isThere = next.log().logStartOffset === 0
    expect(next.log().abortedTransactions(0, 3)).toHaveLength(isThere ? 1 : 0)
    next.kill()
  }
})

it('indexes each abort once after the log was shortened while the node was stopped', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const abort = (baseSequence: number) => {
    world.log().append(testBatch({ producerId: 9n, producerEpoch: 0, attributes: 0x10, baseSequence }), OWN)
    world.log().append(marker(false), OWN)
    world.log().whenDurable(() => {})
    world.settle()
  }
  world.create()
  abort(0)
  const { sizeBytes } = world.log()
  abort(1)
  await world.stop()
  world.disk.open('/data/t-0/00000000000000000000.log', 'read-write').truncateSync(sizeBytes)

  await world.start()
  for (const sequence of [1, 2]) abort(sequence)
  world.clock.advance(1_000)
  expect(world.log().recoveryTracker.recoveryPoint).toBe(6)
  world.kill()
  await world.start()
  expect(
    world
      .log()
      .abortedTransactions(0, 6)
      .map(({ firstOffset }) => firstOffset),
  ).toEqual([0, 2, 4])
})

it("rebuilds the active segment's transaction index if it was removed while the node was stopped", async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  world
    .create()
    .append(testBatch({ producerId: 9n, producerEpoch: 0, attributes: 0x10, baseSequence: 0 }), OWN)
  world.log().append(marker(false), OWN)
  await world.stop()
  world.disk.remove('/data/t-0/00000000000000000000.txnindex')
  await world.start()
  expect(world.log().abortedTransactions(0, 2)).toEqual([{ producerId: 9n, firstOffset: 0 }])
})
