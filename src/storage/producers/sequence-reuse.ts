/**
 * For a batch that reuses recent sequence numbers, decides which of its records are already in the log.
 *
 * kafkajs rolls its sequence numbers back after any error, even if the broker stored the batch. If it then skips the
 * retry, its next batch has the same base sequence but different records. sarama regroups records when it retries, so a
 * batch can begin with stored records and continue with new ones. Both clients give a retry new timestamps.
 *
 * So the rule is: a record is stored already if a recent batch has its sequence number, and the two batches agree in all
 * keys, values and headers where they overlap. The log appends the records from the first one that is not stored yet.
 */
import { baseOffset, baseTimestamp, recordCount } from '../../protocol/records/batch.ts'
import type { InspectedBatches } from '../log/append/append-outcome.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { type BatchInfo, readBatchInfo } from '../segment/batch-info.ts'
import { wholeBatch } from '../segment/batch-records.ts'
import {
  duplicateOf,
  hasSameSequences,
  lastSequenceOf,
  type ProducerBatch,
  type ProducerEntry,
  type RecentBatch,
  sequenceAfter,
  sequenceBefore,
} from './producer-entry.ts'
import { batchOf, haveSameContents } from './record-contents.ts'

/** The first records of a batch, which the log has already. */
export interface StoredPrefix {
  /** The offset of the first record. Records of other producers may lie between it and the next ones. */
  readonly baseOffset: number
  /** The highest offset among the records. */
  readonly lastOffset: number
  readonly timestampMs: number
  /** The timestamps match too. If they differ, the application may have sent the same records twice on purpose. */
  readonly isIdentical: boolean
}

export type SequenceReuse =
  | { readonly kind: 'new' }
  /** `rest` is null if the log has all of the records. */
  | { readonly kind: 'retry'; readonly stored: StoredPrefix; readonly rest: InspectedBatches | null }
  /** A delayed request, which may belong to an earlier transaction than the open one. */
  | { readonly kind: 'delayed' }

/** Sequence numbers wrap, so a greater distance means the opposite order. */
const SEQUENCE_DISTANCE_MAX = 2 ** 30

type Log = Pick<PartitionLog, 'read' | 'payloads' | 'abortedRanges'>

interface ReceivedBatch {
  readonly batch: ProducerBatch
  readonly bytes: Buffer
  readonly mayRollBack: boolean
}

/** The index that the record with this sequence number has in `recent`. Above `offsetDelta` if there is none. */
function indexIn({ lastSequence, offsetDelta }: RecentBatch, sequence: number): number {
  return sequenceBefore(sequence, sequenceBefore(lastSequence, offsetDelta))
}

/**
 * The newest recent batch that contains the base sequence of `batch`, or that ends right before it. This need not be
 * the producer's last batch, because a delayed request may have set the last sequence back.
 */
function predecessor({ batches }: ProducerEntry, batch: ProducerBatch): RecentBatch | undefined {
  return batches.findLast((recent) => indexIn(recent, batch.baseSequence) <= recent.offsetDelta + 1)
}

/**
 * Whether a later batch has set the sequence back into `recent` or before it. The producer has then given up those records, so a
 * record that equals one of them is a new send.
 */
function isAbandoned({ batches }: ProducerEntry, recent: RecentBatch): boolean {
  return batches
    .slice(batches.indexOf(recent) + 1)
    .some((later) => indexIn(later, recent.lastSequence) < SEQUENCE_DISTANCE_MAX)
}

function isNext(entry: ProducerEntry, batch: ProducerBatch): boolean {
  return batch.baseSequence === sequenceAfter(lastSequenceOf(entry), 1)
}

/**
 * Whether the producer has rolled its sequence back to before a recent batch.
 *
 * 1. A kafkajs producer has sends queued for two brokers, because its gateway has changed.
 * 2. Each send takes the numbers after those of the send in flight. It is stored in some partitions and fails in another, so
 *    kafkajs subtracts its count in all of them.
 * 3. When all have failed, the sequence is back where it began, which may be before all five recent batches.
 *
 * kafkajs never raises its epoch to recover, so refusing that sequence would fail every later send.
 */
function isRolledBack({ batches }: ProducerEntry, batch: ProducerBatch): boolean {
  return batches.some((recent) => indexIn(recent, batch.baseSequence) >= SEQUENCE_DISTANCE_MAX)
}

/**
 * A delayed request can have any sequence, and must be refused. So the batch's timestamp must be later than both:
 * - the broker's time of the producer's last write, because an application may set timestamps out of order;
 * - the timestamps of the recent batches, because the client's clock may be ahead of the broker's.
 */
function isFresh({ batches, lastTimestampMs }: ProducerEntry, batch: ProducerBatch): boolean {
  return batch.maxTimestampMs > Math.max(lastTimestampMs, ...batches.map(({ timestampMs }) => timestampMs))
}

/**
 * Whether a batch of kafkajs may be stored although its predecessor has not arrived. That one may never come:
 *
 * 1. The producer has sends queued for its stopping gateway, and makes new ones to the next.
 * 2. A queued send takes the sequence number 7, and a new one takes 8.
 * 3. The stopping broker refuses the first, whose retry gets another number.
 */
export function maySkipSequences(entry: ProducerEntry, batch: ProducerBatch): boolean {
  return batch.producerEpoch === entry.producerEpoch && !isNext(entry, batch) && isFresh(entry, batch)
}

/** False for a batch that Kafka's rules decide, such as the next unused sequence, a later one, or one of another epoch. */
export function reusesSequence(entry: ProducerEntry, batch: ProducerBatch, mayRollBack: boolean): boolean {
  if (batch.producerEpoch !== entry.producerEpoch) return false
  if (!isNext(entry, batch))
    return (
      predecessor(entry, batch) !== undefined ||
      (mayRollBack && isRolledBack(entry, batch) && isFresh(entry, batch))
    )
  return entry.batches.some((recent) => indexIn(recent, batch.baseSequence) <= recent.offsetDelta)
}

/**
 * Classifies a valid batch for which `reusesSequence` or `maySkipSequences` is true. The caller must wait until the log has written the
 * entry's batches.
 */
export async function classifyReusedSequence(
  log: Log,
  entry: ProducerEntry,
  { records: bytes, batches }: InspectedBatches,
  mayRollBack: boolean,
): Promise<SequenceReuse> {
  const batch = batches[0] as BatchInfo
  let stored: StoredPrefix | null = null
  let storedCount = 0
  while (storedCount < batch.recordCount) {
    const overlap = await findOverlap(log, entry, { batch, bytes, mayRollBack }, storedCount)
    if (overlap === null) break
    storedCount += overlap.lastOffset - overlap.baseOffset + 1
    stored = join(stored ?? overlap, overlap)
  }
  if (stored === null) return { kind: (await isDelayed(log, entry, batch, bytes)) ? 'delayed' : 'new' }
  if (storedCount === batch.recordCount) return { kind: 'retry', stored, rest: null }

  const records = await batchOf(log.payloads, { batch: bytes, first: storedCount })
  if (records === null) return { kind: 'new' }
  const rest = { ok: true, records, batches: [readBatchInfo(records, 0)], sizeBytes: records.length } as const
  return { kind: 'retry', stored, rest }
}

function join(prefix: StoredPrefix, next: StoredPrefix): StoredPrefix {
  return {
    ...prefix,
    lastOffset: Math.max(prefix.lastOffset, next.lastOffset),
    isIdentical: prefix.isIdentical && next.isIdentical,
  }
}

/** Finds a recent batch that already holds the received records from index `first` on. The match ends where either batch ends. */
async function findOverlap(
  log: Log,
  entry: ProducerEntry,
  { batch, bytes, mayRollBack }: ReceivedBatch,
  first: number,
): Promise<StoredPrefix | null> {
  for (const original of entry.batches.toReversed()) {
    const index = indexIn(original, sequenceAfter(batch.baseSequence, first))
    if (index > original.offsetDelta) continue
    const count = Math.min(original.offsetDelta - index, batch.lastOffsetDelta - first) + 1
    const isWhole = hasSameSequences(original, batch)
    if (!isWhole && isAbandoned(entry, original)) continue

    // If the stored batch cannot be read, only equal sequence numbers and timestamps count as a retry. A duplicate does
    // less harm than a lost record.
    const stored = await readBatch(log, original)
    const ageMs =
      stored === null
        ? batch.maxTimestampMs - original.timestampMs
        : baseTimestamp(bytes, 0) - baseTimestamp(stored, 0)
    const isSame =
      stored === null
        ? isWhole && ageMs === 0
        : await haveSameContents(
            log.payloads,
            { batch: stored, first: index },
            { batch: bytes, first },
            count,
          )
    if (!isSame) continue

    const isRetryInKafka = isWhole && !mayRollBack
    if (batch.isTransactional && !isRetryInKafka && isForLaterTransaction(log, entry, original, ageMs))
      continue
    const baseOffset = original.lastOffset - original.offsetDelta + index
    const { timestampMs } = original
    return { baseOffset, lastOffset: baseOffset + count - 1, timestampMs, isIdentical: ageMs === 0 }
  }
  return null
}

/** Whether a transactional batch that Kafka would not append is older than the stored batch before it. */
async function isDelayed(
  log: Log,
  entry: ProducerEntry,
  batch: ProducerBatch,
  bytes: Buffer,
): Promise<boolean> {
  if (!batch.isTransactional || (isNext(entry, batch) && duplicateOf(entry, batch) === null)) return false
  const previous = predecessor(entry, batch)
  if (previous === undefined || isAborted(log, entry, previous)) return false
  const stored = await readBatch(log, previous)
  return stored !== null && baseTimestamp(bytes, 0) < baseTimestamp(stored, 0)
}

/**
 * kafkajs keeps its epoch across transactions. An application that aborts after a failed send, and sends the same records
 * again, must not get the offsets of the aborted ones.
 */
function isForLaterTransaction(
  log: Log,
  entry: ProducerEntry,
  original: RecentBatch,
  ageMs: number,
): boolean {
  return hasEnded(entry, original) && (ageMs > 0 || isAborted(log, entry, original))
}

function hasEnded({ transactionStartOffset }: ProducerEntry, { lastOffset }: RecentBatch): boolean {
  return transactionStartOffset < 0 || transactionStartOffset > lastOffset
}

/** Also true if the transaction has ended and its outcome cannot be read. */
function isAborted(log: Log, entry: ProducerEntry, batch: RecentBatch): boolean {
  const aborted = hasEnded(entry, batch) ? log.abortedRanges(batch.lastOffset, batch.lastOffset + 1) : []
  return aborted?.some(({ producerId }) => producerId === entry.producerId) ?? true
}

/** Returns null if the batch cannot be read, or a cleanup has removed some of its records. */
function readBatch(log: Log, { lastOffset, offsetDelta }: RecentBatch): Promise<Buffer | null> {
  const firstOffset = lastOffset - offsetDelta
  const options = {
    sizeBytesMax: 1,
    upperBoundOffset: lastOffset + 1,
    atLeastOneBatch: true,
    skipsEmptyBatches: false,
    includesDeleted: true,
  }
  return new Promise((resolve) =>
    log.read(firstOffset, options, (outcome) => {
      const first = outcome.ok ? outcome.buffers[0] : undefined
      const isWhole =
        first !== undefined &&
        baseOffset(first, 0) === firstOffset &&
        recordCount(first, 0) === offsetDelta + 1
      resolve(isWhole ? Buffer.from(wholeBatch(first, 0)) : null)
      if (outcome.ok) outcome.release()
    }),
  )
}
