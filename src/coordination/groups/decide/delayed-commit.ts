/** Decides which commits may be acknowledged before they are stored (`offsets.commit.delay.ms`). */
import type { GroupsContext, OffsetCommitCommand } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { committedOffset, type GroupsState } from '../state.ts'

/**
 * Returns 0 if the commit must be stored first. A crash undoes a delayed commit, and that may only repeat records. A client without a
 * generation is a tool, which expects its change to stay.
 */
export function commitDelayMs(
  state: GroupsState,
  { request }: OffsetCommitCommand,
  records: readonly GroupRecord[],
  { config }: GroupsContext,
): number {
  if (request.generationIdOrMemberEpoch < 0) return 0
  const delayMs = config.commitDelayMs(request.groupId)
  return delayMs > 0 && records.every((record) => onlyAdvances(state, record)) ? delayMs : 0
}

/**
 * Without the record, the group would skip records if the earlier offset is higher. It would also skip if that offset is absent,
 * negative, of a deleted topic or expired, because the consumer may then start at the end.
 */
function onlyAdvances(state: GroupsState, record: GroupRecord): boolean {
  if (record.type !== 'OffsetCommit' || record.value === null) return false
  const { key, value } = record
  const earlier = committedOffset(state, key.group, key.topic, key.partition)
  if (earlier === undefined || earlier.offset < 0n || earlier.expireTimestampMs >= 0) return false
  if (earlier.topicId !== value.topicId) return false
  // Most clients also commit their idle partitions.
  return value.offset === earlier.offset ? value.metadata === earlier.metadata : value.offset > earlier.offset
}
