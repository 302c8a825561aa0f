/**
 * The interface to files and directories.
 *
 * Positions are explicit, so no call depends on an earlier one. Synchronous calls are for small operations on
 * cached data, and callbacks for anything that may block. Every failure is a `DiskError`, thrown or passed to
 * the callback.
 *
 * A short write is always an error (`ENOSPC` if the system gives no cause), because the caller would
 * otherwise acknowledge missing data.
 */

export type DiskErrorCode =
  | 'ENOENT'
  | 'EEXIST'
  | 'ENOTEMPTY'
  | 'ENOTDIR'
  | 'EISDIR'
  | 'ENOSPC'
  | 'EDQUOT'
  | 'EFBIG'
  | 'EIO'
  | 'EROFS'
  | 'EACCES'
  | 'EPERM'
  | 'EMFILE'
  | 'ENFILE'
  | 'EBADF'
  /** Storage raises this for a file that waits to be rebuilt. */
  | 'EAGAIN'
  | 'EOTHER'

export class DiskError extends Error {
  readonly code: DiskErrorCode
  readonly path: string
  constructor(code: DiskErrorCode, path: string, message: string) {
    super(message)
    this.name = 'DiskError'
    this.code = code
    this.path = path
  }
}

/** With `read-direct`, asynchronous reads bypass the page cache if the file system allows that. */
export type OpenMode = 'read' | 'read-direct' | 'read-write' | 'create' | 'create-exclusive'

/** The cached pages of an open file. */
export interface PageCache {
  /** Whether the range can be read without waiting for the disk. False if that is unknown. */
  holds(position: number, length: number): boolean
  /** `sendfile`. Returns the number of bytes that the socket took, which is 0 if it is full or the call failed. */
  send(socketDescriptor: number, position: number, length: number): number
}

export interface RegionLimits {
  readonly regionBytesMin: number
  readonly regionBatchBytesMin: number
}

/** Bytes that a connection sends from a file, which must stay open until they are sent. */
export interface FileRegion {
  readonly file: DiskFile
  readonly position: number
  readonly length: number
  /** False once the bytes may have changed. The connection then closes instead of sending them. */
  isIntact(): boolean
}

/** An open file. A read past the end is short, and a write past the end extends the file. */
export interface DiskFile {
  readonly path: string
  /** Absent where the system calls are. */
  readonly pageCache?: PageCache | undefined
  sizeBytes(): number
  /** Returns the number of bytes read, which is 0 at the end of the file. */
  readSync(target: Buffer, targetStart: number, length: number, position: number): number
  read(
    target: Buffer,
    targetStart: number,
    length: number,
    position: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void
  /** Writes all buffers consecutively at `position`, or throws. */
  writeSync(buffers: readonly Buffer[], position: number): void
  write(buffers: readonly Buffer[], position: number, done: (error: DiskError | null) => void): void
  truncateSync(sizeBytes: number): void
  /**
   * fdatasync. On success, everything written before the call is durable. After an error a retry proves
   * nothing, because the kernel may have marked the unwritten pages clean.
   */
  sync(done: (error: DiskError | null) => void): void
  syncSync(): void
  /** Idempotent. Must not be called while an asynchronous operation on this file is in flight. */
  close(): void
}

export interface DirectoryEntry {
  readonly name: string
  readonly kind: 'file' | 'directory' | 'other'
}

export interface FileStatus {
  readonly kind: 'file' | 'directory' | 'other'
  readonly sizeBytes: number
  readonly modifiedMs: number
}

/** An exclusive lock on a directory, held until `release` or process exit. */
export interface DirectoryLock {
  release(): void
}

export interface Disk {
  /** Replaces these two `limits`. The simulator's logs are far too small for them. */
  readonly regionLimits?: RegionLimits | undefined
  open(path: string, mode: OpenMode): DiskFile
  /** Entries in no particular order. */
  list(path: string): DirectoryEntry[]
  /** Returns null if the path does not exist. */
  status(path: string): FileStatus | null
  /** Creates the directory and its missing parents. */
  makeDirectory(path: string): void
  /** Closes the directory to other users. It never throws, and is absent where there are no users. */
  restrictAccess?(path: string): void
  rename(from: string, to: string): void
  /** A missing file is not an error. */
  remove(path: string): void
  /** Recursive. A missing directory is not an error. */
  removeDirectory(path: string): void
  /**
   * Makes creations, renames and removals in the directory durable. Syncing a file does not cover its name.
   * Only a failure to open the directory has a transient code, because a failed sync must not be retried.
   */
  syncDirectory(path: string, done: (error: DiskError | null) => void): void
  syncDirectorySync(path: string): void
  /** Returns null if another live process holds the lock. */
  lock(path: string): DirectoryLock | null
  /** The size and usable space of the file system at `path`; null if unknown. */
  space(path: string): DiskSpace | null
}

interface DiskSpace {
  readonly totalBytes: number
  readonly usableBytes: number
  /** Whether few inodes or none are free. Absent if the file system does not count them. */
  readonly lacksInodes?: boolean
}

export function joinPath(...parts: string[]): string {
  return parts.join('/')
}
