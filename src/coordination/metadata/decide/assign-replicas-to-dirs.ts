/**
 * AssignReplicasToDirs (73): records the log directory that holds each replica of a broker (KIP-858).
 *
 * Unlike in Kafka, a broker sends it only while some of its directories are impaired, for the replicas concerned.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  AssignReplicasToDirsRequest,
  AssignReplicasToDirsResponseInput,
} from '../../../protocol/messages/assign-replicas-to-dirs.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { MetadataDecision } from '../decision.ts'
import type { MetadataImage } from '../image/image.ts'
import { unchangedPartition } from '../partitions/unchanged-partition.ts'
import type { MetadataRecord } from '../record.ts'
import { storesDirectories } from '../record-versions.ts'

export function decideAssignReplicasToDirs(
  image: MetadataImage,
  { brokerId, brokerEpoch, directories }: AssignReplicasToDirsRequest,
): MetadataDecision<AssignReplicasToDirsResponseInput> {
  const rejected = (code: number) => ({
    records: [],
    reply: { throttleTimeMs: 0, errorCode: code, directories: [] },
  })
  if (image.brokers.get(brokerId)?.epoch !== brokerEpoch) return rejected(errorCode.STALE_BROKER_EPOCH)
  if (!storesDirectories(image.features)) return rejected(errorCode.UNSUPPORTED_VERSION)

  const records: MetadataRecord[] = []
  const assign = (directoryId: string, topicId: string, index: number): number => {
    const partition = image.topics.get(topicId)?.partitions.get(index)
    if (partition === undefined) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (!partition.replicas.includes(brokerId)) return errorCode.NOT_LEADER_OR_FOLLOWER
    const assigned = partition.replicas.map((id, position) =>
      id === brokerId ? directoryId : (partition.directories[position] ?? ZERO_UUID),
    )
    if (assigned.some((id, position) => id !== partition.directories[position]))
      records.push({
        type: 'PartitionChangeRecord',
        value: { ...unchangedPartition(topicId, index), directories: assigned },
      })
    return errorCode.NONE
  }
  const results = directories.map(({ id, topics }) => ({
    id,
    topics: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: assign(id, topicId, partitionIndex),
      })),
    })),
  }))
  return { records, reply: { throttleTimeMs: 0, errorCode: 0, directories: results } }
}
