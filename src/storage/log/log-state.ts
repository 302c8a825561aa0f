/** The mutable state of one log, shared by the modules that append, read, truncate and clean it. */
import { DiskError, joinPath } from '../../runtime/disk.ts'
import type { ArrivalTimes } from '../arrival/arrival-times.ts'
import type { AtomicFile } from '../atomic-file.ts'
import { type Done, isTransient } from '../disk-errors.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import type { SegmentList } from '../segment/segment-list.ts'
import type { LeaderEpochCache } from './leader-epoch-cache.ts'
import type { LogConfig } from './log-config.ts'
import type { LogEnvironment } from './log-environment.ts'

/** How far compaction has removed tombstones and transaction markers. See `cleanup/purge-mark.ts`. */
export interface PurgeMark {
  /** No tombstone or marker at or above this offset was purged. */
  readonly offset: number
  /** Counts the purges since the log was opened. A later purge may leave `offset` unchanged. */
  readonly count: number
}

export interface LogState {
  readonly environment: LogEnvironment
  readonly topic: string
  readonly partition: number
  /** The path of the partition directory. It changes when the log is deleted or a future log is promoted. */
  dir: string
  config: LogConfig
  readonly segments: SegmentList
  readonly epochs: LeaderEpochCache
  readonly epochFile: AtomicFile
  /** Marks above the log end offset are left over from a truncation, and the next append drops them. */
  readonly arrivals: ArrivalTimes
  readonly arrivalFile: AtomicFile
  /** The file exists and is valid. */
  hasArrivalFile: boolean
  readonly producers: ProducerState
  logStartOffset: number
  logEndOffset: number
  writtenOffset: number
  highWatermark: number
  purgeMark: PurgeMark
  readonly purgeFile: AtomicFile
  /** The offset in `purgeFile`, or -1 while that is unknown. Appends are written only while it is that of `purgeMark`. */
  savedPurgeOffset: number
  /** The offset of the newest producer snapshot, or -1. */
  snapshotOffset: number
  /** The log has the `.new` marker: checkpoint entries under its name belong to an earlier log. */
  hasNewMarker: boolean
  /** Set in a new log until its marker is durable. Its topic id and its records are written only then. */
  awaitsMarker: { readonly topicId: string | null } | null
  /** Non-null while a swap waits for its sync. It holds the changes of segments that must wait for the swap. */
  swapWaiters: (() => void)[] | null
  /** See `recovery/rebuild-marker.ts`. */
  hasRebuildMarker: boolean
  /** See `segment/first-segment-mark.ts`. */
  markedFirstOffset: number | null
  /** See `recovery/tail-mark.ts`. */
  tailMark: number | null
  allowsGaps: boolean
  /** A reader recently reached the log end, so new appends are worth caching. */
  hasTailReader: boolean
  /** Counts truncations, so that asynchronous work can detect that its view is stale. */
  truncationCount: number
  /** Counts the deletions and replacements of segments. A cached read is valid only while it stays the same. */
  removalCount: number
}

export function pathIn(state: LogState, name: string): string {
  return joinPath(state.dir, name)
}

/**
 * Updates all paths after the partition directory was renamed. Pending work must use the new path, because a
 * new log may take the old one. Open files stay open.
 */
export function onDirRenamed(state: LogState, dir: string): void {
  const renamed = (path: string): string => dir + path.slice(state.dir.length)
  for (const segment of state.segments.all)
    for (const file of segment.pooledFiles()) file.onRenamed(renamed(file.path))
  for (const file of [state.epochFile, state.arrivalFile, state.purgeFile]) file.onRenamed(renamed(file.path))
  state.dir = dir
}

/** A deleted log's directory may be gone, or belong to another log. */
export function syncLogDirectory(state: LogState, done: Done): void {
  if (state.epochFile.isAbandoned) done(new DiskError('ENOENT', state.dir, 'the partition is deleted'))
  else state.environment.disk.syncDirectory(state.dir, done)
}

/** For a sync that nothing waits for. */
export function failDirectoryOnError(state: LogState): Done {
  return (error) => {
    if (error !== null && !isTransient(error) && !state.epochFile.isAbandoned)
      state.environment.directoryFailed(error)
  }
}

export function afterSwap(state: LogState, callback: () => void): void {
  if (state.swapWaiters === null) callback()
  else state.swapWaiters.push(callback)
}

/** Offsets are int64 on the wire and numbers here. A value beyond 2^53 comes from a bug or an attack. */
export function assertOffset(offset: number): void {
  if (!Number.isSafeInteger(offset) || offset < 0) throw new Error(`invalid offset: ${offset}`)
}

/**
 * Raises the log start offset and truncates the epochs to match. Retention deletes the segments below it
 * later. `offset` must not exceed the high watermark. Returns whether the offset changed.
 */
export function advanceLogStart(state: LogState, offset: number): boolean {
  assertOffset(offset)
  if (offset <= state.logStartOffset) return false
  state.logStartOffset = offset
  state.highWatermark = Math.max(state.highWatermark, offset)
  state.epochs.truncateFromStart(offset)
  state.environment.checkpointsChanged()
  return true
}

/** The first offset that `delivery.delay.ms` still holds back, or infinity without a delay. A record of unknown arrival is not due. */
export function dueOffsetOf({ config, arrivals }: LogState, nowMs: number): number {
  const { deliveryDelayMs } = config
  return deliveryDelayMs === 0 ? Number.POSITIVE_INFINITY : arrivals.endOffsetAt(nowMs - deliveryDelayMs)
}

/** Clamps `offset` to the log start and end offsets. */
export function setHighWatermark(state: LogState, offset: number): void {
  const clamped = Math.min(Math.max(offset, state.logStartOffset), state.logEndOffset)
  if (clamped === state.highWatermark) return
  state.highWatermark = clamped
  advanceLastStableOffset(state)
  state.environment.checkpointsChanged()
}

/**
 * A transaction becomes stable when its marker is both below the high watermark and written. An abort is indexed only with
 * that write, which a slow follower finishes after the high watermark has passed. Until then, compaction and read_committed
 * fetches would take the aborted records for committed ones.
 */
export function advanceLastStableOffset(state: LogState): void {
  state.producers.stabilizeBelow(Math.min(state.highWatermark, state.writtenOffset))
}
