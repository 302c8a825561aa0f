/**
 * Compacts one log, keeping the latest record of each key.
 *
 * The first pass finds the records that the dirty range supersedes. The second copies the others, from the
 * log start on, into new segments that replace the old ones. Both run in time slices, and abort safely if the
 * log is truncated or deleted.
 */

import { BatchField, baseTimestamp, hasDeleteHorizon, maxTimestamp } from '../../protocol/records/batch.ts'
import { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import { awaitStep } from '../disk-errors.ts'
import type { LogSyncer } from '../log/append/log-syncer.ts'
import type { LogState } from '../log/log-state.ts'
import { findAbortedTransactions } from '../producers/aborted-transactions.ts'
import { readTransactionMarker } from '../producers/transaction-marker.ts'
import { allowGapsBelow } from '../recovery/tail-mark.ts'
import type { BatchInfo } from '../segment/batch-info.ts'
import { wholeBatch } from '../segment/batch-records.ts'
import { verifiedMaxTimestampMs } from '../segment/index-repair.ts'
import type { Segment } from '../segment/segment.ts'
import { scanSegmentAsync } from '../segment/segment-scan-async.ts'
import { CleanedOutput, createCleanedSegment } from './cleaned-segment.ts'
import { type BatchRetention, type FilteredBatch, filterBatch } from './compaction-filter.ts'
import type { CleanableSegment } from './compaction-plan.ts'
import { type CleaningPlan, groupSegments } from './compaction-plan.ts'
import { CompactionTransactions } from './compaction-transactions.ts'
import { findDirtyKeys } from './dirty-keys.ts'
import { type DirtyKeys, MalformedBatchError } from './key-scan.ts'
import { markPurged } from './purge-mark.ts'
import { finishSwaps, removeCleaned, swapSegments } from './segment-swap.ts'

export interface CompactionResult {
  /** The new cleaner checkpoint, or null if the compaction was aborted. */
  readonly cleanedOffset: number | null
  readonly bytesBefore: number
  readonly bytesAfter: number
  readonly recordsDropped: number
  /** The earliest delete horizon of the tombstones that were kept, or infinity. */
  readonly nextHorizonMs: number
  /** The offset of a tombstone that was kept as the log's last record, or -1. `nextHorizonMs` ignores it. */
  readonly lastTombstoneOffset: number
}

/** Limits which tombstones and markers a compaction purges. */
export interface CompactionBounds {
  /** The time that delete horizons are compared with. */
  readonly nowMs: number
  /** The lowest end offset among the fetching followers and the future log, or infinity. */
  readonly copiedOffset: number
}

interface BatchPlace {
  readonly segment: Segment
  /** The number of records in the segment's earlier batches. */
  readonly recordsBefore: number
}

/** Describes every segment except the active one. Throws `DiskError`. */
export function cleanableSegments(state: LogState): (CleanableSegment & { readonly segment: Segment })[] {
  const { all } = state.segments
  return all.slice(0, -1).map((segment, index) => ({
    segment,
    baseOffset: segment.baseOffset,
    nextOffset: all[index + 1]?.baseOffset ?? state.logEndOffset,
    sizeBytes: segment.sizeBytes,
    indexBytes: segment.offsetIndex.entries.count * segment.offsetIndex.entries.entryBytes,
    firstArrivedMs: state.arrivals.timeOf(segment.baseOffset),
    lastArrivedMs: state.arrivals.timeOf((all[index + 1]?.baseOffset ?? state.logEndOffset) - 1),
    get maxTimestampMs() {
      return verifiedMaxTimestampMs(state, segment)
    },
    get firstTimestampMs() {
      return segment.firstTimestampMs
    },
  }))
}

export class Compaction {
  readonly #state: LogState
  readonly #syncer: LogSyncer
  readonly #mayContinue: () => boolean
  readonly #slicer: TimeSlicer
  readonly #plan: CleaningPlan
  readonly #nowMs: number
  readonly #newHorizonMs: number
  /** Only batches below this offset may lose their tombstones or marker. */
  readonly #purgeableOffset: number
  /** The offset after the last batch that the current group's copy has purged, or 0. */
  #purgedOffset = 0
  /** The base offset of the segment that follows the current group. */
  #groupEndOffset = -1
  #nextHorizonMs = Number.POSITIVE_INFINITY
  #lastTombstoneOffset = -1
  #recordsDropped = 0
  #bytesBefore = 0
  #bytesAfter = 0

  constructor(
    state: LogState,
    syncer: LogSyncer,
    mayContinue: () => boolean,
    plan: CleaningPlan,
    { nowMs, copiedOffset }: CompactionBounds,
  ) {
    this.#state = state
    this.#syncer = syncer
    this.#mayContinue = mayContinue
    this.#slicer = new TimeSlicer(state.environment.clock)
    this.#plan = plan
    this.#nowMs = nowMs
    this.#newHorizonMs = state.environment.clock.wallMs() + state.config.deleteRetentionMs
    // A follower or future log below the purge mark must restart after any purge, so a slow one would never catch up.
    const copyLimit = copiedOffset < state.purgeMark.offset ? 0 : copiedOffset
    // Purge only below the dirty range, because a batch may already have its delete horizon from the leader. If one run removed a
    // record and purged its tombstone, a follower that began fetching after the purge mark had moved could still get the record.
    this.#purgeableOffset = Math.min(copyLimit, plan.firstDirtyOffset)
  }

  /** Rejects with `DiskError`, `CorruptBatchError` or `MalformedBatchError`. */
  async run(mapBytes: number): Promise<CompactionResult> {
    await finishSwaps(this.#state)
    if (!this.#mayContinue()) return this.#result(null)
    const context = {
      state: this.#state,
      plan: this.#plan,
      slicer: this.#slicer,
      mayContinue: this.#mayContinue,
    }
    const dirtyKeys = await findDirtyKeys(context, mapBytes)
    if (dirtyKeys === null) return this.#result(null)
    const { config, environment } = this.#state
    // A group is copied before it is deleted, so on a small disk it must stay small.
    const segmentBytes = Math.min(config.segmentBytes, environment.volume.segmentBytesMax)
    const groups = groupSegments(cleanableSegments(this.#state), dirtyKeys.endOffset, {
      ...config,
      segmentBytes,
    })
    // A queued abort marker is not indexed yet, so the cleaned segment's transaction index would miss it.
    if (groups.flat().some(({ segment }) => segment.writtenBytes < segment.sizeBytes))
      return this.#result(null)
    // Include aborts above the cleanable range: the last segment is copied in full, and so is its index.
    const transactions = new CompactionTransactions(
      findAbortedTransactions(this.#state, 0, this.#state.logEndOffset),
    )
    for (const group of groups) {
      const segments = group.map(({ segment }) => segment)
      if (!(await this.#cleanGroup(segments, dirtyKeys, transactions))) return this.#result(null)
    }
    return this.#result(dirtyKeys.endOffset)
  }

  #result(cleanedOffset: number | null): CompactionResult {
    return {
      cleanedOffset,
      bytesBefore: this.#bytesBefore,
      bytesAfter: this.#bytesAfter,
      recordsDropped: this.#recordsDropped,
      nextHorizonMs: this.#nextHorizonMs,
      lastTombstoneOffset: this.#lastTombstoneOffset,
    }
  }

  /** Second pass, for one group. Returns false if the log changed concurrently. */
  async #cleanGroup(
    group: readonly Segment[],
    dirtyKeys: DirtyKeys,
    transactions: CompactionTransactions,
  ): Promise<boolean> {
    const first = group[0]
    if (first === undefined) return true
    const { all } = this.#state.segments
    this.#groupEndOffset = all[all.indexOf(first) + group.length]?.baseOffset ?? -1
    this.#purgedOffset = 0

    const sizes = group.map(({ writtenBytes }) => writtenBytes)
    // An append that is still queued for one of these segments would be written to a file that the swap
    // deletes.
    const isUnchanged = (segment: Segment, index: number): boolean =>
      !segment.isRetired && segment.sizeBytes === sizes[index] && segment.findings.ranges.length === 0
    const isValid = (): boolean => this.#mayContinue() && group.every(isUnchanged)

    const cleaned = createCleanedSegment(this.#state, group)
    try {
      const output = new CleanedOutput(cleaned, this.#state.config.indexIntervalBytes)
      transactions.onAbortRetained = (entry) => cleaned.transactionIndex.append(entry)
      for (const segment of group) {
        let recordsBefore = 0
        await scanSegmentAsync(this.#state, segment, this.#slicer, async (info, chunk, at) => {
          if (!isValid()) return false
          const batch = wholeBatch(chunk, at)
          const retention = this.#retentionOf(
            info,
            batch,
            { segment, recordsBefore },
            dirtyKeys,
            transactions,
          )
          recordsBefore += info.recordCount
          const filtered = await filterBatch(batch, retention, this.#state.environment.payloads)
          if (info.isTransactional && !info.isControl && filtered.kind !== 'drop')
            transactions.onBatchRetained(info.producerId)
          return isValid() && this.#writeBatch(info, batch, filtered, output)
        })
        if (!isValid()) return false
        this.#bytesBefore += segment.writtenBytes
      }
      await output.finish()
      if (!isValid()) return false
      this.#bytesAfter += cleaned.writtenBytes
      if (this.#purgedOffset > 0) await awaitStep((done) => markPurged(this.#state, this.#purgedOffset, done))
      if (!isValid()) return false
      await awaitStep((done) => allowGapsBelow(this.#state, dirtyKeys.endOffset, done))
      if (!isValid()) return false
      return await swapSegments(this.#state, this.#syncer, group, cleaned, isValid)
    } finally {
      transactions.onAbortRetained = () => {}
      if (!this.#state.segments.all.includes(cleaned)) removeCleaned(this.#state, cleaned)
    }
  }

  #writeBatch(
    info: BatchInfo,
    batch: Buffer,
    filtered: FilteredBatch,
    output: CleanedOutput,
  ): boolean | Promise<boolean> {
    switch (filtered.kind) {
      case 'fault':
        throw new MalformedBatchError(info.baseOffset, filtered.reason)
      case 'drop':
        this.#recordsDropped += info.recordCount
        return true
      case 'keep':
        return output.add(info, Buffer.from(batch))
      case 'replace': {
        const maxTimestampMs = maxTimestamp(filtered.bytes, 0)
        const recordCount = filtered.bytes.readInt32BE(BatchField.RECORD_COUNT)
        this.#recordsDropped += info.recordCount - recordCount
        return output.add(
          { ...info, sizeBytes: filtered.bytes.length, recordCount, maxTimestampMs },
          filtered.bytes,
        )
      }
    }
  }

  #retentionOf(
    info: BatchInfo,
    batch: Buffer,
    { segment, recordsBefore }: BatchPlace,
    dirtyKeys: DirtyKeys,
    transactions: CompactionTransactions,
  ): BatchRetention {
    const lastOffset = info.baseOffset + info.lastOffsetDelta
    const isDecided = lastOffset < dirtyKeys.endOffset
    const horizonMs = deleteHorizonOf(batch)
    const mayPurge = horizonMs !== null && horizonMs <= this.#nowMs && lastOffset < this.#purgeableOffset
    const marker = info.isControl && info.recordCount > 0 ? readTransactionMarker(batch, 0) : null
    const markerData = marker && transactions.onMarker(marker.producerId, lastOffset, marker.isAbort)
    const isObsolete = info.isControl
      ? markerData === 'removed-earlier'
      : transactions.onBatch(info.producerId, lastOffset, info.isTransactional)
    const isRemovable = isDecided && isObsolete
    if (isRemovable && info.isControl && mayPurge) this.#purgedOffset = lastOffset + 1
    // Keep the last batch before a segment boundary. Recovery runs before topic configs are known, and would
    // treat an offset gap there as data loss.
    const isAtBoundary = lastOffset + 1 === dirtyKeys.endOffset || lastOffset + 1 === this.#groupEndOffset
    return {
      discardsRecords: isRemovable && (!info.isControl || mayPurge),
      keepsEmpty: this.#isLastOfProducer(info, lastOffset) || isAtBoundary || !isDecided,
      isEmptyMarker: isDecided && markerData !== null && markerData !== 'retained',
      isControl: info.isControl,
      deleteHorizonMs: this.#newHorizonMs,
      keepsRecord: ({ index, offset, hasValue }, key) => {
        if (offset >= dirtyKeys.endOffset) return true
        if (key === null || dirtyKeys.isSuperseded(key, offset, segment, recordsBefore + index)) return false
        if (hasValue) return true

        // Applications load a topic until they get the record before its end. On Kafka that record stays, in the active segment.
        const isLast = offset + 1 === this.#state.logEndOffset
        if (isLast) this.#lastTombstoneOffset = offset
        else if (mayPurge) this.#purgedOffset = lastOffset + 1
        else this.#nextHorizonMs = Math.min(this.#nextHorizonMs, horizonMs ?? this.#newHorizonMs)
        return isLast || !mayPurge
      },
    }
  }

  /**
   * A producer's last batch is retained, even if empty, to preserve its sequence number. Batches above the
   * high watermark may still be truncated, so the last batch below it counts. If the producer state no longer
   * has that batch, all of the producer's batches are retained until the next compaction.
   */
  #isLastOfProducer(info: BatchInfo, lastOffset: number): boolean {
    if (!info.hasProducer) return false
    const entry = this.#state.producers.entry(info.producerId)
    if (entry === undefined) return false
    if (entry.batches.length === 0) return info.isControl && info.producerEpoch === entry.producerEpoch
    const last = entry.batches.findLast((batch) => batch.lastOffset < this.#state.highWatermark)
    return last === undefined || last.lastOffset === lastOffset
  }
}

/** When the batch's tombstones or empty marker may be removed, or null if that is not set yet. */
function deleteHorizonOf(batch: Buffer): number | null {
  return hasDeleteHorizon(batch, 0) ? baseTimestamp(batch, 0) : null
}
