/**
 * The requests that a partition sends to the active controller (AlterPartition: KIP-497, KIP-903).
 *
 * An implementation may report a rejection only if the proposal has not committed and never will. A leader
 * that ignored a replica which the controller had added to the ISR would acknowledge records that the next
 * leader lacks. A proposal with an unknown outcome is therefore retried. Its partition epoch makes the retry
 * idempotent.
 */
import { partitionName } from '../../common/partitions.ts'
import type { IsrChangeReason, IsrMember } from '../../coordination/replication/partition-leader.ts'

export interface IsrProposal {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  /** The controller accepts the proposal only while this is the current partition epoch. */
  readonly partitionEpoch: number
  readonly isr: readonly IsrMember[]
  /**
   * Followers that lack committed records. The controller also removes them from the eligible leader
   * replicas.
   */
  readonly lost: readonly number[]
  /** The leader removes itself in favour of a replica that is ahead, and stays electable. */
  readonly isHandOver?: boolean
  /** 1 passes an unclean election on to the next leader. The default is 0. */
  readonly leaderRecoveryState?: number | undefined
  /** Absent when a replica removes itself. */
  readonly reason?: IsrChangeReason
  /**
   * Called at most once, when the controller has definitively rejected the proposal. An accepted proposal
   * arrives with the next metadata image instead. Harmless after the leader epoch has ended.
   */
  readonly onRejected: (errorCode: number) => void
}

export interface PartitionController {
  /** Proposals from the same event loop turn may share a request. */
  proposeIsr(proposal: IsrProposal): void
  /**
   * Removes this replica from the ISR and, if it leads, elects another. Used when the log is corrupt or
   * offline, or cannot be created. Safe to repeat.
   */
  resign(partition: {
    readonly topic: string
    readonly topicId: string
    readonly partition: number
    readonly leaderEpoch: number
    readonly reason: string
  }): void
}

/** For a standalone node, whose partitions have one replica and a fixed ISR. */
export const noController: PartitionController = {
  proposeIsr(proposal) {
    throw new Error(`Cannot change the ISR of ${partitionName(proposal)}: it has one replica`)
  },
  resign() {},
}
