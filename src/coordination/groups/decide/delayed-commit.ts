/** Decides which commits may be acknowledged before they are stored (`offsets.commit.delay.ms`). */
import type { GroupsContext, OffsetCommitCommand } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { committedOffset, type GroupsState, hasPendingOffset } from '../state.ts'

/** Retention may have deleted the records at an older commit. A group that commits so rarely gains nothing from the delay. */
const EARLIER_COMMIT_AGE_MS_MAX = 10_000

/**
 * Returns 0 if the commit must be stored first. A crash undoes a delayed commit, and that may only repeat records. A client without a
 * generation is a tool, which expects its change to stay.
 */
export function commitDelayMs(
  state: GroupsState,
  { request }: OffsetCommitCommand,
  records: readonly GroupRecord[],
  { config, nowMs }: GroupsContext,
): number {
  if (request.generationIdOrMemberEpoch < 0) return 0
  const delayMs = config.commitDelayMs(request.groupId)
  return delayMs > 0 && records.every((record) => onlyAdvances(state, record, nowMs)) ? delayMs : 0
}

function onlyAdvances(state: GroupsState, record: GroupRecord, nowMs: number): boolean {
  if (record.type !== 'OffsetCommit' || record.value === null) return false
  const { key, value } = record
  const earlier = committedOffset(state, key.group, key.topic, key.partition)
  // Without a valid offset to fall back on, the consumer may start at the end.
  if (earlier === undefined || earlier.offset < 0n || earlier.topicId !== value.topicId) return false
  if (earlier.expireTimestampMs >= 0 || nowMs - earlier.commitTimestampMs > EARLIER_COMMIT_AGE_MS_MAX)
    return false
  // The offset of an open transaction would take the place of a lost commit, and may be higher.
  if (hasPendingOffset(state, key.group, key.topic, key.partition)) return false
  // Metadata is the application's state, such as the object that a sink is about to write. Most clients also commit unchanged offsets.
  return value.metadata === earlier.metadata && value.offset >= earlier.offset
}
