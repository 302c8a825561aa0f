/** Index rebuilds of segments that are too large to scan in one turn. Each asynchronous read takes a millisecond of the test's clock. */

import { beforeEach, expect, it, vi } from 'vitest'
import { DiskError } from '../../../src/runtime/disk.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { writeInPlace } from '../../../src/storage/log/metadata-files.ts'
import { rebuildIndexes, startIndexRebuild } from '../../../src/storage/segment/index-rebuild.ts'
import { Segment } from '../../../src/storage/segment/segment.ts'
import { segmentFileName } from '../../../src/storage/segment/segment-names.ts'
import { lowerLimits } from '../../services/limits.ts'
import { itIsKnownToFail } from '../../support/known-failure.ts'
import { batchAt, Replica } from '../scrub/support.ts'
import { retain } from '../support/cleaning.ts'
import { dice } from '../support/managed-world.ts'

const COUNT = 400
const BATCHES = Array.from({ length: COUNT }, (_, offset) => batchAt(offset, 1, {}, 58))
const SIZE = BATCHES[0].length
const BATCHES_PER_CHUNK = 32
const CONFIG = { indexIntervalBytes: 0, retentionMs: 1_000 }

let indexed = vi.fn()
beforeEach(() => {
  lowerLimits(limits, {
    readChunkBytes: BATCHES_PER_CHUNK * SIZE,
    compactionChunkBytes: BATCHES_PER_CHUNK * SIZE,
  })
  indexed = vi.spyOn(Segment.prototype, 'indexBatch')
  return () => indexed.mockRestore()
})

const pathOf = (role) => `/data/t-0/${segmentFileName(0, role)}`

function sealed(): Replica {
  const replica = new Replica(BATCHES, CONFIG)
  replica.log.roll(replica.world.clock.nowMs)
  replica.world.settle()
  return replica
}

/** A restart forgets what the log has verified or cached. The extra batch keeps the first segment sealed. */
function restartedWith(corrupt): Replica {
  const replica = sealed()
  replica.append(batchAt(COUNT, 1, { baseTimestamp: 1 }))
  replica.restart('clean', () => corrupt(replica.world.disk))
  return replica
}

function indexesOf({ log }: Replica) {
  const { offsetIndex, timeIndex, maxTimestampMs, unindexedMaxTimestampMs } = log.state.segments.first
  const entries = [offsetIndex, timeIndex].map((index) => index.entries.readEntries().toString('hex'))
  return { entries, maxTimestampMs, unindexedMaxTimestampMs }
}

/** Runs `start` and then the rebuild to its end, and checks that no turn has indexed more than a chunk. */
async function runInTurns(replica: Replica, start: () => unknown, eachTurn = (_turn: number) => {}) {
  indexed.mockClear()
  const result = start()
  for (let turn = 0; turn < 80; turn++) {
    expect(indexed.mock.calls.length).toBeLessThanOrEqual(2 * BATCHES_PER_CHUNK)
    indexed.mockClear()
    eachTurn(turn)
    await replica.settled(new Promise((resolve) => replica.world.clock.schedule(1, resolve)))
  }
  expect(replica.log.state.segments.first.pendingRebuild).toBeNull()
  return await result
}

const rebuild = (replica: Replica, eachTurn?) =>
  runInTurns(replica, () => startIndexRebuild(replica.log.state, replica.log.state.segments.first), eachTurn)

function expectSameAsSynchronous(replica: Replica): void {
  const built = indexesOf(replica)
  rebuildIndexes(replica.log.state, replica.log.state.segments.first)
  expect(built).toEqual(indexesOf(replica))
}

it.each(['intact', 'known range', 'unknown corruption'])(
  'builds what a synchronous scan builds: %s',
  async (kind) => {
    const replica = sealed()
    if (kind !== 'intact') replica.flip(100 * SIZE - 2)
    if (kind === 'known range') await replica.check()
    replica.log.state.segments.first.resetIndexes()
    expect(await rebuild(replica)).toBe(true)
    expect(indexesOf(replica).maxTimestampMs).toBe(kind === 'unknown corruption' ? 1_098 : 1_399)
    expect(indexesOf(replica).unindexedMaxTimestampMs === -1).toBe(kind === 'intact')
    expectSameAsSynchronous(replica)
  },
)

it.each(['exist', 'are missing'])('syncs the indexes of a sealed segment whose files %s', async (files) => {
  for (let seed = 1; seed <= 10; seed++) {
    const replica = restartedWith((disk) => {
      if (files === 'are missing') for (const role of ['index', 'timeindex']) disk.remove(pathOf(role))
    })
    if (files === 'exist') await rebuild(replica)
    const built = indexesOf(replica).entries
    replica.world.settle()
    replica.world.die(dice(seed))
    const found = ['index', 'timeindex'].map((role) => replica.world.content(segmentFileName(0, role)))
    expect(found.map((content) => content.toString('hex'))).toEqual(built)
  }
})

it.each([
  ['EIO', 'sync', ['EIO']],
  ['EMFILE', 'syncDirectory', []],
])('fails the directory only if a sync of the new indexes fails: %s', (code, failing, expected) => {
  const { log, world } = sealed()
  const directoryFailed = vi.spyOn(log.state.environment, 'directoryFailed').mockImplementation(() => {})
  world.disk.fault = (operation) => (operation === failing ? code : null)
  rebuildIndexes(log.state, log.state.segments.first)
  world.settle()
  expect(directoryFailed.mock.calls.map(([error]) => error.code)).toEqual(expected)
})

it('does not sync a segment without timestamps, which is rebuilt after every start', () => {
  const { log, world } = withSecondSegment([batchAt(COUNT - 1, 1, { baseTimestamp: -1 })])
  const operations: string[] = []
  world.disk.fault = (operation) => {
    operations.push(operation)
    return null
  }
  expect(rebuildIndexes(log.state, log.state.segments.first)).toBe(true)
  expect(operations).not.toContain('sync')
})

it('stops at unknown corruption that precedes a known range', async () => {
  const replica = sealed()
  replica.flip(300 * SIZE - 2)
  await replica.check()
  replica.flip(100 * SIZE - 2)
  expect(await rebuild(replica)).toBe(true)
  expect(indexesOf(replica).maxTimestampMs).toBe(1_098)
})

it('stops at the first offset that the indexes cannot hold', async () => {
  const replica = sealed()
  vi.spyOn(replica.log.state.segments.first, 'fitsOffset').mockImplementation((offset) => offset <= 99)
  await rebuild(replica)
  expect(indexesOf(replica).maxTimestampMs).toBe(1_099)
})

it('keeps the old indexes until it ends, and includes the appends in between', async () => {
  const replica = new Replica(BATCHES, CONFIG)
  const before = indexesOf(replica)
  await rebuild(replica, (turn) => {
    if (turn === 8) expect(indexesOf(replica)).toEqual(before)
    if (turn >= 8 && turn < 58)
      replica.world.append(replica.log, batchAt(COUNT + turn - 8), { origin: 'replica', leaderEpoch: 1 })
  })
  expect(indexesOf(replica).maxTimestampMs).toBe(1_449)
  expectSameAsSynchronous(replica)
})

it('starts over after a truncation', async () => {
  const replica = new Replica(BATCHES, CONFIG)
  expect(await rebuild(replica, (turn) => turn === 5 && replica.log.truncateTo(100, () => {}))).toBe(true)
  expect(indexesOf(replica).maxTimestampMs).toBe(1_099)
  expectSameAsSynchronous(replica)
})

it.each(['close', 'retire'])('stops without a write when the log is told to %s', async (end) => {
  const replica = sealed()
  replica.log.state.segments.first.resetIndexes()
  expect(await rebuild(replica, (turn) => turn === 5 && replica.log[end](() => {}))).toBe(false)
  expect(replica.world.content(segmentFileName(0, 'index'))).toHaveLength(0)
})

it('a read waits for the rebuild of a corrupt offset index', async () => {
  const replica = restartedWith((disk) => disk.corrupt(pathOf('index'), 198 * 8 + 4, Buffer.of(0, 0, 0, 7)))
  const options = { sizeBytesMax: 1, upperBoundOffset: COUNT, atLeastOneBatch: true }
  const read = () => new Promise((resolve) => replica.log.read(200, options, resolve))
  expect(Buffer.concat((await runInTurns(replica, read)).buffers)).toEqual(BATCHES[200])
  expect(replica.log.state.segments.first.wasRebuiltInBackground).toBe(true)
})

it.each([
  ['a timestamp', 198, (log, done) => log.offsetForTimestamp(1_200, done), 200],
  ['a timestamp above the wrong last entry', 398, (log, done) => log.offsetForTimestamp(1_399, done), 399],
  ['the max timestamp', 398, (log, done) => log.offsetOfMaxTimestamp(done), 399],
])('a lookup of %s waits for the rebuild', async (_name, entry, lookUp, offset) => {
  const replica = restartedWith((disk) => disk.flipBit(pathOf('timeindex'), entry * 12 + 6, 2))
  const found = await runInTurns(replica, () => new Promise((resolve) => lookUp(replica.log, resolve)))
  expect([found?.offset, replica.log.state.segments.first.wasRebuiltInBackground]).toEqual([offset, true])
})

it.each([
  ['a corrupt time index', (replica) => replica.world.disk.flipBit(pathOf('timeindex'), 100 * 12 + 6, 2)],
  ['a corrupt last batch', (replica) => replica.flip(COUNT * SIZE - 2)],
])('retention keeps a segment with %s for one round', async (_name, corrupt) => {
  const replica = sealed()
  corrupt(replica)
  const applyRetention = () => retain(replica.world, replica.log, replica.world.clock.nowMs + 10_000)
  expect(await runInTurns(replica, applyRetention)).toBe(0)
  expect(applyRetention()).toBe(COUNT * SIZE)
})

it('a repair indexes the batches that the corruption had hidden', async () => {
  const replica = sealed()
  const intact = indexesOf(replica)
  replica.flip(100 * SIZE - 2)
  await rebuild(replica)
  await replica.check()
  const round = replica.round([new Replica(BATCHES)])
  indexed.mockClear()
  await replica.settled(round.run())
  expect(indexed.mock.calls.length).toBeLessThan(COUNT / 2)
  await runInTurns(replica, () => {})
  expect(indexesOf(replica)).toEqual(intact)
})

/** Batch 99 is older than its predecessor, so it shows nothing that a time index lacks. */
const WITH_OLD_BATCH = BATCHES.with(99, batchAt(99, 1, { baseTimestamp: 1_050 }, 58))

const WITH_EARLY_MAX = BATCHES.with(5, batchAt(5, 1, { baseTimestamp: 2_000 }, 58))

function withSecondSegment(batches: Buffer[]): Replica {
  const replica = new Replica(batches, CONFIG)
  replica.log.roll(replica.world.clock.nowMs)
  replica.append(batchAt(COUNT, 1, { baseTimestamp: 5_000 }))
  return replica
}

/** The indexes end at batch 99, which is corrupt, and a restart has forgotten that. */
async function restartedWithShortIndexes(batches = WITH_OLD_BATCH): Promise<Replica> {
  const replica = withSecondSegment(batches)
  replica.flip(100 * SIZE - 2)
  await rebuild(replica)
  replica.restart('clean')
  return replica
}

it('a lookup does not skip the batches that the indexes have lacked since before a restart', async () => {
  const replica = await restartedWithShortIndexes()
  // An append that is queued for another segment must not postpone the rebuild.
  replica.log.append(batchAt(COUNT + 1), { origin: 'replica', leaderEpoch: 99, nowMs: 0 })
  const lookUp = () =>
    new Promise((resolve) => replica.log.offsetForTimestamp(1_200, (_, error) => resolve(error)))
  expect(await runInTurns(replica, lookUp)).toMatch(/corrupt/)
})

it.each([
  ['later timestamps', WITH_OLD_BATCH],
  ['no later timestamp', WITH_EARLY_MAX],
])('a repair completes indexes that have been short since before a restart: %s', async (_name, batches) => {
  const replica = await restartedWithShortIndexes(batches)
  await replica.repair([new Replica(batches)])
  await runInTurns(replica, () => {})
  expect(indexesOf(replica)).toEqual(indexesOf(withSecondSegment(batches)))
})

async function expectRetentionToSurviveBadEnd(batches: Buffer[]) {
  const replica = withSecondSegment(batches)
  replica.restart('clean')
  replica.log.setHighWatermark(COUNT + 1)
  const file = replica.log.state.segments.first.log.use()
  const read = file.readSync.bind(file)
  vi.spyOn(file, 'readSync').mockImplementation((target, start, length, position) => {
    if (position + length >= COUNT * SIZE) throw new DiskError('EIO', pathOf('log'), 'a bad sector')
    return read(target, start, length, position)
  })
  const freedBytes = await runInTurns(replica, () => retain(replica.world, replica.log, 2_100))
  expect({ freedBytes, isOffline: replica.log.isOffline }).toEqual({ freedBytes: 0, isOffline: false })
}

it('retention keeps the log online if the end of a sealed segment is unreadable', () =>
  expectRetentionToSurviveBadEnd(WITH_EARLY_MAX))

// Counting this error as a mismatch would let a passing error erase valid indexes.
itIsKnownToFail(
  'retention keeps the log online if the batch with the max timestamp is unreadable',
  '{ freedBytes: +0, isOffline: true }',
  () => expectRetentionToSurviveBadEnd(BATCHES),
)

/** The first segment has one chunk and an empty time index, so its first use rebuilds it at once. */
function smallWithoutTimeIndex(): Replica {
  const replica = withSecondSegment(BATCHES.slice(0, 10))
  replica.restart('clean', () => writeInPlace(replica.world.disk, pathOf('timeindex'), Buffer.alloc(0)))
  return replica
}

const lookUpOffset = (replica: Replica, timestampMs: number) =>
  replica.settled(
    new Promise((resolve) =>
      replica.log.offsetForTimestamp(timestampMs, (found, error) => resolve(error ?? found?.offset)),
    ),
  )

it.each(['EIO', 'EMFILE'])(
  'a lookup does not skip a small segment whose rebuild has met %s',
  async (code) => {
    const replica = smallWithoutTimeIndex()
    replica.world.disk.fault = (operation, path) =>
      operation === 'read' && path === pathOf('log') ? code : null
    expect(await lookUpOffset(replica, 1_005)).toBeTypeOf('string')
  },
)

it('rebuilds a small segment again after a transient error', async () => {
  const replica = smallWithoutTimeIndex()
  replica.world.disk.fault = (operation) => (operation === 'read' ? 'EMFILE' : null)
  await lookUpOffset(replica, 1_005)
  replica.world.disk.fault = () => null
  expect(await lookUpOffset(replica, 1_005)).toBe(5)
  expect(indexesOf(replica)).toMatchObject({ maxTimestampMs: 1_009, unindexedMaxTimestampMs: -1 })
})

it('retention frees a full disk although it cannot rebuild a small segment', () => {
  const replica = smallWithoutTimeIndex()
  replica.log.setHighWatermark(replica.log.logEndOffset)
  replica.world.disk.fault = (operation, path) =>
    operation === 'truncate' && path.endsWith('index') ? 'ENOSPC' : null
  const { modifiedMs } = replica.log.state.segments.first
  const applyRetention = (nowMs: number) => retain(replica.world, replica.log, nowMs)
  expect(applyRetention(modifiedMs)).toBe(0)
  expect(applyRetention(modifiedMs + 2_000)).toBeGreaterThanOrEqual(10 * SIZE)
})

it('an unreadable index fails only the lookup, and is not taken for a corrupt batch', async () => {
  const replica = withSecondSegment(BATCHES.slice(0, 10))
  replica.restart('clean')
  const resets = vi.spyOn(replica.log.state.segments.first, 'resetIndexes')
  replica.world.disk.fault = (operation, path) =>
    operation === 'read' && path === pathOf('index') ? 'EIO' : null
  expect(await lookUpOffset(replica, 1_005)).toBeTypeOf('string')
  expect(rebuildIndexes(replica.log.state, replica.log.state.segments.first)).toBe(false)
  replica.world.settle()
  expect({ resets: resets.mock.calls.length, isOffline: replica.log.isOffline }).toEqual({
    resets: 0,
    isOffline: false,
  })
})

it('a lookup does not start at a wrong entry whose rebuild has failed', async () => {
  const replica = withSecondSegment(BATCHES.slice(0, 10))
  const { first } = replica.log.state.segments
  vi.spyOn(first.timeIndex, 'lastBefore').mockReturnValue({ timestampMs: 1_001, offset: 5 })
  vi.spyOn(first, 'resetIndexes').mockImplementationOnce(() => {
    throw new DiskError('EMFILE', pathOf('index'), 'too many open files')
  })
  expect(await lookUpOffset(replica, 1_003)).toBe(3)
})

/** Repairs batch 99, which the indexes lack, and restarts before their rebuild has ended. */
async function restartedAfterRepair(batches: Buffer[], how, isRangeKnown: boolean): Promise<Replica> {
  const replica = new Replica(batches, CONFIG)
  replica.log.roll(replica.world.clock.nowMs)
  replica.append(batchAt(COUNT))
  replica.flip(100 * SIZE - 2)
  if (isRangeKnown) await replica.check()
  await rebuild(replica)
  await replica.repair([new Replica(batches)])
  expect(replica.log.state.segments.first.pendingRebuild).not.toBeNull()
  replica.restart(how)
  replica.log.setHighWatermark(replica.log.logEndOffset)
  return replica
}

it.each(['clean', 'checkpointed'])('a lookup finds repaired records after a %s restart', async (how) => {
  const replica = await restartedAfterRepair(BATCHES, how, false)
  const lookUp = () => new Promise((resolve) => replica.log.offsetForTimestamp(1_200, resolve))
  expect((await runInTurns(replica, lookUp))?.offset).toBe(200)
  expect(replica.world.files()).not.toContain('corrupt-segments')
})

it('retention keeps a repaired batch with the newest timestamp after a restart', async () => {
  const batches = BATCHES.with(99, batchAt(99, 1, { baseTimestamp: 50_000 }, 58))
  const replica = await restartedAfterRepair(batches, 'clean', true)
  const applyRetention = () => retain(replica.world, replica.log, 50_500)
  expect([await runInTurns(replica, applyRetention), applyRetention()]).toEqual([0, 0])
})

it('retention does not trust an index whose rebuild has failed', async () => {
  const replica = restartedWith((disk) => disk.flipBit(pathOf('timeindex'), 398 * 12 + 6, 2))
  const { first } = replica.log.state.segments
  replica.log.setHighWatermark(replica.log.logEndOffset)
  vi.spyOn(first, 'resetIndexes').mockImplementationOnce(() => {
    throw new DiskError('EMFILE', pathOf('index'), 'too many open files')
  })
  const applyRetention = () => retain(replica.world, replica.log, 2_000)
  for (let round = 0; round < 3; round++) expect(await runInTurns(replica, applyRetention)).toBe(0)
  expect(first.maxTimestampMs).toBe(1_399)
})

it('keeps the old indexes if a transient error ends the scan', async () => {
  const replica = sealed()
  const before = indexesOf(replica)
  const { state } = replica.log
  replica.world.disk.fault = (operation) => (operation === 'read' ? 'EAGAIN' : null)
  expect(await runInTurns(replica, () => startIndexRebuild(state, state.segments.first))).toBe(false)
  replica.world.disk.fault = () => null
  expect(indexesOf(replica)).toEqual(before)
})

it('indexes what it can read before a lasting error', async () => {
  const replica = sealed()
  replica.world.disk.fault = (operation, path) =>
    operation === 'read' && path === pathOf('log') ? 'EIO' : null
  const { first } = replica.log.state.segments
  const resets = vi.spyOn(first, 'resetIndexes')
  await rebuild(replica)
  expect(resets).toHaveBeenCalledOnce()
})

it('shares a pending rebuild between its callers, and rebuilds a segment of one chunk at once', () => {
  const { state } = sealed().log
  const pending = startIndexRebuild(state, state.segments.first)
  expect(startIndexRebuild(state, state.segments.first)).toBe(pending)

  const small = new Replica(BATCHES.slice(0, BATCHES_PER_CHUNK), CONFIG)
  const before = indexesOf(small)
  small.log.state.segments.first.resetIndexes()
  expect(startIndexRebuild(small.log.state, small.log.state.segments.first)).toBeNull()
  expect(indexesOf(small)).toEqual(before)
})

it('hands its place to the next rebuild when it ends', async () => {
  const replica = sealed()
  const releases = vi.spyOn(replica.log.state.environment.indexRebuilds, 'release')
  expect([await rebuild(replica), await rebuild(replica)]).toEqual([true, true])
  expect(releases).toHaveBeenCalledTimes(2)
})

it('passes on an error that is neither corruption nor a disk error', async () => {
  const replica = sealed()
  const { state } = replica.log
  indexed.mockImplementation(() => {
    throw new TypeError('a bug')
  })
  expect(() => rebuildIndexes(state, state.segments.first)).toThrow('a bug')
  const resets = vi.spyOn(state.segments.first, 'resetIndexes')
  await expect(replica.settled(startIndexRebuild(state, state.segments.first))).rejects.toThrow('a bug')
  expect(resets).not.toHaveBeenCalled()
})
