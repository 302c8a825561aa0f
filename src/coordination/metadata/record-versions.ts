/**
 * The version in which each metadata record is written, by the finalized metadata.version (KIP-778).
 *
 * Every node can read the records of the finalized level, including a node that has not been upgraded yet. A
 * new record version must therefore be tied to a new level here.
 */

import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import { encodeMetadataRecord } from '../../protocol/stored/metadata.ts'
import { ELIGIBLE_LEADERS_FEATURE, METADATA_VERSION, RETIRED_FEATURES } from './features.ts'
import type { MetadataImage } from './image/image.ts'
import { privateResourceType } from './private-resources.ts'
import type { MetadataRecord, RegisterBrokerRecord } from './record.ts'

export type FinalizedLevels = MetadataImage['features']

/** 3.4-IV0 */
const ZK_MIGRATION_LEVEL = 8
/** 3.7-IV2 */
const DIRECTORIES_LEVEL = 17
/** 4.0-IV1 */
export const ELIGIBLE_LEADERS_LEVEL = 23
/** 4.3-IV0 */
const CORDONS_LEVEL = 30

/**
 * Sluice's tagged field for a broker's directory ids, in record versions that have no field for them. Without
 * the ids, the controller could elect a broker that has lost its disk.
 */
const DIRECTORIES_TAG = PRIVATE_TAGS.registerBrokerRecord.directories

export function recordVersion(type: MetadataRecord['type'], features: FinalizedLevels): number {
  // Only the first batch of a new cluster is written without a level.
  const level = features.get('metadata.version') ?? METADATA_VERSION
  switch (type) {
    case 'RegisterBrokerRecord':
      if (level >= CORDONS_LEVEL) return 4
      if (level >= DIRECTORIES_LEVEL) return 3
      return level >= ZK_MIGRATION_LEVEL ? 2 : 1
    case 'BrokerRegistrationChangeRecord':
      if (level >= CORDONS_LEVEL) return 3
      return level >= DIRECTORIES_LEVEL ? 2 : 1
    case 'PartitionRecord':
    case 'PartitionChangeRecord':
      // Sluice 0.1.0 could enable eligible leaders at any level. Dropping them could lose committed records.
      if (level >= ELIGIBLE_LEADERS_LEVEL || features.has(ELIGIBLE_LEADERS_FEATURE)) return 2
      return level >= DIRECTORIES_LEVEL ? 1 : 0
    default:
      return 0
  }
}

/** Whether partition records have the log directory of each replica. */
export function storesDirectories(features: FinalizedLevels): boolean {
  return recordVersion('PartitionChangeRecord', features) > 0
}

/**
 * Resets the fields that the record's version lacks. The active controller must apply this form, because it
 * is what the other nodes read from the log.
 */
export function asStored(record: MetadataRecord, features: FinalizedLevels): MetadataRecord {
  const version = recordVersion(record.type, features)
  const noEligibleLeaders = { eligibleLeaderReplicas: null, lastKnownElr: null }
  switch (record.type) {
    case 'FeatureLevelRecord': {
      const { name, featureLevel } = record.value
      if (!RETIRED_FEATURES.includes(name)) return record
      const value = {
        resourceType: privateResourceType.features,
        resourceName: '',
        name,
        value: String(featureLevel),
      }
      return { type: 'ConfigRecord', value }
    }
    case 'RegisterBrokerRecord':
      if (version >= 4) return record
      return {
        ...record,
        value: {
          ...(version < 3 ? withTaggedDirectories(record.value) : record.value),
          cordonedLogDirs: null,
        },
      }
    case 'BrokerRegistrationChangeRecord':
      if (version >= 3) return record
      return {
        ...record,
        value: { ...record.value, cordonedLogDirs: null, ...(version < 2 && { logDirs: [] }) },
      }
    case 'PartitionRecord':
      if (version >= 2) return record
      return {
        ...record,
        value: { ...record.value, ...noEligibleLeaders, ...(version < 1 && { directories: [] }) },
      }
    case 'PartitionChangeRecord':
      if (version >= 2) return record
      return {
        ...record,
        value: { ...record.value, ...noEligibleLeaders, ...(version < 1 && { directories: null }) },
      }
    default:
      return record
  }
}

export function encodeAtLevel(record: MetadataRecord, features: FinalizedLevels): Buffer {
  return encodeMetadataRecord(asStored(record, features), recordVersion(record.type, features))
}

function withTaggedDirectories(record: RegisterBrokerRecord): RegisterBrokerRecord {
  if (record.logDirs.length === 0) return record
  const field = { tag: DIRECTORIES_TAG, data: Buffer.from(record.logDirs.join(',')) }
  return { ...record, logDirs: [], _unknownTaggedFields: [field] }
}

export function registeredDirectories(record: RegisterBrokerRecord): readonly string[] {
  const field = record._unknownTaggedFields?.find(({ tag }) => tag === DIRECTORIES_TAG)
  return field === undefined ? record.logDirs : field.data.toString('utf8').split(',')
}
