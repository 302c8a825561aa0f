/**
 * OffsetDelete: deletes a group's committed offsets for the given partitions (KIP-496).
 *
 * A topic that members subscribe to gets GROUP_SUBSCRIBED_TO_TOPIC. Deleting an offset that does not exist
 * succeeds.
 */

import { errorCode } from '../../../protocol/errors.ts'
import { isSubscribedTo, usesConsumerProtocolType } from '../classic-group.ts'
import { subscribedTopicsOf } from '../consumer/consumer-group.ts'
import type { GroupsContext, GroupsDecision, OffsetDeleteCommand } from '../decision.ts'
import { replyOnly } from '../draft.ts'
import type { GroupRecord } from '../record.ts'
import { committedOffset, type GroupsState, hasPendingOffset } from '../state.ts'
import { consumedTopicsOf } from '../streams/streams-group.ts'
import { offsetTombstone } from '../tombstones.ts'

export function decideOffsetDelete(
  state: GroupsState,
  { request, token }: OffsetDeleteCommand,
  context: GroupsContext,
): GroupsDecision {
  const reject = (code: number) =>
    replyOnly({ token, api: 'offset-delete', body: { errorCode: code, throttleTimeMs: 0, topics: [] } })
  if (request.groupId === '') return reject(errorCode.INVALID_GROUP_ID)
  const { groupId } = request
  const isSubscribed = subscriptionOf(state, groupId)
  if (typeof isSubscribed === 'number') return reject(isSubscribed)

  // A request may repeat a partition, which needs only one tombstone.
  const tombstones = new Map<string, GroupRecord>()
  const topics = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => {
      let code = 0
      if (!context.topics.hasPartition(name, partitionIndex)) code = errorCode.UNKNOWN_TOPIC_OR_PARTITION
      else if (isSubscribed(name)) {
        code = errorCode.GROUP_SUBSCRIBED_TO_TOPIC
      } else if (
        committedOffset(state, groupId, name, partitionIndex) !== undefined ||
        hasPendingOffset(state, groupId, name, partitionIndex)
      ) {
        tombstones.set(`${name}:${partitionIndex}`, offsetTombstone(groupId, name, partitionIndex))
      }
      return { partitionIndex, errorCode: code }
    }),
  }))

  const body = { errorCode: 0, throttleTimeMs: 0, topics }
  const records = [...tombstones.values()]
  return { records, changes: [], timers: [], replies: [{ token, api: 'offset-delete', body }] }
}

/** Returns an error code if the group's offsets cannot be deleted at all. */
function subscriptionOf(state: GroupsState, groupId: string): ((topic: string) => boolean) | number {
  const consumerGroup = state.consumerGroups.get(groupId)
  const streamsGroup = state.streamsGroups.get(groupId)
  const topics = consumerGroup
    ? subscribedTopicsOf(consumerGroup)
    : streamsGroup && consumedTopicsOf(streamsGroup)
  if (topics !== undefined) return (topic) => topics.has(topic)
  const group = state.groups.get(groupId)
  if (group === undefined) return errorCode.GROUP_ID_NOT_FOUND
  if (group.phase === 'Empty') return () => false
  return usesConsumerProtocolType(group) ? (topic) => isSubscribedTo(group, topic) : errorCode.NON_EMPTY_GROUP
}
