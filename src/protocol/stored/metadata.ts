/**
 * The records of the metadata log. Each has three unsigned varints (frame version 1, type and version) before
 * its body (KIP-631).
 *
 * Records are written at the version for this broker's metadata.version, and read at any known version.
 */

import { type FramedOf, framedRecords } from './framed-record.ts'
import {
  abortTransactionRecord,
  beginTransactionRecord,
  brokerRegistrationChangeRecord,
  endTransactionRecord,
  featureLevelRecord,
  fenceBrokerRecord,
  noOpRecord,
  producerIdsRecord,
  registerBrokerRecord,
  registerControllerRecord,
  unfenceBrokerRecord,
  unregisterBrokerRecord,
  unregisterControllerRecord,
  zkMigrationStateRecord,
} from './metadata/cluster-records.ts'
import {
  accessControlEntryRecord,
  clientQuotaRecord,
  configRecord,
  delegationTokenRecord,
  removeAccessControlEntryRecord,
  removeDelegationTokenRecord,
  removeUserScramCredentialRecord,
  userScramCredentialRecord,
} from './metadata/config-records.ts'
import {
  clearElrRecord,
  partitionChangeRecord,
  partitionRecord,
  removeTopicRecord,
  topicRecord,
} from './metadata/topic-records.ts'

export type * from './metadata/cluster-records.ts'
export type * from './metadata/config-records.ts'
export type * from './metadata/topic-records.ts'

/** The type id and schema of each record. */
export const metadataRecordTypes = {
  RegisterBrokerRecord: { id: 0, message: registerBrokerRecord },
  UnregisterBrokerRecord: { id: 1, message: unregisterBrokerRecord },
  TopicRecord: { id: 2, message: topicRecord },
  PartitionRecord: { id: 3, message: partitionRecord },
  ConfigRecord: { id: 4, message: configRecord },
  PartitionChangeRecord: { id: 5, message: partitionChangeRecord },
  FenceBrokerRecord: { id: 7, message: fenceBrokerRecord },
  UnfenceBrokerRecord: { id: 8, message: unfenceBrokerRecord },
  RemoveTopicRecord: { id: 9, message: removeTopicRecord },
  DelegationTokenRecord: { id: 10, message: delegationTokenRecord },
  UserScramCredentialRecord: { id: 11, message: userScramCredentialRecord },
  FeatureLevelRecord: { id: 12, message: featureLevelRecord },
  ClientQuotaRecord: { id: 14, message: clientQuotaRecord },
  ProducerIdsRecord: { id: 15, message: producerIdsRecord },
  BrokerRegistrationChangeRecord: { id: 17, message: brokerRegistrationChangeRecord },
  AccessControlEntryRecord: { id: 18, message: accessControlEntryRecord },
  RemoveAccessControlEntryRecord: { id: 19, message: removeAccessControlEntryRecord },
  NoOpRecord: { id: 20, message: noOpRecord },
  ZkMigrationStateRecord: { id: 21, message: zkMigrationStateRecord },
  RemoveUserScramCredentialRecord: { id: 22, message: removeUserScramCredentialRecord },
  BeginTransactionRecord: { id: 23, message: beginTransactionRecord },
  EndTransactionRecord: { id: 24, message: endTransactionRecord },
  AbortTransactionRecord: { id: 25, message: abortTransactionRecord },
  RemoveDelegationTokenRecord: { id: 26, message: removeDelegationTokenRecord },
  RegisterControllerRecord: { id: 27, message: registerControllerRecord },
  ClearElrRecord: { id: 28, message: clearElrRecord },
  UnregisterControllerRecord: { id: 29, message: unregisterControllerRecord },
}

export type MetadataRecord = FramedOf<typeof metadataRecordTypes>

const metadataRecords = framedRecords(metadataRecordTypes)

/** Uses the newest version, unless the caller passes the one that metadata.version requires. */
export const encodeMetadataRecord = metadataRecords.encode

/** An unknown type or version is an error, and must not be skipped. */
export const decodeMetadataRecord = metadataRecords.decode
