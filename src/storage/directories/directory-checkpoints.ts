/**
 * The checkpoint files of one log directory: recovery points, high watermarks, log start offsets and cleaner
 * offsets.
 *
 * Each file is replaced atomically, by one writer at a time. The offsets in an unreadable file are unknown,
 * not zero.
 */

import type { Disk, DiskError } from '../../runtime/disk.ts'
import { joinPath } from '../../runtime/disk.ts'
import { AtomicFile, readSmallFile, replaceFileSync } from '../atomic-file.ts'
import {
  type DescribedLog,
  decodePartitionOffsets,
  encodePartitionOffsets,
  OFFSETS_TRAILER,
  type PartitionOffset,
  parseDescription,
} from '../checkpoint-format.ts'
import { verifiedContent } from '../checksums/text-checksum.ts'
import { partitionDirName } from './partition-dir-names.ts'

const FILES = {
  recoveryPoint: 'recovery-point-offset-checkpoint',
  highWatermark: 'replication-offset-checkpoint',
  logStart: 'log-start-offset-checkpoint',
  cleaner: 'cleaner-offset-checkpoint',
} as const

export type CheckpointKind = keyof typeof FILES

/** A kind is null if its file is missing or invalid. */
export type CheckpointedOffsets = Readonly<Record<CheckpointKind, ReadonlyMap<string, number> | null>>

/** Unlike the other checkpoints, the log start offsets cannot be derived from the logs. Throws `DiskError`. */
export function logStartCheckpointProblem(disk: Disk, directoryPath: string): string | null {
  const path = joinPath(directoryPath, FILES.logStart)
  const content = readSmallFile(disk, path)
  if (content === null || verifiedContent(content, OFFSETS_TRAILER) !== null) return null
  return `${path} does not match its checksum. Delete the file and start the node again. That loses no records, but some that DeleteRecords removed may be readable until you repeat it.`
}

export class DirectoryCheckpoints {
  readonly #files: Readonly<Record<CheckpointKind, AtomicFile>>
  readonly #disk: Disk

  constructor(disk: Disk, directoryPath: string) {
    const file = (kind: CheckpointKind): AtomicFile =>
      new AtomicFile(disk, joinPath(directoryPath, FILES[kind]))
    this.#disk = disk
    this.#files = {
      recoveryPoint: file('recoveryPoint'),
      highWatermark: file('highWatermark'),
      logStart: file('logStart'),
      cleaner: file('cleaner'),
    }
  }

  /** Adds the logs that the recovery points describe to `described`, by directory name. Throws `DiskError`. */
  read(described?: Map<string, DescribedLog>): CheckpointedOffsets {
    return {
      recoveryPoint: this.#read('recoveryPoint', described),
      highWatermark: this.#read('highWatermark'),
      logStart: this.#read('logStart'),
      cleaner: this.#read('cleaner'),
    }
  }

  /** Whether the log start checkpoint was last written by Kafka or an earlier release. Throws `DiskError`. */
  lacksChecksum(): boolean {
    return readSmallFile(this.#disk, this.#files.logStart.path)?.includes(OFFSETS_TRAILER.before) === false
  }

  #read(kind: CheckpointKind, described?: Map<string, DescribedLog>): Map<string, number> | null {
    const content = readSmallFile(this.#disk, this.#files[kind].path)
    const entries = content === null ? null : decodePartitionOffsets(content)
    if (entries === null) return null
    const offsets = new Map<string, number>()
    for (const entry of entries) {
      const description = parseDescription(entry)
      if (description === null) offsets.set(partitionDirName(entry.topic, entry.partition), entry.offset)
      else described?.set(partitionDirName(description.topic, entry.partition), description)
    }
    return offsets
  }

  /** Creates an empty checkpoint unless the file exists. Throws `DiskError`. */
  createEmpty(kind: CheckpointKind): void {
    const { path } = this.#files[kind]
    if (this.#disk.status(path) === null) replaceFileSync(this.#disk, path, encodePartitionOffsets([]))
  }

  /** Replaces one file. Calls `entries` when the write starts. */
  write(
    kind: CheckpointKind,
    entries: () => PartitionOffset[],
    done: (error: DiskError | null) => void,
  ): void {
    this.#files[kind].replace(() => encodePartitionOffsets(entries()), done)
  }
}
