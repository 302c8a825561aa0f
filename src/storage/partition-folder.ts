/** Resolves which log owns a partition's directory name within a log directory. */
import { type Disk, joinPath } from '../runtime/disk.ts'
import type { Random } from '../runtime/random.ts'
import type { LogDirectory } from './directories/log-directory.ts'
import { isPassing, toDiskError } from './disk-failures.ts'
import { FOLDER_NAME_LENGTH_MAX, type FolderName, folderName, suffixedFolderName } from './folder-names.ts'
import type { Log } from './log.ts'
import { readTopicId } from './log-files.ts'
import { unmark } from './stale-lines.ts'

interface FolderWorld {
  readonly disk: Disk
  readonly random: Random
}

/**
 * Renames an unknown directory that has the partition's name to `-stray`, so that a new log never writes into
 * it. Throws `DiskError`.
 */
export function clearTheWay(
  { disk, random }: FolderWorld,
  directoryPath: string,
  topic: string,
  partition: number,
): void {
  const folder = joinPath(directoryPath, folderName(topic, partition))
  if (disk.status(folder) === null) return
  const aside = suffixedFolderName(topic, partition, 'stray', random.bytes(16).toString('hex'))
  disk.rename(folder, joinPath(directoryPath, aside))
}

/**
 * Renames a future log to the partition's directory. Returns false if the caller must retry, for example
 * while the checkpoint files have entries of an earlier log, or if the log directory has failed.
 */
export function nameCopy(world: FolderWorld, directory: LogDirectory, copy: Log): boolean {
  const { topic, partition, state } = copy
  const name = folderName(topic, partition)
  const folder = joinPath(directory.path, name)
  try {
    // After a failed sync, the directory already has its new name.
    if (state.folder !== folder) {
      if (directory.staleLines.has(name)) {
        // Wait for a checkpoint. A `.new` marker would also hide the future log's checkpointed start offset.
        directory.environment.checkpointsChanged()
        directory.checkpoint()
        return false
      }
      // For the same reason, remove a marker that startup added when it found the directory empty.
      unmark(world.disk, state)
      clearTheWay(world, directory.path, topic, partition)
      if (!copy.moveFolder(folder)) return false
    }
    world.disk.syncDirectorySync(directory.path)
    return true
  } catch (thrown) {
    const error = toDiskError(thrown)
    if (!isPassing(error)) directory.fail(error)
    return false
  }
}

/**
 * Returns the full topic name of a directory. The name of a future directory may hold only a prefix of a long
 * topic name. The current log with the same topic id has the rest. Throws `DiskError`.
 */
export function wholeTopicOf(
  disk: Disk,
  folder: string,
  { topic, partition, kind }: FolderName,
  originals: Iterable<Log>,
): string {
  const name = folder.slice(folder.lastIndexOf('/') + 1)
  if (kind !== 'future' || name.length < FOLDER_NAME_LENGTH_MAX) return topic
  const topicId = readTopicId(disk, folder)
  for (const log of originals)
    if (log.partition === partition && log.topicId === topicId && log.topic.startsWith(topic))
      return log.topic
  return topic
}
