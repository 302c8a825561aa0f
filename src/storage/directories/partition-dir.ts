/** Resolves which log owns a partition's directory name within a log directory. */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import type { Random } from '../../runtime/random.ts'
import { isTransient, runSteps, type Step } from '../disk-errors.ts'
import type { Log } from '../log/log.ts'
import { readTopicId } from '../log/metadata-files.ts'
import type { LogDirectory } from './log-directory.ts'
import {
  DIR_NAME_LENGTH_MAX,
  type PartitionDirName,
  partitionDirName,
  suffixedDirName,
} from './partition-dir-names.ts'
import { removeNewMarker } from './stale-checkpoints.ts'

interface DirWorld {
  readonly disk: Disk
  readonly random: Random
}

/**
 * Whether `name` leads to the directory of another topic, because the file system ignores case, as on macOS.
 * Throws `DiskError`.
 */
export function isTakenInOtherCase(disk: Disk, directoryPath: string, name: string): boolean {
  return (
    disk.status(joinPath(directoryPath, name)) !== null &&
    !disk.list(directoryPath).some((entry) => entry.name === name)
  )
}

/**
 * Renames an unknown directory that has the partition's name to `-stray`, so that a new log never writes into
 * it. Returns false, and changes nothing, if `isTakenInOtherCase`. Throws `DiskError`.
 */
export function moveStrayDirAside(
  { disk, random }: DirWorld,
  directoryPath: string,
  topic: string,
  partition: number,
): boolean {
  const name = partitionDirName(topic, partition)
  const dir = joinPath(directoryPath, name)
  if (disk.status(dir) === null) return true
  if (isTakenInOtherCase(disk, directoryPath, name)) return false

  const aside = suffixedDirName(topic, partition, 'stray', random.bytes(16).toString('hex'))
  disk.rename(dir, joinPath(directoryPath, aside))
  return true
}

/**
 * Durably renames a future log to the partition's directory. Until it is promoted, a restart finds two logs, and takes the one that is
 * ahead. `done` gets false if the caller must retry, for example while the checkpoint files have entries of an earlier log, or if the
 * log directory has failed.
 */
export function renameFutureDir(
  world: DirWorld,
  directory: LogDirectory,
  future: Log,
  done: (isRenamed: boolean) => void,
): void {
  const { topic, partition, state } = future
  const name = partitionDirName(topic, partition)
  const dir = joinPath(directory.path, name)
  // After a failed sync, the directory already has its new name.
  if (state.dir !== dir && directory.staleEntries.has(name)) {
    // Wait for a checkpoint. A `.new` marker would also hide the future log's checkpointed start offset.
    directory.environment.checkpointsChanged()
    directory.checkpoint()
    done(false)
    return
  }

  // For the same reason, remove a marker that startup added when it found the directory empty.
  const removeMarker: Step = (next) => (state.hasNewMarker ? removeNewMarker(state, next) : next(null))
  const rename: Step = (next) => {
    const isRenamed =
      !future.isOffline &&
      (state.dir === dir ||
        (moveStrayDirAside(world, directory.path, topic, partition) && future.renameDir(dir)))
    if (isRenamed) world.disk.syncDirectory(directory.path, next)
    else next(null)
  }
  runSteps([removeMarker, rename], (error) => {
    if (error !== null && !isTransient(error) && !future.isOffline) directory.fail(error)
    done(error === null && !future.isOffline && state.dir === dir)
  })
}

/**
 * Returns the full topic name of a directory. The name of a future directory may hold only a prefix of a long
 * topic name. The current log with the same topic id has the rest. Throws `DiskError`.
 */
export function fullTopicName(
  disk: Disk,
  dir: string,
  { topic, partition, kind }: PartitionDirName,
  currentLogs: Iterable<Log>,
): string {
  const name = dir.slice(dir.lastIndexOf('/') + 1)
  if (kind !== 'future' || name.length < DIR_NAME_LENGTH_MAX) return topic
  const topicId = readTopicId(disk, dir)
  for (const log of currentLogs)
    if (log.partition === partition && log.topicId === topicId && log.topic.startsWith(topic))
      return log.topic
  return topic
}
