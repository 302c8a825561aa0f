/**
 * Gives one broker exclusive use of a log directory through its `.lock` file.
 *
 * The file names its holder by pid, start time and token, and a dead holder's claim is taken over. A pid
 * means nothing in another container, so a kernel lock is acquired first. Kafka locks `.lock` with fcntl and
 * so does Sluice, which keeps either from starting on the other's live directory. The lock of a live process
 * must never be broken.
 */
import childProcess from 'node:child_process'
import { randomUUID } from 'node:crypto'
import fs from 'node:fs'
import { dirname } from 'node:path'
import type { DirectoryLock } from '../../disk.ts'
import type { Log } from '../../log.ts'
import { systemErrorCode } from '../../system-error.ts'
import { type KernelLock, lockByKernel, lockFile, releaseKernelLock } from './kernel-lock.ts'

const LOCK_FILE = '.lock'
/** Other processes may race for the file. After this many attempts, the file itself is at fault. */
const CLAIMS_MAX = 100

/**
 * This process's locks by real path, because the pid cannot distinguish two brokers in one process. The map
 * also keeps the kernel locks from being garbage collected, which would release them.
 */
const heldByThisProcess = new Map<string, KernelLock>()

interface Holder {
  readonly pid: number
  /** The process start time, which detects a reused pid; '' if unknown. */
  readonly startTime: string
  readonly token: string
}

function textOf(path: string): string | null {
  try {
    return fs.readFileSync(path, 'utf8')
  } catch {
    return null
  }
}

/**
 * The boot id and field 22 of /proc/<pid>/stat, so that a claim does not outlive a reboot. Returns '' for a
 * zombie.
 */
function startTimeOf(pid: number): string {
  const status = textOf(`/proc/${pid}/stat`)
  if (status === null) return ''
  const afterName = status.slice(status.lastIndexOf(')') + 2).split(' ')
  if (afterName[0] === 'Z') return ''
  const boot = textOf('/proc/sys/kernel/random/boot_id')?.trim() ?? ''
  return `${boot}:${afterName[19] ?? ''}`
}

/** For systems without /proc, such as macOS. Returns '' if the time is unknown. */
function startTimeFromPs(pid: number): string {
  const { stdout } = childProcess.spawnSync('/bin/ps', ['-o', 'lstart=', '-p', String(pid)], {
    encoding: 'utf8',
    env: { LC_ALL: 'C', TZ: 'UTC' },
  })
  return (stdout ?? '').trim().replaceAll(/\s+/g, '_')
}

function hasProc(): boolean {
  return textOf('/proc/self/stat') !== null
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return systemErrorCode(error) === 'EPERM'
  }
}

function parseHolder(text: string): Holder | null {
  const [pid, startTime, token] = text.trim().split(' ')
  if (pid === undefined || !/^\d+$/.test(pid) || token === undefined) return null
  return { pid: Number(pid), startTime: startTime === '-' ? '' : (startTime ?? ''), token }
}

/** Whether some process holds an fcntl or flock lock on the file (a running Kafka does). */
function isInProcLocks(lockPath: string): boolean {
  const locks = textOf('/proc/locks')
  const inode = fs.statSync(lockPath, { throwIfNoEntry: false })?.ino
  if (locks === null || inode === undefined) return false
  return locks.split('\n').some((line) => line.includes(`:${inode} `))
}

function probeLock(lockPath: string): KernelLock['status'] {
  const lock = lockFile(lockPath, 'r+')
  releaseKernelLock(lock)
  return lock.status
}

function isHeld(lockPath: string, text: string, hasLocks: boolean): boolean {
  // Kafka keeps the file's content, so it can hold a file that still names a dead Sluice process.
  const status = hasLocks ? probeLock(lockPath) : 'unavailable'
  if (status === 'busy') return true
  const holder = parseHolder(text)
  if (holder === null) return status === 'unavailable' && isInProcLocks(lockPath)
  if (holder.pid === process.pid) return heldByThisProcess.has(fs.realpathSync(dirname(lockPath)))
  if (!isAlive(holder.pid)) return false
  if (holder.startTime === '') return true
  if (hasProc()) return holder.startTime === startTimeOf(holder.pid)
  // A failure of `ps` must not break a live claim.
  return ['', holder.startTime].includes(startTimeFromPs(holder.pid))
}

/** Atomically creates the lock file with its content. Returns false if it exists. */
function claim(lockPath: string, content: string, token: string): boolean {
  const temporaryPath = `${lockPath}.${token}`
  fs.writeFileSync(temporaryPath, content, { flag: 'wx', mode: 0o640 })
  try {
    fs.linkSync(temporaryPath, lockPath)
    return true
  } catch (error) {
    if (systemErrorCode(error) === 'EEXIST') return false
    throw error
  } finally {
    fs.rmSync(temporaryPath, { force: true })
  }
}

/** Returns null if a live process holds the directory. */
export function lockDirectory(directory: string, log: Log): DirectoryLock | null {
  const realPath = fs.realpathSync(directory)
  if (heldByThisProcess.has(realPath)) return null
  const kernelLock = lockByKernel(realPath)
  if (kernelLock.status === 'busy') return null
  const lockPath = `${directory}/${LOCK_FILE}`
  let content: string | null = null
  try {
    content = claimFile(lockPath, kernelLock.status === 'locked')
  } finally {
    if (content === null) releaseKernelLock(kernelLock)
  }
  if (content === null) return null
  if (kernelLock.status === 'unavailable')
    log.warn(`No file lock on ${directory}: make sure that no broker in another container or host uses it`, {
      reason: kernelLock.reason,
    })
  const kafkaLock = lockFile(lockPath, 'r+')
  heldByThisProcess.set(realPath, kernelLock)
  return {
    release() {
      if (heldByThisProcess.get(realPath) !== kernelLock) return
      heldByThisProcess.delete(realPath)
      if (textOf(lockPath) === content) fs.rmSync(lockPath, { force: true })
      releaseKernelLock(kafkaLock)
      releaseKernelLock(kernelLock)
    },
  }
}

/** Returns the content written to the lock file, or null if it names a live process. */
function claimFile(lockPath: string, hasLocks: boolean): string | null {
  const token = randomUUID()
  const startTime = hasProc() ? startTimeOf(process.pid) : startTimeFromPs(process.pid)
  const content = `${process.pid} ${startTime || '-'} ${token}\n`
  for (let claims = 1; !claim(lockPath, content, token); claims++) {
    if (claims === CLAIMS_MAX) throw new Error(`cannot read or replace ${lockPath}`)
    const text = textOf(lockPath)
    if (text === null) continue
    if (isHeld(lockPath, text, hasLocks)) return null
    // Two processes may both find a dead claim and rename it. If the second renamed a live claim instead, it
    // restores it.
    const stalePath = `${lockPath}.dead.${token}`
    try {
      fs.renameSync(lockPath, stalePath)
    } catch {
      continue
    }
    if (textOf(stalePath) !== text) {
      fs.renameSync(stalePath, lockPath)
      return null
    }
    fs.rmSync(stalePath, { force: true })
  }
  return content
}
