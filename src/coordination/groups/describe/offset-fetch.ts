/**
 * OffsetFetch, versions 1–10: the committed offsets of groups.
 *
 * A partition without a commit, or of an unknown group, has offset -1 and no error. A client that requires
 * stable offsets gets UNSTABLE_OFFSET_COMMIT for a partition with an open transaction (KIP-447).
 */
import { errorCode } from '../../../protocol/errors.ts'
import type { OffsetFetchRequest, OffsetFetchResponseInput } from '../../../protocol/messages/offset-fetch.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { TopicFacts } from '../decision.ts'
import { committedOffset, type GroupsState, hasPendingOffset, isOfFormerTopic } from '../state.ts'

/** First version with several groups per request (KIP-709). */
const BATCHES_GROUPS = 8
/** First version that names topics by id. */
const NAMES_TOPICS_BY_ID = 10
/** First version with a group-level error code. */
const HAS_GROUP_ERROR = 2

/** One group of a request, in a form common to all versions. Null `topics` requests all topics. */
export interface AskedGroup {
  readonly groupId: string
  readonly topics:
    | readonly {
        readonly name: string
        readonly topicId: string
        readonly partitionIndexes: readonly number[]
      }[]
    | null
}

type GroupBody = NonNullable<OffsetFetchResponseInput['groups']>[number]
type TopicBody = NonNullable<GroupBody['topics']>[number]
type PartitionBody = NonNullable<TopicBody['partitions']>[number]

/** Preserves the request order. */
export function askedGroups(request: OffsetFetchRequest, apiVersion: number): AskedGroup[] {
  if (apiVersion >= BATCHES_GROUPS) return eachOnce(request.groups)
  const topics = request.topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null
  return eachOnce([{ groupId: request.groupId, topics }])
}

/**
 * Drops repeated groups and partitions. With offset metadata, a response can be a thousand times the size of
 * its request.
 */
function eachOnce(groups: readonly AskedGroup[]): AskedGroup[] {
  const asked = new Set<string>()
  const isNew = (key: string): boolean => asked.size < asked.add(key).size
  return groups.flatMap(({ groupId, topics }): AskedGroup[] => {
    if (topics === null) return isNew(groupId) ? [{ groupId, topics }] : []
    const once = topics.map(({ name, topicId, partitionIndexes }) => ({
      name,
      topicId,
      partitionIndexes: partitionIndexes.filter((index) =>
        isNew(`${groupId}\0${name}\0${topicId}\0${index}`),
      ),
    }))
    return [{ groupId, topics: once }]
  })
}

export function fetchOffsets(
  state: GroupsState,
  asked: AskedGroup,
  requireStable: boolean,
  apiVersion: number,
  facts: TopicFacts,
): GroupBody {
  const byId = apiVersion >= NAMES_TOPICS_BY_ID
  const topics =
    asked.topics === null
      ? allTopics(state, asked.groupId, requireStable, byId, facts)
      : asked.topics.map((topic) => {
          const name = byId ? facts.nameOf(topic.topicId) : topic.name
          const partitions = topic.partitionIndexes.map((partition) =>
            name === undefined
              ? noOffset(partition, errorCode.UNKNOWN_TOPIC_ID)
              : offsetOf(state, asked.groupId, name, partition, requireStable, facts),
          )
          return { name: topic.name, topicId: topic.topicId, partitions }
        })
  return { groupId: asked.groupId, topics, errorCode: 0 }
}

function allTopics(
  state: GroupsState,
  groupId: string,
  requireStable: boolean,
  byId: boolean,
  facts: TopicFacts,
): TopicBody[] {
  const bodies: TopicBody[] = []
  for (const [name, offsets] of state.offsets.get(groupId) ?? []) {
    const topicId = facts.idOf(name) ?? ZERO_UUID
    // A deleted topic has no id to put in the response.
    if (byId && topicId === ZERO_UUID) continue
    const partitions = [...offsets]
      .filter(([, committed]) => !isOfFormerTopic(committed, facts.idOf(name)))
      .map(([partition]) => offsetOf(state, groupId, name, partition, requireStable, facts))
    if (partitions.length > 0) bodies.push({ name, topicId, partitions })
  }
  return bodies
}

function offsetOf(
  state: GroupsState,
  groupId: string,
  topic: string,
  partitionIndex: number,
  requireStable: boolean,
  facts: TopicFacts,
): PartitionBody {
  if (requireStable && hasPendingOffset(state, groupId, topic, partitionIndex)) {
    return noOffset(partitionIndex, errorCode.UNSTABLE_OFFSET_COMMIT)
  }
  const committed = committedOffset(state, groupId, topic, partitionIndex)
  if (committed === undefined || isOfFormerTopic(committed, facts.idOf(topic)))
    return noOffset(partitionIndex, 0)
  return {
    partitionIndex,
    committedOffset: committed.offset,
    committedLeaderEpoch: committed.leaderEpoch,
    metadata: committed.metadata,
    errorCode: 0,
  }
}

function noOffset(partitionIndex: number, code: number): PartitionBody {
  return { partitionIndex, committedOffset: -1n, committedLeaderEpoch: -1, metadata: '', errorCode: code }
}

/** Fails a whole group. Before version 2, the code goes into every partition. */
export function refusedOffsets(asked: AskedGroup, code: number, apiVersion: number): GroupBody {
  const topics =
    apiVersion >= HAS_GROUP_ERROR
      ? []
      : (asked.topics ?? []).map((topic) => ({
          name: topic.name,
          topicId: topic.topicId,
          partitions: topic.partitionIndexes.map((partition) => noOffset(partition, code)),
        }))
  return { groupId: asked.groupId, topics, errorCode: code }
}

export function offsetFetchAnswer(
  groups: readonly GroupBody[],
  apiVersion: number,
): OffsetFetchResponseInput {
  const [only] = groups
  if (apiVersion >= BATCHES_GROUPS || only === undefined) return { throttleTimeMs: 0, groups }
  return { throttleTimeMs: 0, topics: only.topics, errorCode: only.errorCode ?? 0 }
}
