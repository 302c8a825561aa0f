/** The header of a decoded record batch. */
import * as batch from '../../protocol/records/batch.ts'

export interface BatchSummary {
  readonly magic: number
  /** How many of its records the application receives. */
  readonly deliveredCount: number
  /** Null for the message formats from before Kafka 0.11. */
  readonly header: {
    readonly baseOffset: number
    readonly lastOffsetDelta: number
    readonly leaderEpoch: number
    readonly baseTimestampMs: number
    readonly maxTimestampMs: number
    readonly hasLogAppendTime: boolean
    readonly isTransactional: boolean
    readonly producerId: bigint
    readonly producerEpoch: number
    readonly baseSequence: number
  } | null
}

export function summarizeBatch(bytes: Buffer, at: number, deliveredCount: number): BatchSummary {
  const magic = batch.magicOf(bytes, at)
  if (magic !== batch.MAGIC) return { magic, deliveredCount, header: null }
  const header = {
    baseOffset: batch.baseOffset(bytes, at),
    lastOffsetDelta: batch.lastOffsetDelta(bytes, at),
    leaderEpoch: batch.leaderEpoch(bytes, at),
    baseTimestampMs: batch.baseTimestamp(bytes, at),
    maxTimestampMs: batch.maxTimestamp(bytes, at),
    hasLogAppendTime: batch.hasLogAppendTime(bytes, at),
    isTransactional: batch.isTransactional(bytes, at),
    producerId: batch.producerId(bytes, at),
    producerEpoch: batch.producerEpoch(bytes, at),
    baseSequence: batch.baseSequence(bytes, at),
  }
  return { magic, deliveredCount, header }
}
