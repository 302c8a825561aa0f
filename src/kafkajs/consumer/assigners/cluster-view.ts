/** The `cluster` that an assigner receives. It keeps its metadata, which the client's cache drops when a connection fails. */
import { EARLIEST, LATEST, lookUpOffset, type TopicMetadata } from '../../../client/internal.ts'
import type { Connections } from '../../connections/connections.ts'
import { type PartitionMetadata, partitionMetadataOf } from '../../connections/metadata.ts'
import type { TopicOffsets } from '../../types.ts'
import type { BrokerMetadata, Cluster, OffsetsQuery } from './types.ts'

export class ClusterView implements Cluster {
  readonly #connections: Connections
  readonly #readsCommitted: boolean
  readonly #topics = new Map<string, PartitionMetadata[]>()

  constructor(connections: Connections, readsCommitted: boolean) {
    this.#connections = connections
    this.#readsCommitted = readsCommitted
  }

  /** Without metadata, the topic does not exist. */
  update(topic: string, metadata: TopicMetadata | undefined): void {
    this.#topics.set(topic, metadata === undefined ? [] : partitionMetadataOf(metadata))
  }

  findTopicPartitionMetadata(topic: string): PartitionMetadata[] {
    return this.#topics.get(topic) ?? []
  }

  findLeaderForPartitions(topic: string, partitions: number[]): Record<string, number[]> {
    const wanted = new Set(partitions.map(Number))
    const found = this.findTopicPartitionMetadata(topic).filter(({ partitionId }) => wanted.has(partitionId))
    const byLeader = [...Map.groupBy(found, ({ leader }) => leader)]
    return Object.fromEntries(
      byLeader.map(([leader, led]) => [leader, led.map(({ partitionId }) => partitionId)]),
    )
  }

  /** They are strings at run time, as in kafkajs. */
  getNodeIds(): number[] {
    return this.#connections.cluster.nodes.map(({ nodeId }) => String(nodeId) as unknown as number)
  }

  addTargetTopic(topic: string): Promise<void> {
    return this.addMultipleTargetTopics([topic])
  }

  async addMultipleTargetTopics(topics: string[]): Promise<void> {
    const response = await this.#connections.retrying((cluster) => cluster.refresh(topics))
    for (const topic of response.topics) if (topic.errorCode === 0) this.update(topic.name ?? '', topic)
  }

  refreshMetadata(): Promise<void> {
    return this.addMultipleTargetTopics([...this.#topics.keys()])
  }

  refreshMetadataIfNecessary(): Promise<void> {
    return this.refreshMetadata()
  }

  async metadata({ topics = [] }: { topics?: string[] } = {}): Promise<BrokerMetadata> {
    const response = await this.#connections.retrying((cluster) =>
      cluster.refresh(topics.length > 0 ? topics : null),
    )
    return {
      brokers: response.brokers.map(({ nodeId, host, port, rack }) => ({
        nodeId,
        host,
        port,
        rack: rack as string,
      })),
      topicMetadata: response.topics.map((topic) => ({
        topic: topic.name ?? '',
        topicErrorCode: topic.errorCode,
        isInternal: topic.isInternal,
        partitionMetadata: partitionMetadataOf(topic),
      })),
    }
  }

  defaultOffset({ fromBeginning }: { fromBeginning?: boolean }): number {
    return Number(fromBeginning ? EARLIEST : LATEST)
  }

  fetchTopicsOffset(queries: OffsetsQuery[]): Promise<TopicOffsets[]> {
    return Promise.all(queries.map((query) => this.#fetchOffsets(query)))
  }

  async #fetchOffsets(query: OffsetsQuery): Promise<TopicOffsets> {
    const { topic } = query
    const timestamp = BigInt(query.fromTimestamp ?? this.defaultOffset(query))
    const partitions = query.partitions.map(async ({ partition }) => {
      const offset = await this.#connections.retrying((cluster) =>
        lookUpOffset(cluster, topic, partition, timestamp, this.#readsCommitted),
      )
      return { partition, offset: String(offset) }
    })
    return { topic, partitions: await Promise.all(partitions) }
  }
}
