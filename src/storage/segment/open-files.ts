/**
 * Limits the number of open segment files, so that ten thousand partitions do not need thirty thousand
 * descriptors.
 *
 * Files are opened on first use and evicted by the second-chance algorithm. A file with asynchronous I/O in
 * flight is never closed, and one that is kept open is never evicted.
 */
import { assert } from '../../common/assert.ts'
import { type Disk, DiskError, type DiskFile, type OpenMode } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { asSyncFailure, catchDiskError, toDiskError } from '../disk-errors.ts'

type SyncDone = (error: DiskError | null) => void

export class OpenFiles {
  readonly disk: Disk
  readonly #filesMax: number
  readonly #open = new Set<PooledFile>()
  readonly #keptOpen = new Set<PooledFile>()

  constructor(disk: Disk, filesMax: number) {
    this.disk = disk
    this.#filesMax = filesMax
  }

  get openCount(): number {
    return this.#open.size
  }

  /**
   * Evicts a file if the limit is reached. If the process is out of descriptors, closes half of the files and
   * retries once.
   */
  open(file: PooledFile, mode: OpenMode): DiskFile {
    if (this.#open.size >= this.#filesMax) this.#closeIdle(this.#open.size - this.#filesMax + 1)
    let handle: DiskFile
    try {
      handle = this.disk.open(file.path, mode)
    } catch (error) {
      if (!(error instanceof DiskError) || (error.code !== 'EMFILE' && error.code !== 'ENFILE')) throw error
      this.#closeIdle(Math.ceil(this.#open.size / 2))
      handle = this.disk.open(file.path, mode)
    }
    this.#open.add(file)
    return handle
  }

  /**
   * Exempts a file with unsynced writes from eviction: Linux can forget a failed write once no descriptor holds the inode.
   * Returns false if too many files are exempt already.
   */
  tryKeepOpen(file: PooledFile): boolean {
    if (this.#keptOpen.size < this.#filesMax * limits.keptOpenFilesShareMax) this.#keptOpen.add(file)
    return this.#keptOpen.has(file)
  }

  allowEviction(file: PooledFile): void {
    this.#keptOpen.delete(file)
  }

  forget(file: PooledFile): void {
    this.#open.delete(file)
  }

  #closeIdle(count: number): void {
    let left = count
    let stepsLeft = this.#open.size * 2
    // The loop also visits the files that it moves to the end.
    for (const file of this.#open) {
      if (left === 0 || stepsLeft-- === 0) return
      if (file.hasSecondChance() || this.#keptOpen.has(file)) {
        this.#open.delete(file)
        this.#open.add(file)
      } else {
        file.close()
        left--
      }
    }
  }
}

/** A file that is opened on demand. */
export class PooledFile {
  #path: string
  readonly #files: OpenFiles
  #handle: DiskFile | null = null
  #pins = 0
  /** The syncs that wait for the one in flight. Null if none is in flight. */
  #waitingSyncs: SyncDone[] | null = null
  #isRecentlyUsed = false
  #closesWhenUnpinned = false

  constructor(files: OpenFiles, path: string) {
    this.#files = files
    this.#path = path
  }

  get path(): string {
    return this.#path
  }

  /** Opens the existing file. The handle is valid only for synchronous calls in this turn. */
  use(): DiskFile {
    this.#isRecentlyUsed = true
    return (this.#handle ??= this.#files.open(this, 'read-write'))
  }

  /** Like `use`, but creates a missing file. */
  useOrCreate(): DiskFile {
    this.#isRecentlyUsed = true
    return (this.#handle ??= this.#files.open(this, 'create'))
  }

  /** Like `use`, for asynchronous calls. The file stays open until `unpin`. */
  pin(): DiskFile {
    const handle = this.use()
    this.#pins++
    return handle
  }

  unpin(): void {
    assert(this.#pins > 0, 'only a pinned file is unpinned')
    this.#pins--
    if (this.#pins === 0 && this.#closesWhenUnpinned) this.close()
  }

  /**
   * A failed sync is reported as fatal. A failure to open the file keeps its own error code.
   *
   * Syncs run one at a time, because the kernel reports a failed write to only one of them.
   */
  sync(done: SyncDone): void {
    if (this.#waitingSyncs !== null) {
      this.#waitingSyncs.push(done)
      return
    }

    let handle: DiskFile
    try {
      handle = this.pin()
    } catch (error) {
      done(toDiskError(error))
      return
    }

    const waiting: SyncDone[] = []
    this.#waitingSyncs = waiting
    handle.sync((error) => {
      this.#waitingSyncs = null
      if (error === null) for (const next of waiting.splice(0)) this.sync(next)
      this.unpin()
      for (const report of [done, ...waiting]) report(asSyncFailure(error))
    })
  }

  /** Like `sync`, but blocks. Throws `DiskError`. */
  syncSync(): void {
    const handle = this.use()
    const failure = asSyncFailure(catchDiskError(() => handle.syncSync()))
    if (failure !== null) throw failure
  }

  hasSecondChance(): boolean {
    const used = this.#isRecentlyUsed || this.#pins > 0
    this.#isRecentlyUsed = false
    return used
  }

  /** Follows a rename on disk. An open handle stays valid. */
  onRenamed(path: string): void {
    this.#path = path
  }

  /** Closes the file once it is unpinned. The next use reopens it. */
  close(): void {
    this.#closesWhenUnpinned = this.#pins > 0
    if (this.#closesWhenUnpinned || this.#handle === null) return
    const handle = this.#handle
    this.#handle = null
    this.#files.forget(this)
    handle.close()
  }
}
