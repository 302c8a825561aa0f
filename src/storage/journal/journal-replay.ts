/**
 * Writes the batches of a journal back to their segments, before the logs are opened. Recovery then finds every segment
 * as if it had been synced itself. A replay can be interrupted and repeated.
 */
import { type DiskError, joinPath } from '../../runtime/disk.ts'
import { parentOf, replaceFileSync } from '../atomic-file.ts'
import { NEW_LOG_FILE } from '../directories/stale-checkpoints.ts'
import { catchDiskError, isTransient } from '../disk-errors.ts'
import { raiseSyncedOffset, syncedBelow } from '../recovery/synced-offset.ts'
import { PooledFile } from '../segment/open-files.ts'
import { unusedName } from '../unused-name.ts'
import type { JournalEnvironment } from './journal-environment.ts'
import {
  BLOCK_BYTES,
  decodeJournal,
  endOffsetOf,
  JOURNAL_FILE,
  type JournaledWrite,
  SPENT_JOURNAL_BYTES,
} from './journal-format.ts'
import { removeJournal } from './journal-ring.ts'
import { isSameOrLost, overlapsOtherBatches } from './replay-conflict.ts'

/** With more unreadable blocks, the log directory fails, and the journal stays in place for a later replay. */
const UNREADABLE_BLOCKS_MAX = 4
const CONSEQUENCE =
  'If the machine lost power, the last records may be missing on this node. Other replicas supply them, where there are any.'

/** Replays and removes the journal, if there is one. `isExpected` is `MetaProperties.hasJournal`. Throws `DiskError`. */
export function replayJournal(environment: JournalEnvironment, isExpected: boolean): void {
  const { disk, logger, directoryPath: directory } = environment
  const path = joinPath(directory, JOURNAL_FILE)
  const sizeBytes = disk.status(path)?.sizeBytes
  if (sizeBytes === undefined && isExpected)
    logger.error(`The journal ${path} is missing. ${CONSEQUENCE}`, { directory })

  const problems =
    sizeBytes === undefined || sizeBytes === SPENT_JOURNAL_BYTES ? [] : replay(environment, sizeBytes)
  if (problems.length > 0) {
    const kept = pathToKeep(environment, 'unreplayed')
    for (const problem of problems)
      logger.error(`The journal ${path} ${problem}, and is kept as ${kept}. ${CONSEQUENCE}`, { directory })
    disk.rename(path, kept)
    disk.syncDirectorySync(directory)
  }
  removeJournal(environment)
}

function pathToKeep({ disk, directoryPath }: JournalEnvironment, suffix: string): string {
  return unusedName(
    joinPath(directoryPath, `${JOURNAL_FILE}.${suffix}`),
    (path) => disk.status(path) !== null,
  )
}

/**
 * A torn frame is not replayed, because its sectors may still hold entries from an earlier lap of the ring. But a frame that was
 * corrupted after its sync looks the same, and may be the last copy of its intact batches. A full disk must not keep the node
 * from starting.
 */
function keepTornFrame(environment: JournalEnvironment, frame: Buffer): void {
  const { disk, logger, directoryPath: directory } = environment
  const path = pathToKeep(environment, 'torn')
  const failure = catchDiskError(() => replaceFileSync(disk, path, frame))
  if (failure !== null && !isTransient(failure)) throw failure
  const copy = failure === null ? `It is kept as ${path}.` : `It cannot be kept: ${failure.code}.`
  logger.warn(
    `Skipped the last write of the journal in ${directory}, which is torn or corrupt. A torn write was never acknowledged. The records of a corrupt one may be missing on this node. ${copy}`,
    { directory },
  )
}

/** Reads the journal into `content`, skipping blocks with bad sectors. Returns the number of skipped blocks. */
function readBlocks({ disk, directoryPath }: JournalEnvironment, content: Buffer): number {
  const file = disk.open(joinPath(directoryPath, JOURNAL_FILE), 'read')
  const read = (start: number, end: number): DiskError | null =>
    catchDiskError(() => file.readSync(content, start, Math.min(end, content.length) - start, start))
  try {
    if (read(0, content.length) === null) return 0
    let badCount = 0
    for (let start = 0; start < content.length; start += BLOCK_BYTES) {
      const failure = read(start, start + BLOCK_BYTES)
      if (failure !== null && ++badCount > UNREADABLE_BLOCKS_MAX) throw failure
    }
    return badCount
  } finally {
    file.close()
  }
}

/** Returns what could not be replayed. */
function replay(environment: JournalEnvironment, sizeBytes: number): string[] {
  const { disk, logger, files, directoryPath: directory } = environment
  const content = Buffer.alloc(sizeBytes)
  const badBlockCount = readBlocks(environment, content)
  const { writes, isComplete, tornFrame } = decodeJournal(content)
  const problems = isComplete && badBlockCount === 0 ? [] : ['is corrupt']
  if (tornFrame !== null) keepTornFrame(environment, tornFrame)

  for (const [name, ofSegment] of writes) {
    const path = joinPath(directory, name)
    const dir = parentOf(path)
    const hasDir = disk.status(dir) !== null
    if (!hasDir)
      logger.warn(`Skipped the journal's records for ${dir}, which was deleted or moved`, { directory })
    // If the segment is missing, retention has deleted it. If the log has the `.new` marker, the entries belong to an earlier log
    // with the same name.
    if (disk.status(path) === null || disk.status(joinPath(dir, NEW_LOG_FILE)) !== null) {
      // A killed process may not have synced the deletion. A power loss must not bring the segment back without its end.
      if (hasDir) disk.syncDirectorySync(dir)
      disk.syncDirectorySync(directory)
      continue
    }

    const file = new PooledFile(files, path)
    try {
      // When an entry was journaled, everything before it in the log was already durable.
      if (replaySegment(environment, file, ofSegment))
        raiseSyncedOffset(environment, dir, syncedBelow(endOffsetOf(ofSegment)))
      else problems.push(`does not match ${name}`)
    } finally {
      file.close()
    }
  }

  logger.info(`Replayed the journal of ${directory}`, { directory, segments: writes.size })
  return problems
}

/**
 * Also writes bytes that the file already has, because after a failed sync they may be only in the page cache. Never leaves a gap
 * or overwrites other valid batches. Returns whether it has written everything.
 */
function replaySegment(
  environment: JournalEnvironment,
  file: PooledFile,
  writes: readonly JournaledWrite[],
): boolean {
  let isComplete = true
  let replayedEnd = 0
  for (const write of writes) {
    // After one conflict, the file has probably been replaced, so do not overwrite even its invalid bytes.
    const fits: boolean =
      write.position <= file.use().sizeBytes() &&
      (isSameOrLost(file, write) || (isComplete && !overlapsOtherBatches(file, write, replayedEnd)))
    isComplete &&= fits
    if (!fits) continue
    writeUsingReserve(environment, file, write)
    replayedEnd = write.position + write.bytes.length
  }
  file.use().syncSync()
  return isComplete
}

/** Unlike an append, a replay may use the disk's reserve: the node must start before it can free space. */
function writeUsingReserve(
  { volume, directoryPath }: JournalEnvironment,
  file: PooledFile,
  { position, bytes }: JournaledWrite,
): void {
  for (;;) {
    const failure = catchDiskError(() => file.use().writeSync([bytes], position))
    if (failure === null) return
    if (!volume.onFailed(failure, joinPath(directoryPath, JOURNAL_FILE), bytes.length)) throw failure
  }
}
