import { describe, expect, it } from 'vitest'
import {
  planRetention,
  type RetainedSegment,
  type RetentionInput,
} from '../../../src/storage/cleanup/retention-plan.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { sizedBatch } from '../support/batches.ts'
import { retain, settle } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { TestWorld, withoutTailMark } from '../support/world.ts'

const OPTIONS = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const
const EPOCH_FILE = 'leader-epoch-checkpoint'

function segments(...sizes: number[]): RetainedSegment[] {
  return sizes.map((sizeBytes, index) => ({
    baseOffset: index * 10,
    nextOffset: (index + 1) * 10,
    sizeBytes,
    maxTimestampMs: index * 1_000,
    arrivedMs: 0,
  }))
}

function plan(facts: Partial<RetentionInput>) {
  return planRetention({
    nowMs: 10_000,
    logStartOffset: 0,
    highWatermark: 1_000,
    segments: segments(100, 100, 100, 100),
    isCorrupt: false,
    config: { deletes: true, retentionMs: -1, retentionBytes: -1 },
    ...facts,
  })
}

describe('retention', () => {
  it('by age: deletes the oldest segments whose max timestamp has expired', () => {
    const config = { deletes: true, retentionMs: 8_500, retentionBytes: -1 }
    expect(plan({ config })).toEqual({ deleteCount: 2, rollsFirst: false, logStartOffset: 20 })
    expect(plan({ config: { ...config, retentionMs: 10_000 } }).deleteCount).toBe(0)
    expect(plan({ config, highWatermark: 19 }).deleteCount).toBe(1)
    expect(plan({ config: { ...config, deletes: false } }).deleteCount).toBe(0)
  })

  it('by age: rolls before deleting all segments', () => {
    const config = { deletes: true, retentionMs: 0, retentionBytes: -1 }
    expect(plan({ config })).toEqual({ deleteCount: 4, rollsFirst: true, logStartOffset: 40 })
    expect(plan({ config, segments: segments(100, 100, 0) })).toEqual({
      deleteCount: 2,
      rollsFirst: false,
      logStartOffset: 20,
    })
  })

  it('by age: uses the arrival if records have no timestamp', () => {
    const config = { deletes: true, retentionMs: 5_000, retentionBytes: -1 }
    const timeless = segments(100, 100).map((segment) => ({
      ...segment,
      maxTimestampMs: -1,
      arrivedMs: 4_000,
    }))
    expect(plan({ config, segments: timeless }).deleteCount).toBe(2)
    expect(plan({ config: { ...config, retentionMs: 6_000 }, segments: timeless }).deleteCount).toBe(0)
  })

  it('by size: deletes as much as possible without falling below the limit', () => {
    const config = { deletes: true, retentionMs: -1, retentionBytes: 250 }
    expect(plan({ config }).deleteCount).toBe(1)
    expect(plan({ config: { ...config, retentionBytes: 200 } }).deleteCount).toBe(2)
    expect(plan({ config: { ...config, retentionBytes: 400 } }).deleteCount).toBe(0)
    expect(plan({ config: { ...config, retentionBytes: 0 } }).deleteCount).toBe(4)
  })

  it('below the log start offset: deletes under any policy, but never the active segment', () => {
    const config = { deletes: false, retentionMs: 0, retentionBytes: 0 }
    expect(plan({ config, logStartOffset: 25 })).toEqual({
      deleteCount: 2,
      rollsFirst: false,
      logStartOffset: 25,
    })
    expect(plan({ config, logStartOffset: 40 })).toEqual({
      deleteCount: 3,
      rollsFirst: false,
      logStartOffset: 40,
    })
  })

  it('advances the log start offset and never reuses an offset after a power loss', async () => {
    const world = await ManagedWorld.started({
      segmentBytes: 1_000,
      retentionMs: 60_000,
      fileDeleteDelayMs: 1_000,
    })
    const log = world.create()
    const starts: number[] = []
    log.setListener({
      onWritten() {},
      onDurable() {},
      onFailed() {},
      onOffline() {},
      onLogStartOffsetMoved: (start) => starts.push(start),
    })
    for (let i = 0; i < 9; i++) {
      log.append(sizedBatch(400, { baseTimestamp: world.clock.nowMs }), {
        origin: 'client',
        leaderEpoch: 3,
        nowMs: 0,
      })
    }
    log.whenDurable(() => {})
    world.settle()
    expect(retain(world, log)).toBe(0)
    world.clock.advance(61_000)
    expect(retain(world, log)).toBe(0)
    log.setHighWatermark(9)
    expect(retain(world, log)).toBeGreaterThan(3_000)
    expect([log.logStartOffset, log.logEndOffset, log.segmentCount, log.sizeBytes]).toEqual([9, 9, 1, 0])
    expect(starts).toEqual([9])
    expect(log.endOffsetForLeaderEpoch(3)).toEqual({ leaderEpoch: 3, endOffset: 9 })
    expect(world.disk.list('/data/t-0').some(({ name }) => name.endsWith('.deleted'))).toBe(true)
    world.clock.advance(2_000)
    expect(world.disk.list('/data/t-0').filter(({ name }) => name.endsWith('.log')).length).toBe(1)
    world.kill(() => 0)
    await world.start()
    expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([9, 9])
  })

  it('DeleteRecords advances the log start offset at once and durably, and segments follow', async () => {
    const world = await ManagedWorld.started({ segmentBytes: 1_000, retentionMs: -1 })
    const log = world.create()
    for (let i = 0; i < 9; i++) log.append(sizedBatch(400), OPTIONS)
    log.whenDurable(() => {})
    world.settle()
    log.setHighWatermark(8)
    expect(log.deleteRecordsBefore(9)).toBe(false)
    expect(log.deleteRecordsBefore(5)).toBe(true)
    expect(log.logStartOffset).toBe(5)
    expect(world.read(log, 5).length).toBe(4 * 398)
    expect(retain(world, log)).toBe(4 * 398)
    await world.checkpoint()
    world.kill(() => 0)
    await world.start()
    expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([5, 9])
  })

  it('advances the log start offset even if the disk is too full for a rename', async () => {
    const world = await ManagedWorld.started({ segmentBytes: 1_000, retentionBytes: 1_000, retentionMs: -1 })
    const log = world.create()
    for (let i = 0; i < 9; i++) log.append(sizedBatch(400), OPTIONS)
    log.whenDurable(() => {})
    world.settle()
    log.setHighWatermark(9)
    world.disk.fault = (operation) => (operation === 'rename' ? 'ENOSPC' : null)
    retain(world, log)
    world.disk.fault = () => null
    expect(log.isOffline).toBe(false)
    expect(log.logStartOffset).toBe(log.state.segments.first.baseOffset)
    expect(log.logStartOffset).toBeGreaterThan(0)
  })

  it('does not delete a segment because of a corrupt time index', async () => {
    const world = await ManagedWorld.started({ segmentBytes: 1_000, retentionMs: 60_000 })
    const log = world.create()
    const baseTimestamp = world.clock.nowMs
    for (let i = 0; i < 9; i++) log.append(sizedBatch(400, { baseTimestamp }), OPTIONS)
    log.whenDurable(() => {})
    world.settle()
    await world.stop()
    await world.start()
    // The first corrupt index shows 1970, and the second appears empty.
    world.disk.corrupt('/data/t-0/00000000000000000000.timeindex', 0, Buffer.alloc(12))
    world.disk.open('/data/t-0/00000000000000000002.timeindex', 'read-write').truncateSync(0)
    world.log().setHighWatermark(9)
    expect(retain(world, world.log())).toBe(0)
    world.clock.advance(61_000)
    expect(retain(world, world.log())).toBeGreaterThan(3_000)
  })
})

it('reads little of a segment whose first record has the max timestamp', async () => {
  const world = await ManagedWorld.started({ segmentBytes: 8_000_000, retentionMs: 60_000 })
  const log = world.create()
  for (let i = 0; i < 80; i++) {
    log.append(sizedBatch(90_000, { baseTimestamp: i === 0 ? 2_000 : 1_000 }), OPTIONS)
    world.settle()
  }
  log.whenDurable(() => {})
  world.settle()
  log.setHighWatermark(80)
  let reads = 0
  world.disk.fault = (operation, path) => {
    if (operation === 'read' && path.endsWith('.log')) reads++
    return null
  }
  expect(retain(world, log)).toBeGreaterThan(7_000_000)
  expect(reads).toBeLessThan(3)
})

it('does not read a segment that is deleted regardless of age', async () => {
  const world = await ManagedWorld.started({
    segmentBytes: 1_000,
    retentionMs: 60_000,
    retentionBytes: 1_000,
  })
  const log = world.create()
  for (let i = 0; i < 9; i++) log.append(sizedBatch(400, { baseTimestamp: world.clock.nowMs }), OPTIONS)
  log.whenDurable(() => {})
  world.settle()
  log.setHighWatermark(9)
  const reads = world.disk.counts.get('read')
  expect(retain(world, log)).toBeGreaterThan(2_000)
  expect(world.disk.counts.get('read')).toBe(reads)
})

describe('data after a corrupt batch', () => {
  const RETENTION_MS = 60_000
  const config = { segmentBytes: 1_000, retentionMs: RETENTION_MS }

  /** One batch, then others almost a retention period later, two per segment. */
  async function withNewerBatches(batches: number): Promise<ManagedWorld> {
    const world = await ManagedWorld.started(config)
    const log = world.create()
    for (let i = 0; i < batches; i++) {
      log.append(sizedBatch(400, { baseTimestamp: world.clock.nowMs }), OPTIONS)
      log.requestDurable()
      world.clock.advance(i === 0 ? RETENTION_MS - 1_000 : 100)
    }
    log.setHighWatermark(batches)
    world.settle()
    return world
  }

  it('ages by the modification time of the file', async () => {
    const world = await withNewerBatches(3)
    world.disk.corrupt('/data/t-0/00000000000000000000.log', 398, Buffer.alloc(61))
    world.clock.advance(2_000)
    const apply = (): number => retain(world, world.log())
    await world.stop()
    world.disk.remove('/data/t-0/00000000000000000000.timeindex')
    await world.start()
    world.log().setHighWatermark(3)
    expect(apply()).toBe(0)
    world.clock.advance(RETENTION_MS)
    expect(apply()).toBeGreaterThan(700)
  })

  it('is kept in the last segment of a corrupt log, whose end is unknown', async () => {
    const world = await withNewerBatches(2)
    await world.checkpoint()
    world.kill()
    world.disk.corrupt('/data/t-0/00000000000000000000.log', 498, Buffer.alloc(20))
    await world.start()
    const log = world.log()
    expect(log.corruption).not.toBeNull()
    log.setHighWatermark(log.logEndOffset)
    world.clock.advance(10 * RETENTION_MS)
    expect(retain(world, log)).toBe(0)
  })
})

it('leaves no index of a deleted segment that could not be sealed on a full disk', async () => {
  const world = await ManagedWorld.started({
    retentionMs: 1_000,
    segmentBytes: 1_000,
    indexIntervalBytes: 100,
  })
  const log = world.create()
  const append = (): void => {
    log.append(sizedBatch(300, { baseTimestamp: world.clock.nowMs }), OPTIONS)
    log.requestDurable()
    world.settle()
  }
  for (let i = 0; i < 3; i++) append()
  log.setHighWatermark(3)
  world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : null)
  append()
  expect(log.logEndOffset).toBe(3)
  world.clock.advance(2_000)
  expect(retain(world, log)).toBeGreaterThan(800)
  world.disk.fault = () => null
  append()
  await world.checkpoint()
  const names = world.disk.list('/data/t-0').map(({ name }) => name)
  expect(names.filter((name) => /^0.*(index|log)$/.test(name))).toEqual(['00000000000000000003.log'])
})

/** A log with epochs 3 and 7, of which only 3 is checkpointed. All batches are durable and expired. */
function logWithUnsavedEpoch(role = 'follower'): { readonly world: TestWorld; readonly log: Log } {
  const world = new TestWorld()
  const log = withoutTailMark(world.create({ segmentBytes: 1_000, retentionMs: -1, retentionBytes: 0 }))
  const append = (leaderEpoch: number): void => {
    if (role === 'leader') log.assignLeaderEpoch(leaderEpoch)
    for (let i = 0; i < 4; i++) world.append(log, sizedBatch(400), { leaderEpoch })
    log.requestDurable()
    world.settle()
    log.setHighWatermark(log.logEndOffset)
  }
  append(3)
  log.recoveryTracker.advance(() => {})
  world.settle()
  append(7)
  expect(world.content(EPOCH_FILE).toString()).toBe('0\n1\n3 000000000000000\n')
  return { world, log }
}

describe('the epochs of batches that retention deletes', () => {
  const open = (world: TestWorld): Log => world.open({ recoveryPoint: 4, highWatermark: 8 })

  it.each(['leader', 'follower'])('are checkpointed first, so that an empty %s keeps its history', (role) => {
    const { world, log } = logWithUnsavedEpoch(role)
    expect(retain(world, log)).toBeGreaterThan(3_000)
    expect([log.logStartOffset, log.logEndOffset]).toEqual([8, 8])
    world.die()
    const next = open(world)
    expect([next.logStartOffset, next.logEndOffset, next.latestLeaderEpoch]).toEqual([8, 8, 7])
  })

  it('survive a power loss that removes all later batches', () => {
    const { world, log } = logWithUnsavedEpoch()
    log.roll(world.clock.nowMs)
    world.append(log, sizedBatch(400), { leaderEpoch: 7 })
    world.clock.turn()
    expect(retain(world, log)).toBeGreaterThan(3_000)
    world.disk.syncDirectorySync('/data/t-0')
    world.die(() => 0)
    const next = open(world)
    expect([next.logStartOffset, next.logEndOffset, next.latestLeaderEpoch]).toEqual([8, 8, 7])
  })

  it('have their checkpoint removed on a full disk, so that the deletion proceeds', () => {
    const { world, log } = logWithUnsavedEpoch()
    world.disk.fault = (operation, path) =>
      operation === 'write' && path.includes(EPOCH_FILE) ? 'ENOSPC' : null
    expect(retain(world, log)).toBeGreaterThan(3_000)
    world.disk.fault = () => null
    world.die()
    const next = open(world)
    expect([next.logStartOffset, next.logEndOffset, next.latestLeaderEpoch]).toEqual([8, 8, -1])
  })

  it('are awaited by a deletion while their checkpoint is being written', () => {
    const { world, log } = logWithUnsavedEpoch()
    log.recoveryTracker.advance(() => {})
    expect(retain(world, log)).toBeGreaterThan(3_000)
    world.die()
    expect(open(world).latestLeaderEpoch).toBe(7)
  })

  it('are checkpointed once per epoch', () => {
    const { world, log } = logWithUnsavedEpoch()
    retain(world, log)
    world.append(log, sizedBatch(400), { leaderEpoch: 7 })
    log.requestDurable()
    world.settle()
    log.setHighWatermark(9)
    world.disk.fault = (_operation, path) => {
      expect(path).not.toContain(EPOCH_FILE)
      return null
    }
    expect(retain(world, log)).toBe(398)
  })
})

describe('while retention waits for its syncs', () => {
  async function startRetention() {
    const world = await ManagedWorld.started({ segmentBytes: 1_000, retentionBytes: 0 })
    const log = world.create()
    const append = () => log.append(sizedBatch(400), OPTIONS)
    for (let count = 0; count < 6; count++) append()
    settle(world, log)
    log.cleanup.applyRetention(world.clock.nowMs, { isFollower: false, uploaded: null }, () => {})
    expect(log.logStartOffset).toBe(0)
    return { world, log, append }
  }

  it('appends go on, and a roll does not mark a segment that is about to be deleted', async () => {
    const { world, log, append } = await startRetention()
    for (let count = 0; count < 6; count++) append()
    settle(world, log)
    world.kill()
    await world.start()
    expect(world.log()).toMatchObject({ logStartOffset: 6, logEndOffset: 12, corruption: null })
  })

  it.each([
    ['a longer retention', (log) => log.updateConfig({ ...log.config, retentionBytes: -1, retentionMs: -1 })],
    ['a pause for a backup', (log) => log.pauseCleanup()],
  ])('%s keeps the segments', async (_, change) => {
    const { world, log } = await startRetention()
    change(log)
    world.settle()
    expect(log.logStartOffset).toBe(0)
  })
})
