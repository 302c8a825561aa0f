/** Converts the parts of a streams group to Kafka's records, and applies those records. */

import { partitionKey } from '../../../common/partitions.ts'
import type { StreamsGroupCurrentMemberAssignmentValue } from '../../../protocol/stored/groups.ts'
import { memberStates } from '../consumer/consumer-group.ts'
import type { GroupsContext } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { type RecordDraft, recordDraft } from '../record-draft.ts'
import {
  type CurrentTasks,
  type GroupInputs,
  newStreamsMember,
  noTopology,
  type StreamsGroup,
  type StreamsMember,
  type StreamsMemberMetadata,
} from './streams-group.ts'
import { fromTaskIds, fromTaskLists, type TaskSet, type Tasks, toTaskIds, toTaskLists } from './tasks.ts'

export type StreamsGroupRecord = Extract<GroupRecord, { readonly type: `StreamsGroup${string}` }>
export type StreamsDraft = RecordDraft<StreamsGroup, StreamsGroupRecord>

const STANDBY_REPLICAS = 'num.standby.replicas'
/** Unlike in consumer groups, the stored ids of member states start at 1. */
const FIRST_STATE_ID = 1

export function isStreamsGroupRecord(record: GroupRecord): record is StreamsGroupRecord {
  return record.type.startsWith('StreamsGroup')
}

export function streamsDraft(group: StreamsGroup, context: GroupsContext): StreamsDraft {
  return recordDraft(group, applyToStreamsGroup, context)
}

/** The caller handles the tombstone of the group itself. After compaction, records may arrive in any order. */
export function applyToStreamsGroup(
  group: StreamsGroup,
  { type, key, value }: StreamsGroupRecord,
): StreamsGroup {
  const withMember = (id: string, part: StreamsMemberMetadata | CurrentTasks): StreamsGroup => ({
    ...group,
    members: group.members.with(id, { ...(group.members.get(id) ?? newStreamsMember(id)), ...part }),
  })
  switch (type) {
    case 'StreamsGroupMetadata': {
      if (value === null) return group
      const { epoch, metadataHash, validatedTopologyEpoch, lastAssignmentConfigs } = value
      const standbyReplicas = Number(
        lastAssignmentConfigs?.find((config) => config.key === STANDBY_REPLICAS)?.value ?? 0,
      )
      return { ...group, epoch, metadataHash, validatedTopologyEpoch, standbyReplicas }
    }
    case 'StreamsGroupTopology':
      return { ...group, topology: value ?? noTopology }
    case 'StreamsGroupTargetAssignmentMetadata': {
      const { assignmentEpoch = -1, assignmentTimestamp = 0n } = value ?? {}
      return { ...group, assignmentEpoch, assignedMs: Number(assignmentTimestamp) }
    }
    case 'StreamsGroupTargetAssignmentMember':
      if (value === null) return { ...group, targets: group.targets.without(key.memberId) }
      return { ...group, targets: group.targets.with(key.memberId, fromTaskLists(value)) }
    case 'StreamsGroupMemberMetadata': {
      if (value !== null) return withMember(key.memberId, value)
      const members = group.members.without(key.memberId)
      return { ...group, members, shutdownRequestedBy: members.size === 0 ? null : group.shutdownRequestedBy }
    }
    case 'StreamsGroupCurrentMemberAssignment':
      // After a tombstone, that of the member's metadata follows.
      return value === null ? group : withMember(key.memberId, currentTasksOf(value))
  }
}

export function groupEpochRecord(groupId: string, epoch: number, inputs: GroupInputs): StreamsGroupRecord {
  const value = {
    epoch,
    metadataHash: inputs.metadataHash,
    validatedTopologyEpoch: inputs.validatedTopologyEpoch,
    lastAssignmentConfigs: [{ key: STANDBY_REPLICAS, value: String(inputs.standbyReplicas) }],
    storedDescriptionTopologyEpoch: -1,
    failedDescriptionTopologyEpoch: -1,
  }
  return { type: 'StreamsGroupMetadata', key: { groupId }, value }
}

export function assignmentEpochRecord(
  groupId: string,
  assignmentEpoch: number,
  nowMs: number,
): StreamsGroupRecord {
  const value = { assignmentEpoch, assignmentTimestamp: BigInt(nowMs) }
  return { type: 'StreamsGroupTargetAssignmentMetadata', key: { groupId }, value }
}

export function targetRecord(groupId: string, memberId: string, target: Tasks): StreamsGroupRecord {
  return {
    type: 'StreamsGroupTargetAssignmentMember',
    key: { groupId, memberId },
    value: toTaskLists(target),
  }
}

export function currentTasksRecord(groupId: string, member: StreamsMember): StreamsGroupRecord {
  const withEpochs = (tasks: TaskSet) =>
    toTaskIds(tasks).map((ids) => ({
      ...ids,
      assignmentEpochs: ids.partitions.map(
        (partition) =>
          member.assignmentEpochs.get(partitionKey({ topicId: ids.subtopologyId, partition })) ?? 0,
      ),
    }))
  const withoutEpochs = (tasks: TaskSet) =>
    toTaskIds(tasks).map((ids) => ({ ...ids, assignmentEpochs: null }))
  const value = {
    memberEpoch: member.epoch,
    previousMemberEpoch: member.previousEpoch,
    state: FIRST_STATE_ID + memberStates.indexOf(member.state),
    activeTasks: withEpochs(member.assigned.active),
    standbyTasks: withoutEpochs(member.assigned.standby),
    warmupTasks: [],
    activeTasksPendingRevocation: withEpochs(member.revoking.active),
    standbyTasksPendingRevocation: withoutEpochs(member.revoking.standby),
    warmupTasksPendingRevocation: [],
  }
  return { type: 'StreamsGroupCurrentMemberAssignment', key: { groupId, memberId: member.id }, value }
}

function currentTasksOf(value: StreamsGroupCurrentMemberAssignmentValue): CurrentTasks {
  const assignmentEpochs = new Map<string, number>()
  for (const ids of [...value.activeTasks, ...value.activeTasksPendingRevocation])
    for (const [index, partition] of ids.partitions.entries()) {
      // Kafka 4.1 did not store these epochs.
      const epoch = ids.assignmentEpochs?.[index] ?? Math.max(0, value.memberEpoch)
      assignmentEpochs.set(partitionKey({ topicId: ids.subtopologyId, partition }), epoch)
    }
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    // For a state from a later version of Kafka, the next heartbeat computes the assignment again.
    state: memberStates[value.state - FIRST_STATE_ID] ?? 'unreleased',
    assigned: fromTaskLists(value),
    revoking: {
      active: fromTaskIds(value.activeTasksPendingRevocation),
      standby: fromTaskIds(value.standbyTasksPendingRevocation),
    },
    assignmentEpochs,
  }
}

/** In the order that Kafka's replay requires. */
export function memberTombstones(groupId: string, memberId: string): StreamsGroupRecord[] {
  const key = { groupId, memberId }
  return [
    { type: 'StreamsGroupCurrentMemberAssignment', key, value: null },
    { type: 'StreamsGroupTargetAssignmentMember', key, value: null },
    { type: 'StreamsGroupMemberMetadata', key, value: null },
  ]
}

/** For a group without members. */
export function streamsGroupTombstones(groupId: string): StreamsGroupRecord[] {
  const key = { groupId }
  return [
    { type: 'StreamsGroupTargetAssignmentMetadata', key, value: null },
    { type: 'StreamsGroupTopology', key, value: null },
    { type: 'StreamsGroupMetadata', key, value: null },
  ]
}
