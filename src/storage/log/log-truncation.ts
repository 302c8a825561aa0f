/**
 * Truncates an open log in an order that is safe against a crash at any point:
 *
 * 1. Wait for the writes and syncs in flight.
 * 2. Plan where the log will end. Release the log's journal entries, and lower the recovery point and the synced offset to that
 *    end. Before a restart, remove the mark of the first segment, and store the inherited producer state.
 * 3. Truncate the segments, indexes, leader epochs and producer state.
 * 4. Sync the truncation. A power loss could otherwise restore a removed segment beside newer appends.
 *
 * The caller must not append until then. A transient disk error causes a retry.
 */

import { assert } from '../../common/assert.ts'
import type { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { completeCreation } from '../directories/stale-checkpoints.ts'
import { awaitAll, isTransient, runSteps, type Step, toDiskError } from '../disk-errors.ts'
import { adoptProducers, storeInheritedProducers } from '../producers/log-start-snapshot.ts'
import type { ProducerEntry } from '../producers/producer-entry.ts'
import {
  loadSnapshot,
  removeSnapshots,
  replayProducers,
  snapshotOffsets,
} from '../producers/producer-replay.ts'
import type { RecoveryPointTracker } from '../recovery/recovery-point.ts'
import { lowerSyncedOffset } from '../recovery/synced-offset.ts'
import type { LogCorruption } from '../scrub/corrupt-range.ts'
import { findCorruptRanges } from '../scrub/log-integrity.ts'
import { type BatchInfo, nextOffsetOf } from '../segment/batch-info.ts'
import { unmarkFirstSegment } from '../segment/first-segment-mark.ts'
import { rebuildIndexes } from '../segment/index-rebuild.ts'
import { Segment } from '../segment/segment.ts'
import { deleteSegmentFiles } from '../segment/segment-deletion.ts'
import {
  corruptionFoundBy,
  corruptionIn,
  type SegmentScanResult,
  scanBatches,
} from '../segment/segment-scan.ts'
import type { LogSyncer } from './append/log-syncer.ts'
import { assertOffset, type LogState } from './log-state.ts'
import { saveEpochs } from './metadata-files.ts'

export interface TruncatedLog {
  readonly state: LogState
  readonly syncer: LogSyncer
  readonly recoveryTracker: RecoveryPointTracker
  readonly isOffline: boolean
  readonly isClosing: boolean
  readonly corruption: LogCorruption | null
}

export interface TruncatorOwner {
  diskFailed(error: DiskError): void
  onCorruption(offset: number, reason: string): void
  logStartMoved(): void
  /** Runs `callback` when no write or sync is in flight. */
  whenIdle(callback: () => void): void
  clearReadCursors(): void
  /** The truncation removed the corrupt data. */
  clearCorruption(): void
  /** The truncation may also have removed corrupt ranges. */
  onTruncated(): void
}

interface TruncationJob {
  /** The highest recovery point that may be on disk when `truncate` runs. */
  readonly recoveryPoint: number
  /** `truncate` removes files without syncing the directory. */
  readonly removesFiles: boolean
  /** Null unless the log will be emptied. Retention can change that until `truncate` runs. */
  readonly restart: () => { readonly offset: number; readonly producers: readonly ProducerEntry[] } | null
  readonly truncate: () => void
}

export class LogTruncator {
  readonly #log: TruncatedLog
  readonly #owner: TruncatorOwner
  #isPending = false

  constructor(log: TruncatedLog, owner: TruncatorOwner) {
    this.#log = log
    this.#owner = owner
  }

  get isPending(): boolean {
    return this.#isPending
  }

  /** Removes everything at and above `offset`. `done` receives whether anything was removed. */
  truncateTo(offset: number, done: (isTruncated: boolean) => void): void {
    this.#isPending = true
    this.#owner.whenIdle(() => this.#begin(offset, done))
  }

  #begin(offset: number, done: (isTruncated: boolean) => void): void {
    const { state, syncer, isOffline, isClosing, corruption } = this.#log
    const isAbove = offset >= state.logEndOffset && corruption === null
    // Remove epochs that start at or above the offset, even if no record is removed (KAFKA-10706).
    if (isAbove) state.epochs.truncateFromEnd(offset)
    if (isAbove || isOffline || isClosing) {
      this.#end(() => done(false))
      return
    }

    let plan: TruncationPlan | RejectedTruncation
    try {
      plan = planTruncation(state, offset, corruption !== null)
    } catch (error) {
      this.#retryOrFail(toDiskError(error), () => this.#begin(offset, done), done)
      return
    }
    if (plan.type === 'rejected') {
      this.#owner.onCorruption(plan.corruption.offset, plan.corruption.reason)
      this.#end(() => done(false))
      return
    }

    const removesFiles = plan.type === 'shorten' && plan.removesFiles
    const truncate = (): void => this.#updateCorruption(executeTruncation(state, syncer, plan))
    const restart = () => (isShortening(plan) ? null : { offset: plan.endOffset, producers: [] })
    this.#execute({ recoveryPoint: plan.endOffset, removesFiles, restart, truncate }, done)
  }

  /** Removes everything and continues with an empty log at `offset`. */
  restartAt(offset: number, producers: readonly ProducerEntry[], done: () => void): void {
    this.#isPending = true
    this.#owner.whenIdle(() => {
      if (this.#log.isOffline) {
        this.#end(done)
        return
      }
      const truncate = (): void => {
        restartLog(this.#log.state, this.#log.syncer, offset, producers)
        this.#owner.clearCorruption()
      }
      this.#execute(
        { recoveryPoint: 0, removesFiles: true, restart: () => ({ offset, producers }), truncate },
        done,
      )
    })
  }

  /** `found` is the corruption that the truncation itself detected. */
  #updateCorruption(found: LogCorruption | null): void {
    const { state, corruption } = this.#log
    // Corruption below the new log end offset remains.
    if (corruption !== null && corruption.offset >= state.logEndOffset) this.#owner.clearCorruption()
    if (found !== null) this.#owner.onCorruption(found.offset, found.reason)
  }

  #end(done: () => void): void {
    this.#isPending = false
    if (!this.#log.isOffline) this.#owner.onTruncated()
    done()
  }

  #execute(job: TruncationJob, done: (isTruncated: boolean) => void): void {
    const { state, syncer, recoveryTracker } = this.#log
    const retry = (): void => this.#execute(job, done)
    recoveryTracker.lowerRecoveryPoint(job.recoveryPoint, () =>
      syncer.journalTail.release(() => {
        const { removalCount, markedFirstOffset } = state
        const isStopped = (): boolean => this.#log.isOffline || this.#log.isClosing
        const steps = this.#preparations(job).map(
          (step): Step =>
            (next) =>
              isStopped() ? next(null) : step(next),
        )
        runSteps(steps, (error) => {
          if (isStopped()) this.#end(() => done(false))
          else if (error !== null) this.#retryOrFail(error, retry, done)
          // Retention has deleted segments or rolled the log meanwhile, and so marked the first segment.
          else if (state.removalCount !== removalCount || state.markedFirstOffset !== markedFirstOffset)
            retry()
          else this.#truncate(job, retry, done)
        })
      }),
    )
  }

  /** What must be durable before a batch is removed. */
  #preparations({ recoveryPoint, restart }: TruncationJob): Step[] {
    const { state, syncer } = this.#log
    const steps: Step[] = [
      (next) => completeCreation(state, syncer, next),
      (next) => lowerSyncedOffset(state.environment.disk, state.dir, recoveryPoint, next),
    ]
    const start = restart()
    if (start === null) return steps
    if (state.markedFirstOffset !== null) steps.push((next) => unmarkFirstSegment(state, next))
    // No crash may leave the new segment without the producer state.
    return [...steps, (next) => storeInheritedProducers(state, start.producers, start.offset, next)]
  }

  #truncate(job: TruncationJob, retry: () => void, done: (isTruncated: boolean) => void): void {
    const { state, syncer, recoveryTracker } = this.#log
    assert(syncer.journalTail.heldSegments.length === 0, 'no replay undoes a truncation')
    const startBefore = state.logStartOffset
    const removesFiles = job.removesFiles || job.restart() !== null
    state.truncationCount++
    this.#owner.clearReadCursors()
    const failure = recoveryTracker.runTruncation(job.truncate)
    // The steps are idempotent, so a retry repeats all of them.
    if (failure !== null) {
      this.#retryOrFail(failure, retry, done)
      return
    }

    if (state.logStartOffset !== startBefore) this.#owner.logStartMoved()
    syncTruncation(
      state,
      removesFiles,
      (error) => this.#owner.diskFailed(error),
      () => this.#end(() => done(true)),
    )
  }

  #retryOrFail(failure: DiskError, retry: () => void, done: (isTruncated: boolean) => void): void {
    if (isTransient(failure)) {
      this.#log.state.environment.clock.schedule(limits.syncRetryMs, retry)
      return
    }
    this.#owner.diskFailed(failure)
    this.#end(() => done(false))
  }
}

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
  readonly isIndexWrong: boolean
  /** Segments or producer snapshots are removed, so the directory needs a sync. */
  readonly removesFiles: boolean
}

/** No checkpoint on disk may exceed `endOffset` when the plan is executed. */
type TruncationPlan = Restart | Shortening

/**
 * The data to retain turned out to be corrupt. Truncating would also drop the records between the corruption
 * and the requested offset, which other replicas rely on.
 */
interface RejectedTruncation {
  readonly type: 'rejected'
  readonly corruption: LogCorruption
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
function planTruncation(
  state: LogState,
  offset: number,
  isCorrupt: boolean,
): TruncationPlan | RejectedTruncation {
  assertOffset(offset)
  const { segments, logStartOffset } = state
  const restart: Restart = { type: 'restart', endOffset: offset }
  if (offset < segments.first.baseOffset) return restart

  const last = lastSegmentBelow(state, offset, isCorrupt)
  const { isInsideBatch, endsAtGap, ...retained } = scanRetained(state, last, offset)
  const { nextOffset: endOffset } = retained
  const removesFiles =
    last !== segments.active || snapshotOffsets(state).some((snapshot) => snapshot > endOffset)
  const plan: Shortening = { type: 'shorten', last, endOffset, removesFiles, ...retained }
  if (isCorrupt) return plan
  // Only deleted records remain, and they end before `offset`. Keeping them would put the log end below
  // committed offsets, which this replica would assign again as leader.
  if (offset <= logStartOffset && endOffset < offset && !isInsideBatch) return restart

  // A corrupt base offset looks like a compaction gap, so check the segment. Truncating at a false gap would drop valid
  // batches below `offset`.
  const ranges = endsAtGap ? findCorruptRanges(state, last) : last.findings.ranges
  const split = ranges.find((range) => range.fromOffset < offset && range.toOffset > endOffset)
  const fault = endOffset < offset ? corruptionFoundBy(retained, last) : null
  const corruption = split === undefined ? fault : corruptionIn(split, last)
  return corruption === null ? plan : { type: 'rejected', corruption }
}

/** The segment that becomes active. */
function lastSegmentBelow(state: LogState, offset: number, isCorrupt: boolean): Segment {
  const { segments } = state
  const index = segments.indexOf(offset) - (isCorrupt && overrunsInto(state, offset) ? 1 : 0)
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
  const { fault, nextOffset } = scanBatches(before, environment.buffers, 0, () => true, [])
  return nextOffset > offset || (nextOffset === offset && fault !== null)
}

interface RetainedRange extends SegmentScanResult, Pick<Shortening, 'largest' | 'isIndexWrong'> {
  /** The offset falls inside a batch, which is removed in full. */
  readonly isInsideBatch: boolean
  /** Offsets below the truncation offset are missing before the first removed batch. */
  readonly endsAtGap: boolean
}

/** Scans the part of the segment that a truncation to `offset` retains. */
function scanRetained(
  state: LogState,
  segment: Segment,
  offset: number,
  // Start at a retained batch. The index entry of a removed batch may be the only record of an earlier max
  // timestamp.
  fromPosition = segment.offsetIndex.floor(offset - 1).position,
): RetainedRange {
  let largest: LargestTimestamp = { timestampMs: -1, offset: -1 }
  let removedOffset = -1
  const visit = (info: BatchInfo): boolean => {
    const lastOffset = nextOffsetOf(info) - 1
    if (lastOffset >= offset) {
      removedOffset = info.baseOffset
      return false
    }
    if (info.maxTimestampMs > largest.timestampMs)
      largest = { timestampMs: info.maxTimestampMs, offset: lastOffset }
    return true
  }

  const retainedRanges = segment.findings.ranges.filter(
    (range) => range.fromOffset < offset && range.toOffset <= offset,
  )
  const scanned = scanBatches(segment, state.environment.buffers, fromPosition, visit, retainedRanges)

  // Everything after a corrupt batch is truncated with it. But the index may be at fault instead, and point
  // to no batch or to a removed one, so rescan from the start.
  if (fromPosition !== 0 && (scanned.fault !== null || scanned.endPosition === fromPosition))
    return { ...scanRetained(state, segment, offset, 0), isIndexWrong: true }
  const isInsideBatch = removedOffset >= 0 && removedOffset < offset
  const endsAtGap = scanned.nextOffset < Math.min(offset, removedOffset)
  return { ...scanned, isInsideBatch, endsAtGap, largest, isIndexWrong: false }
}

/** Retention may have deleted the segment since the plan was made. */
function isShortening(plan: TruncationPlan): plan is Shortening {
  return plan.type === 'shorten' && !plan.last.isRetired
}

/**
 * Executes a plan, and can be retried after a failure. Returns any corruption found in the retained data.
 * Throws `DiskError`.
 */
function executeTruncation(state: LogState, syncer: LogSyncer, plan: TruncationPlan): LogCorruption | null {
  if (isShortening(plan)) return shortenLog(state, syncer, plan)
  restartLog(state, syncer, plan.endOffset)
  return null
}

function shortenLog(state: LogState, syncer: LogSyncer, plan: Shortening): LogCorruption | null {
  const { segments, environment, topic, partition, highWatermark } = state
  const { last, endOffset } = plan
  if (endOffset < highWatermark)
    environment.logger.warn('Truncating the log below its high watermark', {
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
  syncer.onChanged(last)

  // Undo in memory where possible. Producers wait while a follower truncates, and a replay could read the
  // whole log.
  const isUndone = !plan.removesFiles && state.producers.truncateTo(endOffset)
  const found = isUndone ? null : replayProducers(state, loadSnapshot(state, snapshots, endOffset))
  environment.onTruncated(topic, partition, endOffset)
  return found
}

function shortenSegment(
  state: LogState,
  { last, endPosition, endOffset, largest, isIndexWrong }: Shortening,
): void {
  last.truncateFile(endPosition)
  last.truncateIndexes(endOffset)
  if (isIndexWrong) rebuildIndexes(state, last)
  else if (largest.offset >= 0) last.raiseMaxTimestamp(largest.timestampMs, largest.offset)
}

/**
 * Removes everything and continues with an empty log at `offset`. The snapshot of `producers` must be durable. Throws `DiskError`.
 */
function restartLog(
  state: LogState,
  syncer: LogSyncer,
  offset: number,
  producers: readonly ProducerEntry[] = [],
): void {
  assertOffset(offset)
  const { segments, environment } = state
  const keptSnapshot = producers.length > 0 ? offset : -1
  state.markedFirstOffset = null
  removeSnapshots(
    state,
    snapshotOffsets(state).filter((snapshot) => snapshot !== keptSnapshot),
  )
  state.snapshotOffset = keptSnapshot

  const old = [...segments.all]
  for (const segment of old) syncer.forget(segment)
  const fresh = Segment.fresh(environment.files, state.dir, offset, environment.clock.wallMs())
  deleteSegmentFiles(state, old)
  segments.resetTo(fresh)
  adoptProducers(state, producers, offset)
  fresh.createFile()
  // The old segments return if the power fails before the next sync of the directory.
  fresh.mayRegainBatches = true
  state.epochs.clear()
  state.logStartOffset = offset
  state.logEndOffset = offset
  state.writtenOffset = offset
  state.highWatermark = offset
  syncer.restartAt(offset)
  environment.onTruncated(state.topic, state.partition, offset)
}

/**
 * Makes a truncation durable before the next append. If a power loss undid it, old batches and their producer
 * snapshots would reappear beside the new ones. `done` always runs.
 *
 * After a leader change, a follower usually drops a batch or two while producers wait. That case costs one
 * sync.
 */
function syncTruncation(
  state: LogState,
  removesFiles: boolean,
  diskFailed: (error: DiskError) => void,
  done: () => void,
): void {
  const finish = awaitAll(4, diskFailed, done)
  if (removesFiles) syncDir(state, finish)
  else finish(null)
  if (state.epochs.hasUnsavedRemoval) saveEpochs(state, finish)
  else finish(null)
  // Only a truncation that empties the log can have lowered the log start offset.
  if (state.logStartOffset === state.logEndOffset) state.environment.saveLogStarts(() => finish(null))
  else finish(null)
  state.segments.active.log.sync(finish)
}

/** Retries while no file descriptor is available. */
function syncDir(state: LogState, done: (error: DiskError | null) => void): void {
  const { disk, clock } = state.environment
  disk.syncDirectory(state.dir, (error) => {
    if (error !== null && isTransient(error)) clock.schedule(limits.syncRetryMs, () => syncDir(state, done))
    else done(error)
  })
}
