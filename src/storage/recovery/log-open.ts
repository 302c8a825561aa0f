/**
 * Creates a log, or loads one from its partition directory: resolves leftover files, reads the metadata files
 * and runs recovery.
 */

import { assert } from '../../common/assert.ts'
import { joinPath } from '../../runtime/disk.ts'
import { ARRIVAL_FILE, loadArrivals } from '../arrival/arrival-checkpoint.ts'
import { ArrivalTimes } from '../arrival/arrival-times.ts'
import { AtomicFile } from '../atomic-file.ts'
import { loadPurgeMark, NEVER_PURGED, PURGED_OFFSET_FILE } from '../cleanup/purge-mark.ts'
import { DELETED_TOPIC_ID, removeMarkedDir } from '../directories/deletion-marker.ts'
import {
  completeCreation,
  createNewMarker,
  markAsNew,
  NEW_LOG_FILE,
} from '../directories/stale-checkpoints.ts'
import { isTransient, toDiskError } from '../disk-errors.ts'
import { LeaderEpochCache } from '../log/leader-epoch-cache.ts'
import { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import type { LogEnvironment } from '../log/log-environment.ts'
import type { LogState } from '../log/log-state.ts'
import { failDirectoryOnError } from '../log/log-state.ts'
import {
  LEADER_EPOCH_FILE,
  matchesTopicId,
  PARTITION_METADATA_FILE,
  readEpochs,
  readTopicId,
  rewriteSmallFiles,
  saveRecoveredEpochs,
  writeTopicId,
} from '../log/metadata-files.ts'
import { verifyTransactionIndexes } from '../producers/aborted-transactions.ts'
import { pruneSnapshots, snapshotOffsets } from '../producers/producer-replay.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { CORRUPT_SEGMENTS_FILE, NO_HINT, readCorruptionHint } from '../scrub/corruption-hint.ts'
import {
  createPlaceholderSegment,
  markedOffsetIn,
  markFirstSegment,
  unmarkFirstSegmentSync,
} from '../segment/first-segment-mark.ts'
import { Segment, type SegmentFiles } from '../segment/segment.ts'
import { SegmentList } from '../segment/segment-list.ts'
import { parseSegmentFileName, segmentFileName } from '../segment/segment-names.ts'
import {
  completeSwaps,
  type FileInfo,
  offsetAfterSwap,
  planLeftoverFiles,
  type SwapEnd,
} from './leftover-files.ts'
import { type RecoveryInput, recoverLog } from './log-recovery.ts'
import { REBUILD_FILE } from './rebuild-marker.ts'
import { findSwapEnd } from './swap-end.ts'
import {
  higherOf,
  isSyncedOffsetFile,
  raiseSyncedOffset,
  removeSyncedOffset,
  type SyncedOffset,
  sealedBelow,
  syncedBelow,
  syncedOffsetIn,
} from './synced-offset.ts'
import { isTailMark, markTail, tailMarkIn } from './tail-mark.ts'
import { rewriteTail } from './tail-rewrite.ts'

export interface LogIdentity {
  readonly topic: string
  readonly partition: number
  /** The path of the partition directory. */
  readonly folder: string
}

/** The log's entries in the checkpoint files. */
export interface LogCheckpoints extends Omit<RecoveryInput, 'synced' | 'swappedSegments' | 'topicId'> {
  /** Null means the base offset of the first segment. */
  readonly logStartOffset: number | null
  /** Null means the log start offset. The value is only a hint, because the checkpoint may lag. */
  readonly highWatermark: number | null
  /** A sync failed in this log directory, so the data above the recovery point must be rewritten. */
  readonly rewritesTail: boolean
  /** The previous process kept the `first-segment-` marks up to date. Kafka and earlier releases do not. */
  readonly hasCurrentMarks?: boolean
  /** These values are not those of an earlier log with the same name, so they apply even to a marked log. */
  readonly ignoresNewMarker?: boolean
}

/**
 * Creates the directory and an empty segment at `startOffset`, without syncing them. `hasStaleCheckpoints`
 * means that the checkpoint files may have entries of an earlier log with this name.
 */
export function createLog(
  environment: LogEnvironment,
  identity: LogIdentity,
  config: LogConfig,
  topicId: string | null,
  startOffset = 0,
  hasStaleCheckpoints = false,
): Log {
  environment.disk.makeDirectory(identity.folder)
  if (hasStaleCheckpoints) createNewMarker(environment.disk, identity.folder)
  const segment = Segment.fresh(environment.files, identity.folder, startOffset, environment.clock.wallMs())
  segment.createFile()
  const state = newState(environment, identity, config, [segment])
  state.logStartOffset = startOffset
  state.logEndOffset = startOffset
  state.writtenOffset = startOffset
  state.highWatermark = startOffset
  state.hasNewMarker = hasStaleCheckpoints
  if (hasStaleCheckpoints) state.awaitsMarker = { topicId }
  else if (topicId !== null) writeTopicId(state, topicId, true)
  markTail(state)
  const log = new Log({
    state,
    wasClean: true,
    durableOffset: 0,
    recoveryPoint: 0,
    isDirNew: true,
    corruption: null,
    topicId,
  })
  // After a transient error, the first write or truncation tries again.
  completeCreation(state, log.syncer, failDirectoryOnError(state))
  return log
}

const FIRST_SEGMENT = segmentFileName(0, 'log')

const NO_CHECKPOINTS = {
  recoveryPoint: 0,
  cleanedOffset: -1,
  logStartOffset: null,
  highWatermark: null,
  described: undefined,
} as const

/**
 * Loads a log. An empty directory is an empty log. If the directory is marked as deleted, removes it and
 * returns null. Throws `DiskError`.
 */
export function openLog(
  environment: LogEnvironment,
  identity: LogIdentity,
  config: LogConfig,
  checkpointed: LogCheckpoints,
): Log | null {
  const found = listFiles(environment, identity.folder)
  const swaps = completeSwaps(found).map((offset) => findSwapEnd(environment, identity.folder, found, offset))
  const files = resolveLeftoverFiles(environment, identity.folder, found, swaps)
  const has = (name: string): boolean => files.some((file) => file.name === name)
  const topicId = has(PARTITION_METADATA_FILE) ? readTopicId(environment.disk, identity.folder) : null
  if (matchesTopicId(topicId, DELETED_TOPIC_ID)) {
    removeMarkedDir(environment.disk, identity.folder)
    return null
  }

  // After a power loss, a new log may remain without its marker, but then also without its topic id and records. An operator also
  // leaves an empty directory to have a log fetched again, and the old recovery point must not apply after a crash.
  const isBlank =
    !has(PARTITION_METADATA_FILE) &&
    files.every(({ name, sizeBytes }) => (name === FIRST_SEGMENT ? sizeBytes === 0 : isTailMark(name)))
  const isMarked = isBlank || has(NEW_LOG_FILE)
  // A marker that exists may be unsynced, if the previous process was killed while it created the log.
  if (isMarked) markAsNew(environment.disk, identity.folder)
  const areStale = isMarked && !checkpointed.wasClean && !checkpointed.ignoresNewMarker
  const checkpoints = areStale ? { ...checkpointed, ...NO_CHECKPOINTS } : checkpointed

  const segmentFiles = findSegments(environment, identity, files, checkpoints)
  const segments = segmentFiles.map((segment) => new Segment(environment.files, identity.folder, segment))
  if (segments.length === 0) {
    const startOffset = checkpoints.logStartOffset ?? 0
    const fresh = Segment.fresh(environment.files, identity.folder, startOffset, environment.clock.wallMs())
    fresh.createFile()
    segments.push(fresh)
  }

  const state = newState(environment, identity, config, segments)
  // After a clean shutdown the checkpoints are current, but the marker must still be removed before a later
  // crash.
  state.hasNewMarker = isMarked
  state.hasRebuildMarker = has(REBUILD_FILE)
  const epochs = has(LEADER_EPOCH_FILE) ? readEpochs(state) : null
  if (epochs !== null) state.epochs.load(epochs)
  state.tailMark = tailMarkIn(files)
  state.logStartOffset = Math.max(checkpoints.logStartOffset ?? 0, state.segments.first.baseOffset)

  // After a clean shutdown, the recovery point is at the log end.
  if (checkpoints.wasClean && files.some(({ name }) => isSyncedOffsetFile(name)))
    removeSyncedOffset(environment.disk, identity.folder)
  const shutdown = {
    ...checkpoints,
    topicId,
    synced: syncedOffsetOf(checkpoints, files, state.segments.active),
    swappedSegments: swaps.map(({ baseOffset }) => baseOffset),
  }
  const snapshots = snapshotOffsets(state, files)
  const recovered = recoverLog(state, shutdown, epochs !== null, snapshots)
  const { corruption, mismatch } = recovered
  // Each clean shutdown adds a snapshot. The one just loaded counts as the newest, because later ones may be torn.
  const upToLoaded = snapshots.filter((offset) => offset <= state.snapshotOffset)
  if (corruption === null) pruneSnapshots(state, upToLoaded)
  state.epochs.truncateFromStart(state.logStartOffset)
  if (has(PURGED_OFFSET_FILE)) loadPurgeMark(state)
  loadArrivals(state, checkpoints.wasClean)
  verifyTransactionIndexes(state)
  state.markedFirstOffset = markedOffsetIn(files)
  if (state.markedFirstOffset !== state.segments.first.baseOffset) unmarkFirstSegmentSync(state)
  markFirstSegment(state)

  const durableOffset = checkpoints.wasClean
    ? recovered.endOffset
    : Math.min(checkpoints.recoveryPoint ?? 0, recovered.endOffset)
  // The next recovery trusts the epoch checkpoint, so it must first have what this one found.
  state.segments.active.mayRegainBatches = !checkpoints.wasClean
  if (corruption === null) {
    saveRecoveredEpochs(state)
    markTail(state)
  }
  if (checkpoints.rewritesTail) rewriteTail(state, durableOffset)
  if (checkpoints.rewritesTail) rewriteSmallFiles(state)
  const isOtherLog = mismatch === 'other log'
  const highWatermark = (isOtherLog ? null : checkpoints.highWatermark) ?? state.logStartOffset
  state.highWatermark = Math.min(Math.max(highWatermark, state.logStartOffset), recovered.endOffset)
  state.producers.stabilizeBelow(state.highWatermark)
  assert(state.logStartOffset <= state.highWatermark, 'the high watermark is within the log')

  const log = new Log({
    state,
    wasClean: checkpoints.wasClean,
    durableOffset,
    // Do not lower the recovery point of a corrupt log: the next startup would truncate the corruption as a
    // torn tail.
    recoveryPoint: corruption === null ? durableOffset : (checkpoints.recoveryPoint ?? durableOffset),
    isDirNew: segmentFiles.length === 0,
    corruption,
    topicId,
    // Only the recovery point proves a loss. A follower's checkpointed high watermark can be above its synced records.
    hasLoss: isOtherLog || recovered.endOffset < (checkpoints.recoveryPoint ?? 0),
    lastBatch: isOtherLog ? null : checkpoints.described?.lastBatch,
  })
  const hint = has(CORRUPT_SEGMENTS_FILE) ? readCorruptionHint(environment.disk, identity.folder) : NO_HINT
  const corruptSwaps = swaps.filter(({ isCorrupt }) => isCorrupt).map(({ baseOffset }) => baseOffset)
  log.integrity.onOpened({ ...hint, baseOffsets: [...hint.baseOffsets, ...corruptSwaps] })
  return log
}

function syncedOffsetOf(
  { wasClean, recoveryPoint }: LogCheckpoints,
  files: readonly FileInfo[],
  last: Segment,
): SyncedOffset {
  if (wasClean) return { offset: recoveryPoint ?? 0, sealedOffset: Number.POSITIVE_INFINITY }
  // Without a recovery point, only the last segment can have an unsynced tail, because rolling syncs the others.
  const checkpointed = recoveryPoint === null ? sealedBelow(last.baseOffset) : syncedBelow(recoveryPoint)
  return higherOf(checkpointed, syncedOffsetIn(files))
}

/**
 * Recovers an open log as after a crash, and retires it in favour of the result. Returns null if the log is busy or the disk
 * fails.
 */
export function reopenLog(log: Log, cleanedOffset: number): Log | null {
  const { environment, topic, partition, dir: folder, config, logStartOffset, highWatermark } = log.state
  // Recovery may truncate the segments.
  log.syncer.journalTail.release()
  if (!log.isIdle || log.syncer.journalTail.heldSegments.length > 0) return null
  try {
    const reopened = openLog(environment, { topic, partition, folder }, config, {
      wasClean: false,
      recoveryPoint: log.recoveryTracker.recoveryPoint,
      cleanedOffset,
      logStartOffset,
      highWatermark,
      rewritesTail: false,
    })
    log.retire()
    log.closeFiles()
    return reopened
  } catch (thrown) {
    const error = toDiskError(thrown)
    if (!isTransient(error)) environment.directoryFailed(error)
    return null
  }
}

function newState(
  environment: LogEnvironment,
  identity: LogIdentity,
  config: LogConfig,
  segments: readonly Segment[],
): LogState {
  return {
    environment,
    topic: identity.topic,
    partition: identity.partition,
    dir: identity.folder,
    config,
    segments: new SegmentList(segments),
    epochs: new LeaderEpochCache(),
    epochFile: new AtomicFile(environment.disk, joinPath(identity.folder, LEADER_EPOCH_FILE)),
    arrivals: new ArrivalTimes(),
    arrivalFile: new AtomicFile(environment.disk, joinPath(identity.folder, ARRIVAL_FILE)),
    hasArrivalFile: false,
    producers: new ProducerState(environment.producerBudget),
    logStartOffset: 0,
    logEndOffset: 0,
    writtenOffset: 0,
    highWatermark: 0,
    purgeMark: NEVER_PURGED,
    purgeFile: new AtomicFile(environment.disk, joinPath(identity.folder, PURGED_OFFSET_FILE)),
    savedPurgeOffset: 0,
    snapshotOffset: -1,
    hasNewMarker: false,
    awaitsMarker: null,
    swapWaiters: null,
    hasRebuildMarker: false,
    markedFirstOffset: null,
    tailMark: null,
    allowsGaps: false,
    hasTailReader: false,
    truncationCount: 0,
    removalCount: 0,
  }
}

function listFiles(environment: LogEnvironment, dir: string): FileInfo[] {
  const files: FileInfo[] = []
  for (const { name, kind } of environment.disk.list(dir)) {
    if (kind !== 'file') continue
    const needsStatus = name.endsWith('.log') || name.endsWith('.log.swap')
    const status = needsStatus ? environment.disk.status(joinPath(dir, name)) : null
    files.push({ name, sizeBytes: status?.sizeBytes ?? 0, modifiedMs: status?.modifiedMs ?? 0 })
  }
  return files
}

/** Finishes interrupted deletions and swaps, and lists the remaining files. */
function resolveLeftoverFiles(
  environment: LogEnvironment,
  dir: string,
  files: FileInfo[],
  swaps: readonly SwapEnd[],
): FileInfo[] {
  const { steps, keptAside } = planLeftoverFiles(files, swaps)
  if (steps.length === 0) return files
  // A swap begins only when its segment and all earlier ones are synced. The renames remove the evidence of that.
  for (const swap of swaps) raiseSyncedOffset(environment, dir, sealedBelow(offsetAfterSwap(files, swap)))
  if (keptAside.length > 0)
    environment.logger.error(
      `The new segment of an interrupted compaction or repair in ${dir} is corrupt. The old records are kept as ${keptAside.join(', ')}. Remove them once the log is repaired.`,
      { folder: dir },
    )
  for (const step of steps) {
    if (step.kind === 'remove') environment.disk.remove(joinPath(dir, step.name))
    else environment.disk.rename(joinPath(dir, step.from), joinPath(dir, step.to))
  }
  environment.disk.syncDirectorySync(dir)
  return listFiles(environment, dir)
}

/** Lists the segments, and creates a placeholder if the first segment is missing. */
function findSegments(
  environment: LogEnvironment,
  { folder }: LogIdentity,
  files: readonly FileInfo[],
  checkpoints: LogCheckpoints,
): SegmentFiles[] {
  const segments = segmentsIn(files)
  const markedOffset = checkpoints.hasCurrentMarks ? markedOffsetIn(files) : null
  if (
    markedOffset === null ||
    Math.max(markedOffset, checkpoints.logStartOffset ?? 0) >= (segments[0]?.baseOffset ?? 0)
  )
    return segments
  createPlaceholderSegment(environment.disk, folder, markedOffset)
  return segmentsIn(listFiles(environment, folder))
}

function segmentsIn(files: readonly FileInfo[]): SegmentFiles[] {
  const names = new Set(files.map((file) => file.name))
  const segments: SegmentFiles[] = []
  for (const file of files) {
    const parsed = parseSegmentFileName(file.name)
    if (parsed === null || parsed.role !== 'log' || parsed.stage !== 'live') continue
    segments.push({
      baseOffset: parsed.offset,
      sizeBytes: file.sizeBytes,
      hasLog: true,
      hasIndex: names.has(segmentFileName(parsed.offset, 'index')),
      hasTimeIndex: names.has(segmentFileName(parsed.offset, 'timeindex')),
      hasTransactionIndex: names.has(segmentFileName(parsed.offset, 'txnindex')),
      hasTransactionChecksums: names.has(segmentFileName(parsed.offset, 'txncrc')),
      modifiedMs: file.modifiedMs,
    })
  }
  return segments.sort((a, b) => a.baseOffset - b.baseOffset)
}
