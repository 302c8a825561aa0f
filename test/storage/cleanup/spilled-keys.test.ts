/** Compaction with more keys than the offset map holds. */
import { describe, expect, it } from 'vitest'
import type { DiskFile } from '../../../src/runtime/disk.ts'
import { SPILL_FILE } from '../../../src/storage/cleanup/spill-file.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { testBatch } from '../support/batches.ts'
import { clean, settle } from '../support/cleaning.ts'
import { consume, Model } from '../support/compacted-model.ts'
import { dice, ManagedWorld } from '../support/managed-world.ts'

/** The smallest map, which holds 12 keys. A run of the spill file then has 100 entries. */
const TINY_BYTES = 1
const SPILL_PATH = `/data/t-0/${SPILL_FILE}`
const CONFIG = {
  compacts: true,
  deletes: false,
  segmentBytes: 4_000,
  minCleanableDirtyRatio: 0,
  fileDeleteDelayMs: 500,
}

interface Fixture {
  readonly world: ManagedWorld
  readonly log: Log
  readonly model: Model
}

async function emptyLog(deleteRetentionMs = 86_400_000): Promise<Fixture> {
  const world = await ManagedWorld.started({ ...CONFIG, deleteRetentionMs })
  return { world, log: world.create(), model: new Model() }
}

/** 400 records of 100 keys, with tombstones and transactions. */
async function filledLog(): Promise<Fixture> {
  const { world, log, model } = await emptyLog()
  const roll = dice(5)
  for (let i = 0; i < 200; i++) {
    model.append(world, log, roll, 100)
    if (i % 9 === 8) model.endAll(world, log, roll)
  }
  model.endAll(world, log, roll)
  log.roll(world.clock.nowMs)
  settle(world, log)
  return { world, log, model }
}

/** Compacts until nothing is dirty, checks that exactly the latest records remain, and returns the number of passes. */
async function cleanAll({ world, log, model }: Fixture): Promise<number> {
  let passes = 0
  while ((await clean(world, log, TINY_BYTES)) !== null) passes++
  const latest = [...model.latestBelow(log.logEndOffset).values()].map(({ offset }) => offset)
  expect(consume(world, log).map(({ offset }) => offset)).toEqual(latest.sort((a, b) => a - b))
  expect([log.isOffline, log.corruption, world.disk.status(SPILL_PATH)]).toEqual([false, null, null])
  return passes
}

/** Calls `onRead` before each read of a spill file, and counts the files. */
function watchSpills(world: ManagedWorld, onRead: (file: DiskFile) => void = () => {}) {
  const counts = { opened: 0, closed: 0, largestBytes: 0 }
  const open = world.disk.open.bind(world.disk)
  world.disk.open = (path, mode) => {
    const file = open(path, mode)
    if (path !== SPILL_PATH) return file
    const { read, close } = file
    counts.opened++
    file.read = (...args) => {
      counts.largestBytes = Math.max(counts.largestBytes, file.sizeBytes())
      onRead(file)
      read.apply(file, args)
    }
    file.close = () => {
      counts.closed++
      close.call(file)
    }
    return file
  }
  return counts
}

/** The log's bytes and the cleaner's results after each round of a random history. */
async function history(seed: number, mapBytes?: number) {
  const { world, log, model } = await emptyLog(30_000)
  const spills = watchSpills(world)
  const roll = dice(seed)
  const keyCount = 30 + roll(300)
  const rounds = []
  for (let round = 0; round < 5; round++) {
    for (let left = 20 + roll(150); left > 0; left--) {
      if (roll(6) === 0) model.end(world, log, BigInt(roll(3)), roll(2) === 0)
      else model.append(world, log, roll, keyCount)
    }
    if (roll(2) === 0) model.endAll(world, log, roll)
    if (roll(2) === 0) log.roll(world.clock.nowMs)
    settle(world, log)
    if (roll(5) === 0) log.deleteRecordsBefore(roll(log.lastStableOffset + 1))

    // The two ways take different times, which must not show in the next round's timestamps.
    const nextRoundMs = world.clock.nowMs + 20_000
    const result = await clean(world, log, mapBytes)
    world.clock.advance(nextRoundMs - world.clock.nowMs)
    const bytes = world.read(log, log.logStartOffset).toString('base64')
    const aborted = log.abortedTransactions(0, log.logEndOffset)
    rounds.push({ result, bytes, aborted, purgeMark: log.state.purgeMark })
  }
  return { rounds, spills }
}

describe('compaction through a spill file', () => {
  it('leaves the same bytes as a map that holds every key', async () => {
    let purgeCount = 0
    for (let seed = 1; seed <= 25; seed++) {
      const [mapped, spilled] = [await history(seed), await history(seed, TINY_BYTES)]
      expect(spilled.rounds, `seed ${seed}`).toEqual(mapped.rounds)
      expect([mapped.spills.opened, spilled.spills.closed]).toEqual([0, spilled.spills.opened])
      expect(spilled.spills.opened).toBeGreaterThan(0)
      purgeCount += spilled.rounds[4].purgeMark.count
    }
    expect(purgeCount).toBeGreaterThan(0)
  })

  it('takes one pass', async () => {
    expect(await cleanAll(await filledLog())).toBe(1)
  })

  it.each([
    ['a flipped bit', (file: DiskFile) => flipBit(file)],
    ['a lost end', (file: DiskFile) => file.truncateSync(Math.max(0, file.sizeBytes() - 1))],
    ['zeros', (file: DiskFile) => file.writeSync([Buffer.alloc(file.sizeBytes())], 0)],
  ])('falls back to several passes if the file has %s', async (_name, corrupt) => {
    const fixture = await filledLog()
    const corrupted = new Set<DiskFile>()
    const spills = watchSpills(fixture.world, (file) => {
      if (!corrupted.has(file)) corrupt(file)
      corrupted.add(file)
    })
    expect(await cleanAll(fixture)).toBeGreaterThan(10)
    expect(spills.closed).toBe(spills.opened)
    expect(fixture.world.warnings).toContain(`Cannot use ${SPILL_FILE}; compacting the log in several passes`)
  })

  it.each([
    ['open', 'EMFILE'],
    ['write', 'ENOSPC'],
    ['write', 'EFBIG'],
  ] as const)('falls back to several passes if %s fails with %s', async (call, code) => {
    const fixture = await filledLog()
    fixture.world.disk.fault = (operation, path) => (operation === call && path === SPILL_PATH ? code : null)
    expect(await cleanAll(fixture)).toBeGreaterThan(10)
  })

  it('takes the directory offline after an I/O error, and closes the file', async () => {
    const { world, log } = await filledLog()
    const spills = watchSpills(world)
    world.disk.fault = (operation, path) => (operation === 'read' && path === SPILL_PATH ? 'EIO' : null)
    expect(await clean(world, log, TINY_BYTES)).toBeNull()
    expect([log.isOffline, spills.closed]).toEqual([true, 1])
  })

  it('creates no file on a disk without spare space', async () => {
    const fixture = await filledLog()
    const spills = watchSpills(fixture.world)
    Object.assign(fixture.log.state.environment.volume, { spareBytes: 0 })
    expect(await cleanAll(fixture)).toBeGreaterThan(10)
    expect(spills.opened).toBe(0)
  })

  it('ends a pass where the spare space does', async () => {
    const fixture = await filledLog()
    const spills = watchSpills(fixture.world)
    Object.assign(fixture.log.state.environment.volume, { spareBytes: 4_000 })
    const passes = await cleanAll(fixture)
    expect([passes > 1, passes < 5]).toEqual([true, true])
    expect([spills.largestBytes > 3_000, spills.largestBytes <= 4_000]).toEqual([true, true])
  })

  it('gives the space back as soon as the disk is full', async () => {
    const { world, log } = await filledLog()
    let reads = 0
    const spills = watchSpills(world, () => {
      reads++
      Object.assign(log.state.environment.volume, { isFull: true })
    })
    expect((await clean(world, log, TINY_BYTES))?.cleanedOffset).toBeLessThan(30)
    expect([reads, spills.closed]).toEqual([1, 1])
  })

  it('gets past a batch that is larger than a run, and spills from the middle of a batch', async () => {
    const { world, log } = await emptyLog()
    const batchOf = (count: number): Buffer =>
      testBatch({ records: Array.from({ length: count }, (_, key) => ({ key: `${key}`, value: 'v' })) })
    for (const count of [150, 90, 90, 90]) world.append(batchOf(count))
    log.roll(world.clock.nowMs)
    settle(world, log)
    const ends = []
    for (
      let result = await clean(world, log, TINY_BYTES);
      result;
      result = await clean(world, log, TINY_BYTES)
    )
      ends.push(result.cleanedOffset)
    // The first batch fits into a run once later records have replaced enough of its own.
    expect(ends.slice(-3)).toEqual([192, 204, 420])
    const offsets = Array.from({ length: 150 }, (_, index) => (index < 60 ? 90 + index : 270 + index))
    expect(consume(world, log).map(({ offset }) => offset)).toEqual(offsets)
  })

  it('ends a pass at the last record that has a bit', async () => {
    const { world, log } = await emptyLog()
    for (let first = 0; first < 20_000; first += 100) {
      const records = Array.from({ length: 100 }, (_, i) => ({ key: `${(first + i) % 500}`, value: 'v' }))
      world.append(testBatch({ records }))
    }
    log.roll(world.clock.nowMs)
    settle(world, log)
    expect((await clean(world, log, TINY_BYTES))?.cleanedOffset).toBe(16_500)
    expect((await clean(world, log, TINY_BYTES))?.cleanedOffset).toBe(20_000)
    expect(consume(world, log).map(({ offset }) => offset)).toEqual(
      Array.from({ length: 500 }, (_, index) => 19_500 + index),
    )
  })

  it.each([
    ['truncated', ({ log }: Fixture) => log.truncateTo(10, () => {})],
    ['deleted', ({ world }: Fixture) => world.manager.delete('t', 0)],
    ['closed', ({ world }: Fixture) => world.manager.stop(1)],
  ])('stops and closes the file when the log is %s', async (_name, interrupt) => {
    const fixture = await filledLog()
    let reads = 0
    const spills = watchSpills(fixture.world, () => {
      if (++reads === 5) interrupt(fixture)
    })
    expect(await clean(fixture.world, fixture.log, TINY_BYTES)).toMatchObject({ cleanedOffset: null })
    expect([reads, spills.opened, spills.closed]).toEqual([5, 1, 1])
  })

  it('removes the file at startup if a crash came before it was unlinked', async () => {
    const { world } = await filledLog()
    await world.stop()
    world.disk.open(SPILL_PATH, 'create').writeSync([Buffer.alloc(100, 1)], 0)
    await world.start()
    expect([world.log().corruption, world.disk.status(SPILL_PATH)]).toEqual([null, null])
  })
})

function flipBit(file: DiskFile): void {
  const byte = Buffer.alloc(1)
  file.readSync(byte, 0, 1, 36)
  byte[0] ^= 1
  file.writeSync([byte], 36)
}
