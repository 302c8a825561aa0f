/** Limits of the replication state machines. Coordination code may not import the runtime's `limits.ts`. */
export const replicationLimits = {
  /** The most that a follower may trail for the high watermark to wait for it. The first fetch or tick after as much time ends the wait. */
  joinWaitMs: 200,
  /** The same while the ISR is below its minimum. */
  neededJoinWaitMs: 5_000,
  /** A follower's initial back-off after an error. It doubles up to `replica.fetch.backoff.ms`. */
  followerBackOffMsMin: 20,
  /** Ends a candidate's wait for a topic that accepts a loss, if `restarted.leader.wait.ms` sets no limit. */
  uncleanLeaderWaitMs: 5_000,
} as const
