/**
 * Replaces the directory of a metadata log that is not open, and keeps the old one as a stray.
 *
 * 1. Prepare and sync the new directory under a temporary name.
 * 2. Rename the old directory. From here on, a restart completes the replacement.
 * 3. Rename the new directory.
 *
 * The caller must hold the lock of the log directory. All functions throw `DiskError`.
 */
import { type Disk, joinPath } from '../../../runtime/disk.ts'
import type { World } from '../../../runtime/world.ts'
import { readSmallFile, replaceFileSync } from '../../../storage/atomic-file.ts'
import {
  METADATA_LOG_NAME,
  METADATA_TOPIC,
  suffixedDirName,
} from '../../../storage/directories/partition-dir-names.ts'
import { markAsNew } from '../../../storage/directories/stale-checkpoints.ts'
import { decodeQuorumState, QUORUM_STATE_FILE } from './quorum-state-file.ts'

export const REPLACEMENT_NAME = `${METADATA_LOG_NAME}.replacement`

/** Creates a directory with no entries, but with the node's vote. Returns its path. */
export function prepareReplacement(disk: Disk, logDirectory: string): string {
  const path = joinPath(logDirectory, REPLACEMENT_NAME)
  disk.makeDirectory(path)
  markAsNew(disk, path)
  const vote = readSmallFile(disk, joinPath(logDirectory, METADATA_LOG_NAME, QUORUM_STATE_FILE))
  if (vote !== null && decodeQuorumState(vote) !== null)
    replaceFileSync(disk, joinPath(path, QUORUM_STATE_FILE), vote)
  disk.syncDirectorySync(path)
  disk.syncDirectorySync(logDirectory)
  return path
}

/** Returns the new path of the old directory. */
export function commitReplacement(
  { disk, random }: Pick<World, 'disk' | 'random'>,
  logDirectory: string,
): string {
  const keptAt = joinPath(
    logDirectory,
    suffixedDirName(METADATA_TOPIC, 0, 'stray', random.bytes(16).toString('hex')),
  )
  disk.rename(joinPath(logDirectory, METADATA_LOG_NAME), keptAt)
  disk.syncDirectorySync(logDirectory)
  settleReplacement(disk, logDirectory)
  return keptAt
}

/** Completes a replacement that has passed step 2, and discards any other. */
export function settleReplacement(disk: Disk, logDirectory: string): void {
  const path = joinPath(logDirectory, REPLACEMENT_NAME)
  const livePath = joinPath(logDirectory, METADATA_LOG_NAME)
  if (disk.status(path) === null) return
  if (disk.status(livePath) === null) disk.rename(path, livePath)
  else disk.removeDirectory(path)
  disk.syncDirectorySync(logDirectory)
}
