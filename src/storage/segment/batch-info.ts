/** The header fields of a batch, read once and shared by validation, the indexes and the producer state. */
import {
  baseOffset,
  baseSequence,
  batchSizeBytes,
  hasProducerId,
  isControl,
  isTransactional,
  lastOffsetDelta,
  leaderEpoch,
  maxTimestamp,
  producerEpoch,
  producerId,
  recordCount,
} from '../../protocol/records/batch.ts'
import type { ProducerBatch } from '../producers/producer-entry.ts'

export interface BatchInfo extends ProducerBatch {
  /** The position of the batch in its buffer or file. */
  readonly position: number
  readonly sizeBytes: number
  baseOffset: number
  leaderEpoch: number
  readonly recordCount: number
  readonly isControl: boolean
  /** False when `producerId` is -1. */
  readonly hasProducer: boolean
  maxTimestampMs: number
}

const NO_PRODUCER = -1n

/** The caller must have checked that the header at `position` is complete. */
export function readBatchInfo(buffer: Buffer, position: number): BatchInfo {
  const hasProducer = hasProducerId(buffer, position)
  return {
    position,
    sizeBytes: batchSizeBytes(buffer, position),
    baseOffset: baseOffset(buffer, position),
    leaderEpoch: leaderEpoch(buffer, position),
    recordCount: recordCount(buffer, position),
    lastOffsetDelta: lastOffsetDelta(buffer, position),
    maxTimestampMs: maxTimestamp(buffer, position),
    isControl: isControl(buffer, position),
    isTransactional: isTransactional(buffer, position),
    hasProducer,
    producerId: hasProducer ? producerId(buffer, position) : NO_PRODUCER,
    producerEpoch: hasProducer ? producerEpoch(buffer, position) : -1,
    baseSequence: hasProducer ? baseSequence(buffer, position) : -1,
  }
}

export function nextOffsetOf(info: BatchInfo): number {
  return info.baseOffset + info.lastOffsetDelta + 1
}
