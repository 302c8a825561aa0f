/** The state of producers whose batches retention deleted must survive any crash or power loss. */

import { expect, it } from 'vitest'
import { firstSteps } from '../../../src/runtime/memory/crash-survival.ts'
import type { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { frozenCopy } from '../../simulation/crash-points/scene.ts'
import { markerBatch, testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { withoutTailMark } from '../support/world.ts'

const isSnapshot = (path: string): boolean => path.endsWith('.snapshot')
const OWN = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const

function append(log: Log, baseSequence: number) {
  const batch = testBatch({ producerId: 7n, producerEpoch: 0, baseSequence, baseTimestamp: 0 })
  return log.append(batch, { origin: 'client', leaderEpoch: 0, nowMs: 0 })
}

/** Two batches per segment. */
async function logOf(batches: number, retentionMs = -1): Promise<ManagedWorld> {
  const config = { segmentBytes: 2 * testBatch().length, retentionMs }
  const world = await ManagedWorld.started(config, ['/data', '/other'])
  const log = world.create()
  for (let sequence = 0; sequence < batches; sequence++) appendDurably(world, sequence)
  log.setHighWatermark(batches)
  return world
}

function appendDurably(world: ManagedWorld, sequence: number): void {
  expect(append(world.log(), sequence)).toMatchObject({ ok: true, duplicate: false })
  world.log().whenDurable(() => {})
  world.settle()
}

it('ignores a snapshot if the batches after it were deleted', async () => {
  const world = await logOf(4)
  world.disk.fault = (operation, path) => (isSnapshot(path) && operation !== 'remove' ? 'ENOSPC' : null)
  appendDurably(world, 4)
  appendDurably(world, 5)
  appendDurably(world, 6)
  world.log().setHighWatermark(7)
  world.log().deleteRecordsBefore(6)
  retain(world, world.log())
  await world.checkpoint()
  world.kill()
  world.disk.fault = () => null
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([6, 7])
  expect(append(world.log(), 7)).toMatchObject({ ok: true, baseOffset: 7 })
})

it('retries a snapshot once disk space is available', async () => {
  const world = await logOf(4)
  world.disk.fault = (operation, path) => (isSnapshot(path) && operation !== 'remove' ? 'ENOSPC' : null)
  appendDurably(world, 4)
  world.disk.fault = () => null
  appendDurably(world, 5)
  expect(world.disk.list('/data/t-0').map(({ name }) => name)).toContain('00000000000000000004.snapshot')
})

it('producer state survives a restart after all its batches were deleted', async () => {
  const world = await logOf(4, 60_000)
  world.clock.advance(60_000)
  retain(world, world.log())
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([4, 4])
  expect(append(world.log(), 3)).toMatchObject({ ok: true, duplicate: true })
  await world.stop()
  await world.start()
  expect(append(world.log(), 3)).toMatchObject({ ok: true, duplicate: true })
  world.kill()
  await world.start()
  expect(append(world.log(), 3)).toMatchObject({ ok: true, duplicate: true })
})

it('producer state survives a power loss after all its batches were deleted', async () => {
  const world = await logOf(4, 60_000)
  world.clock.advance(60_000)
  retain(world, world.log())
  world.disk.syncDirectorySync('/data/t-0')
  world.kill(() => 0)
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([4, 4])
  expect(append(world.log(), 3)).toMatchObject({ ok: true, duplicate: true })
})

/** Deletes two of the producer's four batches, leaving no snapshot at the new log start offset. */
async function withoutSnapshots(): Promise<ManagedWorld> {
  const world = await logOf(4)
  world.append(testBatch())
  world.log().whenDurable(() => {})
  world.settle()
  await world.restartWithoutSnapshots()
  return world
}

it.each([2, 4])(
  'producer state survives a power loss after the batches below %i were deleted',
  async (start) => {
    const world = await withoutSnapshots()
    const log = world.log()
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    log.whenDurable(() => {})
    world.clock.advance(5)
    expect([log.durableOffset, log.recoveryTracker.recoveryPoint]).toEqual([6, 5])
    log.setHighWatermark(6)
    log.deleteRecordsBefore(start)
    retain(world, log)
    world.disk.syncDirectorySync('/data/t-0')
    world.kill(() => 0)
    await world.start()
    expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([start, 6])
    for (const sequence of [0, 3])
      expect(append(world.log(), sequence)).toMatchObject({ ok: true, duplicate: true, baseOffset: sequence })
    expect(append(world.log(), 4)).toMatchObject({ ok: true, duplicate: false, baseOffset: 6 })
  },
)

it('producer state survives a crash during retention and then a power loss', async () => {
  const world = await logOf(6)
  world.kill()
  // The process had synced a snapshot for a higher log start offset before it crashed.
  for (const { name } of world.disk.list('/data/t-0'))
    if (name.startsWith('0'.repeat(20)) || name === 'first-segment-0') world.disk.remove(`/data/t-0/${name}`)
  await world.start()
  expect(world.log().logStartOffset).toBe(2)
  world.log().truncateTo(3, () => {})
  world.settle()
  world.kill(() => 0)
  await world.start()
  expect(append(world.log(), 1)).toMatchObject({ ok: true, duplicate: true, baseOffset: 1 })
})

it('retention syncs nothing if no producer batch is deleted', async () => {
  const world = await logOf(0)
  for (let i = 0; i < 2; i++) world.append(testBatch())
  for (let sequence = 0; sequence < 4; sequence++) appendDurably(world, sequence)
  world.log().setHighWatermark(6)
  world.log().deleteRecordsBefore(2)
  const synced: string[] = []
  world.disk.fault = (operation, path) => {
    if (operation === 'sync' && isSnapshot(path)) synced.push(path)
    return null
  }
  expect(retain(world, world.log())).toBeGreaterThan(0)
  expect(synced).toEqual([])
})

it('retention does not snapshot a producer epoch from a later marker', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false, retentionMs: -1 })
  const log = world.create()
  log.append(testBatch({ producerId: 9n, producerEpoch: 0, baseSequence: 0, attributes: 0x10 }), OWN)
  log.roll(world.clock.nowMs)
  log.append(markerBatch({ producerId: 9n, producerEpoch: 1, commits: true }), OWN)
  log.whenDurable(() => {})
  world.settle()
  world.disk.remove('/data/t-0/00000000000000000001.snapshot')
  log.setHighWatermark(2)
  log.deleteRecordsBefore(1)
  expect(retain(world, log)).toBeGreaterThan(0)
  log.truncateTo(1, () => {})
  world.settle()
  expect(log.activeProducers()).toMatchObject([{ producerEpoch: 0, lastSequence: 0 }])
})

it.each([0, 7])(
  'producer state survives whichever deleted segments a power loss restores, recovering from %i',
  async (point) => {
    for (let kept = 0; kept < 40; kept++) {
      const world = await logOf(1)
      for (let i = 0; i < 6; i++) {
        world.append(testBatch())
        world.log().whenDurable(() => {})
        world.clock.advance(5)
      }
      if (point > 0) world.clock.advance(200)
      expect(world.log().recoveryTracker.recoveryPoint).toBe(point)
      world.log().setHighWatermark(7)
      world.log().deleteRecordsBefore(6)
      retain(world, world.log())
      world.kill()
      world.disk.crashLeaving({ keepsNames: (_folder, index) => index < kept, content: () => firstSteps(0) })
      await world.start()
      const repeated = { ok: true, duplicate: true, baseOffset: 0 }
      expect([kept, append(world.log(), 0)]).toMatchObject([kept, repeated])
      // The state also survives a truncation of its source and a move to another directory.
      world.log().truncateTo(Math.max(3, world.log().logStartOffset), () => {})
      world.clock.advance(50)
      world.log().whenDurable(() => {})
      expect(world.manager.createFuture('t', 0, '/other').ok).toBe(true)
      new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
      world.clock.advance(1_000)
      expect([world.log().directoryPath, append(world.log(), 0)]).toMatchObject(['/other', repeated])
    }
  },
)

it('a snapshot does not restore truncated producer state when the epoch checkpoint failed on a full disk', async () => {
  const world = await logOf(3)
  world.log().deleteRecordsBefore(2)
  retain(world, world.log())
  await world.stop()
  await world.start()
  world.disk.fault = (operation, path) =>
    operation === 'write' && path.includes('leader-epoch') ? 'ENOSPC' : null
  withoutTailMark(world.log()).truncateTo(2, () => {})
  world.settle()
  world.append(testBatch())
  world.clock.turn()
  world.kill()
  world.disk.crashLeaving({ keepsNames: () => false, content: (_file, steps) => firstSteps(steps.length) })
  world.disk.fault = () => null
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([2, 3])
  expect(append(world.log(), 2)).toMatchObject({ ok: true, duplicate: false, baseOffset: 3 })
})

it('an epoch bumped by a marker survives whatever a power loss restores', async () => {
  for (let kept = 0; kept < 20; kept++) {
    const world = await ManagedWorld.started({ verifiesTransactions: false, retentionMs: -1 })
    const log = world.create()
    log.append(testBatch({ producerId: 9n, producerEpoch: 0, baseSequence: 0, attributes: 0x10 }), OWN)
    log.append(markerBatch({ producerId: 9n, producerEpoch: 1, commits: true }), OWN)
    for (let i = 0; i < 2; i++) {
      log.roll(world.clock.nowMs)
      log.append(testBatch(), OWN)
    }
    log.whenDurable(() => {})
    world.clock.advance(10)
    log.setHighWatermark(4)
    log.deleteRecordsBefore(3)
    retain(world, log)
    world.kill()
    world.disk.crashLeaving({ keepsNames: (_folder, index) => index < kept, content: () => firstSteps(0) })
    await world.start()
    expect([kept, world.log().activeProducers()]).toMatchObject([
      kept,
      [{ producerId: 9n, producerEpoch: 1 }],
    ])
  }
})

it('a snapshot at the log end survives the removal of the torn segment after it', async () => {
  const world = await logOf(2)
  const append = (log: Log) => log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  for (let i = 0; i < 2; i++) append(world.log())
  world.log().roll(world.clock.nowMs)
  world.log().whenDurable(() => {})
  world.clock.advance(200)
  world.log().setHighWatermark(4)
  world.log().deleteRecordsBefore(4)
  const left: MemoryDisk[] = []
  world.disk.fault = (_, path) => {
    left.push(frozenCopy(world.disk))
    // Only the segments show where the log starts.
    return path.includes('log-start-offset') ? 'ENOSPC' : null
  }
  expect(retain(world, world.log())).toBeGreaterThan(0)
  world.disk.fault = () => null
  const starts = new Set<number>()
  for (const disk of left) {
    const next = await ManagedWorld.started({}, ['/data'], 1, world.clock, disk)
    starts.add(next.log().logStartOffset)
    append(next.log())
    next.clock.turn()
    next.kill()
    next.disk.crashLeaving({
      keepsNames: () => true,
      content: (_file, steps) => ({ keptSteps: steps.length, tornBytes: 0, losesSector: () => true }),
    })
    await next.start()
    expect(next.log().logEndOffset).toBe(4)
    expect(next.log().activeProducers()).toMatchObject([{ producerId: 7n, lastSequence: 1 }])
    next.kill()
  }
  expect([...starts]).toEqual([0, 2, 4])
})
