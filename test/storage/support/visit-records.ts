/** Reads records with the client's decoder, independently of the scanner that storage uses. */
import {
  baseOffset,
  baseTimestamp,
  hasLogAppendTime,
  maxTimestamp,
  recordCount,
} from '../../../src/protocol/records/batch.ts'
import { type BatchedRecord, RecordCursor } from '../../../src/protocol/records/record.ts'
import { WireFault } from '../../../src/protocol/wire-error.ts'

export interface StoredRecord {
  readonly offset: number
  readonly timestampMs: number
  readonly record: BatchedRecord
  /** Where the record lies in the payload. */
  readonly start: number
  readonly end: number
}

/**
 * Visits the records of the batch at `position`, given its decompressed `payload`, until `visit` returns
 * false. Returns why the batch is malformed, or null.
 */
export function visitRecords(
  buffer: Buffer,
  position: number,
  payload: Buffer,
  visit: (record: StoredRecord) => boolean,
): string | null {
  const base = baseOffset(buffer, position)
  const baseTime = baseTimestamp(buffer, position)
  // With LogAppendTime, every record has the batch's timestamp regardless of its delta.
  const fixedTime = hasLogAppendTime(buffer, position) ? maxTimestamp(buffer, position) : null
  const count = recordCount(buffer, position)
  const cursor = new RecordCursor(payload)
  try {
    for (let index = 0; index < count; index++) {
      const start = cursor.position
      const record = cursor.next()
      const timestampMs = fixedTime ?? baseTime + Number(record.timestampDelta)
      const stored = { offset: base + record.offsetDelta, timestampMs, record, start, end: cursor.position }
      if (!visit(stored)) return null
    }
  } catch (fault) {
    if (fault instanceof WireFault) return fault.error.message
    throw fault
  }
  return cursor.atEnd ? null : `bytes after the ${count} records of a batch`
}
