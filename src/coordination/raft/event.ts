/** The inputs of the Raft state machine. Time, disk and network reach it only through these events. */
import type { EntrySpan, RaftMessage, ReplicaKey, SnapshotId, Voter } from './message.ts'

/** The host chooses the durations and randomizes that of `election`. */
export type RaftTimer =
  /** The leader has been silent for the election timeout. */
  | 'election'
  /** Leader only: send heartbeats. */
  | 'heartbeat'
  /** Leader only: check that a majority has responded since the last check. */
  | 'check-quorum'

/** The contents of `quorum-state`. It must be synced before a message reveals the epoch or the vote. */
export interface DurableState {
  readonly epoch: number
  /** Null until this node votes in the epoch. */
  readonly votedFor: ReplicaKey | null
  readonly leaderId: number | null
}

export type RaftEvent =
  | { readonly type: 'message'; readonly from: number; readonly message: RaftMessage }
  | { readonly type: 'timer'; readonly timer: RaftTimer }
  /** A `persist-state` effect has completed. Writes complete in order. */
  | { readonly type: 'state-persisted'; readonly state: DurableState }
  /**
   * The host has appended entries as leader, and has not synced them yet. On `resign` the host must first
   * drop any entries that it has not reported, because the state machine does not know of them.
   */
  | { readonly type: 'appended'; readonly span: EntrySpan }
  /**
   * The log is synced up to `endOffset`. After `truncated` or `snapshot-installed` the offset refers to the
   * new log, so a sync that began earlier counts only up to the truncation point.
   */
  | { readonly type: 'log-persisted'; readonly endOffset: number }
  /** A `truncate` effect is durable. */
  | { readonly type: 'truncated'; readonly endOffset: number }
  /** Entries below `offset` are applied to the metadata image. */
  | { readonly type: 'applied'; readonly offset: number }
  /** A `send-entries` effect has completed. `endOffset` is -1 if nothing was sent. */
  | { readonly type: 'entries-sent'; readonly to: number; readonly epoch: number; readonly endOffset: number }
  /**
   * The log holds a voter set at `offset`, which takes effect before it is committed. The host reports it
   * right after `appended` or the `append` effect, and before `log-persisted`.
   */
  | { readonly type: 'voters-appended'; readonly offset: number; readonly voters: readonly Voter[] }
  /** This node has written a snapshot and may have deleted the log before it. */
  | {
      readonly type: 'snapshot-written'
      readonly snapshot: SnapshotId
      readonly logStartOffset: number
      readonly voters: readonly Voter[]
    }
  /** The leader's snapshot has replaced the log. `snapshot` is null if it was incomplete or corrupt. */
  | {
      readonly type: 'snapshot-installed'
      readonly snapshot: SnapshotId | null
      readonly voters: readonly Voter[]
    }
  /** The stream to a peer opened or closed. A disconnect does not prove that the peer is dead. */
  | { readonly type: 'connected'; readonly peer: number }
  | { readonly type: 'disconnected'; readonly peer: number }
  /** The result of a `probe`. A peer that refuses connections is dead. */
  | { readonly type: 'probed'; readonly peer: number; readonly isListening: boolean }
  /**
   * Requested by the operator or by a graceful shutdown. With null the leader picks the most up-to-date
   * voter.
   */
  | { readonly type: 'transfer-leadership'; readonly to: number | null }
  /** Adds, removes or updates at most one voter. An invalid change produces `voters-refused`. */
  | { readonly type: 'change-voters'; readonly token: number; readonly voters: readonly Voter[] }
