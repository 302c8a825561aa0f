/** The `-stray` directories found at startup. One of them may be the only copy of an assigned replica. */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { readTopicId } from '../log/metadata-files.ts'
import { hasRecords } from './directory-inspection.ts'
import type { LogDirectory } from './log-directory.ts'

export interface StrayLog {
  readonly directory: LogDirectory
  readonly path: string
}

export class StrayLogs {
  readonly #disk: Disk
  readonly #logs = new Map<string, StrayLog & { readonly sizeBytes: number }>()

  constructor(disk: Disk) {
    this.#disk = disk
  }

  /** Keeps the largest of several strays of one partition. Throws `DiskError`. */
  add(directory: LogDirectory, name: string, partition: number): void {
    const disk = this.#disk
    const path = joinPath(directory.path, name)
    if (!hasRecords(disk, path)) return
    const key = `${readTopicId(disk, path)}-${partition}`
    let sizeBytes = 0
    for (const file of disk.list(path)) sizeBytes += disk.status(joinPath(path, file.name))?.sizeBytes ?? 0
    if (sizeBytes > (this.#logs.get(key)?.sizeBytes ?? -1))
      this.#logs.set(key, { directory, path, sizeBytes })
  }

  /** Returns each stray at most once. */
  take(topicId: string, partition: number): StrayLog | null {
    const key = `${topicId}-${partition}`
    const stray = this.#logs.get(key)
    this.#logs.delete(key)
    return stray ?? null
  }
}
