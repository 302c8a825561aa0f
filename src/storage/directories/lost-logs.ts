/**
 * The logs of one log directory that are known to have lost records, by the names of their directories.
 *
 * The checkpoints prove such a loss only until they are next written. So the file `lost-logs` keeps the names, and a replica that
 * waits for a fuller one still waits after a restart.
 */
import { type Disk, type DiskError, joinPath } from '../../runtime/disk.ts'
import { AtomicFile, readSmallFile, replaceFileSync } from '../atomic-file.ts'
import { catchDiskError, isTransient } from '../disk-errors.ts'
import type { CheckpointedOffsets } from './directory-checkpoints.ts'
import { parsePartitionDirName, partitionDirName } from './partition-dir-names.ts'

const LOST_LOGS_FILE = 'lost-logs'

export interface LostLogsDirectory {
  readonly path: string
  readonly isWritable: boolean
  fail(error: DiskError): void
}

export class LostLogs {
  readonly #disk: Disk
  readonly #directory: LostLogsDirectory
  readonly #file: AtomicFile
  #names = new Set<string>()
  #isLoading = true

  constructor(disk: Disk, directory: LostLogsDirectory) {
    this.#disk = disk
    this.#directory = directory
    this.#file = new AtomicFile(disk, joinPath(directory.path, LOST_LOGS_FILE))
  }

  /** Reads the file, and adds the logs that had records at the last checkpoint and are gone. Throws `DiskError`. */
  beginLoading({ recoveryPoint, highWatermark }: CheckpointedOffsets): void {
    const checkpointed = [...(recoveryPoint ?? []), ...(highWatermark ?? [])]
    const missing = new Set(checkpointed.flatMap(([name, offset]) => (offset > 0 ? [name] : [])))
    // The entry of a log that was renamed for deletion lasts until the next checkpoint.
    for (const { name } of this.#disk.list(this.#directory.path)) {
      const found = parsePartitionDirName(name)
      if (found !== null) missing.delete(partitionDirName(found.topic, found.partition))
    }

    const stored = readSmallFile(this.#disk, this.#file.path)?.toString().match(/^.+$/gm) ?? []
    this.#names = new Set([...stored, ...missing])
  }

  /** Call before a checkpoint is written. A full disk does not keep the node from starting. Throws any other `DiskError`. */
  finishLoading(): void {
    this.#isLoading = false
    if (this.#names.size === 0) return
    const failure = catchDiskError(() => replaceFileSync(this.#disk, this.#file.path, this.#encode()))
    if (failure !== null && !isTransient(failure)) throw failure
  }

  has(name: string): boolean {
    return this.#names.has(name)
  }

  add(name: string): void {
    this.#names.add(name)
    if (!this.#isLoading) this.#save()
  }

  delete(name: string): void {
    if (this.#names.delete(name)) this.#save()
  }

  retainOnly(isKept: (topic: string, partition: number) => boolean): void {
    for (const name of this.#names) {
      const log = parsePartitionDirName(name)
      if (log === null || !isKept(log.topic, log.partition)) this.delete(name)
    }
  }

  #encode(): Buffer {
    return Buffer.from(Array.from(this.#names, (name) => `${name}\n`).join(''))
  }

  /** If the disk is full, the next change writes the file. */
  #save(): void {
    if (!this.#directory.isWritable) return
    this.#file.replace(
      () => this.#encode(),
      (error) => {
        if (error !== null && !isTransient(error)) this.#directory.fail(error)
      },
    )
  }
}
