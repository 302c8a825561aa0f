/** Looks up what the cluster has of an application's topics. */
import { AdminError, ClientError, type ListedOffset, type TopicPartition } from '../../client/index.ts'
import {
  type Admin,
  type Cluster,
  existingOnly,
  type ListOffsetsOptions,
  listOffsets,
  partitionName,
} from '../../client/internal.ts'

export interface TopicFacts {
  readonly id: string
  readonly partitionCount: number
  /** For an input: the partitions that it had when the application first started. Later ones are read from their start. */
  readonly firstPartitionCount?: number | undefined
  /** For an input: the manifest knows that the group has committed it. */
  readonly hasOffsets?: boolean | undefined
  /** For an internal topic: as in the manifest. */
  readonly hasNullGroup?: boolean
}

/** By real name: every topic that the application reads or writes, unless a function chooses it. */
export type TopicCatalog = ReadonlyMap<string, TopicFacts>

/** Omits the topics that do not exist. */
export async function describeExisting(admin: Admin, names: readonly string[]): Promise<TopicCatalog> {
  const found = await existingOnly(admin.describeTopics([...new Set(names)]))
  return new Map(
    found.map(({ name, topicId, partitions }) => [name, { id: topicId, partitionCount: partitions.length }]),
  )
}

/** One broker may not know a new topic yet. This asks all of them. */
export async function isGone(cluster: Cluster, name: string): Promise<boolean> {
  cluster.forget(name)
  try {
    await cluster.topic(name)
    return false
  } catch (error) {
    if (error instanceof ClientError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return true
    throw error
  }
}

/** By `partitionName`. It makes one attempt, and omits the partitions that fail. */
export async function fetchOffsets(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  at: 'earliest' | 'latest',
  options: ListOffsetsOptions = {},
): Promise<Map<string, number>> {
  // A broker refuses a partition that a request names twice.
  const distinct = new Map(partitions.map((partition) => [partitionName(partition), partition]))
  const found = await listOffsets(cluster, [...distinct.values()], at, { retryMs: 0, ...options }).catch(
    (error: unknown) => {
      if (!(error instanceof AdminError)) throw error
      return error.succeeded.map(({ value }) => value as ListedOffset)
    },
  )
  return new Map(found.map((listed) => [partitionName(listed), listed.offset]))
}
