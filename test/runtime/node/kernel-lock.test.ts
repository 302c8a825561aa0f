import { readdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { silentLog } from '../../../src/runtime/log.ts'
import { lockDirectory } from '../../../src/runtime/node/files/directory-lock.ts'
import {
  lockByKernel,
  lockDatabase,
  lockFile,
  releaseKernelLock,
} from '../../../src/runtime/node/files/kernel-lock.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'

const addon: { tryLock(): boolean } = createRequire(import.meta.url)('fs-native-extensions')
const methods = { 'add-on': lockFile, SQLite: lockDatabase }

let folder: ReturnType<typeof temporaryDirectory>
beforeEach(() => {
  folder = temporaryDirectory('sluice-lock-')
})
afterEach(() => {
  vi.restoreAllMocks()
  folder.remove()
})

it.each([
  ['add-on', 'add-on'],
  ['add-on', 'SQLite'],
  ['SQLite', 'add-on'],
  ['SQLite', 'SQLite'],
] as const)('a lock by %s excludes a lock by %s until it is released', (first, second) => {
  const held = lockByKernel(folder.path, [methods[first]])
  expect(lockByKernel(folder.path, [methods[second]]).status).toBe('busy')
  releaseKernelLock(held)
  const next = lockByKernel(folder.path, [methods[second]])
  expect(next.status).toBe('locked')
  releaseKernelLock(next)
})

it('falls back to SQLite when the add-on fails', () => {
  vi.spyOn(addon, 'tryLock').mockImplementation(() => {
    throw new Error('unsupported')
  })
  const lock = lockByKernel(folder.path)
  expect([lock.status, lockByKernel(folder.path).status]).toEqual(['locked', 'busy'])
  releaseKernelLock(lock)
})

it('warns and uses the pid file alone on a file system that reports every file as busy', () => {
  vi.spyOn(addon, 'tryLock').mockReturnValue(false)
  vi.spyOn(DatabaseSync.prototype, 'exec').mockImplementation(() => {
    throw Object.assign(new Error('database is locked'), { errcode: 5 })
  })
  const warn = vi.fn()
  const lock = lockDirectory(folder.path, { ...silentLog, warn })
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(`No file lock on ${folder.path}`), {
    reason: 'the file system does not support locks',
  })
  expect(readdirSync(folder.path).sort()).toEqual(['.lock', '.lock.db'])
  lock?.release()
})

it('blocks the fcntl lock that Kafka takes on .lock', () => {
  const lock = lockDirectory(folder.path, silentLog)
  using database = new DatabaseSync(`${folder.path}/.lock`)
  expect(() => database.exec('BEGIN EXCLUSIVE')).toThrow('database is locked')
  lock?.release()
})

it.each(['', '99999999 - dead-broker\n'])(
  'respects a foreign lock on a .lock that contains %j',
  (content) => {
    writeFileSync(`${folder.path}/.lock`, content)
    const foreign = lockFile(`${folder.path}/.lock`)
    expect(lockDirectory(folder.path, silentLog)).toBeNull()
    releaseKernelLock(foreign)
    const lock = lockDirectory(folder.path, silentLog)
    expect(lock).not.toBeNull()
    lock?.release()
  },
)
