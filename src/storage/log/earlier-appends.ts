/**
 * Searches a log for a write that an earlier attempt may have appended.
 *
 * The search compares whole batches. An equal batch counts as the write if the leader reported that offset, or if the batch is
 * idempotent and in no transaction that has ended. Otherwise another send can have the same records and timestamps: one without a
 * producer id, or one of an aborted transaction, whose sequence numbers kafkajs reuses.
 */
import type { AppendAttempt } from '../../protocol/extensions/forwarding-tags.ts'
import {
  baseOffset,
  baseSequence,
  baseTimestamp,
  batchSizeBytes,
  hasLogAppendTime,
  hasProducerId,
  isTransactional,
  maxTimestamp,
  producerEpoch,
  producerId,
  recordCount,
} from '../../protocol/records/batch.ts'
import { limits } from '../../runtime/limits.ts'
import { type ProducerEntry, RECENT_BATCHES_MAX } from '../producers/producer-entry.ts'
import { haveSameContents } from '../producers/record-contents.ts'
import { wholeBatch } from '../segment/batch-records.ts'
import type { PartitionLog } from './partition-log.ts'

export type EarlierAppend =
  | { readonly kind: 'absent' }
  /** The log could not be read, or the search exceeded its budget. */
  | { readonly kind: 'unknown' }
  | {
      readonly kind: 'found'
      /** False if the batch may belong to another send. */
      readonly isCertain: boolean
      readonly baseOffset: number
      readonly lastOffset: number
      readonly logAppendTimeMs: number
    }

type Log = Pick<PartitionLog, 'read' | 'payloads' | 'endOffsetForLeaderEpoch' | 'producerEntry'>

/** The offsets at which the attempt's batch can start. Empty if this log has no such records of its leader epoch. */
export function attemptRange(log: Log, attempt: AppendAttempt): { from: number; to: number } {
  const { leaderEpoch, endOffset } = log.endOffsetForLeaderEpoch(attempt.leaderEpoch)
  if (leaderEpoch !== attempt.leaderEpoch) return { from: 0, to: 0 }
  const from = Math.max(attempt.offset, log.endOffsetForLeaderEpoch(leaderEpoch - 1).endOffset)
  return { from, to: attempt.isExact ? Math.min(endOffset, attempt.offset + 1) : endOffset }
}

/**
 * Whether the producer's recent batches include every batch that the attempts can have appended, which makes a search needless.
 * Its sequence numbers alone prove nothing, because kafkajs reuses them:
 *
 * 1. A gateway forwards a write, and the link breaks before the leader's response.
 * 2. The producer sends five batches through another broker, so the write is no longer among the recent batches.
 * 3. The gateway retries the write, which now looks like a new batch after a rollback.
 */
export function areAttemptsRecent(
  log: Log,
  attempts: readonly AppendAttempt[],
  entry: ProducerEntry | undefined,
): boolean {
  const oldest = entry?.batches.at(-RECENT_BATCHES_MAX)
  // No batch of this producer epoch has been dropped yet, and the log refuses a write of an older one.
  if (oldest === undefined) return true
  const ranges = attempts.map((attempt) => attemptRange(log, attempt))
  return ranges.every(({ from, to }) => from >= Math.min(to, oldest.lastOffset))
}

/** The caller must wait until the log has written the attempts' ranges. */
export async function findEarlierAppend(
  log: Log,
  attempts: readonly AppendAttempt[],
  batch: Buffer,
): Promise<EarlierAppend> {
  let bytesLeft = limits.forwardSearchBytesMax
  for (const attempt of attempts) {
    const { from, to } = attemptRange(log, attempt)
    for (let offset = from; offset < to;) {
      const read = bytesLeft > 0 ? await readCandidates(log, offset, to, batch) : null
      if (read === null) return { kind: 'unknown' }
      bytesLeft -= read.sizeBytes
      offset = read.nextOffset

      for (const stored of read.candidates) {
        const count = recordCount(batch, 0)
        if (!(await haveSameContents(log.payloads, { batch: stored, first: 0 }, { batch, first: 0 }, count)))
          continue
        const storedAt = baseOffset(stored, 0)
        return {
          kind: 'found',
          isCertain: isIdentified(log, stored) || (attempt.isExact && storedAt === attempt.offset),
          baseOffset: storedAt,
          lastOffset: storedAt + count - 1,
          logAppendTimeMs: hasLogAppendTime(stored, 0) ? maxTimestamp(stored, 0) : -1,
        }
      }
    }
  }
  return { kind: 'absent' }
}

/** Whether the stored batch is idempotent, and in no transaction that has ended. */
function isIdentified(log: Log, stored: Buffer): boolean {
  if (!hasProducerId(stored, 0)) return false
  if (!isTransactional(stored, 0)) return true
  const openSince = log.producerEntry(producerId(stored, 0))?.transactionStartOffset ?? -1
  return openSince >= 0 && openSince <= baseOffset(stored, 0)
}

/** Without a producer id, a batch's epoch and sequence mean nothing. */
function hasSameProducer(buffer: Buffer, at: number, batch: Buffer): boolean {
  if (!hasProducerId(batch, 0)) return !hasProducerId(buffer, at)
  return (
    producerId(buffer, at) === producerId(batch, 0) &&
    producerEpoch(buffer, at) === producerEpoch(batch, 0) &&
    baseSequence(buffer, at) === baseSequence(batch, 0)
  )
}

/** Reads the next batches, and copies those whose header matches in the fields that no leader changes. */
function readCandidates(
  log: Log,
  from: number,
  to: number,
  batch: Buffer,
): Promise<{ candidates: Buffer[]; sizeBytes: number; nextOffset: number } | null> {
  const options = {
    sizeBytesMax: limits.forwardedRequestBytesMax,
    upperBoundOffset: to,
    atLeastOneBatch: true,
    skipsEmptyBatches: false,
    includesDeleted: true,
  }
  const isCandidate = (buffer: Buffer, at: number): boolean =>
    hasSameProducer(buffer, at, batch) &&
    recordCount(buffer, at) === recordCount(batch, 0) &&
    baseTimestamp(buffer, at) === baseTimestamp(batch, 0)

  return new Promise((resolve) =>
    log.read(from, options, (outcome) => {
      if (!outcome.ok) {
        resolve(null)
        return
      }
      const { buffers, sizeBytes, nextOffset } = outcome
      const candidates: Buffer[] = []
      for (const buffer of buffers)
        for (let at = 0; at < buffer.length; at += batchSizeBytes(buffer, at))
          if (isCandidate(buffer, at)) candidates.push(Buffer.from(wholeBatch(buffer, at)))
      outcome.release()
      resolve(nextOffset > from ? { candidates, sizeBytes, nextOffset } : null)
    }),
  )
}
