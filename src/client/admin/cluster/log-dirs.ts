/** Admin operations on the log directories of brokers (KIP-113). */

import { errorName } from '../../../protocol/errors.ts'
import { alterReplicaLogDirs as alterReplicaLogDirsApi } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { PRIVATE_TAGS } from '../../../protocol/private-tags.ts'
import { readTaggedInt64 } from '../../../protocol/tagged-int64.ts'
import type { ClientErrorCode } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import { type BatchOptions, nestByTopic, numberOrNull, resultsByPartition, runBatch } from '../batch.ts'
import { toBroker } from '../routes.ts'
import { logDirectories } from './cluster.ts'

export interface LogDirReplica extends TopicPartition {
  /** On the broker's disk. */
  readonly sizeBytes: number
  /** In tiered storage, which all replicas share. Null if the partition is not tiered, and with Kafka. */
  readonly remoteBytes: number | null
  readonly offsetLag: number
  /** The replica is being copied into this directory. */
  readonly isFuture: boolean
}

export interface LogDir {
  readonly brokerId: number
  readonly path: string
  /** Null unless the directory is offline. */
  readonly error: ClientErrorCode | null
  /** Of the volume. Null if the broker does not report it. */
  readonly totalBytes: number | null
  readonly usableBytes: number | null
  readonly isCordoned: boolean
  readonly replicas: readonly LogDirReplica[]
}

export interface ReplicaLogDir extends TopicPartition {
  readonly brokerId: number
  readonly path: string
}

export async function describeLogDirs(
  cluster: Cluster,
  brokerIds: readonly number[],
  options: BatchOptions = {},
): Promise<LogDir[]> {
  const perBroker = await runBatch(cluster, brokerIds, options, {
    route: toBroker((brokerId: number) => brokerId),
    async send(node) {
      const directories = await logDirectories(cluster, node ?? -1)
      return (brokerId) =>
        directories.map(({ logDir, errorCode, totalBytes, usableBytes, isCordoned, topics }) => ({
          brokerId,
          path: logDir,
          error: errorCode === 0 ? null : errorName(errorCode),
          totalBytes: numberOrNull(totalBytes),
          usableBytes: numberOrNull(usableBytes),
          isCordoned,
          replicas: topics.flatMap(({ name, partitions }) =>
            partitions.map((replica) => ({
              topic: name,
              partition: replica.partitionIndex,
              sizeBytes: Number(replica.partitionSize),
              remoteBytes: numberOrNull(
                readTaggedInt64(
                  PRIVATE_TAGS.describeLogDirsPartition.remoteBytes,
                  replica._unknownTaggedFields,
                ) ?? -1n,
              ),
              offsetLag: Number(replica.offsetLag),
              isFuture: replica.isFutureKey,
            })),
          ),
        }))
    },
  })
  return perBroker.flat()
}

export async function alterReplicaLogDirs(
  cluster: Cluster,
  replicas: readonly ReplicaLogDir[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, replicas, options, {
    route: toBroker(({ brokerId }: ReplicaLogDir) => brokerId),
    async send(node, items) {
      const dirs = [...Map.groupBy(items, ({ path }) => path)].map(([path, ofPath]) => ({
        path,
        topics: nestByTopic(ofPath, ({ partition }) => partition),
      }))
      const { results } = await cluster.request(node, alterReplicaLogDirsApi, { dirs })
      const resultOf = resultsByPartition(
        results.map(({ topicName, partitions }) => ({ name: topicName, partitions })),
      )
      return (replica) => void resultOf(replica)
    },
  })
}
