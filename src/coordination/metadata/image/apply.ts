/**
 * Applies committed KRaft records to the metadata image, and returns the next image and the delta.
 *
 * The call fails as a whole if a record has an unknown type or is inconsistent with the image, for example an
 * unknown topic or a stale broker epoch. The node must then stop, because its image would diverge from the
 * other nodes' images.
 *
 * The records of a metadata transaction take effect atomically at its EndTransactionRecord (KIP-868).
 */

import { privateResourceType } from '../private-resources.ts'
import type { MetadataRecord } from '../record.ts'
import {
  applyBrokerChange,
  applyFeatureLevel,
  applyFence,
  applyProducerIds,
  applyRegisterBroker,
  applyRegisterController,
  applyUnregisterBroker,
  applyUnregisterController,
} from './apply-cluster.ts'
import {
  applyAcl,
  applyConfig,
  applyDelegationToken,
  applyQuota,
  applyRemoveAcl,
  applyRemoveDelegationToken,
  applyRemoveScramUser,
  applyScramUser,
} from './apply-configs.ts'
import {
  applyClearEligibleLeaders,
  applyPartition,
  applyPartitionChange,
  applyRemoveTopic,
  applyTopic,
} from './apply-topics.ts'
import { deltaOf, type MetadataDelta } from './delta.ts'
import { type Draft, draftOf } from './draft.ts'
import type { MetadataImage } from './image.ts'

export type Applied =
  | { readonly ok: true; readonly image: MetadataImage; readonly delta: MetadataDelta }
  | { readonly ok: false; readonly problem: ApplyProblem }

/** The record that could not be applied. `index` is its position in the call's records. */
export interface ApplyProblem {
  readonly index: number
  readonly type: string
  readonly reason: string
}

export function apply(image: MetadataImage, records: Iterable<MetadataRecord>): Applied {
  const draft = draftOf(image)
  let index = 0
  for (const record of records) {
    const reason = applyInTransaction(draft, record)
    if (reason !== undefined) return { ok: false, problem: { index, type: record.type, reason } }
    index++
  }
  if (draft.open !== image.openTransaction) draft.image = { ...draft.image, openTransaction: draft.open }
  return { ok: true, image: draft.image, delta: deltaOf(image, draft) }
}

/** For records that a decision has just planned, which must apply. */
export function applyPlanned(image: MetadataImage, records: readonly MetadataRecord[]): MetadataImage {
  if (records.length === 0) return image
  const result = apply(image, records)
  if (!result.ok) throw new Error(`Cannot apply a planned ${result.problem.type}: ${result.problem.reason}`)
  return result.image
}

function applyInTransaction(draft: Draft, record: MetadataRecord): string | undefined {
  const { open } = draft
  switch (record.type) {
    case 'BeginTransactionRecord':
      if (open !== null) return 'a transaction is already open'
      draft.open = []
      return undefined
    case 'AbortTransactionRecord':
      if (open === null) return 'no transaction is open'
      draft.open = null
      return undefined
    case 'EndTransactionRecord':
      if (open === null) return 'no transaction is open'
      draft.open = null
      for (const pending of open) {
        const reason = applyRecord(draft, pending)
        if (reason !== undefined) return `${pending.type} in the transaction: ${reason}`
      }
      return undefined
    default:
  }
  if (open === null) return applyRecord(draft, record)
  open.push(record)
  return undefined
}

function applyRecord(draft: Draft, record: MetadataRecord): string | undefined {
  switch (record.type) {
    case 'TopicRecord':
      return applyTopic(draft, record.value)
    case 'PartitionRecord':
      return applyPartition(draft, record.value)
    case 'PartitionChangeRecord':
      return applyPartitionChange(draft, record.value)
    case 'RemoveTopicRecord':
      return applyRemoveTopic(draft, record.value)
    case 'ClearElrRecord':
      return applyClearEligibleLeaders(draft, record.value)
    case 'RegisterBrokerRecord':
      return applyRegisterBroker(draft, record.value)
    case 'UnregisterBrokerRecord':
      return applyUnregisterBroker(draft, record.value)
    case 'FenceBrokerRecord':
      return applyFence(draft, record.value.id, record.value.epoch, true)
    case 'UnfenceBrokerRecord':
      return applyFence(draft, record.value.id, record.value.epoch, false)
    case 'BrokerRegistrationChangeRecord':
      return applyBrokerChange(draft, record.value)
    case 'RegisterControllerRecord':
      return applyRegisterController(draft, record.value)
    case 'UnregisterControllerRecord':
      return applyUnregisterController(draft, record.value)
    case 'FeatureLevelRecord':
      return applyFeatureLevel(draft, record.value)
    case 'ProducerIdsRecord':
      return applyProducerIds(draft, record.value)
    case 'ConfigRecord':
      return record.value.resourceType === privateResourceType.features
        ? applyFeatureLevel(draft, { name: record.value.name, featureLevel: Number(record.value.value) })
        : applyConfig(draft, record.value)
    case 'ClientQuotaRecord':
      return applyQuota(draft, record.value)
    case 'AccessControlEntryRecord':
      return applyAcl(draft, record.value)
    case 'RemoveAccessControlEntryRecord':
      return applyRemoveAcl(draft, record.value)
    case 'UserScramCredentialRecord':
      return applyScramUser(draft, record.value)
    case 'RemoveUserScramCredentialRecord':
      return applyRemoveScramUser(draft, record.value)
    case 'DelegationTokenRecord':
      return applyDelegationToken(draft, record.value)
    case 'RemoveDelegationTokenRecord':
      return applyRemoveDelegationToken(draft, record.value)
    // The migration state is irrelevant, because Sluice never uses ZooKeeper.
    case 'ZkMigrationStateRecord':
    case 'NoOpRecord':
      return undefined
    case 'BeginTransactionRecord':
    case 'EndTransactionRecord':
    case 'AbortTransactionRecord':
      return 'transactions cannot be nested'
    default:
      return unknownType(record)
  }
}

function unknownType(record: never): string {
  return `unknown record type: ${JSON.stringify(record)}`
}
