/** The constants of the checks for corrupt segments, in the background and at an operator's request. */
export const scrubLimits = {
  /** A node that has just started needs its disks to catch up. */
  startDelayMs: 60_000,
  /** The longest time until a changed interval takes effect. */
  pollMs: 10_000,
  slowDiskPauseMs: 200,
  saveIntervalMs: 10_000,
  idleSaveIntervalMs: 600_000,
  /** Each segment counts as at least this many bytes towards the rate limit, because opening a file is work too. */
  segmentCostBytesMin: 64 * 1024,
  /** A check is void if the log is truncated or compacted meanwhile. */
  attemptsMax: 3,
  /** VerifyReplica and DigestReplica requests that read at the same time. */
  requestsAtOnce: 2,
  /** Replicas that are scrubbed at the same time for reassignments, at the disk's full speed. */
  reassignmentsAtOnce: 2,
  reassignmentPollMs: 500,
  comparisonTimeoutMs: 60_000,
  /** Time between the comparisons of a range that is known to differ. */
  recheckIntervalMs: 600_000,
  listedRangesMax: 1_000,
  digestBatchesMax: 4_096,
  digestBytesMax: 16 * 1024 * 1024,
  digestReadBytes: 512 * 1024,
} as const
