/**
 * Converts an image to the records of a metadata snapshot.
 *
 * Applying them to the empty image rebuilds the image. Features come first, because they determine how other
 * records are read, and each topic precedes its partitions. An open transaction is omitted: a snapshot never
 * ends inside one.
 */

import type { MetadataRecord } from '../record.ts'
import type { MetadataImage, PartitionImage } from './image.ts'

export function* snapshotRecords(image: MetadataImage): Generator<MetadataRecord> {
  for (const [name, featureLevel] of image.features)
    yield { type: 'FeatureLevelRecord', value: { name, featureLevel } }
  yield* clusterRecords(image)
  yield* topicRecords(image)
  for (const { resource, values } of image.configs.values()) {
    for (const [name, value] of values) {
      yield {
        type: 'ConfigRecord',
        value: { resourceType: resource.type, resourceName: resource.name, name, value },
      }
    }
  }
  for (const { entity, values } of image.quotas.values()) {
    for (const [key, value] of values) {
      yield { type: 'ClientQuotaRecord', value: { entity, key, value, remove: false } }
    }
  }
  if (image.producerIds.brokerId >= 0 || image.producerIds.nextProducerId > 0n) {
    yield { type: 'ProducerIdsRecord', value: image.producerIds }
  }
  for (const value of image.acls.values()) yield { type: 'AccessControlEntryRecord', value }
  for (const value of image.scramUsers.values()) yield { type: 'UserScramCredentialRecord', value }
  for (const value of image.delegationTokens.values()) yield { type: 'DelegationTokenRecord', value }
}

function* clusterRecords(image: MetadataImage): Generator<MetadataRecord> {
  for (const value of image.controllers.values()) yield { type: 'RegisterControllerRecord', value }
  for (const broker of image.brokers.values()) {
    yield {
      type: 'RegisterBrokerRecord',
      value: {
        brokerId: broker.id,
        isMigratingZkBroker: false,
        incarnationId: broker.incarnationId,
        brokerEpoch: broker.epoch,
        endPoints: broker.endPoints,
        features: broker.features,
        rack: broker.rack,
        fenced: broker.fenced,
        inControlledShutdown: broker.inControlledShutdown,
        logDirs: broker.directories,
        cordonedLogDirs: broker.cordonedDirectories.length === 0 ? null : broker.cordonedDirectories,
      },
    }
  }
}

function* topicRecords(image: MetadataImage): Generator<MetadataRecord> {
  for (const topic of image.topics.values()) {
    yield { type: 'TopicRecord', value: { name: topic.name, topicId: topic.id } }
    for (const [partitionId, partition] of topic.partitions) {
      yield partitionRecord(topic.id, partitionId, partition)
    }
  }
}

export function partitionRecord(
  topicId: string,
  partitionId: number,
  partition: PartitionImage,
): MetadataRecord {
  return {
    type: 'PartitionRecord',
    value: {
      partitionId,
      topicId,
      replicas: partition.replicas,
      isr: partition.isr,
      removingReplicas: partition.removingReplicas,
      addingReplicas: partition.addingReplicas,
      leader: partition.leader,
      leaderRecoveryState: partition.leaderRecoveryState,
      leaderEpoch: partition.leaderEpoch,
      partitionEpoch: partition.partitionEpoch,
      directories: partition.directories,
      eligibleLeaderReplicas: nullWhenEmpty(partition.eligibleLeaderReplicas),
      lastKnownElr: nullWhenEmpty(partition.lastKnownEligibleLeaderReplicas),
    },
  }
}

/** Kafka omits these tagged fields when they are empty. */
function nullWhenEmpty(replicas: readonly number[]): readonly number[] | null {
  return replicas.length === 0 ? null : replicas
}
