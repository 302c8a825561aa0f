/** The limits of share partitions and the share coordinator. Kafka's configs set the others. */
export const shareLimits = {
  /** How long a request to a share coordinator is retried. Clients time out after 30 s. */
  persisterDeadlineMs: 15_000,
  persisterBackoffMsMax: 250,
  /** A state partition with this many more records than share partitions is pruned early, to keep its load short. */
  redundantStateRecordsMax: 50_000,
} as const
