/** The metadata that a restore point stores, and the metadata that a cluster starts with after a restore. */

import { brokerDefinition, configResourceType } from '../configs/definition.ts'
import { replicaTargetOf, replicaTargetRecord } from '../metadata/decide/grow-topics.ts'
import { TIERING_FEATURE } from '../metadata/features.ts'
import type { MetadataImage, TopicImage } from '../metadata/image/image.ts'
import { partitionRecord, snapshotRecords } from '../metadata/image/snapshot.ts'
import { keepsEligibleLeaders } from '../metadata/partitions/eligible-leaders.ts'
import { NO_LEADER } from '../metadata/partitions/partition-change.ts'
import { isPrivateResourceType, privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { backupStateOf, backupStateRecord, NO_BACKUP } from './backup-state.ts'

/**
 * Clients have seen later leader epochs and producer ids than the point has, so both skip ahead. They skip further with each
 * second since the point, to pass those of a cluster that was restored from it earlier.
 */
const LEADER_EPOCH_GAP = 1_000
const PRODUCER_ID_GAP = 1_000_000n

/** The epoch of the restored node's registration, with which its directory records a clean shutdown. */
export const RESTORED_BROKER_EPOCH = 0

function isCredential(record: MetadataRecord): boolean {
  if (record.type !== 'ConfigRecord')
    return record.type === 'UserScramCredentialRecord' || record.type === 'DelegationTokenRecord'
  // A config that Kafka does not define may be a plugin's password.
  const { resourceType, name } = record.value
  return resourceType === configResourceType.broker && (brokerDefinition(name)?.sensitive ?? true)
}

/** Whether the record still applies when the cluster has other nodes. */
function outlivesNodes(record: MetadataRecord): boolean {
  // The manifest has the states of tiered partitions as of the cut.
  if (record.type === 'FeatureLevelRecord') return record.value.name !== TIERING_FEATURE.name
  if (record.type !== 'ConfigRecord')
    return record.type !== 'RegisterBrokerRecord' && record.type !== 'RegisterControllerRecord'
  const { resourceType, resourceName, name } = record.value
  if (resourceType === configResourceType.broker || resourceType === privateResourceType.balancer)
    return resourceName === ''
  if (resourceType === privateResourceType.replicationDefaults) return true
  return !isPrivateResourceType(resourceType) && !name.endsWith('.replication.throttled.replicas')
}

/** Omits the topics that are being restored, which would look whole. */
export function pointRecords(
  image: MetadataImage,
  keepsCredentials: boolean,
): { readonly records: MetadataRecord[]; readonly omitsCredentials: boolean } {
  const { restores, earlierIds } = backupStateOf(image)
  let { topics, configs } = image
  for (const { topicId } of restores) {
    configs = configs.without(`${configResourceType.topic}:${topics.get(topicId)?.name}`)
    topics = topics.without(topicId)
  }

  const all = [...snapshotRecords({ ...image, topics, configs })].filter(outlivesNodes)
  const kept = keepsCredentials ? all : all.filter((record) => !isCredential(record))
  // A cluster that was itself restored may still be growing its topics.
  const targets = [...topics.values()].map((topic) =>
    replicaTargetRecord(topic.id, Math.max(replicaTargetOf(image, topic.id), replicationFactorOf(topic))),
  )
  return {
    records: [...kept, ...targets, backupStateRecord(JSON.stringify({ ...NO_BACKUP, earlierIds }))],
    omitsCredentials: kept.length < all.length,
  }
}

function replicationFactorOf({ partitions }: TopicImage): number {
  let factor = 1
  for (const { replicas, addingReplicas, removingReplicas } of partitions.values())
    factor = Math.max(factor, replicas.length - Math.min(addingReplicas.length, removingReplicas.length))
  return factor
}

export interface RestoredNode {
  readonly nodeId: number
  readonly directoryId: string
  readonly backupId: string
  readonly pointAgeMs: number
}

/** Puts the only replica of each partition on one fenced broker. The controller adds the others as brokers join. */
export function* restoredRecords(point: MetadataImage, node: RestoredNode): Generator<MetadataRecord> {
  const { nodeId, directoryId, backupId } = node
  const ageSeconds = Math.max(0, Math.ceil(node.pointAgeMs / 1_000))
  const eligible = keepsEligibleLeaders(point) ? [nodeId] : []
  const image: MetadataImage = {
    ...point,
    brokers: point.brokers.with(nodeId, {
      id: nodeId,
      epoch: BigInt(RESTORED_BROKER_EPOCH),
      incarnationId: directoryId,
      endPoints: [],
      features: [],
      rack: null,
      fenced: true,
      inControlledShutdown: false,
      directories: [directoryId],
      cordonedDirectories: [],
    }),
    producerIds: {
      ...point.producerIds,
      nextProducerId: point.producerIds.nextProducerId + PRODUCER_ID_GAP * BigInt(1 + ageSeconds),
    },
  }

  for (const record of snapshotRecords(image)) {
    if (record.type !== 'PartitionRecord') yield record
    else
      yield partitionRecord(record.value.topicId, record.value.partitionId, {
        replicas: [nodeId],
        directories: [directoryId],
        isr: eligible.length === 0 ? [nodeId] : [],
        addingReplicas: [],
        removingReplicas: [],
        eligibleLeaderReplicas: eligible,
        lastKnownEligibleLeaderReplicas: eligible,
        leader: NO_LEADER,
        leaderRecoveryState: 0,
        leaderEpoch: record.value.leaderEpoch + LEADER_EPOCH_GAP + ageSeconds,
        partitionEpoch: 0,
      })
  }

  const earlierIds = [...backupStateOf(point).earlierIds, backupId]
  yield backupStateRecord(JSON.stringify({ ...NO_BACKUP, earlierIds }))
}
