/**
 * The effective config of one log, resolved from topic configs, broker configs and defaults.
 *
 * The caller has already validated the values. Names follow Kafka's topic configs, with the unit last.
 */

/** When an append counts as persisted. */
export type Durability =
  /** After an fdatasync, which concurrent appends share. This is the default. */
  | { readonly kind: 'group-commit' }
  /** Once written, as in Kafka. Only the append that reaches `flushMessages` waits for a sync. */
  | { readonly kind: 'operating-system'; readonly flushMessages: number; readonly flushMs: number }

export type CompressionType = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

/** The configs of a topic with `remote.storage.enable`. */
export interface TieringConfig {
  /** False with `remote.log.copy.disable`. */
  readonly copies: boolean
  /** `local.retention.ms`, which defaults to `retention.ms`. */
  readonly retentionMs: number
  /** `local.retention.bytes`, which defaults to `retention.bytes`. */
  readonly retentionBytes: number
}

export interface LogConfig {
  /** `segment.bytes` */
  readonly segmentBytes: number
  /** `segment.ms`, measured by record timestamps, and by arrival if retention counts from that. */
  readonly segmentMs: number
  /** `segment.jitter.ms` */
  readonly segmentJitterMs: number
  /** `segment.index.bytes`: a full index rolls the segment. */
  readonly segmentIndexBytes: number
  /** `index.interval.bytes` */
  readonly indexIntervalBytes: number
  /** `cleanup.policy` contains `delete` */
  readonly deletes: boolean
  /** `cleanup.policy` contains `compact` */
  readonly compacts: boolean
  /** `retention.ms`; -1 is unlimited. */
  readonly retentionMs: number
  /** `retention.basis`: whether `retentionMs` counts from the later of arrival and timestamp, or from the timestamp alone. */
  readonly retentionBasis: 'arrival' | 'timestamp'
  /** `retention.bytes`; -1 is unlimited. */
  readonly retentionBytes: number
  /** `delivery.delay.ms`: how long after its arrival a record is due. */
  readonly deliveryDelayMs: number
  /** `leader.acks.enable`: acks=1 waits for no follower, as in Kafka. */
  readonly hasLeaderAcks: boolean
  /** `delete.retention.ms`: how long a tombstone is retained after its first compaction. */
  readonly deleteRetentionMs: number
  /** `min.compaction.lag.ms` */
  readonly minCompactionLagMs: number
  /** `max.compaction.lag.ms` */
  readonly maxCompactionLagMs: number
  /**
   * Nobody has set `max.compaction.lag.ms`. The default counts from the arrival alone, or a backfill with old timestamps
   * would rewrite the whole log for each segment.
   */
  readonly hasDefaultCompactionLag: boolean
  /** `min.cleanable.dirty.ratio` */
  readonly minCleanableDirtyRatio: number
  /** `file.delete.delay.ms` */
  readonly fileDeleteDelayMs: number
  /** `max.message.bytes`: the limit for one stored batch. */
  readonly maxMessageBytes: number
  /** `message.timestamp.type` */
  readonly timestampType: 'CreateTime' | 'LogAppendTime'
  /** `message.timestamp.before.max.ms`; Infinity when unlimited. */
  readonly timestampBeforeMaxMs: number
  /** `message.timestamp.after.max.ms`; Infinity when unlimited. */
  readonly timestampAfterMaxMs: number
  /** `compression.type`; `producer` keeps what the producer sent. */
  readonly compression: CompressionType | 'producer'
  /** `compression.<type>.level`; null is the codec's own default. */
  readonly compressionLevel: number | null
  readonly durability: Durability
  /** `producer.id.expiration.ms` */
  readonly producerIdExpirationMs: number
  /** `transaction.partition.verification.enable` (KIP-890) */
  readonly verifiesTransactions: boolean
  readonly tiering: TieringConfig | null
}

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const MiB = 1024 * 1024

/** Kafka's defaults, except for group commit, retention by arrival and the deadline of compaction. */
export const defaultLogConfig: LogConfig = {
  segmentBytes: 1024 * MiB,
  segmentMs: 7 * DAY_MS,
  segmentJitterMs: 0,
  segmentIndexBytes: 10 * MiB,
  indexIntervalBytes: 4096,
  deletes: true,
  compacts: false,
  retentionMs: 7 * DAY_MS,
  retentionBasis: 'arrival',
  retentionBytes: -1,
  deliveryDelayMs: 0,
  hasLeaderAcks: false,
  deleteRetentionMs: DAY_MS,
  minCompactionLagMs: 0,
  maxCompactionLagMs: 6 * DAY_MS,
  hasDefaultCompactionLag: true,
  minCleanableDirtyRatio: 0.5,
  fileDeleteDelayMs: 60_000,
  maxMessageBytes: MiB + 12,
  timestampType: 'CreateTime',
  timestampBeforeMaxMs: Number.POSITIVE_INFINITY,
  timestampAfterMaxMs: HOUR_MS,
  compression: 'producer',
  compressionLevel: null,
  durability: { kind: 'group-commit' },
  producerIdExpirationMs: DAY_MS,
  verifiesTransactions: true,
  tiering: null,
}

/** Whether the topic's deleted and overwritten values must be gone from every copy by a deadline. */
export function hasErasureDeadline({ compacts, maxCompactionLagMs }: LogConfig): boolean {
  return compacts && Number.isFinite(maxCompactionLagMs)
}
