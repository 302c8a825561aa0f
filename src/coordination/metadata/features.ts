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

/**
 * Sluice's own features that are always on. No code checks their levels, and a controller finalizes any that is missing.
 * Nodes still advertise them, because a controller registers only a broker that supports every finalized level.
 *
 * Kafka refuses a metadata log with a feature that it does not know. So these levels are stored as configs of a private type.
 */
export const RETIRED_FEATURES: readonly string[] = [
  'sluice.gateway',
  'sluice.journal',
  'sluice.shared.address',
  'sluice.synced.epochs',
]

/** The oldest release that can share a cluster with this one. */
export const OLDEST_PEER_RELEASE = '0.8.0'

/** The quorum stores this level in control records. It is not in the image. */
export const KRAFT_VERSION = 'kraft.version'

/** Listed in response order. */
export const supportedFeatures: readonly FeatureRange[] = [
  { name: ELIGIBLE_LEADERS_FEATURE, min: 0, max: 1 },
  { name: GROUP_FEATURE, min: 0, max: 1 },
  { name: KRAFT_VERSION, min: 0, max: 1 },
  { name: 'metadata.version', min: 7, max: METADATA_VERSION },
  { name: SHARE_FEATURE, min: 0, max: 1 },
  ...RETIRED_FEATURES.map((name) => ({ name, min: 1, max: 1 })),
  { name: STREAMS_FEATURE, min: 0, max: 1 },
  { name: TRANSACTION_FEATURE, min: 0, max: 2 },
]

/** The controller finalizes this level with the first tiered partition, and removes it when nothing is left in the bucket. */
export const TIERING_FEATURE: FeatureRange = { name: 'sluice.tiered.storage', min: 0, max: 1 }

/** The levels that a node can run on, also those that no operator sets. */
export const runnableFeatures: readonly FeatureRange[] = [...supportedFeatures, TIERING_FEATURE]
