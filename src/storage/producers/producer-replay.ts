/** Rebuilds producer state from the newest valid snapshot and the batches after it. */

import { type LogState, pathIn } from '../log/log-state.ts'
import { readSnapshot } from '../log/metadata-files.ts'
import type { BatchInfo } from '../segment/batch-info.ts'
import { verifiedFloor } from '../segment/index-repair.ts'
import type { Segment } from '../segment/segment.ts'
import { parseSegmentFileName, segmentFileName } from '../segment/segment-names.ts'
import { corruptionFoundBy, corruptionIn, type ScanFault, scanBatches } from '../segment/segment-scan.ts'
import type { ProducerEntry } from './producer-entry.ts'
import type { CompletedTransaction, ProducerState } from './producer-state.ts'
import { readTransactionMarker } from './transaction-marker.ts'

/** The offsets of the producer snapshots among `files`, newest first. */
export function snapshotOffsets(
  state: LogState,
  files: readonly { readonly name: string }[] = state.environment.disk.list(state.dir),
): number[] {
  const offsets: number[] = []
  for (const file of files) {
    const name = parseSegmentFileName(file.name)
    if (name?.role === 'snapshot' && name.stage === 'live') offsets.push(name.offset)
  }
  return offsets.sort((a, b) => b - a)
}

/**
 * Computes the producer state at `offset` from an earlier snapshot and the batches after it. The current
 * state will not do: it may reflect a later marker, which a truncation or a power loss can remove. Throws
 * `DiskError`.
 */
export function producersAsOf(state: LogState, offset: number): ProducerEntry[] {
  const { segments, environment } = state
  const { producers, fromOffset } = snapshotAtOrBelow(state, offset)
  const nowMs = environment.clock.wallMs()
  for (const segment of segments.from(fromOffset)) {
    if (segment.baseOffset >= offset) break
    if (segment.writtenBytes === 0) continue
    scanBatches(
      segment,
      environment.buffers,
      startPositionOf(state, segment, fromOffset),
      (info, chunk, at) => {
        if (info.baseOffset >= offset) return false
        if (info.baseOffset >= fromOffset) applyBatch(producers, nowMs, info, chunk, at)
        return true
      },
    )
  }
  return [...producers.entries()]
}

function startPositionOf(state: LogState, segment: Segment, fromOffset: number): number {
  return fromOffset > segment.baseOffset ? verifiedFloor(state, segment, fromOffset).position : 0
}

/** The transactions that the segment's markers abort, or the corruption that hides them. Throws `DiskError`. */
export function abortsInSegment(state: LogState, target: Segment): CompletedTransaction[] | ScanFault {
  const { producers, fromOffset } = snapshotAtOrBelow(state, target.baseOffset)
  const aborts: CompletedTransaction[] = []
  for (const segment of state.segments.from(fromOffset)) {
    const scanned = scanBatches(segment, state.environment.buffers, 0, (info, chunk, at) => {
      const completed = info.baseOffset < fromOffset ? null : applyBatch(producers, 0, info, chunk, at)
      if (completed?.isAbort === true && segment === target) aborts.push(completed)
      producers.stabilizeBelow(info.baseOffset)
      return true
    })
    const range = segment.findings.ranges.find(({ mayHaveProducers }) => mayHaveProducers)
    const fault = range === undefined ? corruptionFoundBy(scanned, segment) : corruptionIn(range, segment)
    if (fault !== null) return fault
    if (segment === target) break
  }
  return aborts
}

/** The state in the newest valid snapshot up to `offset`, and the offset to replay from. */
function snapshotAtOrBelow(
  state: LogState,
  offset: number,
): { producers: ProducerState; fromOffset: number } {
  const producers = state.environment.producerBudget.temporaryState()
  const { baseOffset } = state.segments.first
  for (const snapshot of snapshotOffsets(state)) {
    const entries = snapshot < baseOffset || snapshot > offset ? null : readSnapshot(state, snapshot)
    if (entries === null) continue
    producers.restore(entries, snapshot, state.environment.clock.wallMs())
    return { producers, fromOffset: snapshot }
  }
  return { producers, fromOffset: baseOffset }
}

export function removeSnapshots(state: LogState, offsets: readonly number[]): void {
  for (const offset of offsets) {
    state.environment.disk.remove(pathIn(state, segmentFileName(offset, 'snapshot')))
  }
}

/**
 * Removes the snapshots that no recovery needs: those below the first segment, and those inside a segment, except for the two
 * newest. Two stay because the newest may be above the recovery point. A snapshot beyond its segment's last indexed offset also
 * stays, because it may show that a segment is missing. Throws `DiskError`.
 */
export function pruneSnapshots(state: LogState, offsets: readonly number[] = snapshotOffsets(state)): void {
  const { segments } = state
  const obsolete = offsets.filter((offset, age) => {
    const segment = segments.at(segments.indexOf(offset))
    if (segment === undefined) return true
    return age >= 2 && offset > segment.baseOffset && offset <= segment.lastIndexedOffset
  })
  removeSnapshots(state, obsolete)
}

/**
 * Loads the newest valid snapshot at or below `offsetMax`, and returns the offset to replay from. A snapshot
 * below the first segment is stale, because the batches after it were deleted.
 */
export function loadSnapshot(state: LogState, offsets: readonly number[], offsetMax: number): number {
  const offsetMin = state.segments.first.baseOffset
  for (const offset of offsets) {
    if (offset > offsetMax) continue
    const entries = offset < offsetMin ? null : readSnapshot(state, offset)
    if (entries === null) {
      removeSnapshots(state, [offset])
      continue
    }
    state.producers.restore(entries, offset, state.environment.clock.wallMs())
    state.snapshotOffset = offset
    return offset
  }
  state.producers.clear()
  state.snapshotOffset = -1
  return offsetMin
}

/** Applies one batch to the producer state. Returns the transaction that it completes, or null. */
function applyBatch(
  producers: ProducerState,
  nowMs: number,
  info: BatchInfo,
  chunk: Buffer,
  at: number,
): CompletedTransaction | null {
  if (!info.hasProducer) return null
  if (!info.isControl) {
    // At startup no peer has confirmed this broker's clock yet. Use the batch's timestamp if it is later, so that a
    // slow clock does not make the producer expire early.
    producers.applyBatch(info, info.baseOffset, Math.max(nowMs, info.maxTimestampMs), nowMs)
    return null
  }
  const marker = readTransactionMarker(chunk, at)
  return marker === null ? null : producers.applyMarker(marker, info.baseOffset).completed
}

/**
 * Replays the batches from `fromOffset` to the log end. Returns any corruption found, after which the
 * producer state is incomplete.
 *
 * After an unclean shutdown, it also rebuilds the transaction indexes from `syncedOffset` on. Entries below
 * that are kept, because another power loss could lose their rewritten copies.
 */
export function replayProducers(
  state: LogState,
  fromOffset: number,
  syncedOffset = Number.POSITIVE_INFINITY,
): ScanFault | null {
  let skipped: ScanFault | null = null
  const { segments, environment } = state
  const nowMs = environment.clock.wallMs()
  for (const segment of segments.from(fromOffset)) {
    const { transactionIndex } = segment
    const isLost = transactionIndex.entries.isMissing && Number.isFinite(syncedOffset)
    const abortsFrom = isLost ? fromOffset : Math.max(fromOffset, syncedOffset)
    if (Number.isFinite(syncedOffset)) transactionIndex.recoverTo(abortsFrom)

    if (segment.writtenBytes === 0) continue
    const startPosition = startPositionOf(state, segment, fromOffset)
    const scanned = scanBatches(segment, environment.buffers, startPosition, (info, chunk, at) => {
      if (info.baseOffset < fromOffset) return true
      const completed = applyBatch(state.producers, nowMs, info, chunk, at)
      if (completed?.isAbort === true && info.baseOffset >= abortsFrom) transactionIndex.append(completed)
      return true
    })
    if (scanned.fault !== null) return corruptionFoundBy(scanned, segment)
    const range = segment.findings.ranges.find((one) => one.mayHaveProducers && one.toOffset > fromOffset)
    if (range !== undefined) skipped ??= corruptionIn(range, segment)
  }

  state.producers.stabilizeBelow(state.highWatermark)
  return skipped
}
