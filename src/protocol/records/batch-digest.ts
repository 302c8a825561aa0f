/** Identifies a batch across replicas, each of which compacts on its own. */
import type { OffsetRange } from '../../common/reports/corruption.ts'
import {
  BatchField,
  baseOffset,
  hasDeleteHorizon,
  lastOffset,
  leaderEpoch,
  recordCount,
  storedCrc,
} from './batch.ts'
import { crc32c } from './crc32c.ts'

export interface BatchDigest extends OffsetRange {
  readonly crc: number
  /** A checksum of the leader epoch and the producer's id, epoch and sequence, which compaction preserves. */
  readonly origin: number
  readonly recordCount: number
  readonly hasDeleteHorizon: boolean
}

export function digestBatch(buffer: Buffer, at: number): BatchDigest {
  return {
    fromOffset: baseOffset(buffer, at),
    toOffset: lastOffset(buffer, at) + 1,
    crc: storedCrc(buffer, at) | 0,
    origin:
      crc32c(buffer, at + BatchField.PRODUCER_ID, at + BatchField.RECORD_COUNT) ^ leaderEpoch(buffer, at),
    recordCount: recordCount(buffer, at),
    hasDeleteHorizon: hasDeleteHorizon(buffer, at),
  }
}

function isUncompacted(batch: BatchDigest): boolean {
  return batch.recordCount === batch.toOffset - batch.fromOffset && !batch.hasDeleteHorizon
}

/** Whether compaction explains every difference between the two, apart from their base offsets. */
export function mayHaveSameContent(a: BatchDigest, b: BatchDigest): boolean {
  if (a.toOffset - a.fromOffset !== b.toOffset - b.fromOffset || a.origin !== b.origin) return false
  return a.crc === b.crc || !isUncompacted(a) || !isUncompacted(b)
}
