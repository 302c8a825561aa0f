/**
 * The outputs of the Raft state machine. The host executes them in order.
 *
 * The state machine withholds each message until the state it depends on is durable, so the host needs no
 * ordering rule of its own.
 */
import type { DurableState, RaftTimer } from './event.ts'
import type { LogEnd, RaftMessage, SnapshotId, Voter } from './message.ts'

/** Token of a voter change that the leader starts by itself. Its commit is not reported. */
export const NO_TOKEN = -1

export type VoterChangeRejection =
  /** Only a leader that has committed an entry of its epoch may change voters. */
  | 'not-leader'
  /** An earlier change is not committed yet. */
  | 'change-in-progress'
  /** More than one voter would change, or the set would be empty. */
  | 'not-one-change'
  /** The new voter has not caught up with the log. */
  | 'not-caught-up'
  /** Too few voters of the new set are reachable to commit anything, including this change. */
  | 'no-majority-left'

/** The full timeout, a short random back-off that lets another candidate win, no delay, or the time for an election to end. */
export type TimerWait = 'whole' | 'soon' | 'at-once' | { readonly failedElections: number }

export type RaftEffect =
  /** Write and sync `quorum-state`, then report `state-persisted`. */
  | { readonly type: 'persist-state'; readonly state: DurableState }
  | { readonly type: 'send'; readonly to: number; readonly message: RaftMessage }
  /**
   * Read batches from `previous.endOffset` to the current log end, send them as an append-request with this
   * epoch and round, then report `entries-sent`. At most one is in flight per peer.
   *
   * The host must send nothing if the node has stopped leading that epoch during the read, because the log
   * may have been truncated.
   */
  | {
      readonly type: 'send-entries'
      readonly to: number
      readonly epoch: number
      readonly previous: LogEnd
      readonly round: number
    }
  /** Read a chunk of the snapshot at `position` and send it as a snapshot-chunk. */
  | {
      readonly type: 'send-snapshot'
      readonly to: number
      readonly epoch: number
      readonly snapshot: SnapshotId
      readonly position: number
    }
  /**
   * Append the leader's batches unchanged. Report `voters-appended` for each voter set in them, then
   * `log-persisted`.
   */
  | { readonly type: 'append'; readonly batches: readonly Buffer[]; readonly endOffset: number }
  /** Truncate the log to `offset`, then report `truncated`. The offset is never below the high watermark. */
  | { readonly type: 'truncate'; readonly offset: number }
  /** Store a received snapshot chunk. */
  | {
      readonly type: 'keep-chunk'
      readonly snapshot: SnapshotId
      readonly position: number
      readonly bytes: Buffer
    }
  /** Replace the log with the fully received snapshot, then report `snapshot-installed`. */
  | { readonly type: 'install-snapshot'; readonly snapshot: SnapshotId }
  /** Entries below `offset` are committed, and the host applies them. */
  | { readonly type: 'advance-high-watermark'; readonly offset: number }
  /**
   * The node became leader: append a LeaderChange batch for the epoch. If `voters` is not empty, the voter
   * set has so far come from static config, and a Voters batch follows.
   */
  | { readonly type: 'lead'; readonly epoch: number; readonly voters: readonly Voter[] }
  /**
   * The node stopped leading. The outcome of its uncommitted entries is unknown, and the host notifies their
   * callers.
   */
  | { readonly type: 'resign'; readonly epoch: number }
  /** The known leader or epoch changed. */
  | { readonly type: 'leader-known'; readonly leaderId: number | null; readonly epoch: number }
  /**
   * Append a Voters batch, then report `appended` and `voters-appended`. With `NO_TOKEN` the leader is
   * recording the directory ids of statically configured voters.
   */
  | { readonly type: 'append-voters'; readonly token: number; readonly voters: readonly Voter[] }
  | { readonly type: 'voters-refused'; readonly token: number; readonly reason: VoterChangeRejection }
  | { readonly type: 'voters-committed'; readonly token: number }
  /**
   * Check whether the peer's process accepts connections. The host reports `probed`, unless the result is
   * inconclusive.
   */
  | { readonly type: 'probe'; readonly peer: number }
  /** Start or restart the timer. */
  | { readonly type: 'set-timer'; readonly timer: RaftTimer; readonly wait: TimerWait }
  | { readonly type: 'cancel-timer'; readonly timer: RaftTimer }
