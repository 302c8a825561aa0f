/** What a server-side assignor receives and returns. */
import type { PartitionSet } from '../partitions.ts'

export interface Subscriber {
  readonly id: string
  readonly instanceId: string | null
  /** Only topics that exist. */
  readonly topicIds: ReadonlySet<string>
  /** The member's previous target. */
  readonly previous: PartitionSet
}

/** Gives every partition of the topics to exactly one of their subscribers. The result is by member id. */
export type Assignor = (
  subscribers: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
) => ReadonlyMap<string, PartitionSet>
