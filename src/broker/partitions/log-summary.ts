/** A follower's log summary, carried in a tagged field of its Fetch partition that Kafka and Sluice 0.1.0 ignore. */
import { replicationLimits } from '../../coordination/replication/limits.ts'
import type { LogSummary } from '../../coordination/replication/log-verification.ts'
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'

const TAG = 10_002
/** End offset, persisted offset and high watermark, as int64. */
const HEADER_BYTES = 24
/** An int32 epoch and its int64 start offset. */
const ENTRY_BYTES = 12

export function summarizeLog(log: PartitionLog): LogSummary {
  const epochs: LogSummary['epochs'][number][] = []
  for (let endOffset = log.logEndOffset; endOffset > log.logStartOffset; ) {
    const epoch = log.leaderEpochOf(endOffset - 1)
    if (epoch < 0 || epochs.length === replicationLimits.summaryEpochsMax) break
    const previousEnd = epoch === 0 ? -1 : log.endOffsetForLeaderEpoch(epoch - 1).endOffset
    endOffset = Math.max(Math.min(previousEnd, endOffset - 1), log.logStartOffset)
    epochs.unshift({ epoch, startOffset: endOffset })
  }

  // A log whose records were all deleted reports its latest epoch, so that the leader can still rank it.
  if (log.logEndOffset === log.logStartOffset && log.latestLeaderEpoch >= 0)
    epochs.push({ epoch: log.latestLeaderEpoch, startOffset: log.logEndOffset })
  return {
    endOffset: log.logEndOffset,
    persistedOffset: log.persistedOffset,
    highWatermark: log.highWatermark,
    epochs,
  }
}

export function encodeLogSummary({
  endOffset,
  persistedOffset,
  highWatermark,
  epochs,
}: LogSummary): UnknownTaggedField {
  const data = Buffer.alloc(HEADER_BYTES + epochs.length * ENTRY_BYTES)
  let at = 0
  for (const offset of [endOffset, persistedOffset, highWatermark])
    at = data.writeBigInt64BE(BigInt(offset), at)
  for (const { epoch, startOffset } of epochs)
    at = data.writeBigInt64BE(BigInt(startOffset), data.writeInt32BE(epoch, at))
  return { tag: TAG, data }
}

/** Returns null if there is no summary, or a malformed one. */
export function decodeLogSummary(fields: readonly UnknownTaggedField[] | undefined): LogSummary | null {
  const data = fields?.find(({ tag }) => tag === TAG)?.data
  if (data === undefined) return null
  const length = (data.length - HEADER_BYTES) / ENTRY_BYTES
  if (!Number.isInteger(length) || length < 0 || length > replicationLimits.summaryEpochsMax) return null
  const offsetAt = (at: number): number => Number(data.readBigInt64BE(at))
  return {
    endOffset: offsetAt(0),
    persistedOffset: offsetAt(8),
    highWatermark: offsetAt(16),
    epochs: Array.from({ length }, (_, index) => {
      const at = HEADER_BYTES + index * ENTRY_BYTES
      return { epoch: data.readInt32BE(at), startOffset: offsetAt(at + 4) }
    }),
  }
}
