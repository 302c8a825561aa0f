/** Limits of the replication state machines. Coordination code may not import the runtime's `limits.ts`. */
export const replicationLimits = {
  /** The most that a follower may trail for the high watermark to wait for it. The first fetch or tick after as much time ends the wait. */
  joinWaitMs: 200,
  /** How long a leader with an unverified log waits for followers that have not reported. */
  logVerificationMs: 2_000,
  /** Leader epochs in a follower's log summary. */
  summaryEpochsMax: 64,
  /** A follower's initial back-off after an error. It doubles up to `replica.fetch.backoff.ms`. */
  followerBackOffMsMin: 20,
} as const
