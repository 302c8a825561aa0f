/**
 * Marks a partition directory as deleted when the disk is too full to rename it, so that its files can be
 * removed at once.
 *
 * The partition may be reassigned to this broker, and a power loss may restore some of its segments. Without
 * the marker, those segments would look like a complete log that is eligible to lead. So the marker is synced before the first
 * file is removed, and is itself removed last. The marker is a reserved topic id, and needs no extra space.
 */
import { type Disk, type DiskFile, joinPath } from '../../runtime/disk.ts'
import { type Done, isTransient, runSteps, type Step, toDiskError } from '../disk-errors.ts'
import { encodePartitionMetadata, PARTITION_METADATA_FILE } from '../log/metadata-files.ts'

/** A well-formed id, so that Kafka (4.3.1) treats the directory as stray instead of failing. */
export const DELETED_TOPIC_ID = 'sluice-deleted-replicA'

function writeMarker(disk: Disk, dir: string): DiskFile {
  const file = disk.open(joinPath(dir, PARTITION_METADATA_FILE), 'create')
  try {
    // Do not truncate first: a directory with a partial or missing id could be adopted by any topic.
    file.writeSync([encodePartitionMetadata(DELETED_TOPIC_ID)], 0)
    return file
  } catch (error) {
    file.close()
    throw error
  }
}

/** Overwrites the topic id with the marker. */
export function markDeleted(disk: Disk, dir: string, done: Done): void {
  const write: Step = (next) => {
    const file = writeMarker(disk, dir)
    file.sync((error) => {
      file.close()
      next(error)
    })
  }
  runSteps([write, (next) => disk.syncDirectory(dir, next)], done)
}

/** Removes a marked directory at startup. After a transient error, the next startup retries. Throws `DiskError`. */
export function removeMarkedDir(disk: Disk, dir: string): void {
  try {
    // The process that wrote the marker may have died before syncing it, or its sync may have failed.
    const file = writeMarker(disk, dir)
    try {
      file.syncSync()
    } finally {
      file.close()
    }
    disk.syncDirectorySync(dir)
    for (const { name } of disk.list(dir))
      if (name !== PARTITION_METADATA_FILE) disk.remove(joinPath(dir, name))
    disk.syncDirectorySync(dir)
    disk.removeDirectory(dir)
  } catch (error) {
    if (!isTransient(toDiskError(error))) throw error
  }
}
