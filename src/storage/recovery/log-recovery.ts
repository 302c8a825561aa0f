/**
 * Finds the end of a log at startup. After an unclean shutdown, validates the batches from the recovery point
 * on, and rebuilds the indexes, leader epochs and producer state.
 *
 * When a step meets corruption, recovery locates the corrupt ranges and repeats the step, skipping them. The log is unusable if a
 * skipped range may hide its end, the start of an epoch, or a producer's batch.
 */

import { assert } from '../../common/assert.ts'
import type { EpochStart } from '../checkpoint-format.ts'
import type { EpochLookup } from '../log/leader-epoch-cache.ts'
import type { LogState } from '../log/log-state.ts'
import { restoreLogStartSnapshot } from '../producers/log-start-snapshot.ts'
import { loadSnapshot, removeSnapshots, replayProducers } from '../producers/producer-replay.ts'
import type { LogCorruption } from '../scrub/corrupt-range.ts'
import { type BatchInfo, nextOffsetOf } from '../segment/batch-info.ts'
import { rebuildIndexes } from '../segment/index-rebuild.ts'
import { matchesBatch, verifiedFloor } from '../segment/index-repair.ts'
import type { Segment } from '../segment/segment.ts'
import { deleteSegmentFiles } from '../segment/segment-deletion.ts'
import {
  corruptionFoundBy,
  corruptionIn,
  type ScanFault,
  type SegmentScanResult,
  scanBatches,
} from '../segment/segment-scan.ts'
import {
  type Checkpointed,
  findMismatch,
  findUnsealed,
  MISMATCH_REASONS,
  type Mismatch,
} from './checkpoint-match.ts'
import { CorruptionSearch, type ShutdownState } from './corruption-search.ts'
import { markRebuild } from './rebuild-marker.ts'
import { sealedBelow, wasSynced } from './synced-offset.ts'
import { isShiftedOffset } from './tail-mark.ts'

export interface RecoveryInput extends ShutdownState, Checkpointed {
  readonly topicId: string | null
  /** The cleaner checkpoint, which Kafka may have written, or -1 if there is none. */
  readonly cleanedOffset: number
  /** The base offsets of the segments whose swap this startup has completed. */
  readonly swappedSegments: readonly number[]
}

export interface RecoveredLog {
  readonly endOffset: number
  readonly corruption: LogCorruption | null
  readonly mismatch: Mismatch | null
}

/** For the scan after a mismatch. A torn tail is gone by then, and the cleaner offset may be another log's. */
const KEEPS_EVERYTHING = {
  synced: sealedBelow(Number.POSITIVE_INFINITY),
  cleanedOffset: Number.POSITIVE_INFINITY,
}

/** Returns the corruption with the lower offset, because nothing after it is served. */
function earliestCorruption(one: LogCorruption | null, other: LogCorruption | null): LogCorruption | null {
  if (other === null) return one
  const { offset, reason } = one === null || other.offset < one.offset ? other : one
  return { offset, reason, isEndUnknown: one?.isEndUnknown === true || other.isEndUnknown }
}

/**
 * Sets the log end offset, the leader epochs and the producer state. `epochsKnown` is false if the epoch
 * checkpoint was missing or torn. `snapshots` are the producer snapshot offsets, newest first. Throws
 * `DiskError`.
 */
export function recoverLog(
  state: LogState,
  shutdown: RecoveryInput,
  epochsKnown: boolean,
  snapshots: readonly number[],
): RecoveredLog {
  const { wasClean, recoveryPoint, synced, topicId } = shutdown
  const search = new CorruptionSearch(state, shutdown)
  const sealedBelow = state.segments.active.baseOffset
  const savedEpochOf = epochsKnown ? state.epochs.lookup() : null
  const checkFrom = (offset: number, input: RecoveryInput): ScanFault | null =>
    runStep(state, search, () => recoverTail(state, input, offset, search)) ?? firstSkipped(state, offset)

  let checkedFrom = wasClean ? null : Math.max(state.segments.first.baseOffset, recoveryPoint ?? 0)
  let tail = checkedFrom === null ? null : checkFrom(checkedFrom, shutdown)
  rebuildMissingIndexes(state, search)
  const end = recoverEnd(state, shutdown, search)
  state.logEndOffset = end.offset
  state.writtenOffset = end.offset

  // A log with a corrupt end is compared with its checkpoints after its repair. The other mismatches cannot wait for that,
  // because a truncation makes the log usable without another recovery.
  const found = { ...end, endOffset: end.offset, topicId, savedEpochOf, sealedBelow }
  const foundMismatch = end.corruption === null ? findMismatch(state, shutdown, found) : findUnsealed(state)
  const mismatch = foundMismatch ?? (state.hasRebuildMarker ? 'unfinished' : null)
  if (mismatch !== null) {
    const { topic, partition, environment } = state
    environment.logger.warn(
      `Rebuilding the indexes, epochs and producer state of ${topic}-${partition}: ${MISMATCH_REASONS[mismatch]}`,
      { topic, partition },
    )
    markRebuild(state)
    if (mismatch === 'epochs' || mismatch === 'other log') search.distrustEpochs()
    checkedFrom = state.segments.first.baseOffset
    tail = checkFrom(checkedFrom, { ...shutdown, ...KEEPS_EVERYTHING })
  }

  const epochs = runStep(state, search, () => recoverEpochs(state, end, epochsKnown))
  // Keep an epoch that starts at the log end offset and has no records yet.
  state.epochs.truncateFromEnd(end.offset + 1)
  removeSnapshotsAbove(state, snapshots, end.offset)
  const producers = runStep(state, search, () => recoverProducers(state, snapshots, end.offset, checkedFrom))
  state.logStartOffset = Math.min(state.logStartOffset, end.offset)
  const firstEpoch = runStep(state, search, () => repairFirstEpoch(state))

  const corruption = [tail, end.corruption, epochs, producers, firstEpoch].reduce(earliestCorruption, null)
  assert(
    wasClean || corruption !== null || end.offset >= synced.offset,
    'a log that ends below its synced offset is unusable',
  )
  assert(
    state.epochs.entries.every(({ startOffset }) => startOffset <= end.offset),
    'no epoch starts above the log end offset',
  )
  return { endOffset: end.offset, corruption, mismatch }
}

/** Repeats `step` for as long as it meets corruption whose ranges were not known. */
function runStep(
  state: LogState,
  search: CorruptionSearch,
  step: () => ScanFault | 'again' | null,
): ScanFault | null {
  const epochs = [...state.epochs.entries]
  for (;;) {
    const fault = step()
    if (fault === null || (fault !== 'again' && !search.search(fault.segment))) return fault
    // The step may have taken an epoch from a batch that is now known to be corrupt.
    state.epochs.load(epochs)
    state.epochs.markUnsaved()
  }
}

/** The first known range that ends above `offset`. */
function firstSkipped(state: LogState, offset: number): ScanFault | null {
  for (const segment of state.segments.from(offset)) {
    const range = segment.findings.ranges.find(({ toOffset }) => toOffset > offset)
    if (range !== undefined) return corruptionIn(range, segment)
  }
  return null
}

/** Corrupt or missing batches at the end count as part of the log, so that their offsets are never assigned again. */
function recoverEnd(
  state: LogState,
  { wasClean, recoveryPoint, synced }: RecoveryInput,
  search: CorruptionSearch,
): LogEnd {
  const { active } = state.segments
  let end = findEnd(state)
  // No later batch can confirm the last batch's offset and epoch, so compare them with the checkpoints.
  const isCheckpointed = end.lastEpoch >= 0 && (wasClean || end.lastBaseOffset < (recoveryPoint ?? 0))
  const hasSavedEpoch = [-1, end.lastEpoch].includes(search.savedEpochOf(end.lastBaseOffset))
  const previous = state.segments.all.at(-2)
  // A single batch cannot show whether its epoch or the checkpoint is wrong.
  if (!hasSavedEpoch && previous !== undefined) search.search(previous)
  const isExpected = end.offset === recoveryPoint && hasSavedEpoch
  if ((end.corruption !== null || (isCheckpointed && !isExpected)) && search.search(active))
    end = findEnd(state)
  if (end.corruption !== null) return end

  if (!wasClean && end.offset < synced.offset) {
    const missing = {
      fromOffset: end.offset,
      toOffset: synced.offset,
      startPosition: active.writtenBytes,
      endPosition: active.writtenBytes,
      reason: `the log ends at ${end.offset}, but was durable up to ${synced.offset}`,
      mayHaveProducers: true,
    }
    active.findings = { ...active.findings, ranges: [...active.findings.ranges, missing] }
  }

  const last = active.findings.ranges.at(-1)
  if (last?.endPosition !== active.writtenBytes) return end
  const isEndKnown = wasClean && last.toOffset === recoveryPoint
  const corruption = isEndKnown ? null : { ...corruptionIn(last, active), isEndUnknown: true }
  return { ...end, offset: last.toOffset, lastEpoch: -1, corruption }
}

/**
 * Brings the epochs up to the log end. A checkpoint that merely lags is kept, because it is the only record
 * of epochs whose batches are compacted or corrupt. A checkpoint from before a truncation may contain removed
 * epochs, and is discarded. Returns any corruption found, since an epoch may have started there.
 */
function recoverEpochs(state: LogState, end: LogEnd, areKnown: boolean): ScanFault | null {
  const { epochs, segments } = state
  if (end.offset === segments.first.baseOffset) return null
  const savedEpoch = epochs.epochOf(end.offset - 1)
  if (areKnown && (end.lastEpoch < 0 || savedEpoch === end.lastEpoch)) return null
  if (savedEpoch > end.lastEpoch) epochs.clear()
  return replayEpochs(state)
}

/**
 * These snapshots describe lost batches. Sync their removal, so that they cannot reappear beside new appends.
 */
function removeSnapshotsAbove(state: LogState, snapshots: readonly number[], endOffset: number): void {
  const lost = snapshots.filter((offset) => offset > endOffset)
  if (lost.length === 0) return
  removeSnapshots(state, lost)
  state.environment.disk.syncDirectorySync(state.dir)
}

/**
 * Rebuilds the producer state, and the transaction indexes from `checkedFrom` on. Returns any corruption
 * found.
 */
function recoverProducers(
  state: LogState,
  snapshots: readonly number[],
  endOffset: number,
  checkedFrom: number | null,
): ScanFault | null {
  const syncedOffset = checkedFrom ?? endOffset
  const usable = snapshots.filter((offset) => offset <= syncedOffset)
  const from = loadSnapshot(state, usable, endOffset)
  if (checkedFrom !== null)
    restoreLogStartSnapshot(
      state,
      snapshots.filter((offset) => offset > syncedOffset && offset <= endOffset),
    )
  // After an unclean shutdown, a transaction index may have entries for lost markers.
  const isKnown = from >= endOffset && checkedFrom === null
  return isKnown ? null : replayProducers(state, from, checkedFrom ?? undefined)
}

/**
 * Validates and reindexes every segment from `checkedFrom` on. Truncates a torn tail, or returns the
 * corruption.
 */
function recoverTail(
  state: LogState,
  shutdown: RecoveryInput,
  checkedFrom: number,
  search: CorruptionSearch,
): ScanFault | 'again' | null {
  const { segments } = state
  const { synced, cleanedOffset, swappedSegments } = shutdown
  // Include a segment that ends at the recovery point, because it may have been sealed after the checkpoint.
  let index = Math.max(0, segments.indexOf(checkedFrom - 1))
  let nextOffset = segments.at(index)?.baseOffset ?? 0
  for (let segment = segments.at(index); segment !== undefined; segment = segments.at(++index)) {
    const nextBaseOffset = segments.nextBaseOffset(segment)
    // The last batch of the previous segment may have a corrupt base offset.
    if (segment.baseOffset < nextOffset && search.search(segments.at(index - 1) as Segment)) return 'again'
    // A gap between segments is valid only below the recovery point or the cleaner checkpoint (Kafka's cleaner leaves such
    // gaps), or if the previous segment was just swapped in or its index could not have held the missing offsets.
    const gapsUpTo = Math.max(checkedFrom, cleanedOffset)
    const previous = segments.at(index - 1)
    const mayEndEarly =
      previous !== undefined &&
      (swappedSegments.includes(previous.baseOffset) || !previous.fitsOffset(segment.baseOffset - 1))
    const follows = segment.baseOffset === nextOffset || segment.baseOffset <= gapsUpTo || mayEndEarly
    const scanned: RecoveredSegment =
      follows && segment.baseOffset >= nextOffset
        ? recoverSegment(state, segment, checkedFrom, shutdown, search)
        : {
            endPosition: 0,
            nextOffset,
            fault: `segment ${segment.baseOffset} does not follow offset ${nextOffset}`,
          }
    nextOffset = Math.max(scanned.nextOffset, segment.baseOffset)
    if (scanned.fault === null) {
      if (nextBaseOffset !== null) segment.seal()
      continue
    }

    if (scanned.isHeaderWrong || wasSynced(synced, scanned.nextOffset, nextBaseOffset))
      return corruptionFoundBy(scanned, segment)
    // A misdirected write can insert batches with offsets above the synced offset. The synced data that it destroyed would then
    // look like a torn tail.
    if (scanned.hasDurableGap && search.search(segment)) return 'again'
    if (follows && search.searchTail(segment, { position: scanned.endPosition, offset: nextOffset }))
      return 'again'
    truncateTornTail(state, index, scanned)
    assert(segments.active.baseOffset <= scanned.nextOffset, 'no segment follows a torn tail')
    return null
  }
  return null
}

interface RecoveredSegment extends SegmentScanResult {
  /** Offsets are missing below the synced offset. */
  readonly hasDurableGap?: boolean
  /** The batch has a valid checksum, so it was written whole. */
  readonly isHeaderWrong?: boolean
}

/** Validates and reindexes a segment from its last trusted index entry on. */
function recoverSegment(
  state: LogState,
  segment: Segment,
  checkedFrom: number,
  { synced, cleanedOffset }: RecoveryInput,
  search: CorruptionSearch,
): RecoveredSegment {
  const startPosition = trustedPosition(state, segment, checkedFrom)
  if (startPosition === 0) segment.resetIndexes()
  // When the scan starts at an index entry, the expected offset of the first batch is unknown.
  let expected = startPosition === 0 ? segment.baseOffset : Number.POSITIVE_INFINITY

  let missingFrom = -1
  let hasDurableGap = false
  let headerFault: string | null = null
  const gaplessFrom = search.gaplessFrom(segment)
  // Compaction leaves gaps, and the topic config may not be known yet. So a gap proves loss only in an active
  // segment that was never cleaned. Truncation can make a cleaned segment active again, hence the offset
  // check.
  const isUncleaned = segment === state.segments.active && segment.baseOffset >= cleanedOffset
  const gapMeansLoss = !state.config.compacts && isUncleaned

  const scanned = scanBatches(segment, state.environment.buffers, startPosition, (info) => {
    expected =
      segment.findings.ranges.find(({ endPosition }) => endPosition === info.position)?.toOffset ?? expected
    hasDurableGap ||= expected < Math.min(synced.offset, info.baseOffset)
    // The recovery point was once the log end offset, so some batch must end there.
    if (expected < checkedFrom && checkedFrom <= info.baseOffset) missingFrom = expected
    if (gapMeansLoss && missingFrom >= 0) return false
    headerFault = isShiftedOffset(info.baseOffset, expected, gaplessFrom)
      ? `base offset ${info.baseOffset}, not ${expected}`
      : epochFaultOf(search.savedEpochOf, info)
    if (headerFault !== null) return false
    expected = nextOffsetOf(info)
    segment.indexBatch(info, info.position, state.config.indexIntervalBytes)
    recoverEpoch(state, info)
    return true
  })

  segment.verifiedBytes = startPosition === 0 ? scanned.endPosition : 0
  const fault = scanned.fault ?? headerFault
  // If a corrupt batch follows a gap, the batch after the gap may be a misdirected write over durable data.
  // Report the fault at the gap, so that it is not mistaken for a torn tail.
  if (missingFrom < 0 || (!gapMeansLoss && fault === null))
    return { ...scanned, fault, hasDurableGap, isHeaderWrong: headerFault !== null }
  return { ...scanned, nextOffset: missingFrom, fault: fault ?? `offsets from ${missingFrom} on are missing` }
}

/** Checks the leader epoch of a batch, which its checksum does not cover. */
function epochFaultOf(savedEpochOf: EpochLookup, { baseOffset, leaderEpoch }: BatchInfo): string | null {
  const savedEpoch = savedEpochOf(baseOffset)
  return savedEpoch >= 0 && leaderEpoch !== savedEpoch
    ? `leader epoch ${leaderEpoch} at ${baseOffset}, not ${savedEpoch}`
    : null
}

/** Keeps the checkpointed epochs of compacted batches, unless this batch contradicts them. */
function recoverEpoch({ epochs }: LogState, info: BatchInfo): void {
  const { baseOffset, leaderEpoch } = info
  if (epochs.epochOf(nextOffsetOf(info) - 1) === leaderEpoch) return
  epochs.truncateFromEnd(baseOffset)
  epochs.removeEpochsAbove(leaderEpoch)
  if (leaderEpoch > epochs.latestEpoch) epochs.assign(leaderEpoch, baseOffset)
}

/**
 * The position of the last index entry below the recovery point, or 0 if the indexes are not valid up to
 * there. The entry must not be past the end of the time index, which may have lost entries that the offset
 * index kept.
 */
function trustedPosition(state: LogState, segment: Segment, checkedFrom: number): number {
  const { offsetIndex, timeIndex } = segment
  if (checkedFrom <= segment.baseOffset || !offsetIndex.entries.exists || !timeIndex.entries.exists) return 0
  if (!offsetIndex.isValid(segment.writtenBytes) || !timeIndex.isValid(Number.POSITIVE_INFINITY)) return 0
  timeIndex.truncateTo(checkedFrom)
  const lastTimeEntry = timeIndex.last
  if (lastTimeEntry === null || !matchesBatch(state, segment, lastTimeEntry)) return 0
  const floor = verifiedFloor(state, segment, Math.min(checkedFrom - 1, lastTimeEntry.offset))
  if (floor.position === 0) return 0
  // Keep the entry itself, so that reindexing continues from it as the original appends did.
  offsetIndex.truncateTo(floor.offset + 1)
  timeIndex.truncateTo(floor.offset + 1)
  return floor.position
}

/** Truncates the segment before the torn batch and deletes all later segments. */
function truncateTornTail(state: LogState, index: number, scanned: SegmentScanResult): void {
  const { segments, environment } = state
  const segment = segments.at(index)
  assert(segment !== undefined && scanned.fault !== null, 'only a segment with a fault is truncated')
  environment.logger.warn('Truncated a torn log tail after an unclean shutdown', {
    topic: state.topic,
    partition: state.partition,
    offset: scanned.nextOffset,
    bytes: segment.writtenBytes - scanned.endPosition,
    reason: scanned.fault,
  })
  let later = segments.all.slice(index + 1)
  if (scanned.endPosition === 0 && index > 0) later = segments.all.slice(index)
  else {
    // Only complete batches were indexed, so the max timestamp is still right. The sparse index may not have
    // it yet.
    const { maxTimestampMs, offsetOfMaxTimestamp } = segment
    segment.truncateFile(scanned.endPosition)
    segment.truncateIndexes(scanned.nextOffset)
    segment.raiseMaxTimestamp(maxTimestampMs, offsetOfMaxTimestamp)
  }
  if (later.length === 0) return
  segments.removeAll(new Set(later))
  // Keep the snapshot at the new log end. After retention, it may be the only record of the producers.
  state.snapshotOffset = scanned.nextOffset
  deleteSegmentFiles(state, later)
  environment.disk.syncDirectorySync(state.dir)
}

interface LogEnd {
  readonly offset: number
  /** The epoch of the last batch, or -1 if that is corrupt or the active segment is empty. */
  readonly lastEpoch: number
  readonly lastBaseOffset: number
  readonly areIndexesCurrent: boolean
  readonly corruption: LogCorruption | null
}

/** A crash between the renames of a swap can leave a segment without indexes. */
function rebuildMissingIndexes(state: LogState, search: CorruptionSearch): void {
  for (const segment of state.segments.all) {
    if (segment.writtenBytes === 0) continue
    const isLarge = segment.writtenBytes > state.config.indexIntervalBytes
    const lacksIndex = isLarge && segment.offsetIndex.entries.isMissing
    if (!lacksIndex && !segment.timeIndex.entries.isMissing) continue
    if (!rebuildIndexes(state, segment) && search.search(segment)) rebuildIndexes(state, segment)
  }
}

/** Finds the log end by scanning the active segment from its last index entry. */
function findEnd(state: LogState): LogEnd {
  const { active } = state.segments
  let lastEpoch = -1
  let lastBaseOffset = -1
  if (active.writtenBytes === 0) {
    // The indexes of an emptied file would describe other batches once it is filled again.
    if (active.lastIndexedOffset >= 0) active.resetIndexes()
    return { offset: active.baseOffset, lastEpoch, lastBaseOffset, areIndexesCurrent: true, corruption: null }
  }

  const { position } = verifiedFloor(state, active, Number.POSITIVE_INFINITY)
  let maxTimestampMs = -1
  const scanned = scanBatches(active, state.environment.buffers, position, (info) => {
    lastEpoch = info.leaderEpoch
    lastBaseOffset = info.baseOffset
    maxTimestampMs = Math.max(maxTimestampMs, info.maxTimestampMs)
    return true
  })
  const fault = corruptionFoundBy(scanned, active)
  // The last index entry may point at a batch that is known to be corrupt.
  const isLastEntryValid =
    position === (active.offsetIndex.last?.position ?? 0) || active.findings.ranges.length > 0
  return {
    areIndexesCurrent: isLastEntryValid && maxTimestampMs <= active.maxTimestampMs,
    offset: scanned.nextOffset,
    lastEpoch,
    lastBaseOffset,
    corruption: fault && { ...fault, isEndUnknown: true },
  }
}

/**
 * Repairs epochs that start after the first batch. That happens if they were checkpointed for a log start
 * offset that was not. Returns any corruption found.
 */
function repairFirstEpoch(state: LogState): ScanFault | null {
  const first = state.epochs.entries[0]
  if (first === undefined || first.startOffset <= state.logStartOffset) return null
  const segment = state.segments.at(Math.max(0, state.segments.indexOf(state.logStartOffset)))
  if (segment === undefined) return null
  const missing: EpochStart[] = []
  scanBatches(
    segment,
    state.environment.buffers,
    segment.offsetIndex.floor(state.logStartOffset).position,
    (info) => {
      const { baseOffset: startOffset, leaderEpoch: epoch } = info
      if (startOffset < first.startOffset) missing.push({ epoch, startOffset })
      return missing.length === 0 && nextOffsetOf(info) <= state.logStartOffset
    },
  )
  const [batch] = missing
  if (batch === undefined) return null
  if (batch.epoch !== first.epoch) return replayEpochs(state)
  state.epochs.extendToStart(batch.startOffset)
  return null
}

/** Rebuilds the epochs from the batches, from the log start offset on. Returns any corruption found. */
function replayEpochs(state: LogState): ScanFault | null {
  const { segments, environment, logStartOffset } = state
  let corruption: ScanFault | null = null
  for (const segment of segments.from(logStartOffset)) {
    const scanned = scanBatches(segment, environment.buffers, 0, (info) => {
      recoverEpoch(state, info)
      return true
    })
    corruption ??= corruptionFoundBy(scanned, segment)
  }
  return corruption ?? firstSkipped(state, logStartOffset)
}
