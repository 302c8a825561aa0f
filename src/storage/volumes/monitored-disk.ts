/**
 * A `Disk` that reports to the volume of each path: how long its asynchronous operations take, and when it runs out of
 * space. An operation is repeated for as long as the volume frees space for it, which is safe because positions are explicit.
 */

import { totalBytes } from '../../common/collections/total-bytes.ts'
import { type Disk, DiskError, type DiskFile } from '../../runtime/disk.ts'
import type { Volume } from './volume.ts'

type Done = (error: DiskError | null) => void

function withSpace<T>(volume: Volume | undefined, path: string, work: () => T): T {
  for (;;) {
    try {
      return work()
    } catch (error) {
      if (!(error instanceof DiskError && volume?.onFailed(error, path, 0))) throw error
    }
  }
}

/** Counts an operation as pending until the returned callback runs. */
function timed<Result extends unknown[]>(
  volume: Volume,
  done: (...result: Result) => void,
): (...result: Result) => void {
  const cohort = volume.stalls.onStarted()
  return (...result) => {
    cohort.pending--
    done(...result)
  }
}

class MonitoredFile implements DiskFile {
  readonly path: string
  readonly #file: DiskFile
  readonly #volume: Volume

  constructor(file: DiskFile, volume: Volume) {
    this.path = file.path
    this.#file = file
    this.#volume = volume
  }

  get pageCache(): DiskFile['pageCache'] {
    return this.#file.pageCache
  }

  sizeBytes(): number {
    return this.#file.sizeBytes()
  }

  readSync(target: Buffer, targetStart: number, length: number, position: number): number {
    return this.#file.readSync(target, targetStart, length, position)
  }

  read(
    target: Buffer,
    targetStart: number,
    length: number,
    position: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    this.#file.read(target, targetStart, length, position, timed(this.#volume, done))
  }

  writeSync(buffers: readonly Buffer[], position: number): void {
    try {
      this.#file.writeSync(buffers, position)
    } catch (error) {
      if (!(error instanceof DiskError && this.#hasFreedSpace(error, buffers))) throw error
      this.writeSync(buffers, position)
    }
  }

  write(buffers: readonly Buffer[], position: number, done: Done): void {
    const onWritten: Done = (error) => {
      if (error !== null && this.#hasFreedSpace(error, buffers)) this.write(buffers, position, done)
      else done(error)
    }
    this.#file.write(buffers, position, timed(this.#volume, onWritten))
  }

  #hasFreedSpace(error: DiskError, buffers: readonly Buffer[]): boolean {
    return this.#volume.onFailed(error, this.path, totalBytes(buffers))
  }

  truncateSync(sizeBytes: number): void {
    this.#file.truncateSync(sizeBytes)
  }

  sync(done: Done): void {
    const { stalls } = this.#volume
    const cohort = stalls.onStarted()
    this.#file.sync((error) => {
      cohort.pending--
      if (error === null) stalls.onSynced(cohort)
      done(error)
    })
  }

  syncSync(): void {
    this.#file.syncSync()
  }

  close(): void {
    this.#file.close()
  }
}

/** `volumeOf` returns undefined for a path outside the log directories. */
export function monitoredDisk(disk: Disk, volumeOf: (path: string) => Volume | undefined): Disk {
  return {
    open(path, mode) {
      const volume = volumeOf(path)
      const file = withSpace(volume, path, () => disk.open(path, mode))
      return volume === undefined ? file : new MonitoredFile(file, volume)
    },
    syncDirectory(path, done) {
      const volume = volumeOf(path)
      disk.syncDirectory(path, volume === undefined ? done : timed(volume, done))
    },
    makeDirectory: (path) => withSpace(volumeOf(path), path, () => disk.makeDirectory(path)),
    rename: (from, to) => withSpace(volumeOf(to), to, () => disk.rename(from, to)),
    lock: (path) => withSpace(volumeOf(path), path, () => disk.lock(path)),
    restrictAccess: (path) => disk.restrictAccess?.(path),
    list: (path) => disk.list(path),
    status: (path) => disk.status(path),
    remove: (path) => disk.remove(path),
    removeDirectory: (path) => disk.removeDirectory(path),
    syncDirectorySync: (path) => disk.syncDirectorySync(path),
    space: (path) => disk.space(path),
    regionLimits: disk.regionLimits,
  }
}
