/** The interface of the Raft state machine: its initial state, its event loop and its status. */
import type { RaftEffect } from './effect.ts'
import type { DurableState, RaftEvent } from './event.ts'
import type { EntrySpan, LogEnd, ReplicaKey, SnapshotId, Voter } from './message.ts'

/** Loaded at startup from `quorum-state`, the fully synced log and the latest snapshot. */
export interface RaftInitialState {
  readonly self: ReplicaKey
  readonly state: DurableState
  /** Oldest first and contiguous. */
  readonly spans: readonly EntrySpan[]
  readonly snapshot: SnapshotId | null
  readonly logStartOffset: number
  /** The checkpointed high watermark. It only guards the entries below it: the node applies none before a leader confirms it. */
  readonly commitOffset?: number
  /**
   * The voter sets from static config (offset -1), the snapshot and the log, oldest first. The last is
   * current.
   */
  readonly voters: readonly { readonly offset: number; readonly voters: readonly Voter[] }[]
}

export type RaftRole = 'observer' | 'follower' | 'pre-candidate' | 'candidate' | 'leader'

/**
 * The leader's view of a peer, for DescribeQuorum and for responses that wait until all brokers have applied
 * a change.
 */
export interface ReplicaProgress {
  readonly replica: ReplicaKey
  readonly isVoter: boolean
  /** The peer has synced a matching log up to this offset; -1 if unknown. */
  readonly matchedOffset: number
  readonly appliedOffset: number
  /** Sequence numbers of the latest request to the peer and of the latest one it has responded to. */
  readonly round: number
  readonly ackedRound: number
}

export interface RaftStatus {
  readonly role: RaftRole
  readonly epoch: number
  readonly leaderId: number | null
  readonly votedFor: ReplicaKey | null
  readonly highWatermark: number
  readonly log: LogEnd
  readonly voters: readonly Voter[]
  /** Empty unless this node leads. */
  readonly progress: readonly ReplicaProgress[]
}

export interface RaftMachine {
  /** Called once before any event. Sets the timers, or starts an election if this node is the only voter. */
  start(): readonly RaftEffect[]
  receive(event: RaftEvent): readonly RaftEffect[]
  readonly status: RaftStatus
}
