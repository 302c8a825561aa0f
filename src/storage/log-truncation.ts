/**
 * The steps of a truncation: plan it, apply it to segments, indexes, epochs and producer state, and sync it.
 * `LogTruncator` calls them once no I/O is in flight and the recovery point on disk is lowered.
 *
 * The removal of segments is always synced. Otherwise a power loss could restore one beside newer appends.
 */
import type { DiskError } from '../runtime/disk.ts'
import { limits } from '../runtime/limits.ts'
import { nextOffsetOf } from './batch-facts.ts'
import { awaitAll, isPassing } from './disk-failures.ts'
import { saveEpochs } from './log-files.ts'
import { assertOffset, type LogState } from './log-state.ts'
import type { LogSyncer } from './log-syncer.ts'
import type { LogDamage } from './partition-log.ts'
import { loadSnapshot, removeSnapshots, replayProducers, snapshotOffsets } from './producer-replay.ts'
import { Segment } from './segment.ts'
import { deleteSegmentFiles } from './segment-deletion.ts'
import { rebuildIndexes } from './segment-indexes.ts'
import { damageFoundBy, type ScanResult, scanHeaders } from './segment-scan.ts'

/** The log restarts empty at `endOffset`. */
interface Restart {
  readonly type: 'restart'
  readonly endOffset: number
}

/** The log continues in `last`, after the last complete batch below the truncation offset. */
interface Shortening {
  readonly type: 'shorten'
  readonly endOffset: number
  readonly last: Segment
  readonly endPosition: number
  /** The max timestamp of the batches after the last retained index entry. */
  readonly largest: LargestTimestamp
  /** The index did not lead to a retained batch, and must be rebuilt. */
  readonly isMisled: boolean
  /** Segments or producer snapshots are removed, so the directory needs a sync. */
  readonly removesFiles: boolean
}

/** No checkpoint on disk may exceed `endOffset` when the plan is executed. */
export type CutPlan = Restart | Shortening

/**
 * The data to retain turned out to be corrupt. Truncating would also drop the records between the corruption
 * and the requested offset, which other replicas rely on.
 */
export interface RefusedCut {
  readonly type: 'refused'
  readonly damage: LogDamage
}

interface LargestTimestamp {
  readonly timestampMs: number
  readonly offset: number
}

/**
 * Computes the log end offset after truncating to `offset`. It is lower than `offset` if that falls inside a
 * batch or a compaction gap. `isCorrupt` means that corrupt data may start exactly at `offset`. Throws
 * `DiskError`.
 */
export function planCut(state: LogState, offset: number, isDamaged: boolean): CutPlan | RefusedCut {
  assertOffset(offset)
  const { segments, logStartOffset, environment } = state
  const restart: Restart = { type: 'restart', endOffset: offset }
  if (offset < segments.first.baseOffset) return restart
  const last = lastSegmentBelow(state, offset, isDamaged)
  const { isInsideBatch, ...kept } = keptBelow(state, last, offset)
  const { nextOffset: endOffset } = kept
  const removesFiles = last !== segments.active || snapshotOffsets(state).some((held) => held > endOffset)
  const plan: Shortening = { type: 'shorten', last, endOffset, removesFiles, ...kept }
  if (isDamaged) return plan
  // Only deleted records remain, and they end before `offset`. Keeping them would put the log end below
  // committed offsets, which this replica would assign again as leader.
  if (offset <= logStartOffset && endOffset < offset && !isInsideBatch) return restart
  const damage = damageFoundBy(kept, last, environment.buffers)
  return damage === null ? plan : { type: 'refused', damage }
}

/** The segment that becomes active. */
function lastSegmentBelow(state: LogState, offset: number, isDamaged: boolean): Segment {
  const { segments } = state
  const index = segments.indexOf(offset) - (isDamaged && overrunsInto(state, offset) ? 1 : 0)
  return segments.at(index) ?? segments.first
}

/**
 * Whether a segment starts at `offset` while the previous one has extra bytes past that offset. Truncation
 * can remove those bytes only by making the previous segment active.
 */
function overrunsInto({ segments, environment }: LogState, offset: number): boolean {
  const index = segments.indexOf(offset)
  const before = segments.at(index - 1)
  if (before === undefined || segments.at(index)?.baseOffset !== offset) return false
  const { fault, nextOffset } = scanHeaders(before, environment.buffers, 0, () => true)
  return nextOffset > offset || (nextOffset === offset && fault !== null)
}

interface Kept extends ScanResult, Pick<Shortening, 'largest' | 'isMisled'> {
  /** The offset falls inside a batch, which is removed in full. */
  readonly isInsideBatch: boolean
}

/** Scans the part of the segment that a truncation to `offset` retains. */
function keptBelow(
  state: LogState,
  segment: Segment,
  offset: number,
  // Start at a retained batch. The index entry of a removed batch may be the only record of an earlier max
  // timestamp.
  fromPosition = segment.offsetIndex.floor(offset - 1).position,
): Kept {
  let largest: LargestTimestamp = { timestampMs: -1, offset: -1 }
  let isInsideBatch = false
  const scanned = scanHeaders(segment, state.environment.buffers, fromPosition, (facts) => {
    const lastOffset = nextOffsetOf(facts) - 1
    if (lastOffset >= offset) {
      isInsideBatch = facts.baseOffset < offset
      return false
    }
    if (facts.maxTimestampMs > largest.timestampMs)
      largest = { timestampMs: facts.maxTimestampMs, offset: lastOffset }
    return true
  })
  // Everything after a corrupt batch is truncated with it. But the index may be at fault instead, and point
  // to no batch or to a removed one, so rescan from the start.
  if (fromPosition > 0 && (scanned.fault !== null || scanned.endPosition === fromPosition))
    return { ...keptBelow(state, segment, offset, 0), isMisled: true }
  return { ...scanned, isInsideBatch, largest, isMisled: false }
}

/**
 * Executes a plan, and can be retried after a failure. Returns any corruption found in the retained data.
 * Throws `DiskError`.
 */
export function carryOutCut(state: LogState, syncer: LogSyncer, plan: CutPlan): LogDamage | null {
  // Retention may have deleted the segment since the plan was made.
  if (plan.type === 'shorten' && !plan.last.isRetired) return shortenLog(state, syncer, plan)
  restartLog(state, syncer, plan.endOffset)
  return null
}

function shortenLog(state: LogState, syncer: LogSyncer, plan: Shortening): LogDamage | null {
  const { segments, environment, topic, partition, highWatermark } = state
  const { last, endOffset } = plan
  if (endOffset < highWatermark)
    environment.events.warn('Truncating the log below its high watermark', {
      topic,
      partition,
      offset: endOffset,
      highWatermark,
    })
  const snapshots = snapshotOffsets(state)
  const above = segments.all.filter((segment) => segment.baseOffset > last.baseOffset)
  if (above.length > 0) {
    state.snapshotOffset = Math.min(state.snapshotOffset, endOffset)
    // Delete the files first. If that fails on a full disk, the retry must still find the segments in the
    // list.
    deleteSegmentFiles(state, above)
    segments.removeAll(new Set(above))
    for (const segment of above) syncer.forget(segment)
  }
  shortenSegment(state, plan)
  removeSnapshots(
    state,
    snapshots.filter((snapshot) => snapshot > endOffset),
  )
  state.logEndOffset = endOffset
  state.writtenOffset = endOffset
  state.highWatermark = Math.min(highWatermark, endOffset)
  state.logStartOffset = Math.min(state.logStartOffset, endOffset)
  state.epochs.truncateFromEnd(endOffset)
  syncer.truncateTo(endOffset)
  syncer.noteWritten(last)
  // Undo in memory where possible. Producers wait while a follower truncates, and a replay could read the
  // whole log.
  const isKnown = !plan.removesFiles && state.producers.cutTo(endOffset)
  const unread = isKnown ? null : replayProducers(state, loadSnapshot(state, snapshots, endOffset))
  environment.logCut(topic, partition, endOffset)
  return unread
}

function shortenSegment(
  state: LogState,
  { last, endPosition, endOffset, largest, isMisled }: Shortening,
): void {
  last.cutTo(endPosition)
  last.truncateIndexes(endOffset)
  if (isMisled) rebuildIndexes(state, last)
  else if (largest.offset >= 0) last.raiseMaxTimestamp(largest.timestampMs, largest.offset)
}

/**
 * Removes everything and continues with an empty log at `offset`. Syncs the directory. Throws `DiskError`.
 */
export function restartLog(state: LogState, syncer: LogSyncer, offset: number): void {
  assertOffset(offset)
  const { segments, environment } = state
  removeSnapshots(state, snapshotOffsets(state))
  const old = [...segments.all]
  for (const segment of old) syncer.forget(segment)
  const fresh = Segment.fresh(environment.files, state.folder, offset, environment.clock.wallMs())
  deleteSegmentFiles(state, old)
  segments.resetTo(fresh)
  fresh.log.useOrCreate()
  fresh.hasLog = true
  environment.disk.syncDirectorySync(state.folder)
  state.epochs.clear()
  state.producers.clear()
  state.snapshotOffset = -1
  state.logStartOffset = offset
  state.logEndOffset = offset
  state.writtenOffset = offset
  state.highWatermark = offset
  syncer.restartAt(offset)
  environment.logCut(state.topic, state.partition, offset)
}

/**
 * Makes a truncation durable before the next append. If a power loss undid it, old batches and their producer
 * snapshots would reappear beside the new ones. `done` always runs.
 *
 * After a leader change, a follower usually drops a batch or two while producers wait. That case costs one
 * sync.
 */
export function settleCut(
  state: LogState,
  removesFiles: boolean,
  diskFailed: (error: DiskError) => void,
  done: () => void,
): void {
  const finish = awaitAll(4, diskFailed, done)
  if (removesFiles) syncNames(state, finish)
  else finish(null)
  if (state.epochs.isGoneUnsaved) saveEpochs(state, finish)
  else finish(null)
  // Only a truncation that empties the log can have lowered the log start offset.
  if (state.logStartOffset === state.logEndOffset) state.environment.saveLogStarts(() => finish(null))
  else finish(null)
  state.segments.active.log.sync(finish)
}

/** Retries while no file descriptor is available. */
function syncNames(state: LogState, done: (error: DiskError | null) => void): void {
  const { disk, clock } = state.environment
  disk.syncDirectory(state.folder, (error) => {
    if (error !== null && isPassing(error)) clock.schedule(limits.syncRetryMs, () => syncNames(state, done))
    else done(error)
  })
}
