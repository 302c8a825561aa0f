/** Reads what a log directory holds without locking or changing it. */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { ARRIVAL_FILE } from '../arrival/arrival-checkpoint.ts'
import { readSmallFile } from '../atomic-file.ts'
import { PURGED_OFFSET_FILE } from '../cleanup/purge-mark.ts'
import { LEADER_EPOCH_FILE, PARTITION_METADATA_FILE } from '../log/metadata-files.ts'
import { isTailMark } from '../recovery/tail-mark.ts'
import { FIRST_SEGMENT_PREFIX } from '../segment/first-segment-mark.ts'
import { parseSegmentFileName } from '../segment/segment-names.ts'
import { decodeMetaProperties, META_PROPERTIES_FILE, type MetaProperties } from './meta-properties.ts'
import { METADATA_LOG_NAME, parsePartitionDirName } from './partition-dir-names.ts'
import { NEW_LOG_FILE } from './stale-checkpoints.ts'

export interface DirectoryContents {
  readonly path: string
  readonly properties: MetaProperties | 'missing' | 'invalid'
  readonly metadataLog: 'missing' | 'empty' | 'present'
  /** Directory names of the partition logs, without the metadata log. */
  readonly partitions: readonly string[]
}

/** A log may create these before its first sync, so a power loss may leave any one of them alone. */
const LOG_FILES = [
  PARTITION_METADATA_FILE,
  LEADER_EPOCH_FILE,
  NEW_LOG_FILE,
  PURGED_OFFSET_FILE,
  ARRIVAL_FILE,
  FIRST_SEGMENT_PREFIX,
  'quorum-state',
]
const SNAPSHOT_FILE = /^(\d{20})-\d{10}\.checkpoint/

/**
 * Whether a directory whose name looks like a partition's, such as `backup-2024`, holds other files instead of a log.
 * The broker must not open, rename or delete it. Throws `DiskError`.
 */
export function isForeignDirectory(disk: Disk, path: string): boolean {
  const entries = disk.list(path)
  const isLogFile = (name: string): boolean =>
    parseSegmentFileName(name) !== null ||
    SNAPSHOT_FILE.test(name) ||
    isTailMark(name) ||
    LOG_FILES.some((file) => name.startsWith(file))
  return entries.length > 0 && !entries.some(({ name }) => isLogFile(name))
}

/** Whether the log in `path` has ever held a record. Throws `DiskError`. */
export function hasRecords(disk: Disk, path: string): boolean {
  return disk.list(path).some(({ name }) => {
    const segment = parseSegmentFileName(name)
    if (segment?.role !== 'log') return Number(SNAPSHOT_FILE.exec(name)?.[1] ?? 0) > 0
    return segment.offset > 0 || (disk.status(joinPath(path, name))?.sizeBytes ?? 0) > 0
  })
}

/** A directory that does not exist counts as empty. Throws `DiskError`. */
export function inspectDirectory(disk: Disk, path: string): DirectoryContents {
  const entries = disk.status(path) === null ? [] : disk.list(path)
  const content = readSmallFile(disk, joinPath(path, META_PROPERTIES_FILE))
  const logs = entries
    .filter(({ name, kind }) => kind === 'directory' && parsePartitionDirName(name)?.kind === 'live')
    .map(({ name }) => name)
    .filter((name) => !isForeignDirectory(disk, joinPath(path, name)))
  let metadataLog: DirectoryContents['metadataLog'] = 'missing'
  if (logs.includes(METADATA_LOG_NAME))
    metadataLog = hasRecords(disk, joinPath(path, METADATA_LOG_NAME)) ? 'present' : 'empty'
  return {
    path,
    properties: content === null ? 'missing' : (decodeMetaProperties(content) ?? 'invalid'),
    metadataLog,
    partitions: logs.filter((name) => name !== METADATA_LOG_NAME).sort(),
  }
}
