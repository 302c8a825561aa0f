/** Executes the retention plan of one log. */

import type { DiskError } from '../../runtime/disk.ts'
import { catchDiskError, runSteps, type Step } from '../disk-errors.ts'
import type { LogSyncer } from '../log/append/log-syncer.ts'
import type { LogState } from '../log/log-state.ts'
import { advanceLogStart, afterSwap, dueOffsetOf } from '../log/log-state.ts'
import { syncOrDropEpochs } from '../log/metadata-files.ts'
import { syncLogStartSnapshot } from '../producers/log-start-snapshot.ts'
import { pruneSnapshots } from '../producers/producer-replay.ts'
import { markFirstSegment, unmarkFirstSegment } from '../segment/first-segment-mark.ts'
import { startIndexRebuild } from '../segment/index-rebuild.ts'
import { hasValidMaxTimestamp, verifiedMaxTimestampMs } from '../segment/index-repair.ts'
import type { Segment } from '../segment/segment.ts'
import { deleteSegmentFiles } from '../segment/segment-deletion.ts'
import type { RetainedSegment, RetentionInput, UploadedPrefix } from './retention-plan.ts'
import { planRetention, type RetentionPlan } from './retention-plan.ts'

export interface RetainedLog {
  readonly state: LogState
  readonly syncer: LogSyncer
  /** Null unless the log is corrupt. */
  readonly corruption: unknown
  roll(nowMs: number): void
}

export interface ReplicaFacts {
  readonly isFollower: boolean
  /** Null unless the partition is tiered. */
  readonly uploaded: UploadedPrefix | null
}

export function retentionInputOf(
  state: LogState,
  isCorrupt: boolean,
  nowMs: number,
  verifies = false,
): RetentionInput {
  const { logStartOffset, highWatermark, config } = state
  const { isFull: isDiskFull, isNearlyFull: isDiskNearlyFull } = state.environment.volume
  return {
    nowMs,
    logStartOffset,
    highWatermark,
    dueOffset: dueOffsetOf(state, nowMs),
    segments: retainedSegments(state, nowMs, verifies),
    isCorrupt,
    isDiskFull,
    isDiskNearlyFull,
    config,
  }
}

function onReplica(input: RetentionInput, { config }: LogState, replica: ReplicaFacts): RetentionInput {
  return { ...input, ...replica, config: { ...config, ...(replica.uploaded !== null && config.tiering) } }
}

/**
 * Verifies the time index of each segment that would be deleted by age. If one is wrong, rebuilds it and
 * plans again. A large segment then waits for a later round.
 */
function verifiedPlan(
  state: LogState,
  isCorrupt: boolean,
  nowMs: number,
  replica: ReplicaFacts,
): RetentionPlan {
  const verified = new Set<Segment>()
  for (;;) {
    const input = onReplica(retentionInputOf(state, isCorrupt, nowMs, true), state, replica)
    const plan = planRetention(input)
    if (plan.deleteCount === 0) return plan
    const ignoringAge = planRetention({ ...input, config: { ...input.config, retentionMs: -1 } })
    const candidates = state.segments.all
      .slice(ignoringAge.deleteCount, plan.deleteCount)
      .filter((segment) => !verified.has(segment))
    const suspect = candidates.filter(
      (segment) => segment.writtenBytes > 0 && !hasValidMaxTimestamp(state, segment),
    )
    if (suspect.length === 0) return plan
    for (const segment of suspect) void startIndexRebuild(state, segment)
    for (const segment of candidates) verified.add(segment)
  }
}

/**
 * Syncs what must outlast the expired segments, and then deletes them. The log goes on meanwhile, so the deletion is skipped unless it
 * is still right: `mayDelete` must hold, and a new plan must agree. `done` gets the number of bytes freed.
 */
export function applyRetention(
  log: RetainedLog,
  nowMs: number,
  replica: ReplicaFacts,
  mayDelete: () => boolean,
  done: (error: DiskError | null, freedBytes: number) => void,
): void {
  const { state } = log
  const { segments, truncationCount, removalCount } = state
  let deleteCount = 0
  let logStartOffset = 0
  const failure = catchDiskError(() => {
    // Skip this round while appends are queued, or while its syncs would hold up the other logs.
    if (state.writtenOffset !== state.logEndOffset || state.environment.volume.isStalled) return
    const plan = verifiedPlan(state, log.corruption !== null, nowMs, replica)
    deleteCount = plan.deleteCount
    logStartOffset = plan.logStartOffset
    if (plan.rollsFirst) log.roll(nowMs)
    // The name of the active segment preserves the log end offset, so it must be durable before the others are deleted.
    if (deleteCount > 0 && !segments.active.hasLog) segments.active.createFile()
  })
  if (failure !== null || deleteCount === 0) {
    done(failure, 0)
    return
  }

  const { markedFirstOffset } = state
  const keptOffset = (segments.at(deleteCount) ?? segments.active).baseOffset
  const isUnchanged = (): boolean =>
    mayDelete() &&
    state.truncationCount === truncationCount &&
    state.removalCount === removalCount &&
    state.markedFirstOffset === markedFirstOffset
  let freedBytes = 0
  const steps: Step[] = [
    (next) => syncOrDropEpochs(state, next),
    (next) => syncLogStartSnapshot(state, keptOffset, next),
    // Its sync of the directory also covers the snapshot and the active segment.
    (next) => unmarkFirstSegment(state, next),
    (next) => afterSwap(state, () => next(null)),
    (next) => {
      const input = onReplica(retentionInputOf(state, log.corruption !== null, nowMs), state, replica)
      if (planRetention(input).deleteCount >= deleteCount)
        freedBytes = deleteSegments(log, { deleteCount, logStartOffset }, replica)
      next(null)
    },
  ]
  runSteps(
    steps.map((step) => (next) => (isUnchanged() ? step(next) : done(null, 0))),
    (error) => done(error, freedBytes),
  )
}

/** Returns the number of bytes freed. Throws `DiskError`. */
function deleteSegments(
  { state, syncer }: RetainedLog,
  plan: Pick<RetentionPlan, 'deleteCount' | 'logStartOffset'>,
  replica: ReplicaFacts,
): number {
  const { segments, environment } = state
  state.markedFirstOffset = null
  const deleted = segments.all.slice(0, plan.deleteCount)
  let freedBytes = 0
  for (const segment of deleted) {
    freedBytes += segment.sizeBytes
    syncer.forget(segment)
  }
  segments.removeAll(new Set(deleted))

  // Raise the log start offset first. Deleting the files may fail, and no read may reach a removed segment.
  advanceLogStart(state, plan.logStartOffset)
  syncer.markDirChanged()
  deleteSegmentFiles(state, deleted)
  markFirstSegment(state)
  environment.checkpointsChanged()
  pruneSnapshots(state)

  environment.logger.info(
    replica.uploaded === null ? 'Deleted segments past retention' : 'Dropped uploaded segments',
    {
      topic: state.topic,
      partition: state.partition,
      segments: deleted.length,
      bytes: freedBytes,
      logStartOffset: state.logStartOffset,
    },
  )
  return freedBytes
}

/** Timestamps are loaded lazily, because each one costs a read per segment. */
function retainedSegments(state: LogState, nowMs: number, verifies: boolean): RetainedSegment[] {
  const { all } = state.segments
  const nextOffsetAt = (index: number): number => all[index + 1]?.baseOffset ?? state.logEndOffset
  return all.map((segment, index) => ({
    baseOffset: segment.baseOffset,
    nextOffset: nextOffsetAt(index),
    sizeBytes: segment.sizeBytes,
    arrivedMs: state.arrivals.timeOf(nextOffsetAt(index) - 1) ?? nowMs,
    get maxTimestampMs() {
      const indexedMs = verifies ? verifiedMaxTimestampMs(state, segment) : segment.maxTimestampMs
      return Math.max(indexedMs, segment.unindexedMaxTimestampMs)
    },
  }))
}
