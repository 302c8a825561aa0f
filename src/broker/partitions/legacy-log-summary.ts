/**
 * The comparison of logs in a cluster that has not finalized `sluice.synced.epochs`, and may have nodes of 0.2.0 and 0.3.0.
 *
 * A follower sends their log summary, in a tagged field of its Fetch partition, until the leader has accepted a fetch. Logs then
 * rank by the epoch of their last record and by their end. That cannot tell an older disk's uncommitted records from committed
 * ones of an earlier epoch, as `log-position.ts` explains.
 */
import type { LogReport } from '../../coordination/replication/leader-candidacy.ts'
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import type { EpochStart } from '../../storage/checkpoint-format.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { validEndOffset } from './epoch-sync.ts'

const TAG = 10_002
/** End offset, persisted offset and high watermark, as int64. */
const HEADER_BYTES = 24
/** An int32 epoch and its int64 start offset. */
const ENTRY_BYTES = 12
const EPOCHS_MAX = 64

/** The newest epochs that have records before `endOffset`, oldest first. An empty log has its latest epoch, if it knows one. */
function newestEpochs(log: PartitionLog, endOffset: number): EpochStart[] {
  if (log.logEndOffset === log.logStartOffset)
    return log.latestLeaderEpoch < 0 ? [] : [{ epoch: log.latestLeaderEpoch, startOffset: endOffset }]

  const epochs: EpochStart[] = []
  for (let offset = endOffset; offset > log.logStartOffset;) {
    const epoch = log.leaderEpochOf(offset - 1)
    if (epoch < 0 || epochs.length === EPOCHS_MAX) break
    const previousEnd = epoch === 0 ? -1 : log.endOffsetForLeaderEpoch(epoch - 1).endOffset
    offset = Math.max(Math.min(previousEnd, offset - 1), log.logStartOffset)
    epochs.unshift({ epoch, startOffset: offset })
  }
  return epochs
}

export function writeLogSummary(log: PartitionLog): UnknownTaggedField {
  const endOffset = validEndOffset(log)
  const epochs = newestEpochs(log, endOffset)
  const data = Buffer.alloc(HEADER_BYTES + epochs.length * ENTRY_BYTES)
  let at = 0
  for (const offset of [endOffset, log.persistedOffset, log.highWatermark])
    at = data.writeBigInt64BE(BigInt(offset), at)
  for (const { epoch, startOffset } of epochs)
    at = data.writeBigInt64BE(BigInt(startOffset), data.writeInt32BE(epoch, at))
  return { tag: TAG, data }
}

/** Returns null if there is no summary, or a malformed one. */
export function readLogSummary(fields: readonly UnknownTaggedField[] | undefined): LogReport | null {
  const data = fields?.find(({ tag }) => tag === TAG)?.data
  if (data === undefined) return null
  const length = (data.length - HEADER_BYTES) / ENTRY_BYTES
  if (!Number.isInteger(length) || length < 0 || length > EPOCHS_MAX) return null

  const offsetAt = (at: number): number => Number(data.readBigInt64BE(at))
  const epochs = Array.from({ length }, (_, index): EpochStart => {
    const at = HEADER_BYTES + index * ENTRY_BYTES
    return { epoch: data.readInt32BE(at), startOffset: offsetAt(at + 4) }
  })
  const highWatermark = offsetAt(16)
  const committedEpoch = epochs.findLast(({ startOffset }) => startOffset < highWatermark)?.epoch ?? -1
  return {
    position: { epoch: epochs.at(-1)?.epoch ?? -1, offset: offsetAt(0) },
    committed: { epoch: committedEpoch, offset: highWatermark },
  }
}
