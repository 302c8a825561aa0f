/**
 * The real disk as one incarnation of a node sees it. Ending the incarnation closes its files and releases
 * its locks.
 *
 * As after SIGKILL, written data stays, and the dead broker's calls fail or never complete. Operations in
 * flight must finish first. Otherwise a late write could land in the next incarnation's file, or in another
 * file that reuses the descriptor.
 */
import {
  type DirectoryEntry,
  type DirectoryLock,
  type Disk,
  DiskError,
  type DiskFile,
  type FileStatus,
  type OpenMode,
} from '../../runtime/disk.ts'

interface Incarnation {
  isOver: boolean
  inFlight: number
  /** Called when the last operation in flight completes. */
  drained: () => void
  readonly files: Set<IncarnationFile>
}

class IncarnationFile implements DiskFile {
  readonly #file: DiskFile
  readonly #incarnation: Incarnation
  #inFlight = 0
  #isClosed = false

  constructor(file: DiskFile, incarnation: Incarnation) {
    this.#file = file
    this.#incarnation = incarnation
    incarnation.files.add(this)
  }

  get path(): string {
    return this.#file.path
  }

  sizeBytes(): number {
    return this.#use().sizeBytes()
  }

  readSync(target: Buffer, targetStart: number, length: number, position: number): number {
    return this.#use().readSync(target, targetStart, length, position)
  }

  read(
    target: Buffer,
    targetStart: number,
    length: number,
    position: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    this.#use().read(target, targetStart, length, position, this.#whileAlive(done))
  }

  writeSync(buffers: readonly Buffer[], position: number): void {
    this.#use().writeSync(buffers, position)
  }

  write(buffers: readonly Buffer[], position: number, done: (error: DiskError | null) => void): void {
    this.#use().write(buffers, position, this.#whileAlive(done))
  }

  truncateSync(sizeBytes: number): void {
    this.#use().truncateSync(sizeBytes)
  }

  sync(done: (error: DiskError | null) => void): void {
    this.#use().sync(this.#whileAlive(done))
  }

  syncSync(): void {
    this.#use().syncSync()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#incarnation.files.delete(this)
    this.#file.close()
  }

  closeWhenIdle(): void {
    if (this.#inFlight === 0) this.close()
  }

  #use(): DiskFile {
    if (this.#incarnation.isOver)
      throw new DiskError('EBADF', this.path, `the process that opened ${this.path} is dead`)
    return this.#file
  }

  #whileAlive<T extends readonly unknown[]>(done: (...results: T) => void): (...results: T) => void {
    this.#inFlight++
    this.#incarnation.inFlight++
    return (...results) => {
      this.#inFlight--
      this.#incarnation.inFlight--
      if (!this.#incarnation.isOver) done(...results)
      else if (this.#inFlight === 0) this.close()
      if (this.#incarnation.inFlight === 0) this.#incarnation.drained()
    }
  }
}

export class IncarnationDisk implements Disk {
  readonly #disk: Disk
  readonly #incarnation: Incarnation = { isOver: false, inFlight: 0, drained: () => {}, files: new Set() }
  readonly #locks = new Set<DirectoryLock>()

  constructor(disk: Disk) {
    this.#disk = disk
  }

  get isIdle(): boolean {
    return this.#incarnation.isOver || this.#incarnation.inFlight === 0
  }

  /** Resolves when no operation is in flight and all files and locks are released. */
  async end(): Promise<void> {
    const incarnation = this.#incarnation
    incarnation.isOver = true
    for (const file of [...incarnation.files]) file.closeWhenIdle()
    if (incarnation.inFlight > 0)
      await new Promise<void>((resolve) => {
        incarnation.drained = resolve
      })
    for (const lock of this.#locks) lock.release()
  }

  open(path: string, mode: OpenMode): DiskFile {
    return new IncarnationFile(this.#use(path).open(path, mode), this.#incarnation)
  }

  list(path: string): DirectoryEntry[] {
    return this.#use(path).list(path)
  }

  status(path: string): FileStatus | null {
    return this.#use(path).status(path)
  }

  makeDirectory(path: string): void {
    this.#use(path).makeDirectory(path)
  }

  restrictAccess(path: string): void {
    this.#use(path).restrictAccess?.(path)
  }

  rename(from: string, to: string): void {
    this.#use(from).rename(from, to)
  }

  remove(path: string): void {
    this.#use(path).remove(path)
  }

  removeDirectory(path: string): void {
    this.#use(path).removeDirectory(path)
  }

  syncDirectory(path: string, done: (error: DiskError | null) => void): void {
    this.#incarnation.inFlight++
    this.#use(path).syncDirectory(path, (error) => {
      this.#incarnation.inFlight--
      if (!this.#incarnation.isOver) done(error)
      if (this.#incarnation.inFlight === 0) this.#incarnation.drained()
    })
  }

  syncDirectorySync(path: string): void {
    this.#use(path).syncDirectorySync(path)
  }

  lock(path: string): DirectoryLock | null {
    const lock = this.#use(path).lock(path)
    if (lock !== null) this.#locks.add(lock)
    return lock
  }

  space(path: string): { readonly totalBytes: number; readonly usableBytes: number } | null {
    return this.#disk.space(path)
  }

  #use(path: string): Disk {
    if (this.#incarnation.isOver) throw new DiskError('EBADF', path, `the process that uses ${path} is dead`)
    return this.#disk
  }
}
