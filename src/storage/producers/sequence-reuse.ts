/**
 * Distinguishes a retry from a new batch that reuses the same sequence numbers.
 *
 * kafkajs rolls its sequence numbers back after any error, even if the broker stored the batch. If it then skips the
 * retry, its next batch has the same base sequence but different records. A real retry has new timestamps, so the
 * broker must compare keys, values and headers.
 */
import { baseOffset, baseTimestamp, recordCount } from '../../protocol/records/batch.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { wholeBatch } from '../segment/batch-records.ts'
import { RecordsDigest } from '../segment/records-digest.ts'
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

export type SequenceReuse =
  | { readonly kind: 'new' }
  /**
   * `isIdentical` means that the timestamps match too. If they differ, the application may have sent the same records
   * twice on purpose.
   */
  | { readonly kind: 'retry'; readonly original: RecentBatch; readonly isIdentical: boolean }
  /** A delayed request, which may belong to an earlier transaction than the open one. */
  | { readonly kind: 'delayed' }

type Log = Pick<PartitionLog, 'read' | 'payloads' | 'abortedRanges'>

/**
 * The newest recent batch that contains the base sequence of `batch`, or that ends right before it. This need not be
 * the producer's last batch, because a delayed request may have set the last sequence back.
 */
function predecessor({ batches }: ProducerEntry, batch: ProducerBatch): RecentBatch | undefined {
  return batches.findLast(({ lastSequence, offsetDelta }) => {
    const firstSequence = sequenceBefore(lastSequence, offsetDelta)
    return sequenceBefore(batch.baseSequence, firstSequence) <= offsetDelta + 1
  })
}

/** False for a batch that Kafka's rules decide: the next in sequence, one after a gap, or one of another epoch. */
export function reusesSequence(entry: ProducerEntry, batch: ProducerBatch): boolean {
  if (batch.producerEpoch !== entry.producerEpoch) return false
  const isNext = batch.baseSequence === sequenceAfter(lastSequenceOf(entry), 1)
  return isNext ? duplicateOf(entry, batch) !== null : predecessor(entry, batch) !== undefined
}

/**
 * Classifies a valid batch for which `reusesSequence` is true. The caller must wait until the log has written the
 * entry's batches.
 */
export async function classifyReusedSequence(
  log: Log,
  entry: ProducerEntry,
  batch: ProducerBatch,
  bytes: Buffer,
  mayBeKafkajs: boolean,
): Promise<SequenceReuse> {
  const timestampMs = baseTimestamp(bytes, 0)
  for (const original of entry.batches.toReversed()) {
    if (!hasSameSequences(original, batch)) continue
    const stored = await readBatch(log, original)
    // If the stored batch cannot be read, only an equal timestamp counts as a retry. A duplicate does less harm than a
    // lost record.
    const ageMs =
      stored === null ? batch.maxTimestampMs - original.timestampMs : timestampMs - baseTimestamp(stored, 0)
    const isSame = stored === null ? ageMs === 0 : await haveSameRecords(log, stored, bytes)
    if (!isSame) continue
    if (batch.isTransactional && mayBeKafkajs && isForLaterTransaction(log, entry, original, ageMs)) continue
    return { kind: 'retry', original, isIdentical: ageMs === 0 }
  }

  const previous = batch.isTransactional ? predecessor(entry, batch) : undefined
  const stored =
    previous === undefined || isAborted(log, entry, previous) ? null : await readBatch(log, previous)
  return { kind: stored !== null && timestampMs < baseTimestamp(stored, 0) ? 'delayed' : 'new' }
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

async function haveSameRecords({ payloads }: Log, one: Buffer, other: Buffer): Promise<boolean> {
  const digestOf = async (batch: Buffer): Promise<bigint | null> => {
    const digest = new RecordsDigest(batch)
    const failure = await payloads.forEachChunk(batch, (chunk) => digest.push(chunk))
    return failure === null ? digest.value : null
  }
  const digest = await digestOf(one)
  return digest !== null && digest === (await digestOf(other))
}
