/**
 * Preserves the state of producers whose batches were deleted, in a snapshot at the log's first offset.
 *
 * The snapshot is synced before the batches are deleted, and again by any startup that finds it missing or
 * possibly unsynced. Without it, a producer that continues would look new or out of order (KIP-98). A log
 * that still has all of its batches needs no such sync.
 */
import { syncFile } from '../atomic-file.ts'
import { asSyncFailure, catchDiskError, type Done, isTransient, runSteps, type Step } from '../disk-errors.ts'
import { type LogState, pathIn, syncLogDirectory } from '../log/log-state.ts'
import { readSnapshot, writeInPlace, writeSnapshot } from '../log/metadata-files.ts'
import { segmentFileName } from '../segment/segment-names.ts'
import type { ProducerEntry } from './producer-entry.ts'
import { producersAsOf } from './producer-replay.ts'
import { encodeProducerSnapshot } from './producer-snapshot.ts'

/**
 * Syncs a snapshot at the segment boundary `offset`, before the batches below it are deleted. The caller syncs the directory. A
 * later snapshot will not do, because recovery ignores those above the recovery point. On a full disk the
 * snapshot is skipped, since freeing space matters more. Throws `DiskError`.
 */
export function syncLogStartSnapshot(state: LogState, offset: number, done: Done): void {
  if (writeLogStartSnapshot(state, offset))
    syncFile(state.environment.disk, snapshotPath(state, offset), done)
  else done(null)
}

/** Returns whether there is a file to sync. */
function writeLogStartSnapshot(state: LogState, offset: number): boolean {
  if (state.producers.size === 0) return false
  const saved = readSnapshot(state, offset)
  const entries = saved ?? producersAsOf(state, offset)
  if (entries.length === 0 || saved !== null) return entries.length > 0
  const failure = catchDiskError(() => writeSnapshot(state, offset, encodeProducerSnapshot(entries)))
  if (failure !== null && !isTransient(failure)) throw failure
  return failure === null
}

function snapshotPath(state: LogState, offset: number): string {
  return pathIn(state, segmentFileName(offset, 'snapshot'))
}

/** Durably stores the producer state that precedes the first batch of a log that starts at `offset`. `adoptProducers` then loads it. */
export function storeInheritedProducers(
  state: LogState,
  entries: readonly ProducerEntry[],
  offset: number,
  done: Done,
): void {
  const { disk } = state.environment
  const write: Step = (next) => {
    writeInPlace(disk, snapshotPath(state, offset), encodeProducerSnapshot(entries))
    syncFile(disk, snapshotPath(state, offset), next)
  }
  runSteps(entries.length === 0 ? [] : [write, (next) => syncLogDirectory(state, next)], done)
}

export function adoptProducers(state: LogState, entries: readonly ProducerEntry[], offset: number): void {
  state.producers.restore(entries, offset, state.environment.clock.wallMs())
  if (entries.length > 0) state.snapshotOffset = Math.max(state.snapshotOffset, offset)
}

function syncRecoveredSnapshot(state: LogState, offset: number): void {
  const { disk } = state.environment
  const file = disk.open(snapshotPath(state, offset), 'read-write')
  const failure = catchDiskError(() => file.syncSync())
  file.close()
  // Even ENOSPC is fatal here: the next sync would skip the pages that this one dropped.
  if (failure !== null) throw asSyncFailure(failure)
  disk.syncDirectorySync(state.dir)
}

/**
 * Restores and syncs the snapshot at the first segment after an unclean shutdown. A power loss may have
 * undone part of a segment deletion and lost that snapshot. If no snapshot is loaded, the `later` ones
 * (newest first) provide the state. Throws `DiskError`.
 */
export function restoreLogStartSnapshot(state: LogState, later: readonly number[]): void {
  const { baseOffset } = state.segments.first
  if (baseOffset === 0) return
  const saved = readSnapshot(state, baseOffset)
  const entries = saved ?? deriveEntriesAt(state, baseOffset, later)
  if (entries.length === 0) return
  const failure = catchDiskError(() => {
    if (saved === null) writeSnapshot(state, baseOffset, encodeProducerSnapshot(entries))
    // The process that wrote the snapshot may have died before syncing it.
    syncRecoveredSnapshot(state, baseOffset)
  })
  if (failure !== null && !isTransient(failure)) throw failure
}

/** Derives the producer state at `offset` from later state, and loads it if no snapshot was loaded. */
function deriveEntriesAt(state: LogState, offset: number, later: readonly number[]): ProducerEntry[] {
  const hasNoSnapshot = state.snapshotOffset < 0
  let known: Iterable<ProducerEntry> = state.producers.entries()
  if (hasNoSnapshot) for (const snapshot of later) known = readSnapshot(state, snapshot) ?? known
  const entries = [...known].flatMap((entry) => entryBefore(entry, offset))
  if (hasNoSnapshot) state.producers.restore(entries, offset, state.environment.clock.wallMs())
  return entries
}

/** Derives a producer's entry at `offset`. Returns none if the producer started later. */
function entryBefore(entry: ProducerEntry, offset: number): ProducerEntry[] {
  const batches = entry.batches.filter(({ lastOffset }) => lastOffset < offset)
  const isOpen = entry.transactionStartOffset >= 0 && entry.transactionStartOffset < offset
  // Keep a producer without batches. The log knows it only from a marker, which may precede `offset`. Even if the
  // marker comes later and is truncated, the producer's epoch stays valid, because the coordinator commits an epoch
  // before it writes markers.
  if (entry.batches.length > 0 && batches.length === 0 && !isOpen) return []
  return [{ ...entry, batches, transactionStartOffset: isOpen ? entry.transactionStartOffset : -1 }]
}
