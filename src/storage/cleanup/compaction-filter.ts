/**
 * Filters the records of one batch during compaction and rebuilds the batch in Kafka's format.
 *
 * The base offset, last offset and base sequence are preserved. When a batch first retains a tombstone or an
 * empty marker, its base timestamp becomes the delete horizon (KIP-534).
 */
import {
  attributes,
  BATCH_HEADER_BYTES,
  BATCH_OVERHEAD_BYTES,
  BatchField,
  baseTimestamp,
  COMPRESSION_MASK,
  DELETE_HORIZON_BIT,
  hasDeleteHorizon,
  NO_TIMESTAMP,
  recordCount,
  refreshCrc,
} from '../../protocol/records/batch.ts'
import { encodeRecordHead } from '../../protocol/records/record.ts'
import { RecordScanner, type ScannedRecord } from '../../protocol/records/record-scanner.ts'
import { limits } from '../../runtime/limits.ts'
import { codecOf } from '../segment/batch-records.ts'
import type { PayloadStreams } from '../segment/payload-streams.ts'
import { writeTimestamp } from '../segment/time-index.ts'
import { keyedVisitor } from './offset-map.ts'

export interface BatchRetention {
  /** Removes all records: the batch is aborted, or is a marker past its delete horizon. */
  readonly discardsRecords: boolean
  /** Retains the batch header even if no record remains. */
  readonly keepsEmpty: boolean
  /** The batch is a marker whose transaction has no data left, so it needs a delete horizon. */
  readonly isEmptyMarker: boolean
  /** Control batches keep all their records. */
  readonly isControl: boolean
  readonly keepsRecord: (record: Readonly<ScannedRecord>, key: Buffer | null) => boolean
  /** The delete horizon for a batch that needs one and has none. */
  readonly deleteHorizonMs: number
}

export type FilteredBatch =
  | { readonly kind: 'drop' }
  /** The batch is retained unchanged. */
  | { readonly kind: 'keep' }
  | { readonly kind: 'replace'; readonly bytes: Buffer }
  | { readonly kind: 'fault'; readonly reason: string }

/** The records of a batch that compaction keeps. */
class RetainedRecords {
  count = 0
  hasTombstone = false
  firstTimestampMs = NO_TIMESTAMP
  maxTimestampMs = Number.NEGATIVE_INFINITY
  /** One bit per record of the batch. */
  readonly #bits: number[] = []

  add({ index, timestampMs, hasValue }: Readonly<ScannedRecord>): void {
    if (this.count++ === 0) this.firstTimestampMs = timestampMs
    this.maxTimestampMs = Math.max(this.maxTimestampMs, timestampMs)
    this.hasTombstone ||= !hasValue
    this.#bits[index >>> 5] = (this.#bits[index >>> 5] ?? 0) | (1 << (index & 31))
  }

  has(index: number): boolean {
    return ((this.#bits[index >>> 5] ?? 0) & (1 << (index & 31))) !== 0
  }
}

/** One pass selects the records and a second copies them, so no record is held in memory. */
export async function filterBatch(
  batch: Buffer,
  retention: BatchRetention,
  streams: PayloadStreams,
): Promise<FilteredBatch> {
  const count = recordCount(batch, 0)
  if (count === 0) return { kind: retention.keepsEmpty ? 'keep' : 'drop' }
  if (retention.discardsRecords) return retention.keepsEmpty ? withoutRecords(batch) : { kind: 'drop' }
  const kept = new RetainedRecords()
  const select = keyedVisitor((record, key) => {
    if (retention.isControl || retention.keepsRecord(record, key)) kept.add(record)
    return true
  })
  const scan = await streams.scan(batch, select)
  if (!scan.ok) return { kind: 'fault', reason: scan.reason }
  if (kept.count === 0) return retention.keepsEmpty ? withoutRecords(batch) : { kind: 'drop' }
  const hasTombstone = kept.hasTombstone && !retention.isControl
  const needsHorizon = (hasTombstone || retention.isEmptyMarker) && !hasDeleteHorizon(batch, 0)
  if (kept.count === count && !needsHorizon) return { kind: 'keep' }
  return rebuild(batch, kept, needsHorizon ? retention.deleteHorizonMs : null, streams)
}

/** Keeps only the header, without compression, delete horizon or base timestamp. */
function withoutRecords(batch: Buffer): FilteredBatch {
  const bytes = Buffer.from(batch.subarray(0, BATCH_HEADER_BYTES))
  bytes.writeInt16BE(attributes(bytes, 0) & ~(COMPRESSION_MASK | DELETE_HORIZON_BIT), BatchField.ATTRIBUTES)
  bytes.writeInt32BE(BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES, BatchField.LENGTH)
  writeTimestamp(bytes, NO_TIMESTAMP, BatchField.BASE_TIMESTAMP)
  bytes.writeInt32BE(0, BatchField.RECORD_COUNT)
  refreshCrc(bytes, 0)
  return { kind: 'replace', bytes }
}

async function rebuild(
  batch: Buffer,
  kept: RetainedRecords,
  newHorizonMs: number | null,
  streams: PayloadStreams,
): Promise<FilteredBatch> {
  const baseMs =
    newHorizonMs ?? (hasDeleteHorizon(batch, 0) ? baseTimestamp(batch, 0) : kept.firstTimestampMs)
  const bytes = await streams.rewrite(batch, {
    codec: codecOf(batch) ?? 'none',
    level: null,
    sizeBytes: null,
    // The batch may outgrow max.message.bytes: deltas get longer, and its producer may have compressed harder.
    batchBytesMax: limits.bufferedPayloadBytesMax,
    transform: retainedRecordCopier(batch, kept, baseMs),
  })
  if (typeof bytes === 'string') return { kind: 'fault', reason: `The batch cannot be rewritten: ${bytes}` }
  if (newHorizonMs !== null)
    bytes.writeInt16BE(attributes(bytes, 0) | DELETE_HORIZON_BIT, BatchField.ATTRIBUTES)
  writeTimestamp(bytes, baseMs, BatchField.BASE_TIMESTAMP)
  writeTimestamp(bytes, kept.maxTimestampMs, BatchField.MAX_TIMESTAMP)
  bytes.writeInt32BE(kept.count, BatchField.RECORD_COUNT)
  refreshCrc(bytes, 0)
  return { kind: 'replace', bytes }
}

/** Maps each chunk of the payload to the bytes of its surviving records, with timestamps relative to `baseMs`. */
function retainedRecordCopier(
  batch: Buffer,
  kept: RetainedRecords,
  baseMs: number,
): (chunk: Buffer) => Buffer {
  const keepsBase = baseMs === baseTimestamp(batch, 0)
  let chunk: Buffer
  let chunkStart = 0
  let output: Buffer[] = []
  /** The payload position at which the latest survivor ends, possibly in a later chunk. */
  let copyEnd = 0
  const scanner = new RecordScanner(batch, {
    onRecordStart({ index, timestampMs, timestampDelta, tailStart, end }) {
      if (!kept.has(index)) return
      const head = encodeRecordHead(
        BigInt(keepsBase ? timestampDelta : timestampMs - baseMs),
        end - tailStart,
      )
      output.push(head, chunk.subarray(tailStart - chunkStart, end - chunkStart))
      copyEnd = end
    },
    onRecord: () => true,
  })
  return (next) => {
    chunk = next
    chunkStart = scanner.scannedBytes
    output = [chunk.subarray(0, Math.max(0, copyEnd - chunkStart))]
    scanner.push(chunk)
    return Buffer.concat(output)
  }
}
