/**
 * Applies a record to a consumer group, and updates the group's indexes.
 *
 * Compaction keeps only the last record of each key, so records may arrive in any order. While a log is replayed, two
 * members may therefore seem to own one partition or instance id. The later record wins.
 */

import { partitionKey } from '../../../common/partitions.ts'
import type { OrderedMap } from '../../ordered-map.ts'
import {
  type ConsumerGroup,
  type ConsumerMember,
  type CurrentAssignment,
  type MemberMetadata,
  newMember,
  noAssignment,
} from './consumer-group.ts'
import { eachPartition, fromList } from './partitions.ts'
import { type ConsumerGroupRecord, currentAssignmentOf, memberMetadataOf } from './records.ts'

/** The caller handles the tombstone of the group itself. */
export function applyToGroup(group: ConsumerGroup, record: ConsumerGroupRecord): ConsumerGroup {
  switch (record.type) {
    case 'ConsumerGroupMetadata':
      return record.value === null
        ? group
        : { ...group, epoch: record.value.epoch, metadataHash: record.value.metadataHash }
    case 'ConsumerGroupPartitionMetadata':
      // Kafka 4.0 wrote this record type. The metadata hash has replaced it.
      return group
    case 'ConsumerGroupTargetAssignmentMetadata': {
      const { assignmentEpoch = -1, assignmentTimestamp = 0n } = record.value ?? {}
      return { ...group, assignmentEpoch, assignedMs: Number(assignmentTimestamp) }
    }
    case 'ConsumerGroupTargetAssignmentMember': {
      const { key, value } = record
      const targets =
        value === null
          ? group.targets.without(key.memberId)
          : group.targets.with(key.memberId, fromList(value.topicPartitions))
      return { ...group, targets }
    }
    case 'ConsumerGroupRegularExpression': {
      const { key, value } = record
      if (value === null) return { ...group, regexes: group.regexes.without(key.regularExpression) }
      const resolved = { topics: value.topics, version: value.version, resolvedMs: Number(value.timestamp) }
      return { ...group, regexes: group.regexes.with(key.regularExpression, resolved) }
    }
    case 'ConsumerGroupMemberMetadata':
      if (record.value === null) return removeMember(group, record.key.memberId)
      return updateMember(group, record.key.memberId, indexMetadata, memberMetadataOf(record.value))
    case 'ConsumerGroupCurrentMemberAssignment': {
      const { key, value } = record
      if (value === null && !group.members.has(key.memberId)) return group
      return updateMember(
        group,
        key.memberId,
        indexOwners,
        value === null ? noAssignment : currentAssignmentOf(value),
      )
    }
  }
}

/** Adds or removes a member's entries in the indexes of one kind of record. */
type Indexer = (group: ConsumerGroup, member: ConsumerMember, change: 1 | -1) => ConsumerGroup

const indexMetadata: Indexer = (group, { id, instanceId, topicNames, regex }, change) => ({
  ...group,
  instances: instanceId === null ? group.instances : own(group.instances, instanceId, id, change),
  nameCounts: topicNames.reduce((counts, name) => count(counts, name, change), group.nameCounts),
  regexCounts: regex === '' ? group.regexCounts : count(group.regexCounts, regex, change),
})

const indexOwners: Indexer = (group, { id, assigned, revoking }, change) => {
  const keys = [...eachPartition(assigned), ...eachPartition(revoking)].map(partitionKey)
  return { ...group, owners: keys.reduce((owners, key) => own(owners, key, id, change), group.owners) }
}

function updateMember(
  group: ConsumerGroup,
  id: string,
  index: Indexer,
  part: MemberMetadata | CurrentAssignment,
): ConsumerGroup {
  const before = group.members.get(id) ?? newMember(id)
  const after = { ...before, ...part }
  return { ...index(index(group, before, -1), after, 1), members: group.members.with(id, after) }
}

function removeMember(group: ConsumerGroup, id: string): ConsumerGroup {
  const member = group.members.get(id)
  if (member === undefined) return group
  return { ...indexOwners(indexMetadata(group, member, -1), member, -1), members: group.members.without(id) }
}

function own(
  owners: OrderedMap<string, string>,
  key: string,
  memberId: string,
  change: 1 | -1,
): OrderedMap<string, string> {
  if (change > 0) return owners.with(key, memberId)
  return owners.get(key) === memberId ? owners.without(key) : owners
}

function count(counts: OrderedMap<string, number>, key: string, change: 1 | -1): OrderedMap<string, number> {
  const total = (counts.get(key) ?? 0) + change
  return total > 0 ? counts.with(key, total) : counts.without(key)
}
