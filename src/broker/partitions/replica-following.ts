/**
 * The partition registry's interface to the replica fetchers.
 *
 * The registry calls it while it applies a metadata image, in the order of the changes.
 */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { EpochOutcome, EpochQuery } from './moved-acks.ts'
import type { Partition } from './partition.ts'

export interface ReplicaFollowing {
  /** Replaces any earlier call for the partition. `leader` is -1 if there is none. */
  follow(partition: Partition, leader: number, leaderEpoch: number): void
  /** This broker now leads the partition, or the replica was removed. */
  unfollow(partition: Partition): void
  /** Called after all changes of an image. Leader endpoints may have changed, and new fetchers may start. */
  onImageApplied(image: MetadataImage): void
  queryEpoch(leader: number, query: EpochQuery): Promise<EpochOutcome>
}

/** For a standalone node, and for tests. */
export const noFollowing: ReplicaFollowing = {
  follow() {},
  unfollow() {},
  onImageApplied() {},
  queryEpoch: () => Promise.resolve({ kind: 'unknown' }),
}
