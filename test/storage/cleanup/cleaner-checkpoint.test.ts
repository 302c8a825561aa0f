/** The cleaner checkpoint must not apply to records that replace truncated or deleted ones. */
import { expect, it } from 'vitest'
import { readSmallFile, replaceFileSync } from '../../../src/storage/atomic-file.ts'
import { DirectoryCheckpoints } from '../../../src/storage/directories/directory-checkpoints.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { type TestRecord, testBatch } from '../support/batches.ts'
import { consume } from '../support/compacted-model.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { withoutTailMark } from '../support/world.ts'

/** Each record in a segment of its own. */
function append(world: ManagedWorld, log: Log, records: readonly TestRecord[]): void {
  for (const record of records) {
    log.append(testBatch({ records: [record] }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    log.roll(world.clock.nowMs)
  }
  log.whenDurable(() => {})
  world.settle()
  log.setHighWatermark(log.durableOffset)
}

async function clean(world: ManagedWorld, log: Log): Promise<void> {
  // The cleaner skips a log whose epoch file a periodic checkpoint is writing.
  while (log.state.epochFile.isWriting) world.clock.advance(1)
  const directory = world.manager.directoryOf(log)
  const plan = log.cleanup.planCleaning(directory?.cleanerOffsets.get('t-0') ?? null)
  if (plan === null) return expect.unreachable()
  let isDone = false
  const cleaning = log.cleanup.clean(plan).finally(() => {
    isDone = true
  })
  while (!isDone) {
    world.clock.advance(1)
    await Promise.resolve()
  }
  directory?.setCleanerOffset('t-0', (await cleaning)?.cleanedOffset ?? 0)
}

async function cleanedLog(): Promise<ManagedWorld> {
  const world = await ManagedWorld.started({ compacts: true, deletes: false, deleteRetentionMs: 0 })
  const log = world.create()
  append(world, log, [{ key: 'a' }, { key: 'b' }, { key: 'c' }])
  await clean(world, log)
  await world.checkpoint()
  return world
}

/** Deletes a key and lets its tombstone expire. */
async function keysAfterDeletion(world: ManagedWorld, log: Log): Promise<Array<string | null>> {
  append(world, log, [{ key: 'k', value: 'old' }, { key: 'k', value: null }, { key: 'x' }, { key: 'y' }])
  await clean(world, log)
  append(world, log, [{ key: 'z' }])
  await clean(world, log)
  return consume(world, log).map(({ key }) => key)
}

it('a deleted key does not reappear after a truncation', async () => {
  const world = await cleanedLog()
  world.log().truncateTo(0, () => {})
  world.settle()
  expect(await keysAfterDeletion(world, world.log())).not.toContain('k')
})

it('a deleted key does not reappear after a truncation and a crash', async () => {
  const world = await cleanedLog()
  world.log().truncateTo(0, () => {})
  world.clock.advance(10)
  world.kill()
  await world.start()
  expect(await keysAfterDeletion(world, world.log())).not.toContain('k')
})

it('a deleted key does not reappear in a log that was recreated just before a crash', async () => {
  const world = await cleanedLog()
  world.manager.delete('t', 0)
  world.kill()
  await world.start()
  expect(await keysAfterDeletion(world, world.create())).not.toContain('k')
})

it('a crash after compaction loses nothing, although recovery does not know the topic config', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false, segmentBytes: 100 })
  const log = world.create()
  append(world, log, [{ key: 'k' }, { key: 'k' }, { key: 'k' }, { key: 'x' }])
  await clean(world, log)
  expect(log.durableOffset).toBe(4)
  world.kill()
  world.config = { ...world.config, compacts: false, deletes: true }
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 4])
  world.log().setHighWatermark(4)
  expect(consume(world, world.log()).map(({ offset }) => offset)).toEqual([2, 3])
})

it("recovery accepts the gaps that Kafka's cleaner leaves between segments", async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false })
  append(world, world.create(), [{ key: 'a' }, { key: 'k' }, { key: 'k' }, { key: 'x' }])
  world.kill()
  world.disk.remove('/data/t-0/00000000000000000001.log')
  replaceFileSync(world.disk, '/data/cleaner-offset-checkpoint', Buffer.from('0\n1\nt 0 3\n'))
  world.config = { ...world.config, compacts: false, deletes: true }
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 4])
})

it('recovery accepts gaps in a cleaned segment that a truncation made active', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false })
  const log = world.create()
  append(world, log, [{ key: 'a' }, { key: 'k' }, { key: 'k' }, { key: 'x' }])
  await clean(world, log)
  log.truncateTo(3, () => {})
  world.clock.advance(10)
  expect(log.state.segments.count).toBe(1)
  world.kill()
  // A recovery point from before the compaction that removed the record at that offset.
  replaceFileSync(world.disk, '/data/recovery-point-offset-checkpoint', Buffer.from('0\n1\nt 0 2\n'))
  world.config = { ...world.config, compacts: false, deletes: true }
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 3])
})

it('records lost after a truncation are not mistaken for a compaction gap', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false })
  const log = world.create()
  append(world, log, [{ key: 'a' }, { key: 'b' }, { key: 'c' }, { key: 'd' }])
  world.manager.directoryOf(log)?.setCleanerOffset('t-0', 4)
  await world.checkpoint()
  log.truncateTo(1, () => {})
  world.clock.advance(10)
  for (const key of ['e', 'f', 'g']) {
    log.append(testBatch({ records: [{ key }] }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    log.roll(world.clock.nowMs)
  }
  world.clock.turn()
  world.kill()
  world.disk.remove('/data/t-0/00000000000000000002.log')
  world.config = { ...world.config, compacts: false, deletes: true }
  await world.start()
  expect(world.log().logEndOffset).toBe(2)
})

it('lost records are not mistaken for a compaction gap when the default policy is compact', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false })
  const log = withoutTailMark(world.create())
  for (const key of ['a', 'b', 'c']) {
    log.append(testBatch({ records: [{ key }] }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    log.roll(world.clock.nowMs)
  }
  world.clock.turn()
  world.kill()
  // None of these records was synced.
  world.disk.remove('/data/t-0/00000000000000000001.log')
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 1])
})

it('a truncation above the recovery point lowers the cleaner checkpoint', async () => {
  const world = await ManagedWorld.started({ compacts: true })
  const log = withoutTailMark(world.create())
  for (let count = 0; count < 4; count++)
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.clock.advance(10)
  // The recovery point cannot advance while the epoch checkpoint fails.
  world.disk.fault = (operation, path) =>
    operation === 'open' && path.includes('leader-epoch') ? 'EMFILE' : null
  world.manager.directoryOf(log)?.setCleanerOffset('t-0', 4)
  await world.checkpoint()
  const cleaned = (): number | undefined =>
    new DirectoryCheckpoints(world.disk, '/data').read().cleaner?.get('t-0')
  expect([log.recoveryTracker.recoveryPoint, cleaned()]).toEqual([0, 4])
  log.truncateTo(2, () => {})
  world.clock.advance(10)
  expect([log.logEndOffset, cleaned()]).toEqual([2, 2])
})

it('does not apply to an older copy of the log', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false, deleteRetentionMs: 0 })
  append(world, world.create(), [{ key: 'k', value: 'old' }, { key: 'k', value: null }, { key: 'x' }])
  await world.stop()
  const pathsOf = () => world.disk.list('/data/t-0').map(({ name }) => `/data/t-0/${name}`)
  const copy = pathsOf().map((path) => [path, readSmallFile(world.disk, path)])
  await world.start()
  append(world, world.log(), [{ key: 'y' }])
  await clean(world, world.log())
  await world.stop()

  for (const path of pathsOf()) world.disk.remove(path)
  for (const [path, content] of copy) replaceFileSync(world.disk, path, content)
  await world.start()
  world.settle()
  world.kill()
  await world.start()
  for (const key of ['y', 'z', 'w']) {
    append(world, world.log(), [{ key }])
    await clean(world, world.log())
  }
  expect(consume(world, world.log()).map(({ key }) => key)).not.toContain('k')
})
