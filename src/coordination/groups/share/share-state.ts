/**
 * Initializes, resets and deletes the state that a share group has in the share coordinators.
 *
 * A change takes three steps: the group records its intent, the host sends the change to the share coordinators, and
 * the group records which parts succeeded. A timer resumes what a failure or a previous coordinator left unfinished.
 * The group epoch serves as the state epoch, so a delayed initialization or deletion cannot undo a later initialization.
 *
 * A recreated group starts its epochs again, and an older share coordinator ignores the epoch of a deletion. So while
 * the group has members, the timer also verifies that its state exists.
 */
import { errorMessage } from '../../../protocol/error-messages.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { coordinationLimits } from '../../limits.ts'
import type { Problem } from '../../problem.ts'
import {
  contains,
  eachPartition,
  filter,
  type PartitionSet,
  partitionSet,
  type TopicIdPartition,
  union,
} from '../consumer/partitions.ts'
import {
  type DeleteShareStateCommand,
  type GroupEvent,
  type GroupsContext,
  type GroupsDecision,
  type ResetShareStateCommand,
  type ShareStateChange,
  type StartOffset,
  type TimerChange,
  type TopicLookup,
  timerKey,
} from '../decision.ts'
import { noChange, replyOnly } from '../draft.ts'
import { groupNotFound, groupTypeOf } from '../group-type.ts'
import type { GroupRecord } from '../record.ts'
import { finish, write } from '../record-draft.ts'
import type { GroupsState } from '../state.ts'
import { groupEpochRecord, type ShareDraft, shareDraft, stateIndexRecord } from './records.ts'
import { newShareGroup, type ShareGroup, type ShareStateIndex, topicIdsWithState } from './share-group.ts'

const notEmpty: Problem = {
  errorCode: errorCode.NON_EMPTY_GROUP,
  errorMessage: errorMessage(errorCode.NON_EMPTY_GROUP),
}

export function resumeTimer(
  groupId: string,
  delayMs: number = coordinationLimits.shareStateRetryMs,
): TimerChange & { readonly type: 'set' } {
  return {
    type: 'set',
    key: timerKey.shareState(groupId),
    delayMs,
    command: { type: 'resume-share-state', groupId },
  }
}

export function hasUnfinishedChange({ initializing, deleting }: ShareGroup): boolean {
  return initializing.size > 0 || deleting.size > 0
}

function updateIndex(draft: ShareDraft, part: Partial<ShareStateIndex>): void {
  write(draft, stateIndexRecord(draft.group.id, { ...draft.group, ...part }, draft.context.topics))
}

function startChange(
  draft: ShareDraft,
  initialize: readonly StartOffset[],
  topicIds: Iterable<string> = [],
): ShareStateChange {
  const { id: groupId, epoch: stateEpoch } = draft.group
  draft.timers.push(resumeTimer(groupId))
  const deleted = [...topicIds].flatMap((topicId) => partitionsOf(topicId, draft.context.topics))
  return { groupId, stateEpoch, initialize, delete: deleted }
}

function partitionsOf(topicId: string, topics: TopicLookup): TopicIdPartition[] {
  const length = topics.partitionCount(topics.nameOf(topicId) ?? '')
  return Array.from({ length }, (_, partition) => ({ topicId, partition }))
}

/** All records of a partition that was added later are new to the group, so `latest` must not skip them. */
function initialOffsets(
  { originalCounts }: ShareGroup,
  partitions: Iterable<TopicIdPartition>,
): StartOffset[] {
  return [...partitions].map(({ topicId, partition }) => {
    const isAdded = partition >= (originalCounts.get(topicId) ?? Number.POSITIVE_INFINITY)
    return { topicId, partition, startOffset: isAdded ? 0n : -1n }
  })
}

function markInitializing(draft: ShareDraft, partitions: PartitionSet): void {
  const { topics } = draft.context
  const originalCounts = new Map(draft.group.originalCounts)
  for (const topicId of partitions.keys())
    if (!originalCounts.has(topicId)) originalCounts.set(topicId, partitionsOf(topicId, topics).length)
  updateIndex(draft, { initializing: union(draft.group.initializing, partitions), originalCounts })
}

/** `subscribed` has the partition counts by topic id. Returns undefined if there is nothing to initialize. */
export function initializeNewPartitions(
  draft: ShareDraft,
  subscribed: ReadonlyMap<string, number>,
): ShareStateChange | undefined {
  const { initializing, initialized, deleting } = draft.group
  const added = [...subscribed]
    .filter(([topicId, count]) => !deleting.has(topicId) && (initialized.get(topicId)?.size ?? 0) < count)
    .flatMap(([topicId]) => partitionsOf(topicId, draft.context.topics))
    .filter((partition) => !contains(initialized, partition) && !contains(initializing, partition))
  if (added.length === 0) return undefined
  markInitializing(draft, partitionSet(added))
  return startChange(draft, initialOffsets(draft.group, added))
}

/** The first step of AlterShareGroupOffsets, which creates the group if necessary. */
export function decideResetShareState(
  state: GroupsState,
  { token, groupId, offsets }: ResetShareStateCommand,
  context: GroupsContext,
): GroupsDecision {
  const reject = (body: Problem): GroupsDecision => replyOnly({ token, api: 'share-state', body })
  const group =
    groupTypeOf(state, groupId) === undefined ? newShareGroup(groupId) : state.shareGroups.get(groupId)
  if (group === undefined) return reject(groupNotFound(state, groupId, 'share'))
  if (group.members.size > 0) return reject(notEmpty)
  if (offsets.some(({ topicId }) => group.deleting.has(topicId)))
    return reject({
      errorCode: errorCode.COORDINATOR_LOAD_IN_PROGRESS,
      errorMessage: `The previous offsets of group ${groupId} are still being deleted. Try again.`,
    })
  if (offsets.length === 0)
    return replyOnly({
      token,
      api: 'share-state',
      body: { groupId, stateEpoch: group.epoch, initialize: [], delete: [] },
    })
  const draft = shareDraft(group, context)
  // The new state epoch fences the partition leaders, which still have the old state in memory.
  write(draft, groupEpochRecord(groupId, group.epoch + 1, group.metadataHash))
  // An initialized partition keeps that status. Otherwise, resuming a failed reset would discard its position.
  const added = filter(partitionSet(offsets), (partition) => !contains(group.initialized, partition))
  if (added.size > 0) markInitializing(draft, added)
  const body = startChange(draft, offsets)
  return finish(draft, { token, api: 'share-state', body })
}

/** The first step of DeleteShareGroupOffsets and of DeleteGroups. It skips the topics in which the group has no state. */
export function decideDeleteShareState(
  state: GroupsState,
  { token, groupId, topicIds }: DeleteShareStateCommand,
  context: GroupsContext,
): GroupsDecision {
  const group = state.shareGroups.get(groupId)
  if (group === undefined || group.members.size > 0) {
    const body = group === undefined ? groupNotFound(state, groupId, 'share') : notEmpty
    return replyOnly({ token, api: 'share-state', body })
  }
  const draft = shareDraft(group, context)
  const deleted = new Set([...topicIdsWithState(group)].filter((topicId) => topicIds?.has(topicId) ?? true))
  const isKept = ({ topicId }: TopicIdPartition): boolean => !deleted.has(topicId)
  if (deleted.size > 0)
    updateIndex(draft, {
      initializing: filter(group.initializing, isKept),
      initialized: filter(group.initialized, isKept),
      deleting: new Set([...group.deleting, ...deleted]),
    })
  const body = startChange(draft, [], deleted)
  return finish(draft, { token, api: 'share-state', body })
}

export function decideShareStateChanged(
  state: GroupsState,
  event: Extract<GroupEvent, { readonly type: 'share-state-changed' }>,
  context: GroupsContext,
): GroupsDecision {
  const { groupId, initialized, deletedTopicIds } = event
  const group = state.shareGroups.get(groupId)
  if (group === undefined) return noChange
  const draft = shareDraft(group, context)

  // In a later epoch, the state may have been deleted on purpose and initialized again.
  if (event.missing.length > 0 && event.stateEpoch === group.epoch) {
    // The next heartbeat initializes these partitions.
    const missing = partitionSet(event.missing)
    updateIndex(draft, {
      initialized: filter(group.initialized, (partition) => !contains(missing, partition)),
    })
  }

  // A deletion may have overtaken the initialization.
  const done = filter(partitionSet(initialized), (partition) => contains(group.initializing, partition))
  const deleting = new Set([...group.deleting].filter((topicId) => !deletedTopicIds.has(topicId)))
  if (done.size > 0 || deleting.size < group.deleting.size)
    updateIndex(draft, {
      initializing: filter(group.initializing, (partition) => !contains(done, partition)),
      initialized: union(draft.group.initialized, done),
      deleting,
    })
  // The next initialization needs a higher epoch than the deletion. In an empty group, the next join provides it.
  if (deleting.size < group.deleting.size && group.members.size > 0)
    write(draft, groupEpochRecord(groupId, group.epoch + 1, group.metadataHash))

  if (!hasUnfinishedChange(draft.group))
    draft.timers.push({ type: 'cancel', key: timerKey.shareState(groupId) })
  return finish(draft)
}

export function decideResumeShareState(
  state: GroupsState,
  groupId: string,
  context: GroupsContext,
): GroupsDecision {
  const group = state.shareGroups.get(groupId)
  if (group === undefined) return noChange
  const draft = shareDraft(group, context)
  if (hasDeletedTopic(group, context.topics)) updateIndex(draft, {})
  const { initializing, initialized, deleting, members } = draft.group
  const verify = members.size > 0 ? [...eachPartition(initialized)] : []
  if (!hasUnfinishedChange(draft.group) && verify.length === 0) return finish(draft)
  const change = startChange(draft, initialOffsets(draft.group, eachPartition(initializing)), deleting)
  return { ...finish(draft), shareStateChange: { ...change, verify } }
}

function hasDeletedTopic(group: ShareGroup, topics: TopicLookup): boolean {
  return [...topicIdsWithState(group)].some((topicId) => topics.nameOf(topicId) === undefined)
}

/** The records that remove deleted topics from all share groups. */
export function forgetDeletedTopics({ shareGroups }: GroupsState, topics: TopicLookup): GroupRecord[] {
  return [...shareGroups.values()]
    .filter((group) => hasDeletedTopic(group, topics))
    .map((group) => stateIndexRecord(group.id, group, topics))
}
