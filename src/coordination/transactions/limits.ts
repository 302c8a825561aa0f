/** Limits of the transaction coordinator. */
export const transactionLimits = {
  /**
   * How long a request waits for the markers of the previous transaction before it gets CONCURRENT_TRANSACTIONS. It is
   * well below the request timeout of every client.
   */
  parkedMsMax: 2_000,
  /** A producer has a few requests in flight to each partition leader, and each one may add partitions. */
  parkedRequestsPerIdMax: 100,
  /** Ids that one decision checks for expiry. All coordinators of a broker take their step in the same turn of the event loop. */
  expiryChecksPerDecisionMax: 200,
  /** The key of a record stores the id with an int16 length. */
  transactionalIdBytesMax: 32_767,
} as const
