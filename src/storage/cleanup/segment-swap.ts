/**
 * Replaces a group of segments with their cleaned segment. A crash leaves either the old segments or the new
 * one.
 *
 * 1. Write the new files as `.cleaned` and sync them. Release the old segments' journal entries.
 * 2. Rename them to `.swap`, the log file last. From here on, a restart completes the swap.
 * 3. Rename the old files to `.deleted`.
 * 4. Remove the `.swap` suffix.
 */
import { assert } from '../../common/assert.ts'
import { awaitStep, toDiskError } from '../disk-errors.ts'
import type { LogSyncer } from '../log/append/log-syncer.ts'
import { type LogState, syncLogDirectory } from '../log/log-state.ts'
import type { PooledFile } from '../segment/open-files.ts'
import type { Segment } from '../segment/segment.ts'
import { deleteSegmentFiles } from '../segment/segment-deletion.ts'

export const CLEANED = '.cleaned'
const SWAP = '.swap'

/** The segment's files that exist, the log file last. */
function existingFiles(segment: Segment): PooledFile[] {
  return [...segment.indexFiles().flatMap(({ exists, file }) => (exists ? [file] : [])), segment.log]
}

function syncFile(file: PooledFile): Promise<void> {
  return new Promise((resolve, reject) => {
    file.pin().sync((error) => {
      file.unpin()
      if (error === null) resolve()
      else reject(error)
    })
  })
}

function rename(state: LogState, file: PooledFile, from: string, to: string): void {
  const path = file.path.slice(0, file.path.length - from.length) + to
  state.environment.disk.rename(file.path, path)
  file.onRenamed(path)
}

/**
 * Gives a swapped-in segment its final file names, including files that do not exist yet. Throws `DiskError`.
 */
function renameToLive(state: LogState, segment: Segment): void {
  const files = segment.pooledFiles()
  // Update these paths first, because the renames may fail on a full disk. A `.cleaned` file created later
  // would make recovery discard the whole segment.
  for (const file of files)
    if (file.path.endsWith(CLEANED)) file.onRenamed(file.path.slice(0, -CLEANED.length))
  for (const file of files) if (file.path.endsWith(SWAP)) rename(state, file, SWAP, '')
}

/**
 * Completes swaps whose final renames failed on a full disk. This must precede a compaction, because recovery
 * discards `.swap` files at or above a `.cleaned` file. Rejects with `DiskError`.
 */
export async function finishSwaps(state: LogState): Promise<void> {
  const unfinished = state.segments.all.filter(({ log }) => log.path.endsWith(SWAP))
  if (unfinished.length === 0) return
  for (const segment of unfinished) renameToLive(state, segment)
  await awaitStep((done) => syncLogDirectory(state, done))
}

/**
 * `isValid` returns whether the replaced segments are unchanged, and is checked after the syncs. Returns
 * whether the swap happened. Rejects with `DiskError`.
 */
export async function swapSegments(
  state: LogState,
  syncer: LogSyncer,
  replaced: readonly Segment[],
  cleaned: Segment,
  isValid: () => boolean,
): Promise<boolean> {
  const files = existingFiles(cleaned)
  for (const file of files) await syncFile(file)
  const { journal } = state.environment
  while (replaced.some((segment) => journal.holds(segment)))
    await new Promise<void>((resolve) => journal.release(replaced, resolve))
  if (!isValid()) return false

  // A restart would complete the swap, and undo a truncation or a deletion that ran between the first rename and the last. So those wait.
  const waiters: (() => void)[] = []
  assert(state.swapWaiters === null, 'a log has one swap at a time')
  state.swapWaiters = waiters
  try {
    for (const file of files) rename(state, file, CLEANED, SWAP)
    await awaitStep((done) => syncLogDirectory(state, done))
    if (syncer.isStopped) return false

    state.segments.replace(replaced, cleaned)
    for (const segment of replaced) syncer.forget(segment)
    cleaned.indexesUnsynced = false
    syncer.markDirChanged()
    deleteSegmentFiles(state, replaced, cleaned.baseOffset)
    renameToLive(state, cleaned)
    return true
  } finally {
    if (!state.segments.all.includes(cleaned)) removeCleaned(state, cleaned)
    state.swapWaiters = null
    for (const waiter of waiters) waiter()
  }
}

/**
 * Removes the files of an aborted compaction. The log file goes first, or a restart could complete the swap.
 */
export function removeCleaned(state: LogState, cleaned: Segment): void {
  try {
    for (const file of cleaned.pooledFiles().toReversed()) {
      file.close()
      if (file.path.endsWith(CLEANED) || file.path.endsWith(SWAP)) state.environment.disk.remove(file.path)
    }
  } catch (error) {
    // The next startup removes them.
    toDiskError(error)
  }
}
