/**
 * The leader's replication progress for one peer. Each new leader starts from scratch.
 *
 * The peer has acknowledged `matchedOffset` as synced, so it decreases only when the peer returns with
 * another directory id or a shorter log.
 */
import type { LogEnd, ReplicaKey, SnapshotId } from '../message.ts'

export type PeerMode =
  /** The leader searches for the offset where the logs match, one request at a time. */
  | { readonly kind: 'probe' }
  /** The leader pipelines entries without waiting for responses. */
  | { readonly kind: 'replicate' }
  /** The peer needs entries before the leader's log start offset. */
  | { readonly kind: 'snapshot'; readonly snapshot: SnapshotId; readonly position: number }

export interface Peer {
  readonly id: number
  /** The directory id is `UNKNOWN_DIRECTORY` until the peer reveals it. */
  replica: ReplicaKey
  mode: PeerMode
  /** The first offset that has not been sent. */
  nextOffset: number
  matchedOffset: number
  appliedOffset: number
  /** Sequence number of the latest request to the peer. */
  round: number
  /** Latest round that the peer has responded to. */
  ackedRound: number
  /** Responses to earlier rounds predate the last mode change and are stale. */
  firstRoundOfMode: number
  /** The round for which the host is reading entries; null if no read is in flight. */
  readingRound: number | null
  /** End offsets of the unacknowledged requests, oldest first. */
  inFlightEndOffsets: number[]
  sentHighWatermark: number
  /** Has responded since the last quorum check. */
  isActive: boolean
  /** Responded in the check interval before that. */
  wasActive: boolean
  /** Heartbeats since the last snapshot response. */
  heartbeatsSinceChunk: number
  /** The value of `round` when the latest snapshot chunk was requested from the host. */
  chunkRound: number
  /** An observer that disconnected while the host was reading entries for it. */
  isDisconnected: boolean
}

export function newPeer(replica: ReplicaKey, log: LogEnd): Peer {
  return {
    id: replica.id,
    replica,
    mode: { kind: 'probe' },
    nextOffset: log.endOffset,
    matchedOffset: -1,
    appliedOffset: -1,
    round: 0,
    ackedRound: 0,
    firstRoundOfMode: 1,
    readingRound: null,
    inFlightEndOffsets: [],
    sentHighWatermark: -1,
    isActive: false,
    wasActive: false,
    heartbeatsSinceChunk: 0,
    chunkRound: 0,
    isDisconnected: false,
  }
}
