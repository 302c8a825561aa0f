/**
 * Limits the number of open segment files, so that ten thousand partitions do not need thirty thousand
 * descriptors.
 *
 * Files are opened on first use and evicted by the second-chance algorithm. A file with asynchronous I/O in
 * flight is never closed.
 */
import { type Disk, DiskError, type DiskFile, type OpenMode } from '../runtime/disk.ts'
import { failedSync, toDiskError } from './disk-failures.ts'

export class OpenFiles {
  readonly disk: Disk
  readonly #filesMax: number
  readonly #open = new Set<PooledFile>()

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

  forget(file: PooledFile): void {
    this.#open.delete(file)
  }

  #closeIdle(count: number): void {
    let left = count
    for (let looked = this.#open.size * 2; looked > 0 && left > 0; looked--) {
      const [file] = this.#open
      if (file === undefined) return
      if (file.hasSecondChance()) {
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
  #holds = 0
  #usedSinceLook = false
  #closesWhenFree = false

  constructor(files: OpenFiles, path: string) {
    this.#files = files
    this.#path = path
  }

  get path(): string {
    return this.#path
  }

  /** Opens the existing file. The handle is valid only for synchronous calls in this turn. */
  use(): DiskFile {
    this.#usedSinceLook = true
    return (this.#handle ??= this.#files.open(this, 'read-write'))
  }

  /** Like `use`, but creates a missing file. */
  useOrCreate(): DiskFile {
    this.#usedSinceLook = true
    return (this.#handle ??= this.#files.open(this, 'create'))
  }

  /** Like `use`, for asynchronous calls. The file stays open until `unpin`. */
  hold(): DiskFile {
    const handle = this.use()
    this.#holds++
    return handle
  }

  free(): void {
    this.#holds--
    if (this.#holds === 0 && this.#closesWhenFree) this.close()
  }

  /** A failed sync is reported as fatal. A failure to open the file keeps its own error code. */
  sync(done: (error: DiskError | null) => void): void {
    let handle: DiskFile
    try {
      handle = this.hold()
    } catch (error) {
      done(toDiskError(error))
      return
    }
    handle.sync((error) => {
      this.free()
      done(failedSync(error))
    })
  }

  hasSecondChance(): boolean {
    const used = this.#usedSinceLook || this.#holds > 0
    this.#usedSinceLook = false
    return used
  }

  /** Follows a rename on disk. An open handle stays valid. */
  renamed(path: string): void {
    this.#path = path
  }

  /** Closes the file once it is unpinned. The next use reopens it. */
  close(): void {
    this.#closesWhenFree = this.#holds > 0
    if (this.#closesWhenFree || this.#handle === null) return
    const handle = this.#handle
    this.#handle = null
    this.#files.forget(this)
    handle.close()
  }
}
