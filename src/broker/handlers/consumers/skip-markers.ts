/** Moves kafkajs past offsets whose records are gone: below the log start offset, or at the end of a compacted log. */
import { batchSizeBytes, recordCount, setBaseOffset } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { encodeControlRecord } from '../../../protocol/records/control.ts'
import type { FileRegion } from '../../../runtime/disk.ts'
import type { FetchedPartition } from '../../fetch/partition-fetch.ts'

/**
 * Moves a kafkajs consumer to the log start offset. After OFFSET_OUT_OF_RANGE it would by default jump to the end.
 *
 * The response is a transaction marker at the last deleted offset, which kafkajs passes over. Its next fetch is then at the log
 * start offset, and it drops the deleted records of the first batch itself.
 */
export function skipToLogStart(part: FetchedPartition, nowMs: number): FetchedPartition {
  return skipTo(part, part.logStartOffset, nowMs)
}

/**
 * Moves a consumer over the empty batches that compaction or a repair has left at the end of a log. kafkajs advances only by records
 * and markers, so it would never reach the high watermark.
 */
export function skipEmptyBatches(part: FetchedPartition, nowMs: number): FetchedPartition {
  return part.sizeBytes > 0 && part.records.every(hasOnlyEmptyBatches)
    ? skipTo(part, part.nextOffset, nowMs)
    : part
}

function hasOnlyEmptyBatches(batches: Buffer | FileRegion): boolean {
  if (!Buffer.isBuffer(batches)) return false
  for (let at = 0; at < batches.length; at += batchSizeBytes(batches, at))
    if (recordCount(batches, at) > 0) return false
  return true
}

function skipTo(part: FetchedPartition, nextOffset: number, nowMs: number): FetchedPartition {
  const record = encodeControlRecord({ type: 'commit', value: { coordinatorEpoch: 0 } })
  const marker = buildBatch([{ ...record, timestampMs: nowMs }], { isControl: true })
  setBaseOffset(marker, 0, nextOffset - 1)
  return { ...part, errorCode: 0, records: [marker], sizeBytes: marker.length, nextOffset }
}
