/** The REST Proxy's limits. */
export const restLimits = {
  /** Of a request, and of one record of a stream. */
  bodyBytesMax: 8 * 1024 * 1024,
  /** Of the records in one response. At least one record is returned. */
  responseBytesMax: 16 * 1024 * 1024,
  recordsPerResponseMax: 5_000,
  /** Live tails and reads without an instance, at one time. */
  readersMax: 100,
  pollTimeoutMsMax: 60_000,
  /** How long a new subscription's first poll waits for its partitions. */
  firstAssignmentMs: 15_000,
  /** The shortest time without a request after which a rebalance continues without an instance. */
  absenceMsMin: 10_000,
  /** Records of one stream that wait for their acknowledgement. */
  streamedRecordsInFlightMax: 1_000,
  /** Many clients send their whole request before they read, so a stream's results are buffered up to this size. */
  streamedResultBytesMax: 32 * 1024 * 1024,
} as const
