/** The draft of a decision about one consumer group. */
import type { GroupsContext, TimerChange } from '../decision.ts'
import { type RecordDraft, recordDraft, sessionTimeout } from '../record-draft.ts'
import { applyToGroup } from './apply.ts'
import type { ConsumerGroup, ConsumerMember } from './consumer-group.ts'
import type { ConsumerGroupRecord } from './records.ts'

export type ConsumerDraft = RecordDraft<ConsumerGroup, ConsumerGroupRecord>

export function consumerDraft(group: ConsumerGroup, context: GroupsContext): ConsumerDraft {
  return recordDraft(group, applyToGroup, context)
}

export function sessionTimer(
  groupId: string,
  member: ConsumerMember,
  { consumer }: GroupsContext,
): TimerChange {
  return sessionTimeout(
    groupId,
    member.id,
    member.classic?.sessionTimeoutMs ?? consumer.sessionTimeoutMs(groupId),
  )
}

export function renewSession(draft: ConsumerDraft, member: ConsumerMember): void {
  draft.timers.push(sessionTimer(draft.group.id, member, draft.context))
}
