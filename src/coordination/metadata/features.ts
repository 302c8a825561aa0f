/**
 * The cluster features and the levels that this version of Sluice supports (KIP-584).
 *
 * Clients choose their behaviour by these levels. Raise a maximum only after the feature is fully
 * implemented.
 */
export interface FeatureRange {
  readonly name: string
  readonly min: number
  readonly max: number
}

/** 4.3-IV0, the newest metadata.version in production. */
export const METADATA_VERSION = 30

/** Replicas that leave an ISR below `min.insync.replicas` remain eligible for leadership (KIP-966). */
export const ELIGIBLE_LEADERS_FEATURE = 'eligible.leader.replicas.version'

/** 1 enables consumer groups with server-side assignment (KIP-848). */
export const GROUP_FEATURE = 'group.version'

/** 1 enables share groups (KIP-932). */
export const SHARE_FEATURE = 'share.version'

/** 1 enables streams groups (KIP-1071). */
export const STREAMS_FEATURE = 'streams.version'

/** 0 disables transactions, 1 enables them, and 2 adds the epoch bump per transaction (KIP-890). */
export const TRANSACTION_FEATURE = 'transaction.version'

/** 1 lets brokers acknowledge small appends from the journal of their log directory. */
export const JOURNAL_FEATURE = 'sluice.journal'

/** 1 ranks the logs of restarted replicas by their synced epochs. */
export const SYNCED_EPOCHS_FEATURE = 'sluice.synced.epochs'

/** 1 lets brokers give kafkajs the gateway view, and forward its reads. */
export const GATEWAY_FEATURE = 'sluice.gateway'

/** 1 lets brokers show the cluster as one broker, and forward requests to each other's coordinators. */
export const SHARED_ADDRESS_FEATURE = 'sluice.shared.address'

/** Kafka refuses a metadata log with a feature that it does not know. So these levels are stored as configs of a private type. */
export const PRIVATE_FEATURES: readonly string[] = [
  GATEWAY_FEATURE,
  JOURNAL_FEATURE,
  SHARED_ADDRESS_FEATURE,
  SYNCED_EPOCHS_FEATURE,
]

/** The quorum stores this level in control records. It is not in the image. */
export const KRAFT_VERSION = 'kraft.version'

/** Listed in response order. */
export const supportedFeatures: readonly FeatureRange[] = [
  { name: ELIGIBLE_LEADERS_FEATURE, min: 0, max: 1 },
  { name: GROUP_FEATURE, min: 0, max: 1 },
  { name: KRAFT_VERSION, min: 0, max: 1 },
  { name: 'metadata.version', min: 7, max: METADATA_VERSION },
  { name: SHARE_FEATURE, min: 0, max: 1 },
  { name: GATEWAY_FEATURE, min: 0, max: 1 },
  { name: JOURNAL_FEATURE, min: 0, max: 1 },
  { name: SHARED_ADDRESS_FEATURE, min: 0, max: 1 },
  { name: SYNCED_EPOCHS_FEATURE, min: 0, max: 1 },
  { name: STREAMS_FEATURE, min: 0, max: 1 },
  { name: TRANSACTION_FEATURE, min: 0, max: 2 },
]

/** The controller finalizes this level with the first tiered partition, and removes it when nothing is left in the bucket. */
export const TIERING_FEATURE: FeatureRange = { name: 'sluice.tiered.storage', min: 0, max: 1 }

/** The levels that a node can run on, also those that no operator sets. */
export const runnableFeatures: readonly FeatureRange[] = [...supportedFeatures, TIERING_FEATURE]
