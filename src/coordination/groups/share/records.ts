/** Converts the parts of a share group to Kafka's records, and applies those records. */
import { PRIVATE_TAGS } from '../../../protocol/private-tags.ts'
import { readTaggedInt64, writeTaggedInt64 } from '../../../protocol/tagged-int64.ts'
import { fromList, type PartitionSet, toList, union } from '../consumer/partitions.ts'
import type { GroupsContext, TopicLookup } from '../decision.ts'
import type { GroupRecord } from '../record.ts'
import { type RecordDraft, recordDraft } from '../record-draft.ts'
import { newShareMember, type ShareGroup, type ShareMember, type ShareStateIndex } from './share-group.ts'

export type ShareGroupRecord = Extract<GroupRecord, { readonly type: `ShareGroup${string}` }>
export type ShareDraft = RecordDraft<ShareGroup, ShareGroupRecord>

const STABLE_MEMBER = 0

export function isShareGroupRecord(record: GroupRecord): record is ShareGroupRecord {
  return record.type.startsWith('ShareGroup')
}

export function shareDraft(group: ShareGroup, context: GroupsContext): ShareDraft {
  return recordDraft(group, applyToShareGroup, context)
}

/** The caller handles the tombstone of the group itself. After compaction, records may arrive in any order. */
export function applyToShareGroup(group: ShareGroup, { type, key, value }: ShareGroupRecord): ShareGroup {
  const withMember = (id: string, part: Partial<ShareMember>): ShareGroup => ({
    ...group,
    members: group.members.with(id, { ...(group.members.get(id) ?? newShareMember(id)), ...part }),
  })
  switch (type) {
    case 'ShareGroupMetadata':
      return value === null ? group : { ...group, epoch: value.epoch, metadataHash: value.metadataHash }
    case 'ShareGroupTargetAssignmentMetadata': {
      const { assignmentEpoch = -1, assignmentTimestamp = 0n } = value ?? {}
      return { ...group, assignmentEpoch, assignedMs: Number(assignmentTimestamp) }
    }
    case 'ShareGroupTargetAssignmentMember':
      if (value === null) return { ...group, targets: group.targets.without(key.memberId) }
      return { ...group, targets: group.targets.with(key.memberId, fromList(value.topicPartitions)) }
    case 'ShareGroupMemberMetadata': {
      if (value === null) return { ...group, members: group.members.without(key.memberId) }
      const { rackId, clientId, clientHost, subscribedTopicNames } = value
      return withMember(key.memberId, {
        rackId,
        clientId,
        clientHost,
        topicNames: subscribedTopicNames.toSorted(),
      })
    }
    case 'ShareGroupCurrentMemberAssignment':
      // The tombstone of the member's metadata follows.
      if (value === null) return group
      return withMember(key.memberId, {
        epoch: value.memberEpoch,
        previousEpoch: value.previousMemberEpoch,
        assigned: fromList(value.assignedPartitions),
      })
    case 'ShareGroupStatePartitionMetadata': {
      const { initializingTopics = [], initializedTopics = [], deletingTopics = [] } = value ?? {}
      const initializing = fromList(initializingTopics)
      const initialized = fromList(initializedTopics)
      const originalCounts = impliedCounts({ initializing, initialized })
      for (const { topicId, _unknownTaggedFields: fields } of [...initializingTopics, ...initializedTopics]) {
        const count = readTaggedInt64(
          PRIVATE_TAGS.shareGroupStatePartitionMetadataTopic.partitionCount,
          fields,
        )
        if (count !== null) originalCounts.set(topicId, Number(count))
      }
      const deleting = new Set(deletingTopics.map(({ topicId }) => topicId))
      return { ...group, initializing, initialized, deleting, originalCounts }
    }
  }
}

/** Kafka's record has no original partition counts. A tagged field stores those that differ from these. */
function impliedCounts({
  initializing,
  initialized,
}: Pick<ShareStateIndex, 'initializing' | 'initialized'>): Map<string, number> {
  const topics = toList(union(initializing, initialized))
  return new Map(topics.map(({ topicId, partitions }) => [topicId, (partitions.at(-1) ?? -1) + 1]))
}

export function groupEpochRecord(groupId: string, epoch: number, metadataHash: bigint): ShareGroupRecord {
  return { type: 'ShareGroupMetadata', key: { groupId }, value: { epoch, metadataHash } }
}

export function assignmentEpochRecord({ id: groupId, epoch }: ShareGroup, nowMs: number): ShareGroupRecord {
  const value = { assignmentEpoch: epoch, assignmentTimestamp: BigInt(nowMs) }
  return { type: 'ShareGroupTargetAssignmentMetadata', key: { groupId }, value }
}

export function targetRecord(groupId: string, memberId: string, target: PartitionSet): ShareGroupRecord {
  const value = { topicPartitions: toList(target) }
  return { type: 'ShareGroupTargetAssignmentMember', key: { groupId, memberId }, value }
}

export function memberMetadataRecord(groupId: string, member: ShareMember): ShareGroupRecord {
  const { id: memberId, rackId, clientId, clientHost, topicNames } = member
  const value = { rackId, clientId, clientHost, subscribedTopicNames: topicNames }
  return { type: 'ShareGroupMemberMetadata', key: { groupId, memberId }, value }
}

export function currentAssignmentRecord(groupId: string, member: ShareMember): ShareGroupRecord {
  const value = {
    memberEpoch: member.epoch,
    previousMemberEpoch: member.previousEpoch,
    state: STABLE_MEMBER,
    assignedPartitions: toList(member.assigned),
  }
  return { type: 'ShareGroupCurrentMemberAssignment', key: { groupId, memberId: member.id }, value }
}

/** Leaves out deleted topics: the share coordinators remove their state by themselves. */
export function stateIndexRecord(
  groupId: string,
  index: ShareStateIndex,
  topics: TopicLookup,
): ShareGroupRecord {
  const named = <Topic extends { readonly topicId: string }>(list: readonly Topic[]) =>
    list.flatMap((topic) => {
      const topicName = topics.nameOf(topic.topicId)
      return topicName === undefined ? [] : [{ ...topic, topicName }]
    })
  const implied = impliedCounts(index)
  const tagged = (partitions: PartitionSet) =>
    toList(partitions).map((topic) => {
      const count = index.originalCounts.get(topic.topicId)
      const isImplied = count === undefined || count === implied.get(topic.topicId)
      return isImplied
        ? topic
        : {
            ...topic,
            _unknownTaggedFields: writeTaggedInt64(
              PRIVATE_TAGS.shareGroupStatePartitionMetadataTopic.partitionCount,
              count,
            ),
          }
    })
  const value = {
    initializingTopics: named(tagged(index.initializing)),
    initializedTopics: named(tagged(index.initialized)),
    deletingTopics: named([...index.deleting].map((topicId) => ({ topicId }))),
  }
  return { type: 'ShareGroupStatePartitionMetadata', key: { groupId }, value }
}

/** In the order that Kafka's replay requires. */
export function memberTombstones(groupId: string, memberId: string): ShareGroupRecord[] {
  const key = { groupId, memberId }
  return [
    { type: 'ShareGroupCurrentMemberAssignment', key, value: null },
    { type: 'ShareGroupTargetAssignmentMember', key, value: null },
    { type: 'ShareGroupMemberMetadata', key, value: null },
  ]
}

/** For a group without members. */
export function shareGroupTombstones(groupId: string): ShareGroupRecord[] {
  const key = { groupId }
  return [
    { type: 'ShareGroupTargetAssignmentMetadata', key, value: null },
    { type: 'ShareGroupStatePartitionMetadata', key, value: null },
    { type: 'ShareGroupMetadata', key, value: null },
  ]
}
