/**
 * OffsetCommit, versions 2–10, and TxnOffsetCommit, versions 0–5.
 *
 * A member commits for its generation. Any client may commit for an empty group with generation -1. Unknown
 * topics and oversized metadata fail per partition. As in Kafka, the leader epoch is stored without
 * validation. If a request repeats a partition, only its last valid entry is written.
 */

import { errorCode } from '../../../protocol/errors.ts'
import type {
  OffsetCommitRequest,
  OffsetCommitResponseInput,
} from '../../../protocol/messages/offset-commit.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { ClassicGroup } from '../classic-group.ts'
import { validateOffsetCommit } from '../consumer/offset-validation.ts'
import type {
  GroupsContext,
  GroupsDecision,
  OffsetCommitCommand,
  TxnOffsetCommitCommand,
} from '../decision.ts'
import { draftOf, renewSession } from '../draft.ts'
import { isMoving, undoesMove } from '../holds/move.ts'
import { memberOf } from '../membership.ts'
import type { OffsetRecord } from '../record.ts'
import { withKeptTags } from '../start-offsets.ts'
import { exceedsKeyLimit, type GroupsState } from '../state.ts'
import { inputTopicsOf } from '../streams/streams-group.ts'
import { commitDelayMs } from './delayed-commit.ts'

/** First version that supports GROUP_ID_NOT_FOUND. */
const FIRST_VERSION_WITH_GROUP_NOT_FOUND = 9
/** First version that names topics by id. */
const FIRST_VERSION_WITH_TOPIC_IDS = 10

type RequestedTopic = OffsetCommitRequest['topics'][number]
type RequestedPartition = RequestedTopic['partitions'][number]
/** By topic and partition. */
type OffsetRecords = Map<string, Map<number, OffsetRecord>>

export function decideOffsetCommit(
  state: GroupsState,
  command: OffsetCommitCommand,
  context: GroupsContext,
): GroupsDecision {
  const { request, token } = command
  const group = state.groups.get(request.groupId)
  const groupError =
    (validateConsumerCommit(state, request, command.apiVersion, context) ?? validateCommit(group, command)) ||
    validateSize(state, request) ||
    validateReset(state, request)

  const records: OffsetRecords = new Map()
  const topics = request.topics.map((topic) => committedTopic(topic, groupError, command, context, records))

  const draft = group === undefined || groupError !== 0 ? undefined : draftOf(group, context)
  const member = group?.members.get(request.memberId)
  const isAlive = group?.phase === 'Stable' || group?.phase === 'PreparingRebalance'
  if (draft !== undefined && member !== undefined && isAlive && member.joining === null) {
    renewSession(draft, member)
  }
  // Without a generation, the client is a tool, which may move the group back.
  const isTool = request.generationIdOrMemberEpoch < 0
  const written = recordsToWrite(state, request.groupId, isTool, records, context)
  const writeDelayMs = commitDelayMs(state, command, written, context)
  return {
    records: written,
    ...(writeDelayMs > 0 && { writeDelayMs }),
    changes: [],
    replies: [{ token, api: 'offset-commit', body: { throttleTimeMs: 0, topics } }],
    timers: draft?.timers ?? [],
  }
}

/**
 * The offsets stay pending until the transaction's marker. The broker first verifies the producer with the transaction
 * coordinator.
 */
export function decideTxnOffsetCommit(
  state: GroupsState,
  { request, token, apiVersion }: TxnOffsetCommitCommand,
  context: GroupsContext,
): GroupsDecision {
  const groupError =
    (validateConsumerCommit(state, request, null, context) ?? validateTxnCommit(state, request)) ||
    validateSize(state, request)
  const records: OffsetRecords = new Map()
  const command = { apiVersion, request: { ...request, retentionTimeMs: -1n } }
  const topics = request.topics.map((topic) => committedTopic(topic, groupError, command, context, records))
  return {
    records: recordsToWrite(state, request.groupId, false, records, context),
    producerId: request.producerId,
    changes: [],
    replies: [{ token, api: 'txn-offset-commit', body: { throttleTimeMs: 0, topics } }],
    timers: [],
  }
}

/** A member's commit that would undo a move succeeds without a record, because an error would crash some clients. */
function recordsToWrite(
  state: GroupsState,
  groupId: string,
  isTool: boolean,
  records: OffsetRecords,
  { topics }: GroupsContext,
): OffsetRecord[] {
  const all = [...records.values()].flatMap((ofTopic) => [...ofTopic.values()])
  const kept = isTool ? all : all.filter((record) => !undoesMove(state, record, topics))
  return withKeptTags(state, groupId, kept, topics)
}

/**
 * kafkajs commits a negative offset when its position is out of range, and then starts again. After a move, or in a recreated topic, it must
 * rejoin first, or it would get the records once before that and once after.
 */
function validateReset(state: GroupsState, request: OffsetCommitRequest): number {
  const resetsTooEarly = request.topics.some(({ name: topic, partitions }) =>
    partitions.some(
      ({ partitionIndex: partition, committedOffset }) =>
        committedOffset < 0n && isMoving(state, request.groupId, { topic, partition }),
    ),
  )
  return resetsTooEarly ? errorCode.REBALANCE_IN_PROGRESS : 0
}

function validateSize(
  state: GroupsState,
  { groupId, topics }: Pick<OffsetCommitRequest, 'groupId' | 'topics'>,
): number {
  const count = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
  return exceedsKeyLimit(state, groupId, count) ? errorCode.INVALID_COMMIT_OFFSET_SIZE : 0
}

/** Null unless the group has server-side assignment. `apiVersion` is null for a transactional commit. */
function validateConsumerCommit(
  state: GroupsState,
  request: Omit<OffsetCommitRequest, 'retentionTimeMs'>,
  apiVersion: number | null,
  { topics }: GroupsContext,
): number | null {
  if (state.shareGroups.has(request.groupId)) return errorCode.GROUP_ID_NOT_FOUND
  const streamsGroup = state.streamsGroups.get(request.groupId)
  const group = streamsGroup ?? state.consumerGroups.get(request.groupId)
  if (group === undefined) return null
  const subtopologyIds =
    streamsGroup &&
    new Map(
      streamsGroup.topology.subtopologies.flatMap((one) =>
        inputTopicsOf(one).map((topic) => [topic, one.subtopologyId]),
      ),
    )
  const partitions = request.topics.flatMap(({ name, topicId, partitions }) => {
    const id = subtopologyIds ? subtopologyIds.get(topics.nameOf(topicId) ?? name) : topics.idOf(name)
    return partitions.map(({ partitionIndex }) => ({ topicId: id ?? topicId, partition: partitionIndex }))
  })
  return validateOffsetCommit(group, request, partitions, apiVersion)
}

/** Fences a consumer that has lost its partitions, if the producer sends that consumer's identity (KIP-447). */
function validateTxnCommit(state: GroupsState, request: TxnOffsetCommitCommand['request']): number {
  const { groupId, generationIdOrMemberEpoch: generation, memberId, groupInstanceId } = request
  if (groupId === '') return errorCode.INVALID_GROUP_ID
  const group = state.groups.get(groupId)
  if (group === undefined) return generation < 0 ? 0 : errorCode.ILLEGAL_GENERATION
  const isAnonymous = memberId === '' && groupInstanceId === null
  if (generation < 0 && (isAnonymous || group.phase === 'Empty')) return 0
  const member = memberOf(group, memberId, groupInstanceId)
  if (typeof member === 'number') return member
  return generation === group.generation ? 0 : errorCode.ILLEGAL_GENERATION
}

/** Fails every partition with `code`. */
export function offsetCommitError(
  request: Pick<OffsetCommitRequest, 'topics'>,
  code: number,
): OffsetCommitResponseInput & { readonly throttleTimeMs: number } {
  const topics = request.topics.map((topic) => ({
    name: topic.name,
    topicId: topic.topicId,
    partitions: topic.partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: code })),
  }))
  return { throttleTimeMs: 0, topics }
}

/** Returns the error code for the whole request, or 0 if the client may commit. */
function validateCommit(
  group: ClassicGroup | undefined,
  { request, apiVersion }: OffsetCommitCommand,
): number {
  const { generationIdOrMemberEpoch: generation, memberId, groupInstanceId } = request
  if (group === undefined) {
    if (generation < 0) return 0
    return apiVersion >= FIRST_VERSION_WITH_GROUP_NOT_FOUND
      ? errorCode.GROUP_ID_NOT_FOUND
      : errorCode.ILLEGAL_GENERATION
  }
  if (generation < 0 && group.phase === 'Empty') return 0
  if (generation < 0 && memberId === '' && groupInstanceId === null) return errorCode.UNKNOWN_MEMBER_ID
  const member = memberOf(group, memberId, groupInstanceId)
  if (typeof member === 'number') return member
  if (generation !== group.generation) return errorCode.ILLEGAL_GENERATION
  return group.phase === 'CompletingRebalance' ? errorCode.REBALANCE_IN_PROGRESS : 0
}

/** Adds the topic's valid offsets to `records`, and returns the topic's response. */
function committedTopic(
  topic: RequestedTopic,
  groupError: number,
  command: Pick<OffsetCommitCommand, 'apiVersion' | 'request'>,
  context: GroupsContext,
  records: OffsetRecords,
) {
  const byId = command.apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS
  const name = byId ? context.topics.nameOf(topic.topicId) : topic.name
  const topicId = byId ? topic.topicId : (context.topics.idOf(topic.name) ?? ZERO_UUID)
  const partitions = topic.partitions.map((partition) => {
    const code = partitionCode(name, partition, byId, groupError, context)
    if (code === 0 && name !== undefined) {
      const record = offsetRecord(command.request, name, topicId, partition, context.nowMs)
      records.set(name, (records.get(name) ?? new Map()).set(partition.partitionIndex, record))
    }
    return { partitionIndex: partition.partitionIndex, errorCode: code }
  })
  return { name: topic.name, topicId: topic.topicId, partitions }
}

function partitionCode(
  name: string | undefined,
  { partitionIndex, committedMetadata }: RequestedPartition,
  byId: boolean,
  groupError: number,
  { topics, config }: GroupsContext,
): number {
  if (name === undefined) return byId ? errorCode.UNKNOWN_TOPIC_ID : errorCode.UNKNOWN_TOPIC_OR_PARTITION
  if (!topics.hasPartition(name, partitionIndex)) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
  // As in Kafka, an unknown partition is reported even when the group rejects the commit.
  if (groupError !== 0) return groupError
  if ((committedMetadata ?? '').length > config.offsetMetadataBytesMax) {
    return errorCode.OFFSET_METADATA_TOO_LARGE
  }
  return 0
}

function offsetRecord(
  request: OffsetCommitRequest,
  topic: string,
  topicId: string,
  partition: RequestedPartition,
  nowMs: number,
): OffsetRecord {
  const commitTimestamp = BigInt(nowMs)
  const { retentionTimeMs } = request
  // The record version with an expiry timestamp has no leader epoch or topic id.
  const expires = retentionTimeMs >= 0n
  return {
    type: 'OffsetCommit',
    key: { group: request.groupId, topic, partition: partition.partitionIndex },
    value: {
      offset: partition.committedOffset,
      leaderEpoch: expires ? -1 : partition.committedLeaderEpoch,
      metadata: partition.committedMetadata ?? '',
      commitTimestamp,
      expireTimestamp: expires ? expiryTimestamp(commitTimestamp, retentionTimeMs) : -1n,
      topicId: expires ? ZERO_UUID : topicId,
    },
  }
}

const INT64_MAX = 2n ** 63n - 1n

/** Saturates, because a client that wants no expiry sends the int64 maximum as the retention time. */
function expiryTimestamp(sinceMs: bigint, retentionMs: bigint): bigint {
  return retentionMs > INT64_MAX - sinceMs ? INT64_MAX : sinceMs + retentionMs
}
