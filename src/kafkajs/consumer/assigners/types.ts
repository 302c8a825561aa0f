/** The interface of a partition assigner. */
import type { PartitionMetadata } from '../../connections/metadata.ts'
import type { Logger } from '../../logger.ts'
import type { TopicOffsets } from '../../types.ts'

export type Assignment = { [topic: string]: number[] }
export type MemberMetadata = { version: number; topics: string[]; userData: Buffer }
export type MemberAssignment = { version: number; assignment: Assignment; userData: Buffer }

export interface ISerializer<Value> {
  encode(value: Value): Buffer
  decode(bytes: Buffer): Value | null
}

export type GroupState = { name: string; metadata: Buffer }
export type GroupMember = { memberId: string; memberMetadata: Buffer }
export type GroupMemberAssignment = { memberId: string; memberAssignment: Buffer }

export type Assigner = {
  name: string
  version: number
  /** Called on every member before it joins. */
  protocol(subscription: { topics: string[] }): GroupState
  /** Called on the leader, with the leader's own topics. */
  assign(group: { members: GroupMember[]; topics: string[] }): Promise<GroupMemberAssignment[]>
}

export type PartitionAssigner = (context: { cluster: Cluster; groupId: string; logger: Logger }) => Assigner

export interface BrokerMetadata {
  brokers: { nodeId: number; host: string; port: number; rack?: string }[]
  topicMetadata: { topic: string; topicErrorCode: number; partitionMetadata: PartitionMetadata[] }[]
}

export type OffsetsQuery = {
  topic: string
  partitions: { partition: number }[]
  fromBeginning?: boolean
  fromTimestamp?: number
}

/** What an assigner can learn about the cluster. */
export type AssignerCluster = {
  /** It knows the topics of all members, and those that were added as targets. */
  findTopicPartitionMetadata(topic: string): PartitionMetadata[]
  findLeaderForPartitions(topic: string, partitions: number[]): { [leader: string]: number[] }
  getNodeIds(): number[]
  addTargetTopic(topic: string): Promise<void>
  addMultipleTargetTopics(topics: string[]): Promise<void>
  refreshMetadata(): Promise<void>
  refreshMetadataIfNecessary(): Promise<void>
  metadata(options?: { topics?: string[] }): Promise<BrokerMetadata>
  defaultOffset(options: { fromBeginning: boolean }): number
  fetchTopicsOffset(topics: OffsetsQuery[]): Promise<TopicOffsets[]>
}

/** The published declarations add kafkajs's internal methods to this name. */
export type Cluster = AssignerCluster
