/** The clean shutdown marker guarantees that every checkpoint file and index matches the logs. */
import { describe, expect, it } from 'vitest'
import { firstSteps, type Survival } from '../../../src/runtime/memory/crash-survival.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import type { TimestampedOffset } from '../../../src/storage/log/read/read-outcome.ts'
import { markerBatch, sizedBatch, testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

function append(world: ManagedWorld, log: Log, count: number): void {
  for (let i = 0; i < count; i++) log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.clock.advance(20)
  log.setHighWatermark(count)
}

/** A log of three records, with checkpoint entries of an earlier log of the same name that started at 5. */
async function withStaleCheckpoints(): Promise<ManagedWorld> {
  const world = await ManagedWorld.started()
  const old = world.create()
  append(world, old, 5)
  old.deleteRecordsBefore(5)
  await world.checkpoint()
  world.manager.delete('t', 0)
  append(world, world.create(), 3)
  return world
}

/**
 * Checks that the next incarnation's log start offset survives a crash, so no `.new` marker hides the
 * checkpoints.
 */
async function expectStartIsKept(world: ManagedWorld): Promise<void> {
  await world.start()
  world.log().deleteRecordsBefore(2)
  await world.checkpoint()
  world.kill()
  await world.start()
  expect(world.log().logStartOffset).toBe(2)
}

it('a shutdown is unclean if the disk is too full for the checkpoints', async () => {
  const world = await withStaleCheckpoints()
  world.disk.fault = (_operation, path) => (/^\/data\/[a-z-]+-checkpoint\.tmp$/.test(path) ? 'ENOSPC' : null)
  await world.stop()
  world.disk.fault = () => null
  expect((await world.start()).wasClean).toBe(false)
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([0, 3])
})

it('the marker of a new log does not reappear after a clean shutdown', async () => {
  const world = await withStaleCheckpoints()
  await world.stop()
  world.disk.crash(() => 0)
  await expectStartIsKept(world)
})

it('retries removing the marker of a new log', async () => {
  const world = await withStaleCheckpoints()
  world.disk.fault = (operation, path) => (operation === 'remove' && path.endsWith('.new') ? 'ENOSPC' : null)
  await world.stop()
  world.disk.fault = () => null
  await expectStartIsKept(world)
})

it('retries a checkpoint once disk space is available', async () => {
  const world = await ManagedWorld.started()
  append(world, world.create(), 3)
  world.log().deleteRecordsBefore(2)
  world.disk.fault = (_operation, path) => (path.startsWith('/data/log-start-offset') ? 'ENOSPC' : null)
  world.clock.advance(1_000)
  world.disk.fault = () => null
  world.clock.advance(1_000)
  world.kill()
  await world.start()
  expect(world.log().logStartOffset).toBe(2)
})

/** Keeps only the first unsynced change of each file. */
const firstOnly: Survival = { keepsNames: () => true, content: () => firstSteps(1) }

it('a torn batch that recovery truncated does not reappear after a clean shutdown', async () => {
  const world = await ManagedWorld.started()
  append(world, world.create(), 3)
  await world.checkpoint()
  const { log } = world.log().state.segments.active
  log.use().writeSync([testBatch().subarray(0, 50)], 3 * testBatch().length)
  world.kill()
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 3])
  await world.stop()
  world.disk.crashLeaving(firstOnly)
  expect((await world.start()).wasClean).toBe(true)
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 3])
})

it.each([0, 3])('a short write after %i batches does not reappear after a clean shutdown', async (count) => {
  const world = await ManagedWorld.started()
  append(world, world.create(), count)
  const { log } = world.log().state.segments.active
  world.disk.fault = (operation, path) => {
    if (operation !== 'write' || path !== log.path) return null
    world.disk.fault = () => null
    log.use().writeSync([testBatch().subarray(0, 50)], count * testBatch().length)
    return 'ENOSPC'
  }
  append(world, world.log(), 1)
  expect(world.log().logEndOffset).toBe(count)
  // No file descriptor is available at first.
  world.log().closeFiles()
  const end = world.clock.nowMs + 150
  world.disk.fault = (operation) => (operation === 'open' && world.clock.nowMs < end ? 'EMFILE' : null)
  await world.stop()
  world.disk.fault = () => null
  world.disk.crashLeaving(firstOnly)
  expect((await world.start()).wasClean).toBe(true)
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, count])
})

function appendAt(world: ManagedWorld, baseTimestamp: number): void {
  const options = { origin: 'client', leaderEpoch: 0, nowMs: baseTimestamp } as const
  world.log().append(sizedBatch(400, { baseTimestamp }), options)
  world.log().requestDurable()
  world.settle()
}

function foundAt(world: ManagedWorld, timestampMs: number): TimestampedOffset | null {
  let youngest: TimestampedOffset | null = null
  world.log().offsetForTimestamp(timestampMs, (found) => {
    youngest = found
  })
  world.settle()
  return youngest
}

it('a segment keeps its max timestamp across a clean shutdown after a roll failed on a full disk', async () => {
  const world = await ManagedWorld.started({ segmentBytes: 1_000 })
  world.create()
  appendAt(world, 1_000)
  // The time index now has an entry, which the next incarnation trusts.
  await world.stop()
  await world.start()
  appendAt(world, 2_000)
  world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : null)
  appendAt(world, 3_000)
  world.disk.fault = () => null
  expect([world.log().segmentCount, world.log().logEndOffset]).toEqual([2, 2])
  await world.stop()
  expect((await world.start()).wasClean).toBe(true)
  expect(foundAt(world, 2_000)).toMatchObject({ offset: 1, timestampMs: 2_000 })
})

describe('a segment whose time index cannot be opened for lack of descriptors', () => {
  async function worldWith(segmentBytes: number): Promise<ManagedWorld> {
    const world = await ManagedWorld.started({ segmentBytes })
    world.create()
    appendAt(world, 1_000)
    await world.stop()
    await world.start()
    // Startup opened the file, and the pool then evicted it.
    closeTimeIndexes(world)
    return world
  }

  function closeTimeIndexes(world: ManagedWorld): void {
    for (const { timeIndex } of world.log().state.segments.all) timeIndex.entries.file.close()
  }

  function withoutDescriptors(world: ManagedWorld): void {
    closeTimeIndexes(world)
    world.disk.fault = (operation, path) =>
      operation === 'open' && path.endsWith('.timeindex') ? 'EMFILE' : null
  }

  it('finds all records after a shutdown that could not seal it', async () => {
    const world = await worldWith(10_000)
    appendAt(world, 2_000)
    withoutDescriptors(world)
    await world.stop()
    world.disk.fault = () => null
    await world.start()
    expect(foundAt(world, 2_000)?.offset).toBe(1)
  })

  it('finds all records after a roll', async () => {
    const world = await worldWith(1_000)
    appendAt(world, 2_000)
    withoutDescriptors(world)
    appendAt(world, 3_000)
    world.disk.fault = () => null
    expect(world.log().segmentCount).toBe(2)
    await world.stop()
    expect((await world.start()).wasClean).toBe(true)
    expect(foundAt(world, 2_000)?.offset).toBe(1)
  })

  it('stays above the recovery point when a checkpoint was in flight', async () => {
    const world = await worldWith(10_000)
    appendAt(world, 2_000)
    const { recoveryTracker } = world.log()
    const points: number[] = []
    // Writing the epoch checkpoint delays the checkpoint.
    world.log().state.epochs.markUnsaved()
    recoveryTracker.advance(() => points.push(recoveryTracker.recoveryPoint))
    world.disk.fault = (operation, path) =>
      operation !== 'sync' && path.endsWith('.timeindex') ? 'EMFILE' : null
    world.log().roll(world.clock.nowMs)
    points.push(recoveryTracker.recoveryPoint)
    world.clock.advance(10)
    expect(points).toEqual([0, 0])
  })

  it('finds the records appended in the meantime', async () => {
    const world = await worldWith(10_000)
    const options = { origin: 'client', leaderEpoch: 0, nowMs: 2_000 } as const
    world.log().append(sizedBatch(400, { baseTimestamp: 2_000 }), options)
    // The descriptors run out before the write.
    withoutDescriptors(world)
    world.settle()
    world.disk.fault = () => null
    appendAt(world, 1_500)
    expect(foundAt(world, 2_000)?.offset).toBe(1)
    await world.stop()
    await world.start()
    expect(foundAt(world, 2_000)?.offset).toBe(1)
  })
})

it('the first abort in a segment survives a clean shutdown and a power loss', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const own = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
  const producer = { producerId: 7n, producerEpoch: 0 }
  append(world, world.create(), 1)
  await world.checkpoint()
  world.log().append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), own)
  world.log().append(markerBatch({ ...producer, commits: false }), own)
  await world.stop()
  world.disk.crash(() => 0)
  expect((await world.start()).wasClean).toBe(true)
  expect(world.log().abortedTransactions(0, 3)).toEqual([{ producerId: 7n, firstOffset: 1 }])
})

it.each([
  ['EMFILE', false],
  ['EIO', true],
])('a transaction index that fails with %s is reported, not thrown', async (code, isOffline) => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const own = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
  const producer = { producerId: 7n, producerEpoch: 0 }
  world.create().append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), own)
  world.log().append(markerBatch({ ...producer, commits: false }), own)
  await world.stop()
  await world.start()
  const log = world.log()
  world.disk.fault = (_operation, path) => (path.endsWith('.txnindex') ? code : null)
  expect(log.abortedTransactions(0, 2)).toBeNull()
  expect(log.isOffline).toBe(isOffline)
})

it('an abort that a future log could not index on a full disk is reported after promotion', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false }, ['/a', '/b'])
  const own = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
  const producer = { producerId: 7n, producerEpoch: 0 }
  world.create().append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), own)
  world.log().append(markerBatch({ ...producer, commits: false }), own)
  world.settle()
  const copy = world.manager.createFuture('t', 0, '/b')
  if (!copy.ok) throw new Error(copy.message)
  world.disk.fault = (_operation, path) => (path.endsWith('.txnindex') ? 'ENOSPC' : null)
  copy.log.append(world.read(world.log(), 0), { ...own, origin: 'replica' })
  await world.stop()
  world.disk.fault = () => null
  await world.start()
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(1_000)
  expect(world.log().directoryPath).toBe('/b')
  expect(world.log().abortedTransactions(0, 2)).toEqual([{ producerId: 7n, firstOffset: 0 }])
})

it('an empty future log does not prevent a clean shutdown', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  append(world, world.create(), 3)
  world.log().deleteRecordsBefore(2)
  world.manager.createFuture('t', 0, '/b')
  await world.stop()
  expect((await world.start()).wasClean).toBe(true)
})

it('a checkpoint in flight does not prevent a clean shutdown', async () => {
  for (let slowMs = 1; slowMs < 40; slowMs++) {
    const world = await ManagedWorld.started()
    append(world, world.create(), 1)
    let syncs = 0
    // The second sync is that of the partition directory.
    world.later = (callback, operation) =>
      world.clock.schedule(operation === 'syncDirectory' && ++syncs === 2 ? slowMs : 1, callback)
    void world.manager.checkpoint()
    for (let ms = 0; syncs < 2 && ms < 20; ms++) world.clock.advance(1)
    world.log().append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    await world.stop()
    expect([slowMs, (await world.start()).wasClean]).toEqual([slowMs, true])
  }
})

it('indexes the latest batch of a copy that was taken while its time index lagged', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  const appendAt = (timestampMs: number) =>
    world.log().append(testBatch({ baseTimestamp: timestampMs }), {
      origin: 'client',
      leaderEpoch: 0,
      nowMs: timestampMs,
    })
  const path = `${log.state.dir}/00000000000000000000.timeindex`
  appendAt(1_000)
  await world.stop()
  const laggingBytes = world.disk.status(path).sizeBytes
  await world.start()
  appendAt(2_000)
  await world.stop()

  world.disk.open(path, 'read-write').truncateSync(laggingBytes)
  expect((await world.start()).wasClean).toBe(true)
  expect(world.log().state.segments.active.maxTimestampMs).toBe(2_000)
})

it('clears the indexes of a segment that was emptied while the node was stopped', async () => {
  const world = await ManagedWorld.started({ indexIntervalBytes: 1 })
  append(world, world.create(), 3)
  await world.stop()
  world.disk.open('/data/t-0/00000000000000000000.log', 'read-write').truncateSync(0)
  await world.start()
  expect(world.log().state.segments.active.lastIndexedOffset).toBe(-1)
})
