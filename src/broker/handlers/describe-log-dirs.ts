/**
 * DescribeLogDirs (35), versions 1–5: each log directory with its replicas, their sizes, its free space
 * (KIP-113, KIP-827) and whether it is cordoned (KIP-1066). A failed directory gets KAFKA_STORAGE_ERROR.
 *
 * A size is that of the local log, as in Kafka. A tiered partition also has its size in the object store, in a tagged field.
 */

import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { type TierState, tierStateOf } from '../../coordination/tiering/tier-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponseInput,
  describeLogDirs,
} from '../../protocol/messages/describe-log-dirs.ts'
import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import { writeTaggedInt64 } from '../../protocol/tagged-int64.ts'
import type {
  DirectoryDescription,
  ReplicaDescription,
} from '../../storage/directories/log-directory-description.ts'
import { METADATA_TOPIC } from '../../storage/directories/partition-dir-names.ts'
import { needsCluster } from './common/access.ts'
import { type AccessTo, serve } from './common/handler.ts'

type Result = DescribeLogDirsResponseInput['results'][number]
type Topic = Result['topics'][number]

/** A null topic list selects every replica except the metadata log. */
function wantedReplicas(request: DescribeLogDirsRequest): (replica: ReplicaDescription) => boolean {
  if (request.topics === null) return (replica) => replica.topic !== METADATA_TOPIC
  const wanted = new Set(
    request.topics.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => `${topic}\0${partition}`),
    ),
  )
  return (replica) => wanted.has(`${replica.topic}\0${replica.partition}`)
}

function tierOf(image: MetadataImage, { topic, partition }: ReplicaDescription): TierState | null {
  const topicId = image.topicIds.get(topic)
  return topicId === undefined ? null : tierStateOf(image, topicId, partition)
}

function topicsOf(image: MetadataImage, replicas: readonly ReplicaDescription[]): Topic[] {
  const byTopic = new Map<string, Topic['partitions'][number][]>()
  for (const replica of replicas) {
    const partitions = byTopic.get(replica.topic) ?? []
    byTopic.set(replica.topic, partitions)
    const tier = tierOf(image, replica)
    partitions.push({
      partitionIndex: replica.partition,
      partitionSize: BigInt(replica.sizeBytes),
      offsetLag: BigInt(replica.offsetLag),
      isFutureKey: replica.isFuture,
      ...(tier !== null && {
        _unknownTaggedFields: writeTaggedInt64(
          PRIVATE_TAGS.describeLogDirsPartition.remoteBytes,
          tier.sizeBytes,
        ),
      }),
    })
  }
  return [...byTopic].map(([name, partitions]) => ({ name, partitions }))
}

function resultOf(
  image: MetadataImage,
  directory: DirectoryDescription,
  wanted: (replica: ReplicaDescription) => boolean,
  isCordoned: boolean,
): Result {
  return {
    errorCode: directory.isOffline ? errorCode.KAFKA_STORAGE_ERROR : 0,
    logDir: directory.path,
    topics: topicsOf(image, directory.replicas.filter(wanted)),
    totalBytes: BigInt(directory.totalBytes),
    usableBytes: BigInt(directory.usableBytes),
    isCordoned,
  }
}

const access: AccessTo<typeof describeLogDirs> = needsCluster('DESCRIBE', (_request, code) => ({
  throttleTimeMs: 0,
  errorCode: code,
  results: [],
}))

export const describeLogDirsHandler = serve(describeLogDirs, access, (request, call) => {
  const wanted = wantedReplicas(request)
  const { logs, quorum, config } = call.broker
  // Report the controller's view, because that is what stops new replicas from being placed there.
  const cordoned = quorum.image.brokers.get(config.nodeId)?.cordonedDirectories ?? []
  const idOf = new Map(logs.directories.map(({ path, properties }) => [path, properties?.directoryId ?? '']))
  call.reply({
    throttleTimeMs: 0,
    errorCode: 0,
    results: logs
      .describe()
      .map((directory) =>
        resultOf(quorum.image, directory, wanted, cordoned.includes(idOf.get(directory.path) ?? '')),
      ),
  })
})
