/**
 * `Disk` on `node:fs` with plain file descriptors.
 *
 * It never reports a short write as success and never retries a failed sync. It avoids whole-file helpers,
 * streams and promises, which hide short writes or allocate per call.
 */

import fs from 'node:fs'
import { dirname } from 'node:path'
import { totalBytes } from '../../../common/collections/total-bytes.ts'
import { messageOf } from '../../../common/errors.ts'
import {
  type DirectoryEntry,
  type Disk,
  DiskError,
  type DiskErrorCode,
  type DiskFile,
  type FileStatus,
  type OpenMode,
  type PageCache,
} from '../../disk.ts'
import { type Log, silentLog } from '../../log.ts'
import { systemErrorCode } from '../../system-error.ts'
import { systemCalls } from '../sendfile/system-calls.ts'
import { readDirect } from './direct-read.ts'
import { lockDirectory } from './directory-lock.ts'
import { FileRemoval } from './file-removal.ts'
import { restrictAccess } from './restrict-access.ts'

/** IOV_MAX on Linux. */
const BUFFERS_PER_CALL_MAX = 1024

/** A file system with fewer counts as full. The rest are for the temporary files of checkpoints and votes. */
const FREE_INODES_MIN = 64

const KNOWN_CODES: ReadonlySet<string> = new Set<DiskErrorCode>([
  'ENOENT',
  'EEXIST',
  'ENOTEMPTY',
  'ENOTDIR',
  'EISDIR',
  'ENOSPC',
  'EDQUOT',
  'EFBIG',
  'EIO',
  'EROFS',
  'EACCES',
  'EPERM',
  'EMFILE',
  'ENFILE',
  'EBADF',
])

function isKnownCode(code: string): code is DiskErrorCode {
  return KNOWN_CODES.has(code)
}

function diskError(error: unknown, path: string): DiskError {
  if (error instanceof DiskError) return error
  const message = messageOf(error)
  const code = systemErrorCode(error)
  return new DiskError(isKnownCode(code) ? code : 'EOTHER', path, message)
}

function attempt<T>(path: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw diskError(error, path)
  }
}

function shortWrite(path: string): DiskError {
  return new DiskError('ENOSPC', path, `short write to ${path}`)
}

/** The part of `buffers` after the first `writtenBytes`. */
function remaining(buffers: readonly Buffer[], writtenBytes: number): Buffer[] {
  const rest: Buffer[] = []
  let skip = writtenBytes
  for (const buffer of buffers) {
    if (skip >= buffer.length) skip -= buffer.length
    else {
      rest.push(skip === 0 ? buffer : buffer.subarray(skip))
      skip = 0
    }
  }
  return rest
}

const OPEN_FLAGS: Record<OpenMode, number> = {
  read: fs.constants.O_RDONLY,
  'read-direct': fs.constants.O_RDONLY,
  'read-write': fs.constants.O_RDWR,
  create: fs.constants.O_RDWR | fs.constants.O_CREAT,
  'create-exclusive': fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_EXCL,
}

class NodeDiskFile implements DiskFile {
  readonly path: string
  #descriptor: number

  constructor(path: string, descriptor: number) {
    this.path = path
    this.#descriptor = descriptor
  }

  get pageCache(): PageCache | undefined {
    const calls = systemCalls()
    if (calls === null) return undefined
    return {
      holds: (position, length) => calls.isCached(this.#descriptor, position, length),
      send: (socket, position, length) => calls.sendfile(socket, this.#descriptor, position, length),
    }
  }

  sizeBytes(): number {
    return attempt(this.path, () => fs.fstatSync(this.#descriptor).size)
  }

  readSync(target: Buffer, targetStart: number, length: number, position: number): number {
    try {
      let total = 0
      while (total < length) {
        const got = fs.readSync(
          this.#descriptor,
          target,
          targetStart + total,
          length - total,
          position + total,
        )
        if (got === 0) break
        total += got
      }
      return total
    } catch (error) {
      throw diskError(error, this.path)
    }
  }

  read(
    target: Buffer,
    targetStart: number,
    length: number,
    position: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    const step = (total: number): void => {
      fs.read(
        this.#descriptor,
        target,
        targetStart + total,
        length - total,
        position + total,
        (error, got) => {
          if (error !== null) done(diskError(error, this.path), total)
          else if (got === 0 || total + got === length) done(null, total + got)
          else step(total + got)
        },
      )
    }
    if (length === 0) fs.fstat(this.#descriptor, () => done(null, 0))
    else step(0)
  }

  writeSync(buffers: readonly Buffer[], position: number): void {
    try {
      const only = buffers.length === 1 ? buffers[0] : undefined
      if (only !== undefined) {
        const written = fs.writeSync(this.#descriptor, only, 0, only.length, position)
        if (written < only.length) this.#writeRest([only], written, position)
        return
      }
      this.#writeRest(buffers, 0, position)
    } catch (error) {
      throw diskError(error, this.path)
    }
  }

  /** Continues after a short write. The next call either makes progress or reports the cause. */
  #writeRest(buffers: readonly Buffer[], alreadyBytes: number, position: number): void {
    let rest = remaining(buffers, alreadyBytes)
    let at = position + alreadyBytes
    while (rest.length > 0) {
      const written = fs.writevSync(this.#descriptor, rest.slice(0, BUFFERS_PER_CALL_MAX), at)
      if (written === 0 && totalBytes(rest) > 0) throw shortWrite(this.path)
      at += written
      rest = remaining(rest, written)
    }
  }

  write(buffers: readonly Buffer[], position: number, done: (error: DiskError | null) => void): void {
    const step = (rest: Buffer[], at: number): void => {
      fs.writev(this.#descriptor, rest.slice(0, BUFFERS_PER_CALL_MAX), at, (error, written) => {
        if (error !== null) return done(diskError(error, this.path))
        const left = remaining(rest, written)
        if (left.length === 0) return done(null)
        if (written === 0) return done(shortWrite(this.path))
        step(left, at + written)
      })
    }
    step(remaining(buffers, 0), position)
  }

  truncateSync(sizeBytes: number): void {
    attempt(this.path, () => fs.ftruncateSync(this.#descriptor, sizeBytes))
  }

  sync(done: (error: DiskError | null) => void): void {
    fs.fdatasync(this.#descriptor, (error) => done(error === null ? null : diskError(error, this.path)))
  }

  syncSync(): void {
    attempt(this.path, () => fs.fdatasyncSync(this.#descriptor))
  }

  close(): void {
    if (this.#descriptor < 0) return
    const descriptor = this.#descriptor
    this.#descriptor = -1
    attempt(this.path, () => fs.closeSync(descriptor))
  }
}

/** Reads through the page cache where the file system refuses `O_DIRECT`. */
class DirectDiskFile extends NodeDiskFile {
  #directDescriptor = -1

  override read(
    target: Buffer,
    targetStart: number,
    length: number,
    position: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    const readCached = (): void => super.read(target, targetStart, length, position, done)
    if (!this.#openDirect()) readCached()
    else
      readDirect(
        this.#directDescriptor,
        target.subarray(targetStart, targetStart + length),
        position,
        (error, bytesRead) => {
          if (systemErrorCode(error) === 'EINVAL') readCached()
          else done(error === null ? null : diskError(error, this.path), bytesRead)
        },
      )
  }

  #openDirect(): boolean {
    const { O_RDONLY, O_DIRECT } = fs.constants
    try {
      if (this.#directDescriptor < 0 && O_DIRECT !== undefined)
        this.#directDescriptor = fs.openSync(this.path, O_RDONLY | O_DIRECT)
    } catch {
      // The ordinary descriptor is open, so the file can be read anyway.
    }
    return this.#directDescriptor >= 0
  }

  override close(): void {
    const descriptor = this.#directDescriptor
    this.#directDescriptor = -1
    super.close()
    if (descriptor >= 0) attempt(this.path, () => fs.closeSync(descriptor))
  }
}

function openFile(path: string, mode: OpenMode): DiskFile {
  const descriptor = fs.openSync(path, OPEN_FLAGS[mode], 0o640)
  return mode === 'read-direct' ? new DirectDiskFile(path, descriptor) : new NodeDiskFile(path, descriptor)
}

function kindOf(entry: { isFile(): boolean; isDirectory(): boolean }): 'file' | 'directory' | 'other' {
  if (entry.isFile()) return 'file'
  return entry.isDirectory() ? 'directory' : 'other'
}

function statusOf(path: string): FileStatus | null {
  const status = fs.statSync(path, { throwIfNoEntry: false })
  if (status === undefined) return null
  return { kind: kindOf(status), sizeBytes: status.size, modifiedMs: status.mtimeMs }
}

function listDirectory(path: string): DirectoryEntry[] {
  return fs.readdirSync(path, { withFileTypes: true }).map((entry) => {
    if (!entry.isSymbolicLink()) return { name: entry.name, kind: kindOf(entry) }
    return { name: entry.name, kind: statusOf(`${path}/${entry.name}`)?.kind ?? 'other' }
  })
}

/** `fsync` can itself fail for lack of space. A caller would retry that, although the kernel may have dropped the changes. */
function directorySyncError(thrown: unknown, path: string): DiskError {
  const error = diskError(thrown, path)
  return error.code === 'ENOSPC' || error.code === 'EDQUOT'
    ? new DiskError('EIO', path, error.message)
    : error
}

function syncDirectory(path: string, done: (error: DiskError | null) => void): void {
  fs.open(path, 'r', (openError, descriptor) => {
    if (openError !== null) return done(diskError(openError, path))
    fs.fsync(descriptor, (syncError) => {
      fs.closeSync(descriptor)
      done(syncError === null ? null : directorySyncError(syncError, path))
    })
  })
}

function syncDirectorySync(path: string): void {
  const descriptor = fs.openSync(path, 'r')
  try {
    fs.fsyncSync(descriptor)
  } catch (error) {
    throw directorySyncError(error, path)
  } finally {
    fs.closeSync(descriptor)
  }
}

/**
 * Creates missing parents too. The recursive `mkdir` of Node.js loops forever if the file system returns
 * ENOENT for a new directory.
 */
function makeDirectory(path: string): void {
  const parent = dirname(path)
  if (parent !== path && !fs.existsSync(parent)) makeDirectory(parent)
  try {
    fs.mkdirSync(path, 0o770)
  } catch (error) {
    if (statusOf(path)?.kind !== 'directory') throw error
  }
}

export function createNodeDisk(log: Log = silentLog): Disk {
  // Crash safety depends on syncing directories and on renaming over open files.
  if (process.platform === 'win32')
    throw new Error('Storing data on Windows is not supported. Run the broker in WSL 2 or in Docker.')
  const removal = new FileRemoval()
  return {
    open: (path, mode) => attempt(path, () => openFile(path, mode)),
    list: (path) => attempt(path, () => listDirectory(path)),
    status: (path) => attempt(path, () => statusOf(path)),
    makeDirectory: (path) => attempt(path, () => makeDirectory(path)),
    restrictAccess(path) {
      try {
        restrictAccess(path)
      } catch (error) {
        // Some mounts have no modes, and the operator may protect them in another way.
        log.warn(
          `Cannot make ${path} private, so other users of this machine may read it: ${messageOf(error)}`,
        )
      }
    },
    rename: (from, to) => attempt(from, () => removal.rename(from, to)),
    remove: (path) => attempt(path, () => removal.remove(path, { recursive: false })),
    removeDirectory: (path) => attempt(path, () => removal.remove(path, { recursive: true })),
    syncDirectory,
    syncDirectorySync: (path) => attempt(path, () => syncDirectorySync(path)),
    lock: (path) => attempt(path, () => lockDirectory(path, log)),
    space(path) {
      return attempt(path, () => {
        const space = fs.statfsSync(path)
        // `bsize` is only the preferred transfer size, but older versions of Node.js report nothing else.
        const blockBytes = space.frsize || space.bsize
        const lacksInodes = space.files > 0 && space.ffree < FREE_INODES_MIN
        return {
          totalBytes: space.blocks * blockBytes,
          usableBytes: lacksInodes ? 0 : space.bavail * blockBytes,
          ...(space.files > 0 ? { lacksInodes } : {}),
        }
      })
    },
  }
}
