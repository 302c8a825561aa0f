/** The inputs and outputs of `PartitionFollower`. */

/** A read-only view of the follower's log. */
export interface FollowedLog {
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly highWatermark: number
  readonly latestLeaderEpoch: number
  /**
   * Set while corruption from `offset` on makes the log unusable. `replaceableEpoch` is the leader epoch in which the
   * leader has verified its own log, so that the follower may copy it again.
   */
  readonly corruption: { readonly offset: number; readonly replaceableEpoch?: number } | null
  readonly isCompacted: boolean
  /** Whether the local metadata lists this replica in the ISR or the eligible leader replicas. */
  readonly isElectable: boolean
  /**
   * The largest epoch at or below `leaderEpoch`, and its end offset. An epoch below all known epochs ends where the
   * first one starts. Both fields are -1 if the log has no epochs, or `leaderEpoch` is above them.
   */
  endOffsetForLeaderEpoch(leaderEpoch: number): { readonly leaderEpoch: number; readonly endOffset: number }
  /** The epoch that wrote `offset`, or -1 if the offset precedes every known epoch. */
  leaderEpochOf(offset: number): number
}

/** One partition of a Fetch response. Unknown offsets are -1. */
export interface LeaderResponse {
  readonly errorCode: number
  readonly highWatermark: number
  /** The high watermark is current, not a checkpointed lower bound from an earlier epoch. */
  readonly isHighWatermarkCurrent: boolean
  readonly logStartOffset: number
  /** Null unless the follower's log has diverged from the leader's. */
  readonly divergingEpoch: { readonly epoch: number; readonly endOffset: number } | null
  readonly hasRecords: boolean
  /** The fetch offset is at or past the start of the leader's epoch, which the follower has yet to sync. */
  readonly hasReachedEpoch?: boolean
  /** Set if the leader has purged tombstones or markers at or above the fetch offset. Older leaders never set it. */
  readonly purgeMark?: LeaderPurgeMark | null
  /** Where the log of a tiered partition starts if it must be emptied. */
  readonly restart?: { readonly offset: number } | null
}

export interface LeaderPurgeMark {
  readonly offset: number
  /** Changes with every purge. */
  readonly count: number
}

export type FollowerEvent =
  /** The leader in the committed metadata, or -1. */
  | { readonly type: 'leader-known'; readonly leader: number; readonly leaderEpoch: number }
  /** The response to a fetch that was sent in `leaderEpoch` for `fetchOffset`. */
  | {
      readonly type: 'fetch-response'
      readonly leaderEpoch: number
      readonly fetchOffset: number
      readonly response: LeaderResponse
      readonly nowMs: number
    }
  /** The records of the last `append` effect are in the log. */
  | { readonly type: 'appended' }
  /**
   * The log rejected the records. `firstOffset` and `nextOffset` bound the first batch, or are -1 if it is
   * unreadable.
   */
  | {
      readonly type: 'append-rejected'
      readonly errorCode: number
      readonly firstOffset: number
      readonly nextOffset: number
      readonly nowMs: number
    }
  /** The write failed, for example on a full disk, and the log rolled the append back. */
  | { readonly type: 'append-rolled-back'; readonly nowMs: number }
  /** The last `truncate-to` or `restart-at` is durable. */
  | { readonly type: 'truncated' }
  /** The leader's log start and end offsets, requested in `leaderEpoch`. */
  | {
      readonly type: 'leader-offsets'
      readonly leaderEpoch: number
      readonly startOffset: number
      readonly endOffset: number
      readonly nowMs: number
    }
  /** The request for the leader's offsets failed. */
  | {
      readonly type: 'leader-failed'
      readonly leaderEpoch: number
      readonly errorCode: number
      readonly nowMs: number
    }
  /** The log is corrupt. The view has the offset. */
  | { readonly type: 'log-corrupt' }
  | { readonly type: 'log-offline' }
  | { readonly type: 'tick'; readonly nowMs: number }

export type FollowerEffect =
  /** Append the response's records, then report `appended` or `append-rejected`. */
  | { readonly type: 'append' }
  /** Remove everything at and above `offset`, then report `truncated`. */
  | { readonly type: 'truncate-to'; readonly offset: number }
  /**
   * Empty the log and start it at `offset`, then report `truncated`. With `thenAppend`, keep the rejected
   * records.
   */
  | { readonly type: 'restart-at'; readonly offset: number; readonly thenAppend: boolean }
  /** The truncation that follows drops committed records. Log and count it. */
  | {
      readonly type: 'truncation-below-high-watermark'
      readonly offset: number
      readonly highWatermark: number
    }
  /** The restart that follows drops a log that may have missed what the leader purged. Log and count it. */
  | { readonly type: 'missed-purge'; readonly purgedOffset: number }
  | { readonly type: 'follow-high-watermark'; readonly offset: number }
  | { readonly type: 'follow-log-start'; readonly offset: number }
  /** The follower has a request to send. `nextRequest` says which. */
  | { readonly type: 'ready' }
  /** Send nothing until a tick at or after `untilMs`. */
  | { readonly type: 'back-off'; readonly untilMs: number; readonly errorCode: number }

export type FollowerRequest = 'records' | 'offsets' | 'nothing'
