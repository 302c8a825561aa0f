/** The states of tiered partitions that a cluster starts with after a recovery or a restore. */

import type { PartitionCopy } from '../../protocol/stored/backup.ts'
import { TIERING_FEATURE } from '../metadata/features.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { bucketEntry, entryRecord } from '../object-store/bucket-state.ts'
import {
  emptyTier,
  isTieringEnabled,
  type TierState,
  tierOwnerOf,
  tierStateOf,
  tierStateRecord,
} from './tier-state.ts'

export function supportsTiering({ brokers }: MetadataImage): boolean {
  return [...brokers.values()].some(({ features }) =>
    features.some(({ name }) => name === TIERING_FEATURE.name),
  )
}

/** The lost voters may have committed uploads that this image lacks, even the first ones of a partition. */
export function* recoveredTierRecords(image: MetadataImage): Generator<MetadataRecord> {
  if (supportsTiering(image)) yield entryRecord('isRecovered', 'true')
  if (tierOwnerOf(image) === null) return

  const prefersLog = bucketEntry(image, 'conflict') !== null
  for (const { id, name, partitions } of image.topics.values()) {
    const fallback = isTieringEnabled(image, name) ? emptyTier(0) : null
    for (const partition of partitions.keys()) {
      const state = tierStateOf(image, id, partition) ?? fallback
      if (state !== null) yield tierStateRecord(id, partition, { ...state, isUnsure: true, prefersLog })
    }
  }
}

export function savedTierOf({ tier }: Pick<PartitionCopy, 'tier'>): TierState | null {
  return tier === null ? null : JSON.parse(tier)
}

/** There is no owner, so the cluster takes a new prefix and never deletes the objects of its source. */
export function* restoredTierRecords(copies: readonly PartitionCopy[]): Generator<MetadataRecord> {
  const tiered = copies.filter(({ tier }) => tier !== null)
  if (tiered.length > 0)
    yield {
      type: 'FeatureLevelRecord',
      value: { name: TIERING_FEATURE.name, featureLevel: TIERING_FEATURE.max },
    }
  for (const copy of tiered)
    yield tierStateRecord(copy.topicId, copy.partition, {
      ...(savedTierOf(copy) as TierState),
      generation: 0,
    })
}
