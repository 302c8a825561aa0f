/** The interface of a partition assignor for the classic consumer protocol. */
import type { GroupMetadata, TopicPartition } from '../types.ts'

export interface MemberSubscription {
  readonly memberId: string
  readonly instanceId: string | null
  readonly rack: string | null
  readonly topics: readonly string[]
  /** The partitions that the member still owns. Empty for a member that rebalances eagerly. */
  readonly owned: readonly TopicPartition[]
  /** The generation in which the member received `owned`, or -1. */
  readonly generation: number
  readonly userData: Buffer | null
}

export interface MemberAssignment {
  readonly partitions: readonly TopicPartition[]
  readonly userData?: Buffer | null
}

export interface AssignorInput {
  /** Static members come first, sorted by instance id, and then the others by member id. */
  readonly members: readonly MemberSubscription[]
  /** The subscribed topics that exist, sorted by name. */
  readonly partitionCounts: ReadonlyMap<string, number>
}

/** By member id. A missing member gets no partitions. */
export type GroupAssignment = ReadonlyMap<string, MemberAssignment>

export interface Assignor {
  /** The protocol name. The coordinator selects a name that all members support. */
  readonly name: string
  /**
   * If all of a consumer's assignors are cooperative, it keeps its partitions during a rebalance (KIP-429). The
   * leader then withholds a partition that moves until its owner has revoked it.
   */
  readonly cooperative?: boolean
  /** Data for the leader's `assign`. `generation` is that of the member's last assignment, or -1. */
  userData?(subscription: { readonly topics: readonly string[]; readonly generation: number }): Buffer | null
  /** Runs on the group's leader. */
  assign(group: AssignorInput): GroupAssignment | Promise<GroupAssignment>
  /** Runs on every member, before `onAssigned`. Call `consumer.rejoin()` to request another rebalance. */
  onAssignment?(assignment: Required<MemberAssignment>, member: GroupMetadata): void
}
