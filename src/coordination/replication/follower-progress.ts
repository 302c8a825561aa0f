/**
 * The leader's view of one follower: its end offset and when it was last caught up.
 *
 * The state is not persisted. A new leader assumes nothing until the follower fetches from it.
 */
export interface FollowerProgress {
  /** One past the follower's last persisted offset. Null until it has fetched in this leader epoch. */
  readonly endOffset: number | null
  /** The highest `endOffset` reported under this broker epoch. */
  readonly reachedOffset: number
  /** The incarnation that fetched. A later one may have lost its data (KIP-903). */
  readonly brokerEpoch: bigint
  /** When the follower last had everything that the leader had. */
  readonly caughtUpMs: number
  readonly lastFetchMs: number
  readonly leaderEndAtLastFetch: number
  /** An earlier end offset of the leader that the follower was sent and is still syncing, and the time of that offset. */
  readonly syncing: { readonly offset: number; readonly atMs: number } | null
  /** The sequence number of the fetch that reported this state, or 0. */
  readonly sequence: number
}

export interface ReportedFetch {
  /** The follower has persisted everything below it. */
  readonly fetchOffset: number
  /** It has been sent everything below this offset, which defaults to `fetchOffset`. */
  readonly logEndOffset?: number
  readonly brokerEpoch: bigint
  readonly nowMs: number
  /** See `FollowerProgress.sequence`. */
  readonly sequence?: number
}

/** Whether a later fetch from the same incarnation has overtaken this one. */
export function isOutdated(before: FollowerProgress, { brokerEpoch, sequence = 0 }: ReportedFetch): boolean {
  return sequence > 0 && brokerEpoch === before.brokerEpoch && sequence < before.sequence
}

/** A follower that has not fetched yet. It gets the full lag time to do so. */
export function unknownFollower(nowMs: number): FollowerProgress {
  return {
    endOffset: null,
    reachedOffset: 0,
    brokerEpoch: -1n,
    caughtUpMs: nowMs,
    lastFetchMs: nowMs,
    leaderEndAtLastFetch: Number.POSITIVE_INFINITY,
    syncing: null,
    sequence: 0,
  }
}

/**
 * Applies a fetch from `fetchOffset`.
 *
 * The follower is caught up now if it has reached the leader's end offset. It was caught up at its previous
 * fetch if it has reached the end offset of that time. Without the second rule, followers of a busy partition
 * would never count as caught up.
 *
 * A follower may report many times during one sync, and then never meets the second rule either. So the leader remembers one
 * end offset that it has sent. Once the follower has persisted that offset, it counts as caught up at that offset's time.
 */
export function applyFetch(
  before: FollowerProgress,
  { fetchOffset, logEndOffset = fetchOffset, brokerEpoch, nowMs, sequence = 0 }: ReportedFetch,
  leaderEndOffset: number,
): FollowerProgress {
  let { caughtUpMs, syncing } = before
  if (syncing !== null && fetchOffset >= syncing.offset) {
    caughtUpMs = Math.max(caughtUpMs, syncing.atMs)
    syncing = null
  }

  if (fetchOffset >= leaderEndOffset) caughtUpMs = Math.max(caughtUpMs, nowMs)
  else if (fetchOffset >= before.leaderEndAtLastFetch) caughtUpMs = Math.max(caughtUpMs, before.lastFetchMs)
  else if (logEndOffset >= before.leaderEndAtLastFetch)
    syncing ??= { offset: before.leaderEndAtLastFetch, atMs: before.lastFetchMs }
  return {
    endOffset: fetchOffset,
    reachedOffset: Math.max(fetchOffset, brokerEpoch === before.brokerEpoch ? before.reachedOffset : 0),
    brokerEpoch,
    caughtUpMs,
    lastFetchMs: nowMs,
    leaderEndAtLastFetch: leaderEndOffset,
    syncing,
    sequence,
  }
}

/** Whether the follower has been behind for longer than `lagMsMax`. */
export function isLagging(
  follower: FollowerProgress,
  leaderEndOffset: number,
  nowMs: number,
  lagMsMax: number,
): boolean {
  if (follower.endOffset !== null && follower.endOffset >= leaderEndOffset) return false
  return nowMs - follower.caughtUpMs > lagMsMax
}

/** A follower at the leader's end offset stays caught up without another fetch. */
export function markCaughtUp(follower: FollowerProgress, nowMs: number): FollowerProgress {
  return { ...follower, caughtUpMs: Math.max(follower.caughtUpMs, nowMs) }
}
