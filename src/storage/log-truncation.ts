import type { DiskError } from '../runtime/disk.ts'
import { limits } from '../runtime/limits.ts'
import { nextOffsetOf } from './batch-facts.ts'
import { awaitAll, isPassing, toDiskError } from './disk-failures.ts'
import type { LogCheckpointing } from './log-checkpointing.ts'
import { saveEpochs } from './log-files.ts'
import { assertOffset, type LogState } from './log-state.ts'
import type { LogSyncer } from './log-syncer.ts'
import type { LogDamage } from './partition-log.ts'
import { loadSnapshot, removeSnapshots, replayProducers, snapshotOffsets } from './producer-replay.ts'
import { Segment } from './segment.ts'
import { deleteSegmentFiles } from './segment-deletion.ts'
import { rebuildIndexes } from './segment-indexes.ts'
import { damageFoundBy, type ScanResult, scanHeaders } from './segment-scan.ts'

export interface CutLog {
  readonly state: LogState
  readonly syncer: LogSyncer
  readonly checkpointing: LogCheckpointing
  readonly isOffline: boolean
  readonly isClosing: boolean
  readonly damage: LogDamage | null
}

export interface CuttingOwner {
  diskFailed(error: DiskError): void
  foundDamage(offset: number, reason: string): void
  logStartMoved(): void
  /** Runs `callback` when no write or sync is in flight. */
  whenQuiet(callback: () => void): void
  forgetPlaces(): void
  /** The truncation removed the corrupt data. */
  healed(): void
}

interface CutWish {
  /** The highest recovery point that may be on disk when `truncate` runs. */
  readonly recoveryPoint: number
  /** `truncate` removes files without syncing the directory. */
  readonly removesFiles: boolean
  readonly cut: () => void
}

export class LogCutting {
  readonly #log: CutLog
  readonly #owner: CuttingOwner
  #isUnderWay = false

  constructor(log: CutLog, owner: CuttingOwner) {
    this.#log = log
    this.#owner = owner
  }

  get isUnderWay(): boolean {
    return this.#isUnderWay
  }

  /** Removes everything at and above `offset`. `done` receives whether anything was removed. */
  cutTo(offset: number, done: (isCut: boolean) => void): void {
    this.#isUnderWay = true
    this.#owner.whenQuiet(() => this.#begin(offset, done))
  }

  #begin(offset: number, done: (isCut: boolean) => void): void {
    const { state, syncer, isOffline, isClosing, damage } = this.#log
    const isAbove = offset >= state.logEndOffset && damage === null
    // Remove epochs that start at or above the offset, even if no record is removed (KAFKA-10706).
    if (isAbove) state.epochs.truncateFromEnd(offset)
    if (isAbove || isOffline || isClosing) {
      this.#end(() => done(false))
      return
    }
    let plan: CutPlan | RefusedCut
    try {
      plan = planCut(state, offset, damage !== null)
    } catch (error) {
      this.#endure(toDiskError(error), () => this.#begin(offset, done), done)
      return
    }
    if (plan.type === 'refused') {
      this.#owner.foundDamage(plan.damage.offset, plan.damage.reason)
      this.#end(() => done(false))
      return
    }
    const removesFiles = plan.type === 'shorten' && plan.removesFiles
    const cut = (): void => this.#judge(carryOutCut(state, syncer, plan))
    this.#cut({ recoveryPoint: plan.endOffset, removesFiles, cut }, done)
  }

  /** Removes everything and continues with an empty log at `offset`. */
  restartAt(offset: number, done: () => void): void {
    this.#isUnderWay = true
    this.#owner.whenQuiet(() => {
      if (this.#log.isOffline) {
        this.#end(done)
        return
      }
      const restart = (): void => {
        restartLog(this.#log.state, this.#log.syncer, offset)
        this.#owner.healed()
      }
      this.#cut({ recoveryPoint: 0, removesFiles: false, cut: restart }, done)
    })
  }

  /** `found` is the corruption that the truncation itself detected. */
  #judge(unread: LogDamage | null): void {
    const { state, damage } = this.#log
    // Corruption below the new log end offset remains.
    if (damage !== null && damage.offset >= state.logEndOffset) this.#owner.healed()
    if (unread !== null) this.#owner.foundDamage(unread.offset, unread.reason)
  }

  #end(done: () => void): void {
    this.#isUnderWay = false
    done()
  }

  #cut(wish: CutWish, done: (isCut: boolean) => void): void {
    const { recoveryPoint, removesFiles, cut } = wish
    const { state, checkpointing } = this.#log
    const startBefore = state.logStartOffset
    checkpointing.lowerRecoveryPoint(recoveryPoint, () => {
      if (this.#log.isOffline || this.#log.isClosing) return this.#end(() => done(false))
      state.cuts++
      this.#owner.forgetPlaces()
      const failure = checkpointing.attemptCut(cut)
      // The steps are idempotent, so a retry repeats all of them.
      if (failure !== null) return this.#endure(failure, () => this.#cut(wish, done), done)
      if (state.logStartOffset !== startBefore) this.#owner.logStartMoved()
      settleCut(
        state,
        removesFiles,
        (error) => this.#owner.diskFailed(error),
        () => this.#end(() => done(true)),
      )
    })
  }

  #endure(failure: DiskError, again: () => void, done: (isCut: boolean) => void): void {
    if (isPassing(failure)) {
      this.#log.state.environment.clock.schedule(limits.syncRetryMs, again)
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
  readonly isMisled: boolean
  /** Segments or producer snapshots are removed, so the directory needs a sync. */
  readonly removesFiles: boolean
}

/** No checkpoint on disk may exceed `endOffset` when the plan is executed. */
type CutPlan = Restart | Shortening

/**
 * The data to retain turned out to be corrupt. Truncating would also drop the records between the corruption
 * and the requested offset, which other replicas rely on.
 */
interface RefusedCut {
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
function planCut(state: LogState, offset: number, isDamaged: boolean): CutPlan | RefusedCut {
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
function carryOutCut(state: LogState, syncer: LogSyncer, plan: CutPlan): LogDamage | null {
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
function restartLog(state: LogState, syncer: LogSyncer, offset: number): void {
  assertOffset(offset)
  const { segments, environment } = state
  removeSnapshots(state, snapshotOffsets(state))
  const old = [...segments.all]
  for (const segment of old) syncer.forget(segment)
  const fresh = Segment.fresh(environment.files, state.folder, offset, environment.clock.wallMs())
  deleteSegmentFiles(state, old)
  segments.resetTo(fresh)
  fresh.createFile()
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
function settleCut(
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
