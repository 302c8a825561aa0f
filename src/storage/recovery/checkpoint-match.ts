/**
 * Checks that a log is the one that its checkpoints and derived files describe.
 *
 * Each of those files can prove that it is undamaged, but not that it belongs to these batches. The log may have been shortened, or
 * its files copied at different times. Every mismatch has the same remedy: recovery rebuilds all that is derived.
 */
import { storedCrc } from '../../protocol/records/batch.ts'
import type { DescribedLog } from '../checkpoint-format.ts'
import type { EpochLookup } from '../log/leader-epoch-cache.ts'
import type { LogState } from '../log/log-state.ts'
import { matchesTopicId } from '../log/metadata-files.ts'
import { verifiedFloor } from '../segment/index-repair.ts'
import { scanBatches } from '../segment/segment-scan.ts'

export type Mismatch = keyof typeof MISMATCH_REASONS

export const MISMATCH_REASONS = {
  'other log': 'the checkpoint describes another log',
  shortened: 'the log ends below its recovery point',
  grown: 'the log has grown since its clean shutdown',
  epochs: 'the leader epoch checkpoint lacks an epoch',
  indexes: 'the indexes do not describe the last batches',
  unsealed: 'a sealed segment has incomplete indexes',
  unfinished: 'an earlier rebuild did not finish',
} as const

export interface Checkpointed {
  readonly wasClean: boolean
  readonly recoveryPoint: number | null
  /** Missing if Kafka or an earlier release wrote the checkpoint. */
  readonly described?: DescribedLog | undefined
}

/** What recovery has found while it trusted the files. */
export interface FoundLog {
  readonly topicId: string | null
  readonly endOffset: number
  /** The epoch of the last batch, or -1. */
  readonly lastEpoch: number
  /** The base offset of the last segment before recovery, which may have dropped that segment as torn. */
  readonly sealedBelow: number
  readonly areIndexesCurrent: boolean
  /** By the epoch checkpoint as it was loaded. Null if there was none. */
  readonly savedEpochOf: EpochLookup | null
}

/** Throws `DiskError`. */
export function findMismatch(state: LogState, checkpointed: Checkpointed, found: FoundLog): Mismatch | null {
  const { described } = checkpointed
  const recoveryPoint = checkpointed.recoveryPoint ?? 0
  if (described !== undefined && !isDescribed(state, described, found)) return 'other log'
  if (found.endOffset < recoveryPoint) return 'shortened'
  // A clean shutdown leaves the recovery point at the log end. Any later batches were copied in, and their indexes may be torn.
  // This holds only with a tail mark: Kafka removes the mark, and does not checkpoint its metadata log.
  const isEndCheckpointed =
    checkpointed.wasClean && checkpointed.recoveryPoint !== null && state.tailMark !== null
  if (isEndCheckpointed && found.endOffset > recoveryPoint) return 'grown'

  // An epoch is checkpointed before the recovery point passes its first batch.
  const lastTrusted = recoveryPoint - 1
  const epoch = found.endOffset === recoveryPoint ? found.lastEpoch : state.epochs.epochOf(lastTrusted)
  if (lastTrusted >= state.logStartOffset && (found.savedEpochOf?.(lastTrusted) ?? epoch) < epoch)
    return 'epochs'
  return found.areIndexesCurrent ? null : 'indexes'
}

/**
 * For a log whose end is corrupt or missing. It may be an older copy, which will match the checkpoints once it is repaired. An empty
 * time index shows that, because the recovery point passes only sealed indexes. A corrupt end alone is no reason to rebuild: that
 * reads the whole log, and any older corrupt range then keeps it unusable. Throws `DiskError`.
 */
export function findUnsealed({ segments }: LogState): Mismatch | null {
  const isUnsealed = segments.all.some(
    (segment) =>
      segment !== segments.active && segment.timeIndex.last === null && segment.firstTimestampMs >= 0,
  )
  return isUnsealed ? 'unsealed' : null
}

/** A batch that is corrupt or missing proves nothing here. Neither does one of a sealed segment, which compaction may have rewritten. */
function isDescribed(state: LogState, { topicId, lastBatch }: DescribedLog, found: FoundLog): boolean {
  if (found.topicId !== null && !matchesTopicId(found.topicId, topicId)) return false
  const { active } = state.segments
  if (lastBatch === null || lastBatch.baseOffset < found.sealedBelow) return true

  let isSame = true
  const { position } = verifiedFloor(state, active, lastBatch.baseOffset)
  scanBatches(active, state.environment.buffers, position, ({ baseOffset, recordCount }, chunk, at) => {
    // An empty batch stands in for discarded records.
    if (baseOffset === lastBatch.baseOffset && recordCount > 0)
      isSame = storedCrc(chunk, at) === lastBatch.crc
    return baseOffset < lastBatch.baseOffset
  })
  return isSame
}
