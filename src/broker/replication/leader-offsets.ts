/**
 * Requests the leader's log start and end offsets for partitions whose fetch offset was out of range.
 *
 * One ListOffsets request per end covers all partitions. An error affects only its own partition.
 */
import { errorCode } from '../../protocol/errors.ts'
import { type ListOffsetsResponse, listOffsets } from '../../protocol/messages/list-offsets.ts'
import type { PeerConnection } from '../peers/peer-connection.ts'
import type { FollowedPartition } from './followed-partition.ts'

type PartitionResponse = ListOffsetsResponse['topics'][number]['partitions'][number]

const LATEST = -1n
const EARLIEST = -2n

interface RequestedPartition {
  readonly followed: FollowedPartition
  readonly leaderEpoch: number
}

function requestOffsets(
  connection: PeerConnection,
  replicaId: number,
  requested: readonly RequestedPartition[],
  timestamp: bigint,
): Promise<Map<string, PartitionResponse>> {
  const topics = [...Map.groupBy(requested, ({ followed }) => followed.partition.topic)].map(
    ([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ followed, leaderEpoch }) => ({
        partitionIndex: followed.partition.index,
        currentLeaderEpoch: leaderEpoch,
        timestamp,
      })),
    }),
  )
  const request = { replicaId, topics }
  return connection.request(listOffsets, request, (response: ListOffsetsResponse) => {
    const results = new Map<string, PartitionResponse>()
    for (const topic of response.topics)
      for (const result of topic.partitions) results.set(`${topic.name}\0${result.partitionIndex}`, result)
    return results
  })
}

/** Passes each partition its result. Rejects only if the connection fails. */
export async function fetchLeaderOffsets(
  connection: PeerConnection,
  replicaId: number,
  partitions: readonly FollowedPartition[],
): Promise<void> {
  const requested = partitions.map((followed) => ({ followed, leaderEpoch: followed.position.leaderEpoch }))
  const [starts, ends] = await Promise.all([
    requestOffsets(connection, replicaId, requested, EARLIEST),
    requestOffsets(connection, replicaId, requested, LATEST),
  ])

  for (const { followed, leaderEpoch } of requested) {
    const key = `${followed.partition.topic}\0${followed.partition.index}`
    const start = starts.get(key)
    const end = ends.get(key)
    if (start === undefined || end === undefined)
      followed.onLeaderOffsets(leaderEpoch, { errorCode: errorCode.UNKNOWN_SERVER_ERROR })
    else if (start.errorCode !== 0 || end.errorCode !== 0)
      followed.onLeaderOffsets(leaderEpoch, { errorCode: start.errorCode || end.errorCode })
    else
      followed.onLeaderOffsets(leaderEpoch, {
        startOffset: Number(start.offset),
        endOffset: Number(end.offset),
      })
  }
}
