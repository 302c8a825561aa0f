/** The contract between a consumer and its group membership, which both group protocols implement. */

import { ClientError, type ClientErrorCode } from '../client-error.ts'
import type { GroupMetadata, TopicPartition } from '../types.ts'
import type { Assignor } from './assignor.ts'
import type { ClassicMembershipOptions } from './classic-membership.ts'

export interface MembershipOptions extends ClassicMembershipOptions {
  readonly rack: string | null
  readonly assignors: readonly Assignor[]
  readonly serverAssignor: string | null
}

/** The consumer's side. The promises resolve when its callbacks have run, and never reject. */
export interface PartitionOwner {
  owned(): readonly TopicPartition[]
  /** The partitions are owned as soon as the call returns. */
  assign(partitions: readonly TopicPartition[]): Promise<void>
  /** The partitions are owned until the promise resolves. */
  revoke(partitions: readonly TopicPartition[]): Promise<void>
  /** Drops all partitions at once, without committing. */
  lose(): Promise<void>
  /** Reports each exchange with the coordinator: null, or the error that will be retried. */
  onContact(error: ClientError | null): void
}

/** The subscription, and the metadata of its topics. */
export interface SubscribedTopics {
  readonly pattern: RegExp | null
  /** Sorted. For a pattern, the topics that match now. */
  readonly names: readonly string[]
  includes(topic: string): boolean
  nameOf(topicId: string): string | undefined
  /** Undefined if the topic is missing. */
  partitionCount(topic: string): number | undefined
  /** Fetches fresh counts, and watches these topics of other members until the next call. */
  watch(topics: readonly string[]): Promise<ReadonlyMap<string, number>>
  requestRefresh(): void
}

export interface Membership {
  readonly metadata: GroupMetadata
  /** The earliest monotonic time at which the coordinator may expire the session. */
  readonly sessionEndMs: number
  /** Resolves after `stop`. Rejects with an error that retrying cannot fix. */
  run(): Promise<void>
  /** Called after every metadata refresh. */
  onMetadata(): void
  requestHeartbeat(): void
  requestRejoin(): void
  stop(): void
  leave(timeoutMs: number): Promise<void>
}

const MEMBERSHIP_ERRORS: readonly ClientErrorCode[] = [
  'REBALANCE_IN_PROGRESS',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'STALE_MEMBER_EPOCH',
  'FENCED_MEMBER_EPOCH',
  'GROUP_ID_NOT_FOUND',
]

/** The next heartbeat decides whether such an error means a newer generation or the end of the membership. */
export function isMembershipError(error: unknown): boolean {
  return error instanceof ClientError && MEMBERSHIP_ERRORS.includes(error.code)
}
