/**
 * ListOffsets (2), versions 1–11: latest (-1), earliest (-2), max timestamp (-3, KIP-734), earliest local
 * (-4), latest tiered (-5), earliest pending upload (-6), or the first record at or after a timestamp.
 *
 * Latest is the high watermark, the last stable offset for read_committed, and the log end offset for
 * replicas. For a consumer, a delayed partition ends before the records that are not due. A new leader whose high watermark may lag the previous leader's returns OFFSET_NOT_AVAILABLE. A
 * special timestamp that the request version lacks gets UNSUPPORTED_VERSION for its partition. A timestamp
 * later than every record returns offset -1.
 */

import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { repeatedPartitions } from '../../coordination/repeated-partitions.ts'
import { dueOnlyTag, INCLUDES_DELAYED } from '../../protocol/delayed-records.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type ListOffsetsRequest,
  type ListOffsetsResponseInput,
  listOffsets,
} from '../../protocol/messages/list-offsets.ts'
import type { TimestampedOffset } from '../../storage/log/read/read-outcome.ts'
import type { Partition } from '../partitions/partition.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { dependsOn, needsEachTopic, publicAccess } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, serve } from './common/handler.ts'
import { redeemingTickets } from './consumers/start-ticket-requests.ts'
import { atLeaders } from './routing/leader-requests.ts'

type PartitionRequest = ListOffsetsRequest['topics'][number]['partitions'][number]
type PartitionResponse = ListOffsetsResponseInput['topics'][number]['partitions'][number]

const LATEST = -1n
const EARLIEST = -2n
const LARGEST_TIMESTAMP = -3n
const EARLIEST_LOCAL = -4n
const TIERED = -5n
const PENDING_UPLOAD = -6n
/** The int64 maximum. As a double it rounds to 2^63, which would wrap to the minimum on the wire. */
const LATEST_TIME = 2n ** 63n - 1n
const READ_COMMITTED = 1
const FIRST_VERSION_WITH_EPOCH = 4

interface LookupOptions {
  readonly readCommitted: boolean
  readonly isReplica: boolean
  readonly includesDelayed: boolean
}

/** First version that supports each special timestamp. */
const SINCE = new Map([
  [LARGEST_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [TIERED, 9],
  [PENDING_UPLOAD, 11],
])

function failure(requested: PartitionRequest, code: number): PartitionResponse {
  return {
    partitionIndex: requested.partitionIndex,
    errorCode: code,
    timestamp: -1n,
    offset: -1n,
    leaderEpoch: -1,
  }
}

function atOffset(requested: PartitionRequest, partition: Partition, offset: number): PartitionResponse {
  // If the log has no epoch for the offset, use the current epoch at the end of the log and -1 elsewhere.
  const known = partition.log.leaderEpochOf(offset)
  const leaderEpoch = known < 0 && offset >= partition.log.highWatermark ? partition.leaderEpoch : known
  return {
    partitionIndex: requested.partitionIndex,
    errorCode: 0,
    timestamp: -1n,
    offset: BigInt(offset),
    leaderEpoch,
  }
}

function found(
  requested: PartitionRequest,
  partition: Partition,
  record: TimestampedOffset | null,
  upperOffset: number,
): PartitionResponse {
  if (record === null || record.offset >= upperOffset) return failure(requested, 0)
  return {
    partitionIndex: requested.partitionIndex,
    errorCode: 0,
    timestamp: record.timestampMs < 2 ** 63 ? BigInt(record.timestampMs) : LATEST_TIME,
    offset: BigInt(record.offset),
    leaderEpoch: record.leaderEpoch < 0 ? partition.log.leaderEpochOf(record.offset) : record.leaderEpoch,
  }
}

function isSupported(timestamp: bigint, version: number): boolean {
  if (timestamp >= EARLIEST) return true
  const since = SINCE.get(timestamp)
  return since !== undefined && version >= since
}

/** Calls `done` synchronously unless a file must be read. */
function lookUp(
  partition: Partition,
  requested: PartitionRequest,
  options: LookupOptions,
  done: (respond: PartitionResponse) => void,
): void {
  const { log, records } = partition
  const upperOffset = upperOffsetFor(partition, options)
  // The previous leader may have committed more than this leader's high watermark shows.
  const latestIsUnknown = !options.isReplica && partition.isHighWatermarkBehind
  const unknown = errorCode.OFFSET_NOT_AVAILABLE
  const onFound = (record: TimestampedOffset | null, error: string | null): void => {
    if (error !== null) done(failure(requested, errorCode.KAFKA_STORAGE_ERROR))
    else if (latestIsUnknown && (record === null || record.offset >= upperOffset))
      done(failure(requested, unknown))
    else done(found(requested, partition, record, upperOffset))
  }
  const { timestamp } = requested
  if (timestamp === LATEST)
    done(latestIsUnknown ? failure(requested, unknown) : atOffset(requested, partition, upperOffset))
  else if (timestamp === EARLIEST) done(atOffset(requested, partition, records.logStartOffset))
  else if (timestamp === EARLIEST_LOCAL)
    done(atOffset(requested, partition, Math.max(records.logStartOffset, log.logStartOffset)))
  else if (timestamp === TIERED || timestamp === PENDING_UPLOAD) done(atUploadedEnd(requested, partition))
  else if (timestamp === LARGEST_TIMESTAMP) records.offsetOfMaxTimestamp(onFound)
  else records.offsetForTimestamp(Number(timestamp), onFound)
}

function atUploadedEnd(requested: PartitionRequest, partition: Partition): PartitionResponse {
  const { state } = partition.records
  if (state === null || state.manifestKey === null) return failure(requested, 0)
  if (requested.timestamp === PENDING_UPLOAD) return atOffset(requested, partition, state.endOffset)
  return { ...atOffset(requested, partition, state.endOffset - 1), leaderEpoch: state.leaderEpoch }
}

function upperOffsetFor(
  partition: Partition,
  { isReplica, readCommitted, includesDelayed }: LookupOptions,
): number {
  if (!isReplica) return partition.readableOffset(readCommitted, includesDelayed)
  const { logEndOffset } = partition.log
  return includesDelayed ? logEndOffset : Math.min(logEndOffset, partition.dueOffset)
}

function respond(request: ListOffsetsRequest, call: Call<ListOffsetsResponseInput>): void {
  const readCommitted = request.isolationLevel === READ_COMMITTED
  // A group coordinator sends its id too, but needs the end that a consumer sees.
  const isReplica = request.replicaId >= 0 && !readCommitted
  const includesDelayed = isReplica ? dueOnlyTag.read(request) === 0 : request.replicaId === INCLUDES_DELAYED
  const options: LookupOptions = { readCommitted, isReplica, includesDelayed }
  let pending = 1
  const topics = request.topics.map((topic) => ({
    name: topic.name,
    partitions: topic.partitions.map((requested) => failure(requested, errorCode.UNKNOWN_SERVER_ERROR)),
  }))
  const settled = (): void => {
    if (--pending === 0) call.reply({ throttleTimeMs: 0, topics })
  }

  // Kafka rejects every occurrence of a repeated partition. Each one would otherwise cost a read.
  const isRepeated = repeatedPartitions(request.topics)
  request.topics.forEach((topic, topicIndex) => {
    const responses = topics[topicIndex]?.partitions ?? []
    topic.partitions.forEach((requested, index) => {
      if (isRepeated(topic.name, requested.partitionIndex)) {
        responses[index] = failure(requested, errorCode.INVALID_REQUEST)
        return
      }
      if (!isSupported(requested.timestamp, call.apiVersion)) {
        responses[index] = failure(requested, errorCode.UNSUPPORTED_VERSION)
        return
      }
      const partition = call.broker.partitions.byName(topic.name, requested.partitionIndex)
      const code =
        typeof partition === 'number' ? partition : partition.leaderError(requested.currentLeaderEpoch)
      if (typeof partition === 'number' || code !== 0) {
        responses[index] = failure(requested, code)
        return
      }
      pending++
      lookUp(partition, requested, options, (result) => {
        responses[index] = forVersion(result, call.apiVersion)
        settled()
      })
    })
  })
  settled()
}

/** Versions before 4 have no leader epoch, and the codec refuses to drop a non-default value. */
function forVersion(found: PartitionResponse, version: number): PartitionResponse {
  const code = codeForVersion(listOffsets.key, version, found.errorCode)
  return {
    ...found,
    errorCode: code,
    leaderEpoch: version >= FIRST_VERSION_WITH_EPOCH ? found.leaderEpoch : -1,
  }
}

/** Kafka requires DESCRIBE of followers too. Here CLUSTER_ACTION covers all of replication. */
const access: AccessTo<typeof listOffsets> = dependsOn(({ replicaId }, permissions) =>
  replicaId >= 0 && permissions.allows('CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)
    ? publicAccess()
    : needsEachTopic('DESCRIBE', 'topics', errorResponses.ListOffsets),
)

export const listOffsetsHandler = serve(
  listOffsets,
  access,
  redeemingTickets(atLeaders(listOffsets, respond)),
)
