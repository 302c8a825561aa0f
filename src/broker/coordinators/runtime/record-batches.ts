/**
 * Packs the records of a decision into record batches.
 *
 * One batch is almost always enough. Records that exceed the batch limit together, such as the tombstones of a large
 * group, go into consecutive batches, and a crash may keep only the first ones. A state machine must tolerate that.
 * Kafka also writes such records non-atomically.
 */
import { BATCH_HEADER_BYTES } from '../../../protocol/records/batch.ts'
import { type BatchOptions, buildBatch, type NewRecord } from '../../../protocol/records/builder.ts'
import type { EncodedRecord } from './state-machine.ts'

/** An upper bound on a record's overhead: five varints, an attribute byte and a timestamp delta of zero. */
const RECORD_OVERHEAD_BYTES_MAX = 28

/**
 * Returns null as soon as the records exceed `sizeBytesMax`, without encoding the rest. Tombstones do not count: the
 * state bounds them, and deleting must stay possible.
 */
export function encodeWithin<Record>(
  records: readonly Record[],
  machine: { encode(record: Record): EncodedRecord },
  sizeBytesMax: number,
): EncodedRecord[] | null {
  const encoded: EncodedRecord[] = []
  let sizeBytes = 0
  for (const record of records) {
    const next = machine.encode(record)
    if (next.value !== null) sizeBytes += next.key.length + next.value.length
    if (sizeBytes > sizeBytesMax) return null
    encoded.push(next)
  }
  return encoded
}

/** Returns the batches concatenated. A record larger than `batchBytesMax` gets a batch of its own. */
export function buildBatches(
  records: readonly EncodedRecord[],
  nowMs: number,
  batchBytesMax: number,
  options: BatchOptions = {},
): Buffer {
  const batches: Buffer[] = []
  let current: NewRecord[] = []
  let sizeBytes = BATCH_HEADER_BYTES
  for (const { key, value } of records) {
    const addedBytes = key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES_MAX
    if (current.length > 0 && sizeBytes + addedBytes > batchBytesMax) {
      batches.push(buildBatch(current, options))
      current = []
      sizeBytes = BATCH_HEADER_BYTES
    }
    current.push({ key, value, timestampMs: nowMs })
    sizeBytes += addedBytes
  }
  batches.push(buildBatch(current, options))
  const [only] = batches
  return batches.length === 1 && only !== undefined ? only : Buffer.concat(batches)
}
