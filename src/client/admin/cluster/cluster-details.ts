/** The cluster, its quorum, features and reassignments as the plain values that `Admin` returns. */
import { readHostId } from '../../../protocol/extensions/admin-tags.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import { byTopicAndPartition, numberOrNull } from '../batch.ts'
import { describeBrokers, listReassignments, type QuorumDescription, quorumOf } from './cluster.ts'
import { describeFeatures } from './features.ts'

export interface BrokerDetails {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Sluice's `broker.host.id`, if the broker declares one. A partition has at most one replica on a host. */
  readonly hostId?: string
  readonly isFenced: boolean
}

export interface ClusterDetails {
  readonly clusterId: string | null
  /** Kafka in KRaft mode reports a random broker. `describeQuorum` has the real leader. */
  readonly controllerId: number | null
  readonly brokers: readonly BrokerDetails[]
}

export interface QuorumReplica {
  readonly id: number
  readonly directoryId: string
  readonly logEndOffset: number | null
  readonly lastFetchTimeMs: number | null
  readonly lastCaughtUpTimeMs: number | null
  readonly listeners: readonly { readonly name: string; readonly host: string; readonly port: number }[]
}

export interface QuorumDetails {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly highWatermark: number
  readonly voters: readonly QuorumReplica[]
  readonly observers: readonly QuorumReplica[]
}

export interface FeatureDetails {
  readonly name: string
  readonly level: number
  /** The highest level that every live broker supports. */
  readonly maxLevel: number
}

export interface OngoingReassignment extends TopicPartition {
  readonly replicas: readonly number[]
  readonly addingReplicas: readonly number[]
  readonly removingReplicas: readonly number[]
}

export async function clusterDetails(cluster: Cluster): Promise<ClusterDetails> {
  const { clusterId, controllerId } = await cluster.retrying(() => cluster.refresh([]))
  const brokers = (await describeBrokers(cluster))
    .map(({ brokerId, host, port, rack, isFenced, _unknownTaggedFields }) => {
      const hostId = readHostId(_unknownTaggedFields)
      return { id: brokerId, host, port, rack, ...(hostId !== null && { hostId }), isFenced }
    })
    .sort((a, b) => a.id - b.id)
  return { clusterId, controllerId: numberOrNull(controllerId), brokers }
}

export async function quorumDetails(cluster: Cluster): Promise<QuorumDetails> {
  const { quorum, nodes } = await quorumOf(cluster)
  const replicaOf = (replica: QuorumDescription['observers'][number]): QuorumReplica => ({
    id: replica.replicaId,
    directoryId: replica.replicaDirectoryId,
    logEndOffset: numberOrNull(replica.logEndOffset),
    lastFetchTimeMs: numberOrNull(replica.lastFetchTimestamp),
    lastCaughtUpTimeMs: numberOrNull(replica.lastCaughtUpTimestamp),
    listeners: nodes.find(({ nodeId }) => nodeId === replica.replicaId)?.listeners ?? [],
  })
  return {
    leaderId: quorum.leaderId,
    leaderEpoch: quorum.leaderEpoch,
    highWatermark: Number(quorum.highWatermark),
    voters: quorum.currentVoters.map(replicaOf),
    observers: quorum.observers.map(replicaOf),
  }
}

export async function featureDetails(cluster: Cluster): Promise<FeatureDetails[]> {
  return (await describeFeatures(cluster)).map(({ name, finalizedLevel, maxLevels }) => ({
    name,
    level: finalizedLevel,
    maxLevel: Math.min(...maxLevels.values()),
  }))
}

export async function ongoingReassignments(cluster: Cluster): Promise<OngoingReassignment[]> {
  return (await listReassignments(cluster))
    .flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
        topic: name,
        partition: partitionIndex,
        replicas,
        addingReplicas,
        removingReplicas,
      })),
    )
    .sort(byTopicAndPartition)
}
