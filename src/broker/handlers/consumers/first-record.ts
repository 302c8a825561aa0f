/** Reduces a partition's part of a fetch to one record, so that a handler of batches shows which record it fails at. */
import { assert } from '../../../common/assert.ts'
import { baseOffset, COMPRESSION_MASK, isControl, lastOffset } from '../../../protocol/records/batch.ts'
import { readBatchHeader } from '../../../protocol/records/batch-header.ts'
import { rebuildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/record.ts'
import { batchPayload } from '../../../protocol/records/record-set.ts'
import { wholeBatch } from '../../../storage/segment/batch-records.ts'
import type { FetchedPartition } from '../../fetch/partition-fetch.ts'

/** A batch is decoded on the event loop for each of its records. */
const PAYLOAD_BYTES_MAX = 8 * 1024 * 1024

/** Returns the whole batch if it has no such record, or cannot be decoded. */
function withRecordFrom(batch: Buffer, offset: number): Buffer {
  if (isControl(batch, 0)) return batch
  const header = readBatchHeader(batch, 0)
  const payload = batchPayload(batch, 0, PAYLOAD_BYTES_MAX)
  const decoded = payload.ok ? decodeRecords(payload.value, header.recordCount) : payload
  const delta = offset - baseOffset(batch, 0)
  const record = decoded.ok ? decoded.value.find(({ offsetDelta }) => offsetDelta >= delta) : undefined
  if (record === undefined) return batch
  const attributes = header.attributes & ~COMPRESSION_MASK
  return rebuildBatch({ ...header, attributes, lastOffsetDelta: record.offsetDelta }, [record])
}

/** Call only for a part with records. */
export function withFirstRecord(part: FetchedPartition): FetchedPartition {
  const [buffer] = part.records
  assert(Buffer.isBuffer(buffer), 'a client that fetches on demand accepts no file regions')
  const batch = withRecordFrom(wholeBatch(buffer, 0), Number(part.target.fetchOffset))
  const nextOffset = lastOffset(batch, 0) + 1
  const abortedTransactions = part.abortedTransactions?.filter((one) => one.firstOffset < nextOffset) ?? null
  return { ...part, records: [batch], sizeBytes: batch.length, nextOffset, abortedTransactions }
}
