/** The first pass of a compaction: visits the keys of a log in order, without those of markers and aborted transactions. */

import type { ScannedRecord } from '../../protocol/records/record-scanner.ts'
import type { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import type { LogState } from '../log/log-state.ts'
import { findAbortedTransactions } from '../producers/aborted-transactions.ts'
import { readTransactionMarker } from '../producers/transaction-marker.ts'
import { type BatchInfo, nextOffsetOf } from '../segment/batch-info.ts'
import { wholeBatch } from '../segment/batch-records.ts'
import type { Segment } from '../segment/segment.ts'
import { scanSegmentAsync } from '../segment/segment-scan-async.ts'
import type { CleaningPlan } from './compaction-plan.ts'
import { CompactionTransactions } from './compaction-transactions.ts'
import { keyedVisitor } from './offset-map.ts'

/**
 * A batch has a valid checksum but malformed records. Earlier versions appended such batches without validating them.
 */
export class MalformedBatchError extends Error {
  readonly offset: number
  constructor(offset: number, reason: string) {
    super(reason)
    this.name = 'UnreadableBatchError'
    this.offset = offset
  }
}

export interface KeyScanContext {
  readonly state: LogState
  readonly plan: CleaningPlan
  readonly slicer: TimeSlicer
  readonly mayContinue: () => boolean
}

export interface KeyVisitor {
  /** Called before the keys of every batch, even if the batch has no keys. Returns false to end the scan before the batch. */
  onBatch?(info: BatchInfo, segment: Segment): boolean | Promise<boolean>
  /** Returns false to end the scan before the record. */
  onKey(key: Buffer, record: Readonly<ScannedRecord>): boolean
}

/** The result of the first pass. */
export interface DirtyKeys {
  /** The result covers the offsets below this one. All later records are retained. */
  readonly endOffset: number
  /**
   * Whether a later record of the dirty range has the same key. `index` counts the records that precede this one in
   * its segment.
   */
  isSuperseded(key: Buffer, offset: number, segment: Segment, index: number): boolean
}

/**
 * Scans `segments` up to the plan's end offset. Returns the offset that the scan reached, which is at least the first
 * dirty one, or null if the log changed. Rejects with `DiskError`, `CorruptBatchError` or `MalformedBatchError`.
 */
export async function scanKeys(
  { state, plan, slicer, mayContinue }: KeyScanContext,
  segments: Iterable<Segment>,
  visitor: KeyVisitor,
): Promise<number | null> {
  const transactions = new CompactionTransactions(
    findAbortedTransactions(state, plan.firstDirtyOffset, plan.endOffset),
  )
  let endOffset = plan.firstDirtyOffset
  let refusedOffset: number | null = null
  const records = keyedVisitor((record, key) => {
    if (key !== null && !visitor.onKey(key, record)) refusedOffset = record.offset
    return refusedOffset === null
  })

  for (const segment of segments) {
    if (segment.baseOffset >= plan.endOffset) break
    const isComplete = await scanSegmentAsync(state, segment, slicer, async (info, chunk, at) => {
      if (nextOffsetOf(info) > plan.endOffset || !mayContinue()) return false
      if (visitor.onBatch !== undefined && !(await visitor.onBatch(info, segment))) return false
      if (hasLiveRecords(info, chunk, at, transactions)) {
        const scan = await state.environment.payloads.scan(wholeBatch(chunk, at), records)
        if (!scan.ok) throw new MalformedBatchError(info.baseOffset, scan.reason)
      }
      // Ending inside a batch lets the cleaner get past a batch that has more keys than the map holds.
      endOffset = Math.max(endOffset, refusedOffset ?? nextOffsetOf(info))
      return refusedOffset === null
    })
    if (!mayContinue() || segment.isRetired) return null
    if (!isComplete) break
  }
  return endOffset
}

/** Must see every batch, in order. */
function hasLiveRecords(
  info: BatchInfo,
  chunk: Buffer,
  at: number,
  transactions: CompactionTransactions,
): boolean {
  const lastOffset = info.baseOffset + info.lastOffsetDelta
  if (!info.isControl)
    return !transactions.onBatch(info.producerId, lastOffset, info.isTransactional) && info.recordCount !== 0

  const marker = info.recordCount > 0 ? readTransactionMarker(chunk, at) : null
  if (marker !== null) transactions.onMarker(marker.producerId, lastOffset, marker.isAbort)
  return false
}
