/**
 * OffsetDelete: deletes a group's committed offsets for the given partitions (KIP-496).
 *
 * A topic that members subscribe to gets GROUP_SUBSCRIBED_TO_TOPIC. Deleting an offset that does not exist
 * succeeds.
 */
import { errorCode } from '../../../protocol/errors.ts'
import { isConsumerGroup, isSubscribedTo } from '../classic-group.ts'
import type { GroupsContext, GroupsDecision, OffsetDeleteCommand } from '../decision.ts'
import { replyOnly } from '../draft.ts'
import type { GroupRecord } from '../record.ts'
import { committedOffset, type GroupsState, hasPendingOffset } from '../state.ts'
import { offsetTombstone } from '../tombstones.ts'

export function decideOffsetDelete(
  state: GroupsState,
  { request, token }: OffsetDeleteCommand,
  context: GroupsContext,
): GroupsDecision {
  const reject = (code: number) =>
    replyOnly({ token, api: 'offset-delete', body: { errorCode: code, throttleTimeMs: 0, topics: [] } })
  if (request.groupId === '') return reject(errorCode.INVALID_GROUP_ID)
  const group = state.groups.get(request.groupId)
  if (group === undefined) return reject(errorCode.GROUP_ID_NOT_FOUND)
  if (group.phase !== 'Empty' && !isConsumerGroup(group)) return reject(errorCode.NON_EMPTY_GROUP)
  const records: GroupRecord[] = []
  const topics = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => {
      let code = 0
      if (!context.topics.hasPartition(name, partitionIndex)) code = errorCode.UNKNOWN_TOPIC_OR_PARTITION
      else if (group.phase !== 'Empty' && isSubscribedTo(group, name)) {
        code = errorCode.GROUP_SUBSCRIBED_TO_TOPIC
      } else if (
        committedOffset(state, group.id, name, partitionIndex) !== undefined ||
        hasPendingOffset(state, group.id, name, partitionIndex)
      ) {
        records.push(offsetTombstone(group.id, name, partitionIndex))
      }
      return { partitionIndex, errorCode: code }
    }),
  }))
  const body = { errorCode: 0, throttleTimeMs: 0, topics }
  return { records, changes: [], timers: [], replies: [{ token, api: 'offset-delete', body }] }
}
