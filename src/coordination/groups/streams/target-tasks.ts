/** Raises the epoch of a streams group when its members, topics or configs have changed, and assigns its tasks. */
import { hashOf } from '../metadata-hash.ts'
import { write } from '../record-draft.ts'
import { assignTasks } from './assignor.ts'
import type { ConfiguredTopology } from './configure-topology.ts'
import { assignmentEpochRecord, groupEpochRecord, type StreamsDraft, targetRecord } from './records.ts'
import { topicsOf } from './streams-group.ts'
import { isSameTasks, noTasks } from './tasks.ts'

export function updateGroupEpoch(
  draft: StreamsDraft,
  { status }: ConfiguredTopology,
  hasMemberChanged: boolean,
): void {
  const {
    group,
    context: { topics, streams },
  } = draft
  const metadataHash = hashOf(
    topicsOf(group.topology.subtopologies).map(
      (name) => `${topics.idOf(name)}:${topics.partitionCount(name)}`,
    ),
  )
  const standbyReplicas = streams.standbyReplicas(group.id)
  if (!hasMemberChanged && metadataHash === group.metadataHash && standbyReplicas === group.standbyReplicas)
    return
  const validatedTopologyEpoch = status === null ? group.topology.epoch : -1
  write(
    draft,
    groupEpochRecord(group.id, group.epoch + 1, { metadataHash, validatedTopologyEpoch, standbyReplicas }),
  )
}

/** Whether the group is waiting for more members before its first assignment since it was empty. */
export function isAssignmentDelayed({ group, context }: StreamsDraft): boolean {
  // The absolute value ends the delay if the clock was set back.
  const waitedMs = Math.abs(context.nowMs - group.assignedMs)
  return group.targets.size === 0 && waitedMs < context.streams.initialRebalanceDelayMs(group.id)
}

export function updateTargetTasks(draft: StreamsDraft, { taskCounts }: ConfiguredTopology): void {
  const { group, context } = draft
  if (group.assignmentEpoch >= group.epoch) return
  const assignees = [...group.members.values()].map(({ id, processId }) => ({
    id,
    processId,
    previous: group.targets.get(id) ?? noTasks,
  }))
  const subtopologies = group.topology.subtopologies.map(({ subtopologyId: id, stateChangelogTopics }) => ({
    id,
    taskCount: taskCounts.get(id) ?? 0,
    isStateful: stateChangelogTopics.length > 0,
  }))
  for (const [memberId, target] of assignTasks(assignees, subtopologies, group.standbyReplicas)) {
    const before = group.targets.get(memberId)
    if (before === undefined || !isSameTasks(before, target))
      write(draft, targetRecord(group.id, memberId, target))
  }
  write(draft, assignmentEpochRecord(group.id, group.epoch, context.nowMs))
}
