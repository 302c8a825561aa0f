/** The limits of share partitions and the share coordinator. Kafka's configs set the others. */
export const shareLimits = {
  /** How long a request to a share coordinator is retried. Clients time out after 30 s. */
  persisterDeadlineMs: 15_000,
  persisterBackoffMsMax: 250,
  /** A state partition with this many more records than share partitions is pruned early, to keep its load short. */
  redundantStateRecordsMax: 50_000,
  /** How far one large batch may exceed the limit of record locks. A state must fit into one record. */
  lockOvershootMax: 10_000,
  memberIdLengthMax: 36,
  sessionPartitionsMax: 10_000,
  /** A fetch yields after this many reads of one partition, for example in a long aborted transaction. */
  readsPerAttemptMax: 16,
  readAheadBytes: 256 * 1024,
  /** A larger read, which only a large batch or fetch causes, is not kept. */
  readAheadBytesMax: 1024 * 1024,
  readAheadPartitionsMax: 64,
  /** How long a partition keeps its read-ahead when others want the room. */
  readAheadMsMin: 1_000,
  /** The pause after a failed load or write of share state, or a failed write of dead letters. */
  retryMs: 500,
  /** With the defaults, five deliveries span 3 s + 12 s + 48 s + 192 s. */
  backoffFactor: 4,
  backoffMsMax: 900_000,
  deadLettersPerWriteMax: 500,
  deadLetterReadBytes: 1024 * 1024,
  deadLetterWriteTimeoutMs: 5_000,
} as const
