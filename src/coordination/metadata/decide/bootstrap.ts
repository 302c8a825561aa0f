/**
 * The first records of a new cluster's metadata log, which set its initial feature levels.
 *
 * A feature is finalized only if Sluice implements it, because clients choose their protocol by the finalized
 * levels. An unlisted feature is at level 0. The records form one metadata transaction.
 */

import type { UserScramCredentialRecord } from '../../../protocol/stored/metadata/config-records.ts'
import { flagRecords } from '../../balancer/marks.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { FeatureLevel } from '../feature-support.ts'
import { ELIGIBLE_LEADERS_FEATURE, KRAFT_VERSION, supportedFeatures } from '../features.ts'
import { emptyImage, type MetadataImage } from '../image/image.ts'
import { elrConfigRecords } from '../partitions/eligible-leaders.ts'
import type { MetadataRecord } from '../record.ts'
import { CLUSTER_MIN_ISR, defaultMark } from '../replication-defaults.ts'

/**
 * Every feature at its highest supported level, except kraft.version, which the quorum stores in control
 * records.
 */
export const newestFeatures: readonly FeatureLevel[] = supportedFeatures
  .filter(({ name }) => name !== KRAFT_VERSION)
  .map(({ name, max }) => ({ name, level: max }))

/**
 * Returns the feature records and the configs that the features require, with values from `node`'s static
 * configs. metadata.version comes first, because the other features depend on it.
 */
export function bootstrapRecords(
  node: NodeFacts,
  features: readonly FeatureLevel[] = newestFeatures,
  initialUsers: readonly UserScramCredentialRecord[] = [],
): MetadataRecord[] {
  const first = features.filter(({ name }) => name === 'metadata.version')
  const others = features.filter(({ name }) => name !== 'metadata.version')
  const levels: MetadataRecord[] = [...first, ...others]
    .filter(({ level }) => level > 0)
    .map(({ name, level }) => ({ type: 'FeatureLevelRecord', value: { name, featureLevel: level } }))
  const keepsEligible = features.some(({ name, level }) => name === ELIGIBLE_LEADERS_FEATURE && level > 0)
  return [
    { type: 'BeginTransactionRecord', value: { name: 'Bootstrap records' } },
    ...levels,
    ...(keepsEligible ? elrConfigRecords(emptyImage, node) : []),
    ...(keepsEligible && node.statics.get('min.insync.replicas') === undefined
      ? [defaultMark(CLUSTER_MIN_ISR)]
      : []),
    ...firstUserRecords(emptyImage, initialUsers),
    ...flagRecords(emptyImage, 'default', true),
    { type: 'EndTransactionRecord', value: {} },
  ]
}

/** Empty once the cluster has had any user, even if all were deleted since: the decoy secret stays in `scramUsers`. */
export function firstUserRecords(
  image: MetadataImage,
  initialUsers: readonly UserScramCredentialRecord[],
): MetadataRecord[] {
  if (image.scramUsers.size > 0) return []
  return initialUsers.map((value) => ({ type: 'UserScramCredentialRecord', value }))
}
