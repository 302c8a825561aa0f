/**
 * Tracks two kinds of `-stray` directories. Those found at startup may be the only copy of an assigned replica. Those with a
 * `committed-records` file hold committed records that the partition has lost.
 */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { catchDiskError, runSteps, type Step } from '../disk-errors.ts'
import type { Log } from '../log/log.ts'
import { failDirectoryOnError, syncLogDirectory } from '../log/log-state.ts'
import { readTopicId } from '../log/metadata-files.ts'
import { hasRecords } from './directory-inspection.ts'
import type { LogDirectory } from './log-directory.ts'
import { isTakenInOtherCase } from './partition-dir.ts'
import type { PartitionDirName } from './partition-dir-names.ts'

/** An empty file that marks a stray log with committed records that its leader lacked. */
const COMMITTED_RECORDS_FILE = 'committed-records'

export interface KeptRecords {
  readonly topic: string
  readonly partition: number
  readonly path: string
}

export interface StrayLog {
  readonly directory: LogDirectory
  readonly path: string
}

export class StrayLogs {
  readonly #disk: Disk
  readonly #logs = new Map<string, StrayLog & { readonly sizeBytes: number }>()
  #kept: KeptRecords[] = []

  constructor(disk: Disk) {
    this.#disk = disk
  }

  /** Keeps the largest of several strays of one partition. Throws `DiskError`. */
  add(directory: LogDirectory, name: string, { topic, partition }: PartitionDirName): void {
    const disk = this.#disk
    const path = joinPath(directory.path, name)
    if (!hasRecords(disk, path)) return
    if (this.#isMarked(path)) this.#kept.push({ topic, partition, path })
    const key = `${readTopicId(disk, path)}-${partition}`
    let sizeBytes = 0
    for (const file of disk.list(path)) sizeBytes += disk.status(joinPath(path, file.name))?.sizeBytes ?? 0
    if (sizeBytes > (this.#logs.get(key)?.sizeBytes ?? -1))
      this.#logs.set(key, { directory, path, sizeBytes })
  }

  /**
   * Prepares a log that may be the last copy, and has `moveAside` rename it. A journal replay would not find its segments under the new
   * name, so they are synced first. So is the mark of a log that `hasCommitted` records, so that a crash cannot hide them.
   */
  keep(log: Log, hasCommitted: boolean, moveAside: () => void): void {
    const { topic, partition, state } = log
    const mark: Step = (next) => {
      this.#disk.open(joinPath(state.dir, COMMITTED_RECORDS_FILE), 'create').close()
      syncLogDirectory(state, next)
    }
    log.syncer.journalTail.release(() =>
      runSteps(hasCommitted && !log.isOffline ? [mark] : [], (error) => {
        // The caller logs the loss in any case.
        failDirectoryOnError(state)(error)
        moveAside()
        if (hasCommitted) this.#kept.push({ topic, partition, path: state.dir })
      }),
    )
  }

  /** The marked strays that the operator has neither removed nor moved. */
  keptRecords(): readonly KeptRecords[] {
    // A directory that cannot be read may still be there, so an error changes nothing.
    catchDiskError(() => {
      this.#kept = this.#kept.filter(({ path }) => this.#isMarked(path))
    })
    return this.#kept
  }

  #isMarked(path: string): boolean {
    return this.#disk.status(joinPath(path, COMMITTED_RECORDS_FILE)) !== null
  }

  /** Returns each stray at most once, and only when it can be renamed to `name`. */
  take(topicId: string, partition: number, name: string): StrayLog | null {
    const key = `${topicId}-${partition}`
    const stray = this.#logs.get(key)
    if (stray === undefined) return null

    let isTaken = false
    // Ignore a disk error here, because the caller's rename will report it.
    catchDiskError(() => {
      isTaken = isTakenInOtherCase(this.#disk, stray.directory.path, name)
    })
    if (isTaken) return null
    this.#logs.delete(key)
    return stray
  }
}
