/**
 * OffsetFetch, versions 1–10: the committed offsets of groups.
 *
 * A partition without a commit, or of an unknown group, has offset -1 and no error. A client that requires
 * stable offsets gets UNSTABLE_OFFSET_COMMIT for a partition with an open transaction (KIP-447). A start offset is in a tagged
 * field, which the versions before 6 drop.
 */

import { errorCode } from '../../../protocol/errors.ts'
import { startOffsetTag } from '../../../protocol/extensions/groups/group-tags.ts'
import type { OffsetFetchRequest, OffsetFetchResponseInput } from '../../../protocol/messages/offset-fetch.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { validateOffsetFetch } from '../consumer/offset-validation.ts'
import type { TopicLookup } from '../decision.ts'
import {
  findOffsetRecord,
  hasCommits,
  NO_OFFSET,
  offsetInPlaceOfEnd,
  positionsOf,
  type StartContext,
} from '../start-offsets.ts'
import {
  committedOffset,
  type GroupsState,
  hasPendingOffset,
  isOfDeletedTopic,
  type StartPolicy,
} from '../state.ts'

/** KIP-709. */
const FIRST_VERSION_WITH_MANY_GROUPS = 8
/** First version that names topics by id. */
const FIRST_VERSION_WITH_TOPIC_IDS = 10
const FIRST_VERSION_WITH_GROUP_ERROR = 2

/** One group of a request, in a form common to all versions. Null `topics` requests all topics. */
export interface RequestedGroup {
  readonly groupId: string
  /** Sent by the members of a group with server-side assignment. */
  readonly memberId?: string | null
  readonly memberEpoch?: number
  readonly topics:
    | readonly {
        readonly name: string
        readonly topicId: string
        readonly partitionIndexes: readonly number[]
      }[]
    | null
}

export type GroupBody = NonNullable<OffsetFetchResponseInput['groups']>[number]
type TopicBody = NonNullable<GroupBody['topics']>[number]
export type PartitionBody = NonNullable<TopicBody['partitions']>[number]

/** Preserves the request order. */
export function requestedGroups(request: OffsetFetchRequest, apiVersion: number): RequestedGroup[] {
  if (apiVersion >= FIRST_VERSION_WITH_MANY_GROUPS) return deduplicate(request.groups)
  const topics = request.topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null
  return deduplicate([{ groupId: request.groupId, topics }])
}

/**
 * Drops repeated groups and partitions. With offset metadata, a response can be a thousand times the size of
 * its request.
 */
function deduplicate(groups: readonly RequestedGroup[]): RequestedGroup[] {
  const requested = new Set<string>()
  const isNew = (key: string): boolean => requested.size < requested.add(key).size
  return groups.flatMap((group): RequestedGroup[] => {
    const { groupId, topics } = group
    if (topics === null) return isNew(groupId) ? [group] : []
    const once = topics.map(({ name, topicId, partitionIndexes }) => ({
      name,
      topicId,
      partitionIndexes: partitionIndexes.filter((index) =>
        isNew(`${groupId}\0${name}\0${topicId}\0${index}`),
      ),
    }))
    return [{ ...group, topics: once }]
  })
}

/**
 * Which start offsets a caller gets as committed ones.
 *
 * - `none`: a tool, or kafkajs, which gets them in its lookup.
 * - `beginnings`: those that suit every reset policy. This client reports it if it never commits.
 * - `after-commit`: the same, once the group has committed. Java's consumer would otherwise return there in each rebalance.
 * - `after-commit-all`: also those of a group that is known to start at the end. The caller is a consumer.
 */
export type ShownStarts = 'none' | 'beginnings' | 'after-commit' | 'after-commit-all'

export function fetchOffsets(
  state: GroupsState,
  requested: RequestedGroup,
  requireStable: boolean,
  apiVersion: number,
  context: StartContext,
  shown: ShownStarts = 'none',
): GroupBody {
  const { groupId } = requested
  const lookup = context.topics
  const group = state.consumerGroups.get(groupId) ?? state.streamsGroups.get(groupId)
  const code =
    group === undefined
      ? 0
      : validateOffsetFetch(group, requested.memberId ?? null, requested.memberEpoch ?? -1)
  if (code !== 0) return fetchOffsetsError(requested, code, apiVersion)

  const positionOf = positionsOf(state, groupId, context)
  let commits: boolean | undefined
  const isShown = (topic: string, policy: StartPolicy): boolean => {
    if (shown === 'none' || policy === 'unknown' || (policy === 'end' && shown !== 'after-commit-all'))
      return false
    commits ??= hasCommits(state, groupId)
    return commits || shown === 'beginnings' || hadCommitsBeforeDeletion(state, groupId, topic)
  }
  const offsetOf = (topic: string, partition: number): PartitionBody => {
    if (requireStable && hasPendingOffset(state, groupId, topic, partition))
      return noOffset(partition, errorCode.UNSTABLE_OFFSET_COMMIT)
    const stored = findOffsetRecord(state, groupId, { topic, partition }, lookup)
    const position = positionOf({ topic, partition })
    const offset =
      position.kind === 'start' && isShown(topic, position.policy)
        ? position.offset
        : (stored?.offset ?? NO_OFFSET)
    return {
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: stored?.leaderEpoch ?? -1,
      metadata: stored?.metadata ?? '',
      errorCode: 0,
      ...(offset < 0n && startOffsetTag.write(offsetInPlaceOfEnd(position))),
    }
  }

  const byId = apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS
  const topics =
    requested.topics === null
      ? allTopics(state, groupId, byId, lookup, offsetOf)
      : requested.topics.map((topic) => {
          const name = byId ? lookup.nameOf(topic.topicId) : topic.name
          const partitions = topic.partitionIndexes.map((partition) =>
            name === undefined ? noOffset(partition, errorCode.UNKNOWN_TOPIC_ID) : offsetOf(name, partition),
          )
          return { name: topic.name, topicId: topic.topicId, partitions }
        })
  return { groupId, topics, errorCode: 0 }
}

/** `topics-deleted.ts` has left this record in place of the group's offsets. */
function hadCommitsBeforeDeletion(state: GroupsState, groupId: string, topic: string): boolean {
  const first = committedOffset(state, groupId, topic, 0)
  return first?.topicId === ZERO_UUID && first.startPolicy === 'any'
}

/** Omits the records without an offset, for which Java's admin client would return null values. */
function allTopics(
  state: GroupsState,
  groupId: string,
  byId: boolean,
  lookup: TopicLookup,
  offsetOf: (topic: string, partition: number) => PartitionBody,
): TopicBody[] {
  const bodies: TopicBody[] = []
  for (const [name, offsets] of state.offsets.get(groupId) ?? []) {
    const topicId = lookup.idOf(name) ?? ZERO_UUID
    // A deleted topic has no id to put in the response.
    if (byId && topicId === ZERO_UUID) continue
    const partitions = [...offsets]
      .filter(([, committed]) => !isOfDeletedTopic(committed, lookup.idOf(name)))
      .map(([partition]) => offsetOf(name, partition))
      .filter(({ committedOffset, errorCode: code }) => committedOffset !== NO_OFFSET || code !== 0)
    if (partitions.length > 0) bodies.push({ name, topicId, partitions })
  }
  return bodies
}

function noOffset(partitionIndex: number, code: number): PartitionBody {
  return { partitionIndex, committedOffset: -1n, committedLeaderEpoch: -1, metadata: '', errorCode: code }
}

/** Fails a whole group. Before version 2, the code goes into every partition. */
export function fetchOffsetsError(requested: RequestedGroup, code: number, apiVersion: number): GroupBody {
  const topics =
    apiVersion >= FIRST_VERSION_WITH_GROUP_ERROR
      ? []
      : (requested.topics ?? []).map((topic) => ({
          name: topic.name,
          topicId: topic.topicId,
          partitions: topic.partitionIndexes.map((partition) => noOffset(partition, code)),
        }))
  return { groupId: requested.groupId, topics, errorCode: code }
}

export function offsetFetchResponse(
  groups: readonly GroupBody[],
  apiVersion: number,
): OffsetFetchResponseInput {
  const [only] = groups
  if (apiVersion >= FIRST_VERSION_WITH_MANY_GROUPS || only === undefined) return { throttleTimeMs: 0, groups }
  return { throttleTimeMs: 0, topics: only.topics, errorCode: only.errorCode ?? 0 }
}
