/**
 * Moves restored positions back to the end of a copy that was not cut with them.
 *
 * A restored log assigns the offsets above its copy again. A group that stayed ahead would skip the records that get them.
 */

import { partitionKey } from '../../common/partitions.ts'
import type { PartitionCopy } from '../../protocol/stored/backup.ts'
import type { ShareStateRecord } from '../../protocol/stored/share-state.ts'
import type { GroupRecord } from '../groups/record.ts'
import { offsetTags } from '../groups/start-offsets.ts'
import type { GroupsState } from '../groups/state.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { type ShareStates, snapshotRecord, UNSET } from '../share/coordinator/state.ts'
import { isStale } from './stale-copies.ts'

/** The highest position that a group may have in a partition. */
export type PositionLimit = (topicId: string, partition: number) => number

/** An excluded partition never counts as stale, but it may have had no leader to report its end offset. */
export function positionLimitOf(copies: readonly PartitionCopy[]): PositionLimit {
  const limited = copies.filter((copy) => isStale(copy) || copy.isExcluded)
  const ends = new Map(limited.map((copy) => [partitionKey(copy), copy.endOffset]))
  return (topicId, partition) => ends.get(partitionKey({ topicId, partition })) ?? Number.POSITIVE_INFINITY
}

/** For the restore of one topic, which commits the saved positions anew. */
export function rewoundOffsets<Position extends { readonly partition: number; readonly offset: bigint }>(
  positions: readonly Position[],
  copies: readonly PartitionCopy[],
  topicId: string,
): Position[] {
  const limitOf = positionLimitOf(copies)
  return positions.map((one) => {
    const limit = limitOf(topicId, one.partition)
    return one.offset > limit ? { ...one, offset: BigInt(limit) } : one
  })
}

export function* groupRewinds(
  state: GroupsState,
  image: MetadataImage,
  limitOf: PositionLimit,
): Generator<GroupRecord> {
  for (const [group, topics] of state.offsets)
    for (const [topic, partitions] of topics)
      for (const [partition, committed] of partitions) {
        const limit = limitOf(image.topicIds.get(topic) ?? '', partition)
        if (committed.offset <= limit && committed.startOffset <= limit) continue

        const rewound = (offset: bigint): bigint => (offset > limit ? BigInt(limit) : offset)
        const value = {
          offset: rewound(committed.offset),
          leaderEpoch: -1,
          metadata: committed.metadata,
          commitTimestamp: BigInt(committed.commitTimestampMs),
          expireTimestamp: -1n,
          topicId: committed.topicId,
          _unknownTaggedFields: offsetTags({
            ...committed,
            skippedFrom: -1n,
            startOffset: rewound(committed.startOffset),
          }),
        }
        yield { type: 'OffsetCommit', key: { group, topic, partition }, value }
      }
}

export function* shareRewinds(
  states: ShareStates,
  limitOf: PositionLimit,
  nowMs: number,
): Generator<ShareStateRecord> {
  for (const state of states.values()) {
    const limit = limitOf(state.id.topicId, state.id.partition)
    if (state.startOffset <= limit && state.stateBatches.every(({ lastOffset }) => lastOffset < limit))
      continue

    const startOffset = Math.min(state.startOffset, limit)
    const stateBatches = state.stateBatches
      .filter(({ firstOffset }) => firstOffset < limit)
      .map((batch) => ({ ...batch, lastOffset: Math.min(batch.lastOffset, limit - 1) }))
    yield snapshotRecord(
      state.id,
      { ...state, startOffset, stateBatches, deliveryCompleteCount: UNSET },
      state,
      nowMs,
    )
  }
}
