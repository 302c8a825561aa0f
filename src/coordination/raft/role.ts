/**
 * The interface of a Raft role, which handles the events of one epoch.
 *
 * A role returns a transition instead of constructing its successor, so roles do not depend on each other.
 */
import type { TimerWait } from './effect.ts'
import type { RaftEvent } from './event.ts'
import type { LogReceiver } from './log-receiver.ts'
import type { ReplicaKey, SnapshotId } from './message.ts'
import type { RaftRole } from './raft-machine.ts'
import type { VoteRequest } from './voting.ts'

/** Whether a new follower restarts the election timer or leaves it running (`as-is`). */
export type InitialTimer = TimerWait | 'as-is'

export type Transition =
  /** Becomes a follower if the node is a voter, otherwise an observer. The leader may be unknown. */
  | { readonly to: 'following'; readonly receiver: LogReceiver; readonly timer: InitialTimer }
  /** `fastRetries`: the remaining pre-vote rounds with a short back-off. */
  | { readonly to: 'pre-candidate'; readonly fastRetries: number }
  | { readonly to: 'candidate'; readonly isTransfer: boolean }
  /** `granted`: the replicas that voted for this node. */
  | { readonly to: 'leader'; readonly granted: readonly ReplicaKey[] }

/** Messages are validated and belong to the current epoch. Only an `attach` may be older. */
export type RoleEvent =
  | Exclude<RaftEvent, { type: 'snapshot-installed' }>
  | { readonly type: 'installation-done'; readonly requested: SnapshotId; readonly isInstalled: boolean }
  /** This node has granted a pre-vote. */
  | { readonly type: 'pre-vote-granted'; readonly candidateId: number }
  /** This node has rejected a pre-vote. */
  | { readonly type: 'pre-vote-refused'; readonly request: VoteRequest }

export interface Role {
  readonly name: RaftRole
  /** A node that is the leader or in contact with it rejects pre-votes (KIP-996). */
  readonly hasLeaderContact: boolean
  begin(): Transition | null
  /** Vote requests are handled by the node and never reach the role. */
  receive(event: RoleEvent): Transition | null
  end(): void
}
