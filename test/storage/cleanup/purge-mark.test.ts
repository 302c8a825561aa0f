import { expect, it } from 'vitest'
import { replaceFileSync } from '../../../src/storage/atomic-file.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { testBatch } from '../support/batches.ts'
import { clean, settle } from '../support/cleaning.ts'
import { consume } from '../support/compacted-model.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const DELETE_RETENTION_MS = 10_000
const CONFIG = {
  compacts: true,
  deletes: false,
  minCleanableDirtyRatio: 0,
  deleteRetentionMs: DELETE_RETENTION_MS,
}
const FILE = '/a/t-0/purged-offset-checkpoint'

/** A log with `user=secret` at offset 0. */
async function logWithUser() {
  const world = await ManagedWorld.started(CONFIG, ['/a', '/b'])
  world.create()
  const append = (key: string, value: string | null): void => {
    const { nowMs } = world.clock
    const batch = testBatch({ records: [{ key, value }], baseTimestamp: nowMs })
    world.log().append(batch, { origin: 'client', leaderEpoch: 0, nowMs })
    settle(world, world.log())
  }
  const compact = async (): Promise<void> => {
    append('other', 'value')
    world.log().roll(world.clock.nowMs)
    await clean(world, world.log())
  }
  append('user', 'secret')
  return {
    world,
    compact,
    keys: () => [...new Set(consume(world, world.log()).map(({ key }) => key))],
    /** Leaves a tombstone at offset 1 that the next compaction purges. */
    async deleteUser() {
      append('user', null)
      await compact()
      world.clock.advance(DELETE_RETENTION_MS)
    },
  }
}

it('moves only when a tombstone is purged, and survives a power loss', async () => {
  const { world, compact, deleteUser } = await logWithUser()
  await deleteUser()
  expect(world.log().purgeMark.offset).toBe(0)
  await compact()
  world.kill(() => 0)
  await world.start()
  expect(world.log().purgeMark.offset).toBe(2)
})

it('keeps the tombstone if the mark cannot be stored', async () => {
  const { world, compact, deleteUser, keys } = await logWithUser()
  await deleteUser()
  world.disk.fault = (_, path) => (path.startsWith(FILE) ? 'ENOSPC' : null)
  await compact()
  expect([keys(), world.log().purgeMark.offset]).toEqual([['user', 'other'], 0])
})

it('covers the whole log if its file is corrupt', async () => {
  const { world } = await logWithUser()
  await world.stop()
  replaceFileSync(world.disk, FILE, Buffer.from('garbage'))
  await world.start()
  expect(world.log().purgeMark.offset).toBe(1)
})

it('falls to the log end when an incomplete copy becomes the leader', async () => {
  const { world } = await logWithUser()
  world.log().inheritPurgeMark(100)
  expect(world.log().purgeMark.offset).toBe(100)
  world.log().assignLeaderEpoch(1)
  expect(world.log().purgeMark.offset).toBe(1)
})

it('restarts a move to another directory that has missed a purge, and moves with the log', async () => {
  const { world, compact, deleteUser, keys } = await logWithUser()
  const created = world.manager.createFuture('t', 0, '/b')
  if (!created.ok) throw new Error(created.message)
  created.log.append(world.read(world.log(), 0), { origin: 'replica', leaderEpoch: 0, nowMs: 0 })
  await deleteUser()
  await compact()

  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  while (world.log().directoryPath === '/a') world.clock.advance(1)
  expect([keys(), world.log().purgeMark.offset]).toEqual([['other'], 2])
})

it('does not fail the directory if a graceful shutdown interrupts its write', async () => {
  const { world, compact, deleteUser, keys } = await logWithUser()
  await deleteUser()
  const { later } = world
  const heldWrite = Promise.withResolvers<() => void>()
  world.later = (callback, operation) => {
    if (!world.log().state.purgeFile.isWriting) return later(callback, operation)
    world.later = later
    heldWrite.resolve(callback)
  }

  const compacted = compact()
  const resumeWrite = await heldWrite.promise
  await world.manager.stop(5)
  resumeWrite()
  await compacted
  expect(world.errors).toEqual([])

  await world.start()
  expect(keys()).toEqual(['user', 'other'])
})
