/** Metadata in kafkajs's shape. */
import type { TopicMetadata } from '../../client/internal.ts'

export type PartitionMetadata = {
  partitionErrorCode: number
  partitionId: number
  /** -1 if there is none. */
  leader: number
  replicas: number[]
  isr: number[]
  offlineReplicas?: number[]
}

export function partitionMetadataOf({ partitions }: TopicMetadata): PartitionMetadata[] {
  return partitions.map((partition) => ({
    partitionErrorCode: partition.errorCode,
    partitionId: partition.partitionIndex,
    leader: partition.leaderId,
    replicas: [...partition.replicaNodes],
    isr: [...partition.isrNodes],
    offlineReplicas: [...partition.offlineReplicas],
  }))
}
