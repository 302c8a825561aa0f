/**
 * Exclusive file locks that the kernel releases when the process dies. Unlike a pid file, they work across containers.
 *
 * Node.js has no file locking, so this uses a native add-on. Where the add-on has no build (musl), the directory lock
 * falls back to the fcntl lock of an empty SQLite database. The two kinds of lock exclude each other.
 */
import { randomUUID } from 'node:crypto'
import fs from 'node:fs'
import { createRequire } from 'node:module'
import type { DatabaseSync } from 'node:sqlite'
import { describeLoadFailure } from '../../../common/packages.ts'

const LOCK_DATABASE = '.lock.db'
/** SQLite locks in steps, so two processes that start together can briefly block each other. */
const BUSY_MS = 100
const SQLITE_BUSY = 5

export type KernelLock =
  | { readonly status: 'locked'; release(): void }
  | { readonly status: 'busy' }
  | { readonly status: 'unavailable'; readonly reason: string }

type LockMethod = (path: string) => KernelLock

/** Locks `directory` against other Sluice processes, with the first method that works there. */
export function lockByKernel(
  directory: string,
  methods: readonly LockMethod[] = [lockFile, lockDatabase],
): KernelLock {
  const path = `${directory}/${LOCK_DATABASE}`
  const reasons: string[] = []
  for (const method of methods) {
    const lock = method(path)
    if (lock.status === 'locked' || (lock.status === 'busy' && supportsLocks(method, path))) return lock
    reasons.push(lock.status === 'busy' ? 'the file system does not support locks' : lock.reason)
  }
  return { status: 'unavailable', reason: [...new Set(reasons)].join('; ') }
}

/** SMB, and NFS without its lock daemon, report every file as busy, even a new one. */
function supportsLocks(method: LockMethod, path: string): boolean {
  const probePath = `${path}.${randomUUID()}`
  const lock = method(probePath)
  releaseKernelLock(lock)
  fs.rmSync(probePath, { force: true })
  return lock.status !== 'busy'
}

export function releaseKernelLock(lock: KernelLock): void {
  if (lock.status === 'locked') lock.release()
}

/** The lock belongs to its descriptor, so it survives when the process opens and closes the file elsewhere. */
export function lockFile(path: string, flags: 'a' | 'r+' = 'a'): KernelLock {
  try {
    const addon: { tryLock(descriptor: number): boolean } = createRequire(import.meta.url)(
      'fs-native-extensions',
    )
    const descriptor = fs.openSync(path, flags, 0o640)
    let isLocked = false
    try {
      isLocked = addon.tryLock(descriptor)
    } finally {
      if (!isLocked) fs.closeSync(descriptor)
    }
    return isLocked ? { status: 'locked', release: () => fs.closeSync(descriptor) } : { status: 'busy' }
  } catch (error) {
    return unavailable(error)
  }
}

export function lockDatabase(path: string): KernelLock {
  // Loaded on demand, because most nodes never need it.
  const sqlite = process.getBuiltinModule('node:sqlite')
  let database: DatabaseSync | undefined
  try {
    database = new sqlite.DatabaseSync(path)
    database.exec(`PRAGMA busy_timeout=${BUSY_MS}; PRAGMA journal_mode=MEMORY; BEGIN EXCLUSIVE`)
    return { status: 'locked', release: () => database?.close() }
  } catch (error) {
    database?.close()
    const { errcode = 0 } = error as { errcode?: number }
    return (errcode & 0xff) === SQLITE_BUSY ? { status: 'busy' } : unavailable(error)
  }
}

function unavailable(cause: unknown): KernelLock {
  return { status: 'unavailable', reason: describeLoadFailure(cause) }
}
