/**
 * One broker per directory: an exclusive claim in the file `.lock`, kept until release or death.
 *
 * The file names its holder (pid, start time, token) and a dead holder's claim is taken over. Since a pid means nothing
 * in another container, the kernel's lock comes first. Kafka locks `.lock` itself with fcntl, so Sluice does too, and
 * neither starts on the other's live directory. The lock of a live process must never be broken.
 */
import { randomUUID } from 'node:crypto'
import fs from 'node:fs'
import { dirname } from 'node:path'
import type { DirectoryLock } from '../disk.ts'
import type { Log } from '../log.ts'
import { systemErrorCode } from '../system-error.ts'
import { type KernelLock, lockByKernel, lockFile, releaseKernelLock } from './kernel-lock.ts'

const LOCK_FILE = '.lock'
/** Others may come and go while we look; a file that is still in the way after so many looks is not theirs. */
const CLAIMS_MAX = 100

/**
 * Claims of this process by real path: a pid alone cannot tell two brokers of one process apart. The kernel's locks are
 * kept here, since one that nobody refers to ends when garbage is collected.
 */
const heldHere = new Map<string, KernelLock>()

interface Holder {
  readonly pid: number
  /** Ticks since boot when the process started; tells a reused pid from the old one. '' where unknown. */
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

/** Field 22 of /proc/<pid>/stat, with the boot id, so that a claim does not outlive a reboot; '' for a dead one that nobody has waited for. */
function startTimeOf(pid: number): string {
  const status = textOf(`/proc/${pid}/stat`)
  if (status === null) return ''
  const afterName = status.slice(status.lastIndexOf(')') + 2).split(' ')
  if (afterName[0] === 'Z') return ''
  const boot = textOf('/proc/sys/kernel/random/boot_id')?.trim() ?? ''
  return `${boot}:${afterName[19] ?? ''}`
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
  if (holder.pid === process.pid) return heldHere.has(fs.realpathSync(dirname(lockPath)))
  if (!isAlive(holder.pid)) return false
  return holder.startTime === '' || holder.startTime === startTimeOf(holder.pid)
}

/** Puts our claim in place if no file stands there; creation and content become visible at once. */
function claim(lockPath: string, mine: string, token: string): boolean {
  const draft = `${lockPath}.${token}`
  fs.writeFileSync(draft, mine, { flag: 'wx' })
  try {
    fs.linkSync(draft, lockPath)
    return true
  } catch (error) {
    if (systemErrorCode(error) === 'EEXIST') return false
    throw error
  } finally {
    fs.rmSync(draft, { force: true })
  }
}

/** Claims `directory`; null when a live process holds it. */
export function lockDirectory(directory: string, log: Log): DirectoryLock | null {
  const realPath = fs.realpathSync(directory)
  if (heldHere.has(realPath)) return null
  const kernelLock = lockByKernel(realPath)
  if (kernelLock.status === 'busy') return null
  const lockPath = `${directory}/${LOCK_FILE}`
  let mine: string | null = null
  try {
    mine = claimFile(lockPath, kernelLock.status === 'locked')
  } finally {
    if (mine === null) releaseKernelLock(kernelLock)
  }
  if (mine === null) return null
  if (kernelLock.status === 'unavailable')
    log.warn(`No file lock on ${directory}: make sure that no broker in another container or host uses it`, {
      reason: kernelLock.reason,
    })
  const kafkaLock = lockFile(lockPath, 'r+')
  heldHere.set(realPath, kernelLock)
  return {
    release() {
      if (heldHere.get(realPath) !== kernelLock) return
      heldHere.delete(realPath)
      if (textOf(lockPath) === mine) fs.rmSync(lockPath, { force: true })
      releaseKernelLock(kafkaLock)
      releaseKernelLock(kernelLock)
    },
  }
}

/** Puts our name into the file; the answer is what it says now, null when a live process is named there. */
function claimFile(lockPath: string, hasLocks: boolean): string | null {
  const token = randomUUID()
  const mine = `${process.pid} ${startTimeOf(process.pid) || '-'} ${token}\n`
  for (let claims = 1; !claim(lockPath, mine, token); claims++) {
    if (claims === CLAIMS_MAX) throw new Error(`${lockPath} can be neither read nor replaced`)
    const text = textOf(lockPath)
    if (text === null) continue
    if (isHeld(lockPath, text, hasLocks)) return null
    // Two that find a dead claim both move it aside; whoever moved a live one by mistake puts it back.
    const aside = `${lockPath}.dead.${token}`
    try {
      fs.renameSync(lockPath, aside)
    } catch {
      continue
    }
    if (textOf(aside) !== text) {
      fs.renameSync(aside, lockPath)
      return null
    }
    fs.rmSync(aside, { force: true })
  }
  return mine
}
