/** The topics `t` and `T` on a file system that ignores case but preserves it, like the default on macOS. */

import { expect, it } from 'vitest'
import type { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { JOURNAL, JournalWorld } from '../journal/support.ts'
import { promoteFuture } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const OTHER_ID = 'AAAAAAAAAAAAAAAAAAAAAg'
const CONFLICT = { ok: false, message: expect.stringContaining('ignores case') }

function ignoreCase(disk: MemoryDisk): void {
  const list = disk.list.bind(disk)
  const status = disk.status.bind(disk)
  const existingName = (parent: string, name: string) =>
    status(parent)?.kind === 'directory'
      ? list(parent).find((entry) => entry.name.toLowerCase() === name.toLowerCase())?.name
      : undefined
  const resolve = (path: string) =>
    path.split('/').reduce((parent, name) => `${parent}/${existingName(parent || '/', name) ?? name}`)

  const methods = 'open list status makeDirectory remove removeDirectory syncDirectory syncDirectorySync'
  for (const method of methods.split(' ')) {
    const original = disk[method].bind(disk)
    disk[method] = (path: string, ...rest: unknown[]) => original(resolve(path), ...rest)
  }
  const rename = disk.rename.bind(disk)
  disk.rename = (from, to) => rename(resolve(from), resolve(to))
}

it('creates no log in place of the other, until that is deleted', async () => {
  const world = await JournalWorld.open()
  ignoreCase(world.disk)
  expect(world.manager.create('T', 0, OTHER_ID)).toMatchObject(CONFLICT)
  world.store('second')
  world.losePower()
  expect(await world.valuesAfterStart()).toEqual(['first', 'second'])

  world.manager.delete('t', 0)
  expect(world.manager.create('T', 0, OTHER_ID).ok).toBe(true)
})

it('creates both logs if the file system distinguishes them', async () => {
  const world = await JournalWorld.open()
  expect(world.manager.create('T', 0, OTHER_ID).ok).toBe(true)
})

it("does not replay a deleted log's journal entries into the other", async () => {
  const world = await JournalWorld.open()
  ignoreCase(world.disk)
  world.store('old')
  expect(world.journaledPaths).toHaveLength(1)
  // The journal cannot record that the entries are obsolete.
  world.disk.fault = (operation, path) => (operation === 'write' && path === JOURNAL ? 'ENOSPC' : null)
  world.manager.delete('t', 0)
  world.manager.create('T', 0, OTHER_ID)
  world.log = () => world.manager.log('T', 0)
  world.store('fresh')
  world.losePower()

  expect(await world.valuesAfterStart()).toEqual(['fresh'])
  expect(world.errors).toEqual([])
})

it('moves no log into a directory that has the other', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  ignoreCase(world.disk)
  const { directoryPath } = world.create()
  const target = world.manager.directories.find(({ path }) => path !== directoryPath)
  expect(world.manager.createFuture('t', 0, target.path).ok).toBe(true)
  expect(world.manager.create('T', 0, OTHER_ID, target.properties.directoryId).ok).toBe(true)

  expect(promoteFuture(world)).toBeNull()
  world.manager.abandonFuture('t', 0)
  expect(world.manager.createFuture('t', 0, target.path)).toMatchObject(CONFLICT)
  expect(target.isOffline).toBe(false)
})

it('restores a stray log only after the other is deleted', async () => {
  const world = await JournalWorld.open()
  ignoreCase(world.disk)
  const { topicId } = world.log()
  world.manager.remove(world.log(), 'stray')
  world.manager.create('T', 0, OTHER_ID)
  await world.stop()
  await world.start()

  world.manager.restoreStray('t', 0, topicId)
  expect([world.manager.log('t', 0), world.manager.directories[0].isOffline]).toEqual([null, false])
  world.manager.delete('T', 0)
  world.manager.restoreStray('t', 0, topicId)
  expect(world.log().logEndOffset).toBe(1)
})
