/**
 * Bounds of replication's machines, with their units; the runtime's `limits.ts` may not be imported here.
 */
export const replicationLimits = {
  /** How long a leader with an unverified log waits for followers that have not reported. */
  logVerificationMs: 2_000,
  /** Leader epochs in a follower's log summary. */
  summaryEpochsMax: 64,
  /** First wait of a follower after an error; it doubles up to `replica.fetch.backoff.ms`. */
  followerBackOffMsMin: 20,
} as const
