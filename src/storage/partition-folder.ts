/** The folder that bears a partition's name, which only one log of a directory can have. */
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
 * A folder that stands where a new one shall be holds nothing that is known: it is set aside, never written into. Throws
 * `DiskError`.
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
 * Gives a copy the name of its partition; false while that cannot be, as long as the checkpoint files tell of an earlier log of
 * that name, or where the directory has failed.
 */
export function nameCopy(world: FolderWorld, directory: LogDirectory, copy: Log): boolean {
  const { topic, partition, state } = copy
  const name = folderName(topic, partition)
  const folder = joinPath(directory.path, name)
  try {
    // It has the name already where only the sync had failed.
    if (state.folder !== folder) {
      if (directory.staleLines.has(name)) {
        // A mark would hide also where the copy begins, which is told there already.
        directory.environment.checkpointsChanged()
        directory.checkpoint()
        return false
      }
      // As would one that a start gave it, which found no more of it than the folder.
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
 * The topic of a folder. Of a long one the name of a copy tells only the beginning: the rest is that of its original, which has the
 * same topic id. Throws `DiskError`.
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
