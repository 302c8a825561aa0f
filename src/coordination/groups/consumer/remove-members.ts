/** Removes members that have left or timed out. Their partitions become free at once. */
import type { GroupsContext, GroupsDecision } from '../decision.ts'
import { finish, write } from '../record-draft.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import { consumerDraft } from './draft.ts'
import { deleteMember } from './members.ts'
import { downgrade, mayDowngrade } from './migration.ts'
import { assignmentEpochRecord } from './records.ts'
import { updateGroupEpoch } from './target-assignment.ts'

export function removeMembers(
  group: ConsumerGroup,
  memberIds: ReadonlySet<string>,
  context: GroupsContext,
): GroupsDecision {
  const draft = consumerDraft(group, context)
  if (memberIds.size === 0) return finish(draft)
  if (mayDowngrade(group, memberIds, context)) return downgrade(group, memberIds, context)
  for (const memberId of memberIds) deleteMember(draft, memberId)
  updateGroupEpoch(draft, true)
  // This timestamp starts the retention time of the group's offsets.
  if (draft.group.members.size === 0)
    write(draft, assignmentEpochRecord(group.id, draft.group.epoch, context.nowMs))
  return finish(draft)
}
