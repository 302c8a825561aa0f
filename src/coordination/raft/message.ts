/**
 * The messages of the Raft protocol.
 *
 * An epoch is Raft's term. Offsets are those of the metadata log, so one entry may be a batch of many
 * records. The transport adds only the sender's id. Batches are opaque, and the accompanying spans give their
 * offsets and epochs.
 */
import { ZERO_UUID } from '../../protocol/uuid.ts'

/**
 * Identifies a replica. A node that loses its disk returns with the same id and a new directory id (KIP-853).
 */
export interface ReplicaKey {
  readonly id: number
  /** base64url. `UNKNOWN_DIRECTORY` for a voter known only from static config. */
  readonly directoryId: string
}

/** Matches every directory id. */
export const UNKNOWN_DIRECTORY = ZERO_UUID

export interface VoterEndpoint {
  readonly name: string
  readonly host: string
  readonly port: number
}

export interface Voter extends ReplicaKey {
  readonly endpoints: readonly VoterEndpoint[]
}

/** Consecutive entries of one epoch: `[baseOffset, endOffset)`. */
export interface EntrySpan {
  readonly epoch: number
  readonly baseOffset: number
  readonly endOffset: number
}

/** A log end offset with the epoch of the last entry. Both are 0 for an empty log. */
export interface LogEnd {
  readonly endOffset: number
  readonly epoch: number
}

export interface SnapshotId {
  /** One past the last offset that the snapshot holds. */
  readonly endOffset: number
  readonly epoch: number
}

export type RaftMessage =
  /** A pre-vote only checks whether the vote would be granted. It changes neither the epoch nor the vote. */
  | {
      readonly type: 'vote-request'
      readonly epoch: number
      readonly isPreVote: boolean
      readonly candidate: ReplicaKey
      /** The intended recipient. A node with another id or directory id does not respond. */
      readonly voter: ReplicaKey
      readonly log: LogEnd
      /** The leader requested this election, so a live leader is no reason to reject it. */
      readonly isTransfer: boolean
    }
  | {
      readonly type: 'vote-response'
      readonly epoch: number
      readonly isPreVote: boolean
      readonly voter: ReplicaKey
      readonly granted: boolean
      readonly leaderId: number | null
    }
  /** Carries the entries after `previous`. Without entries it is a heartbeat. */
  | {
      readonly type: 'append-request'
      readonly epoch: number
      readonly leaderId: number
      readonly previous: LogEnd
      readonly spans: readonly EntrySpan[]
      readonly batches: readonly Buffer[]
      readonly highWatermark: number
      /** Sequence number per leader and peer, echoed in the response. */
      readonly round: number
    }
  | {
      readonly type: 'append-response'
      readonly epoch: number
      readonly replica: ReplicaKey
      readonly round: number
      /**
       * `accepted`: the replica has synced a matching log up to `endOffset`.
       *
       * `diverged`: its log does not match at `previous`. `log` is the end of its largest epoch not above
       * `previous.epoch`.
       */
      readonly outcome:
        | { readonly kind: 'accepted'; readonly endOffset: number }
        | { readonly kind: 'diverged'; readonly log: LogEnd }
      /** One past the last offset that the replica has applied. */
      readonly appliedOffset: number
    }
  /** The bytes of a snapshot from `position` on. */
  | {
      readonly type: 'snapshot-chunk'
      readonly epoch: number
      readonly leaderId: number
      readonly snapshot: SnapshotId
      readonly position: number
      readonly bytes: Buffer
      readonly isLast: boolean
    }
  /** Requests the chunk at `nextPosition`, or reports that the snapshot is `installed`. */
  | {
      readonly type: 'snapshot-response'
      readonly epoch: number
      readonly replica: ReplicaKey
      readonly snapshot: SnapshotId
      readonly nextPosition: number
      readonly installed: boolean
    }
  /** An observer or a newly connected voter requests replication from its log end. */
  | {
      readonly type: 'attach'
      readonly epoch: number
      readonly replica: ReplicaKey
      readonly log: LogEnd
    }
  /**
   * Names the leader that the sender knows. It is the response to a misdirected `attach` or to a leader of an
   * old epoch. A new leader also sends it to connected observers, so that they attach.
   */
  | {
      readonly type: 'leader-hint'
      readonly epoch: number
      readonly leaderId: number | null
      /** The leader's address, which a new node may not know (KIP-853's node endpoints). */
      readonly leaderAt?: Pick<VoterEndpoint, 'host' | 'port'>
    }
  /** Leadership transfer: the recipient starts an election at once, without a pre-vote. */
  | { readonly type: 'take-over'; readonly epoch: number; readonly leaderId: number }
