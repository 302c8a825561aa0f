/**
 * Replaces a small file atomically: write a temporary file, sync it, rename it, sync the directory.
 *
 * A crash never leaves a partial file under the final name. Writes are serialized, and only the newest of the
 * waiting contents is written.
 */
import { type Disk, DiskError, type DiskFile } from '../runtime/disk.ts'
import { asSyncFailure, type Done } from './disk-errors.ts'

/** Runs a write, with whatever must come before or after it. */
export type AroundWrite = (write: (done: Done) => void, done: Done) => void

const READ_CHUNK_BYTES = 64 * 1024

/** Returns null if the file does not exist. Throws `DiskError`. */
export function readSmallFile(disk: Disk, path: string): Buffer | null {
  let file: DiskFile
  try {
    file = disk.open(path, 'read')
  } catch (error) {
    if (error instanceof DiskError && error.code === 'ENOENT') return null
    throw error
  }
  try {
    const sizeBytes = file.sizeBytes()
    const content = Buffer.allocUnsafe(sizeBytes)
    let bytesRead = 0
    while (bytesRead < sizeBytes) {
      const step = file.readSync(
        content,
        bytesRead,
        Math.min(READ_CHUNK_BYTES, sizeBytes - bytesRead),
        bytesRead,
      )
      if (step === 0) break
      bytesRead += step
    }
    return content.subarray(0, bytesRead)
  } finally {
    file.close()
  }
}

/** Creates the file, or empties an existing one. Throws `DiskError`. */
export function openEmpty(disk: Disk, path: string): DiskFile {
  const file = disk.open(path, 'create')
  try {
    file.truncateSync(0)
  } catch (error) {
    file.close()
    throw error
  }
  return file
}

/** The parent directory. The parent of the root is the root, and that of a bare name is `.`. */
export function parentOf(path: string): string {
  const end = path.lastIndexOf('/')
  return end < 0 ? '.' : path.slice(0, Math.max(1, end))
}

function asDiskError(error: unknown, path: string): DiskError {
  if (error instanceof DiskError) return error
  throw error instanceof Error ? error : new Error(`${path}: ${String(error)}`)
}

/** Blocks the event loop, so it is only for startup and shutdown. Throws `DiskError`. */
export function replaceFileSync(disk: Disk, path: string, content: Buffer): void {
  const tempPath = `${path}.tmp`
  const file = openEmpty(disk, tempPath)
  try {
    file.writeSync([content], 0)
    file.syncSync()
  } finally {
    file.close()
  }
  disk.rename(tempPath, path)
  disk.syncDirectorySync(parentOf(path))
}

/** Even ENOSPC is fatal here: the next sync would skip the pages that this one dropped. Throws `DiskError` if it cannot open the file. */
export function syncFile(disk: Disk, path: string, done: Done): void {
  const file = disk.open(path, 'read-write')
  file.sync((error) => {
    file.close()
    done(asSyncFailure(error))
  })
}

export class AtomicFile {
  readonly #disk: Disk
  #path: string
  #isWriting = false
  #isAbandoned = false
  #next: { content: () => Buffer; around: AroundWrite; waiting: Done[] } | null = null

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
  }

  get path(): string {
    return this.#path
  }

  /** Follows a rename of the directory. A write in flight continues at the new path. */
  onRenamed(path: string): void {
    this.#path = path
  }

  /** Fails all pending and future writes, because the path may soon belong to another log. */
  abandon(): void {
    this.#isAbandoned = true
  }

  get isAbandoned(): boolean {
    return this.#isAbandoned
  }

  get isWriting(): boolean {
    return this.#isWriting
  }

  /** Calls `content` and then `around` when the earlier writes have ended. `done` runs once that content, or a newer one, is durable. */
  replace(content: () => Buffer, done: Done, around: AroundWrite = (write, ended) => write(ended)): void {
    const waiting = this.#next?.waiting ?? []
    waiting.push(done)
    this.#next = { content, around, waiting }
    if (!this.#isWriting) this.#start()
  }

  #start(): void {
    const job = this.#next
    if (job === null) return
    this.#next = null
    this.#isWriting = true
    const content = job.content()
    job.around(
      (written) => this.#write(content, written),
      (error) => {
        this.#isWriting = false
        this.#start()
        for (const done of job.waiting) done(error)
      },
    )
  }

  #write(content: Buffer, done: Done): void {
    const fail = (error: unknown): void => done(asDiskError(error, this.path))
    if (this.#isAbandoned) {
      fail(this.#abandonedError())
      return
    }
    try {
      const file = openEmpty(this.#disk, `${this.path}.tmp`)
      file.write([content], 0, (writeError) => {
        if (writeError !== null) {
          file.close()
          return fail(writeError)
        }
        file.sync((syncError) => {
          file.close()
          if (syncError !== null) return fail(syncError)
          this.#rename(done)
        })
      })
    } catch (error) {
      fail(error)
    }
  }

  #abandonedError(): DiskError {
    return new DiskError('ENOENT', this.path, `write to ${this.path} was abandoned`)
  }

  #rename(done: Done): void {
    if (this.#isAbandoned) {
      done(this.#abandonedError())
      return
    }
    try {
      this.#disk.rename(`${this.path}.tmp`, this.path)
    } catch (error) {
      done(asDiskError(error, this.path))
      return
    }
    this.#disk.syncDirectory(parentOf(this.path), done)
  }
}
