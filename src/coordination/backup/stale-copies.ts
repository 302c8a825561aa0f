/**
 * A point keeps the last copy of a partition that has no leader or cannot be read. That copy is stale, and the point is partial.
 *
 * The guarantees of the cut (`cut.ts`) hold only among the other partitions. A restore moves groups and share groups back to
 * the end of a stale copy (`stale-positions.ts`), and reports what it cannot correct.
 */
import {
  AS_OF_POINT,
  AS_OF_UNKNOWN,
  type PartitionCopy,
  type RestorePoint,
} from '../../protocol/stored/backup.ts'
import { encodeTierState, type TierState } from '../tiering/tier-state.ts'

export type Staleness = Pick<RestorePoint, 'staleCount' | 'staleAsOfMs'>

export interface StaleFacts extends Pick<PartitionCopy, 'topicId' | 'partition' | 'isExcluded'> {
  /** What has been uploaded so far. */
  readonly uploaded: PartitionCopy | undefined
  /** The copy in the newest point, with its time in `asOfMs` even if it was not stale. */
  readonly previous: PartitionCopy | undefined
  /** The current state. A sweep may have deleted the objects of the state in `previous`. */
  readonly tier: TierState | null
}

export function isStale({ asOfMs }: Pick<PartitionCopy, 'asOfMs'>): boolean {
  return asOfMs !== AS_OF_POINT
}

export function staleCopy({
  topicId,
  partition,
  isExcluded,
  uploaded,
  previous,
  tier,
}: StaleFacts): PartitionCopy {
  if (isExcluded) {
    const { endOffset = 0, asOfMs = AS_OF_UNKNOWN } = previous ?? {}
    return {
      topicId,
      partition,
      isExcluded,
      startOffset: endOffset,
      endOffset,
      tier: null,
      extents: [],
      renewedMs: 0,
      asOfMs,
    }
  }

  const startOffset = Math.max(uploaded?.startOffset ?? 0, tier?.endOffset ?? 0)
  const extents = uploaded?.extents.filter((extent) => extent.endOffset > startOffset) ?? []
  const endOffset = extents.at(-1)?.endOffset ?? startOffset

  // The copy is shorter than before if it was being uploaded again after the loss of a pack.
  const isDated = previous !== undefined && !previous.isExcluded && endOffset >= previous.endOffset
  const asOfMs = isDated ? previous.asOfMs : AS_OF_UNKNOWN
  // A restored cluster has a new prefix, in which it would find no uploads to adopt.
  const saved = encodeTierState(tier && { ...tier, isUnsure: false })
  return {
    topicId,
    partition,
    isExcluded,
    startOffset,
    endOffset,
    tier: saved,
    extents,
    asOfMs,
    renewedMs: 0,
  }
}

export function stalenessOf(copies: readonly PartitionCopy[]): Staleness {
  const times = copies.filter(isStale).map(({ asOfMs }) => asOfMs)
  const staleAsOfMs = times.reduce((oldest, ms) => Math.min(oldest, ms), times[0] ?? AS_OF_POINT)
  return { staleCount: times.length, staleAsOfMs }
}
