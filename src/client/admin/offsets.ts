/** Admin operations on the offsets of partitions: look them up, and delete the records before them. */

import { deleteRecords as deleteRecordsApi } from '../../protocol/messages/delete-records.ts'
import { listOffsets as listOffsetsApi } from '../../protocol/messages/list-offsets.ts'
import type { Cluster } from '../cluster.ts'
import { replicaIdFor } from '../delayed-records.ts'
import type { PartitionOffset, TopicPartition } from '../types.ts'
import {
  type BatchOptions,
  nestByTopic,
  numberOrNull,
  requireVersion,
  resultsByPartition,
  runBatch,
  TIMEOUT_MS,
} from './batch.ts'
import { toLeader } from './routes.ts'

const SPECIAL_TIMESTAMPS = { latest: -1n, earliest: -2n, maxTimestamp: -3n } as const
/** KIP-734. An older broker would treat -3 as a time. */
const MAX_TIMESTAMP_VERSION = 7

/** A number is a time in milliseconds since the Unix epoch, and selects the first record at or after it. */
export type OffsetSpec = keyof typeof SPECIAL_TIMESTAMPS | number

export interface ListOffsetsOptions extends BatchOptions {
  /** With `read_committed`, `latest` is the last stable offset. Default: `read_uncommitted`, the high watermark. */
  readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined
  /** Also counts the records that `delivery.delay.ms` still holds back. Default: false, as a consumer sees the topic. */
  readonly includeDelayed?: boolean | undefined
}

export interface ListedOffset extends TopicPartition {
  readonly offset: number
  /** Null for `earliest` and `latest`, and if no record matches. `offset` is then the end of the partition. */
  readonly timestampMs: number | null
}

export function listOffsets(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  at: OffsetSpec,
  options: ListOffsetsOptions = {},
): Promise<ListedOffset[]> {
  const lookUp = async (leader: number | null, items: readonly TopicPartition[], timestamp: bigint) => {
    const { topics } = await cluster.request(leader, listOffsetsApi, {
      replicaId: options.includeDelayed ? replicaIdFor(await cluster.connection(leader), true) : -1,
      isolationLevel: options.isolation === 'read_committed' ? 1 : 0,
      topics: nestByTopic(items, ({ partition }) => ({ partitionIndex: partition, timestamp })),
      timeoutMs: TIMEOUT_MS,
    })
    return resultsByPartition(topics)
  }
  return runBatch(cluster, partitions, options, {
    route: toLeader,
    async send(leader, items) {
      if (at === 'maxTimestamp')
        await requireVersion(cluster, leader, listOffsetsApi, MAX_TIMESTAMP_VERSION, at)
      // Read the end first. Afterwards, it could be past a matching record that arrived in between.
      const mayFindNothing = at !== 'earliest' && at !== 'latest'
      const endOf = mayFindNothing ? await lookUp(leader, items, SPECIAL_TIMESTAMPS.latest) : null
      const resultOf = await lookUp(
        leader,
        items,
        typeof at === 'number' ? BigInt(at) : SPECIAL_TIMESTAMPS[at],
      )
      return ({ topic, partition }) => {
        const { offset, timestamp } = resultOf({ topic, partition })
        const found = offset < 0n && endOf !== null ? endOf({ topic, partition }).offset : offset
        return { topic, partition, offset: Number(found), timestampMs: numberOrNull(timestamp) }
      }
    },
  })
}

/** Returns each partition's new first offset. */
export function deleteRecords(
  cluster: Cluster,
  before: readonly PartitionOffset[],
  options: BatchOptions = {},
): Promise<PartitionOffset[]> {
  return runBatch(cluster, before, options, {
    route: toLeader,
    async send(leader, items) {
      const { topics } = await cluster.request(leader, deleteRecordsApi, {
        topics: nestByTopic(items, ({ partition, offset }) => ({
          partitionIndex: partition,
          offset: BigInt(offset),
        })),
        timeoutMs: TIMEOUT_MS,
      })
      const resultOf = resultsByPartition(topics)
      return (item) => ({
        topic: item.topic,
        partition: item.partition,
        offset: Number(resultOf(item).lowWatermark),
      })
    },
  })
}
