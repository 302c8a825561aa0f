/**
 * Encodes and decodes the batches of the metadata log, in Kafka's formats (KIP-595, KIP-631, KIP-853).
 *
 * The records of one command share a batch, which makes them atomic.
 */
import type { ClusterHistory } from '../../../coordination/cluster-history.ts'
import { emptyImage } from '../../../coordination/metadata/image/image.ts'
import type { MetadataRecord } from '../../../coordination/metadata/record.ts'
import { encodeAtLevel, type FinalizedLevels } from '../../../coordination/metadata/record-versions.ts'
import type { EntrySpan, Voter } from '../../../coordination/raft/message.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  batchSizeBytes,
  compressionCode,
  isControl,
  isCrcValid,
  lastOffset,
  leaderEpoch,
  MAGIC,
  magicOf,
  recordCount,
} from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import {
  type ControlRecordInput,
  controlTypeOf,
  decodeControlRecord,
  encodeControlRecord,
} from '../../../protocol/records/control.ts'
import { type BatchedRecord, decodeRecords } from '../../../protocol/records/record.ts'
import { decodeMetadataRecord } from '../../../protocol/stored/metadata.ts'
import {
  historyOfRecord,
  isRenewal,
  leaderChangeRecord,
  votersOfRecord,
  votersRecords,
} from '../voters/voter-records.ts'

/** A voter set and the base offset of its batch. */
export interface VotersAt {
  readonly offset: number
  readonly voters: readonly Voter[]
  /** The removed voter lost its disk and will be added again with a new one. */
  readonly isRenewal?: boolean
  readonly history?: ClusterHistory | null
}

/** `records` must not be empty. The log assigns the offset and the epoch. */
export function decisionBatch(
  records: readonly MetadataRecord[],
  timestampMs: number,
  features: FinalizedLevels = emptyImage.features,
): Buffer {
  return buildBatch(
    records.map((record) => ({ key: null, value: encodeAtLevel(record, features), timestampMs })),
  )
}

/**
 * The first batch of a leader epoch. `initialVoters` is written too if it is not empty, for a log without a
 * voter set.
 */
export function leaderChangeBatch(
  leaderId: number,
  voters: readonly Voter[],
  initialVoters: readonly Voter[],
  timestampMs: number,
  history: ClusterHistory | null = null,
): Buffer {
  const records = initialVoters.length === 0 ? [] : votersRecords(initialVoters, false, history)
  return controlBatch([leaderChangeRecord(leaderId, voters), ...records], timestampMs)
}

/** The voter set takes effect when it is appended. */
export function votersBatch(
  voters: readonly Voter[],
  isRenewal: boolean,
  timestampMs: number,
  history: ClusterHistory | null = null,
): Buffer {
  return controlBatch(votersRecords(voters, isRenewal, history), timestampMs)
}

function controlBatch(records: readonly ControlRecordInput[], timestampMs: number): Buffer {
  return buildBatch(
    records.map((record) => ({ ...encodeControlRecord(record), timestampMs })),
    { isControl: true },
  )
}

/** The position of each batch. */
function* positions(buffer: Buffer): Generator<number> {
  for (let at = 0; at < buffer.length; at += batchSizeBytes(buffer, at)) yield at
}

/**
 * The epoch spans of `buffers`, or null unless they are complete, valid and contiguous batches. Data from a
 * peer must pass this check before use.
 */
export function checkedSpans(buffers: readonly Buffer[]): EntrySpan[] | null {
  const spans: EntrySpan[] = []
  for (const buffer of buffers) {
    for (let at = 0; at < buffer.length;) {
      const left = buffer.length - at
      if (left < BATCH_HEADER_BYTES) return null
      const sizeBytes = batchSizeBytes(buffer, at)
      if (sizeBytes < BATCH_HEADER_BYTES || sizeBytes > left) return null
      if (magicOf(buffer, at) !== MAGIC || !isCrcValid(buffer, at)) return null
      if (!extend(spans, leaderEpoch(buffer, at), baseOffset(buffer, at), lastOffset(buffer, at) + 1))
        return null
      at += sizeBytes
    }
  }
  return spans
}

/** One past the last offset. `batches` must not be empty. */
export function endOffsetOf(batches: Buffer): number {
  let endOffset = -1
  for (const at of positions(batches)) endOffset = lastOffset(batches, at) + 1
  return endOffset
}

/** Adds one batch. Returns false if it does not follow the previous one. */
function extend(spans: EntrySpan[], epoch: number, base: number, endOffset: number): boolean {
  const last = spans.at(-1)
  if (!Number.isSafeInteger(base) || base < 0 || endOffset <= base || epoch < 0) return false
  if (last === undefined) {
    spans.push({ epoch, baseOffset: base, endOffset })
    return true
  }
  if (last.endOffset !== base || last.epoch > epoch) return false
  if (last.epoch === epoch) spans[spans.length - 1] = { ...last, endOffset }
  else spans.push({ epoch, baseOffset: base, endOffset })
  return true
}

/** The metadata records from `fromOffset` on. Throws on a malformed record. */
export function metadataRecordsOf(batches: Buffer, fromOffset: number): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const at of positions(batches)) {
    if (isControl(batches, at)) continue
    const base = baseOffset(batches, at)
    for (const record of recordsIn(batches, at)) {
      if (base + record.offsetDelta >= fromOffset && record.value !== null)
        records.push(metadataRecordOf(record.value))
    }
  }
  return records
}

/** Throws on a malformed record. */
export function metadataRecordOf(value: Buffer): MetadataRecord {
  const record = decodeMetadataRecord(value)
  if (!record.ok) throw new Error(`Malformed record in the metadata log: ${record.error.message}`)
  return record.value
}

/** Whether the batch is the first of a leader's epoch. */
export function isLeaderChange(batch: Buffer): boolean {
  return (
    isControl(batch, 0) &&
    recordsIn(batch, 0).some(({ key }) => key !== null && controlTypeOf(key) === 'leaderChange')
  )
}

/** The voter sets in the batches, oldest first. */
export function votersIn(batches: Buffer): VotersAt[] {
  const found: VotersAt[] = []
  for (const at of positions(batches)) {
    if (!isControl(batches, at)) continue
    for (const { key, value } of recordsIn(batches, at)) {
      if (key === null || value === null || controlTypeOf(key) !== 'kRaftVoters') continue
      const record = decodeControlRecord(key, value)
      if (!record.ok || record.value.type !== 'kRaftVoters')
        throw new Error('Malformed Voters record in the metadata log')
      const { value: set } = record.value
      found.push({
        offset: baseOffset(batches, at),
        voters: votersOfRecord(set),
        isRenewal: isRenewal(set),
        history: historyOfRecord(set),
      })
    }
  }
  return found
}

function recordsIn(batches: Buffer, at: number): BatchedRecord[] {
  const payload = batches.subarray(at + BATCH_HEADER_BYTES, at + batchSizeBytes(batches, at))
  if (compressionCode(batches, at) !== 0) throw new Error('Unsupported compressed batch in the metadata log')
  const records = decodeRecords(payload, recordCount(batches, at))
  if (!records.ok) throw new Error(`Malformed batch in the metadata log: ${records.error.message}`)
  return records.value
}
