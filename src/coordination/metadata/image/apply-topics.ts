/**
 * Applies topic and partition records to the image, and maintains its name indexes and broker loads.
 *
 * A record for an unknown topic or partition means that the log is inconsistent. The functions return an
 * error message for it.
 */

import { configResourceType } from '../../configs/definition.ts'
import { OrderedMap } from '../../ordered-map.ts'
import { LEADER_UNCHANGED, RECOVERY_UNCHANGED } from '../partitions/unchanged-partition.ts'
import type {
  ClearElrRecord,
  PartitionChangeRecord,
  PartitionRecord,
  RemoveTopicRecord,
  TopicRecord,
} from '../record.ts'
import { hasCollisionChars, normalizeTopicName } from '../topic-name.ts'
import { type Draft, touchPartition } from './draft.ts'
import {
  type BrokerLoad,
  configResourceKey,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
  topicByName,
} from './image.ts'

export function applyTopic(draft: Draft, record: TopicRecord): string | undefined {
  const { image } = draft
  if (image.topics.has(record.topicId)) return `topic id ${record.topicId} already exists`
  if (image.topicIds.has(record.name)) return `topic ${record.name} already exists`
  const topic: TopicImage = { name: record.name, id: record.topicId, partitions: OrderedMap.empty() }
  draft.image = {
    ...image,
    topics: image.topics.with(topic.id, topic),
    topicIds: image.topicIds.with(topic.name, topic.id),
    collidingNames: addCollidingName(image.collidingNames, topic.name),
  }
  draft.topics.add(topic.id)
  return undefined
}

function addCollidingName(
  index: MetadataImage['collidingNames'],
  name: string,
): MetadataImage['collidingNames'] {
  if (!hasCollisionChars(name)) return index
  const normalized = normalizeTopicName(name)
  return index.with(normalized, [...(index.get(normalized) ?? []), name])
}

function removeCollidingName(
  index: MetadataImage['collidingNames'],
  name: string,
): MetadataImage['collidingNames'] {
  if (!hasCollisionChars(name)) return index
  const normalized = normalizeTopicName(name)
  const remaining = (index.get(normalized) ?? []).filter((other) => other !== name)
  return remaining.length === 0 ? index.without(normalized) : index.with(normalized, remaining)
}

export function applyPartition(draft: Draft, record: PartitionRecord): string | undefined {
  return putPartition(draft, record.topicId, record.partitionId, {
    replicas: record.replicas,
    directories: record.directories,
    isr: record.isr,
    removingReplicas: record.removingReplicas,
    addingReplicas: record.addingReplicas,
    eligibleLeaderReplicas: record.eligibleLeaderReplicas ?? [],
    lastKnownEligibleLeaderReplicas: record.lastKnownElr ?? [],
    leader: record.leader,
    leaderRecoveryState: record.leaderRecoveryState,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch,
  })
}

export function applyPartitionChange(draft: Draft, record: PartitionChangeRecord): string | undefined {
  const before = draft.image.topics.get(record.topicId)?.partitions.get(record.partitionId)
  if (before === undefined)
    return `partition ${record.partitionId} of topic id ${record.topicId} does not exist`
  const leaderChanges = record.leader !== LEADER_UNCHANGED
  const recoveryChanges = record.leaderRecoveryState !== RECOVERY_UNCHANGED
  return putPartition(draft, record.topicId, record.partitionId, {
    replicas: record.replicas ?? before.replicas,
    // Version 0 has no directories, and the old ones do not match new replicas.
    directories: record.directories ?? (record.replicas === null ? before.directories : []),
    isr: record.isr ?? before.isr,
    removingReplicas: record.removingReplicas ?? before.removingReplicas,
    addingReplicas: record.addingReplicas ?? before.addingReplicas,
    eligibleLeaderReplicas: record.eligibleLeaderReplicas ?? before.eligibleLeaderReplicas,
    lastKnownEligibleLeaderReplicas: record.lastKnownElr ?? before.lastKnownEligibleLeaderReplicas,
    leader: leaderChanges ? record.leader : before.leader,
    leaderRecoveryState: recoveryChanges ? record.leaderRecoveryState : before.leaderRecoveryState,
    leaderEpoch: leaderChanges ? before.leaderEpoch + 1 : before.leaderEpoch,
    partitionEpoch: before.partitionEpoch + 1,
  })
}

function putPartition(
  draft: Draft,
  topicId: string,
  index: number,
  partition: PartitionImage,
): string | undefined {
  const { image } = draft
  const topic = image.topics.get(topicId)
  if (topic === undefined) return `topic id ${topicId} does not exist`
  const changed = { ...topic, partitions: topic.partitions.with(index, partition) }
  draft.image = {
    ...image,
    topics: image.topics.with(topicId, changed),
    loads: updateLoads(image.loads, topic.partitions.get(index), partition),
  }
  touchPartition(draft, topicId, index)
  return undefined
}

type Loads = MetadataImage['loads']

/** Updates the broker loads for a partition that was created, changed or deleted. */
function updateLoads(
  loads: Loads,
  before: PartitionImage | undefined,
  after: PartitionImage | undefined,
): Loads {
  let changed = loads
  if (before !== undefined) changed = adjustLoads(changed, before, -1)
  if (after !== undefined) changed = adjustLoads(changed, after, 1)
  return changed
}

function adjustLoads(loads: Loads, partition: PartitionImage, by: 1 | -1): Loads {
  let changed = loads
  for (const broker of partition.replicas) {
    const load: BrokerLoad = changed.get(broker) ?? { replicas: 0, leaders: 0 }
    const leaders = load.leaders + (partition.leader === broker ? by : 0)
    const replicas = load.replicas + by
    changed = replicas === 0 ? changed.without(broker) : changed.with(broker, { replicas, leaders })
  }
  return changed
}

export function applyRemoveTopic(draft: Draft, record: RemoveTopicRecord): string | undefined {
  const { image } = draft
  const topic = image.topics.get(record.topicId)
  if (topic === undefined) return `topic id ${record.topicId} does not exist`
  let { loads } = image
  for (const [index, partition] of topic.partitions) {
    loads = updateLoads(loads, partition, undefined)
    touchPartition(draft, topic.id, index)
  }
  // Deleting a topic implicitly deletes its configs. The log has no ConfigRecords for that.
  const configs = configResourceKey({ type: configResourceType.topic, name: topic.name })
  if (image.configs.has(configs)) draft.configs.add(configs)
  draft.image = {
    ...image,
    topics: image.topics.without(topic.id),
    topicIds: image.topicIds.without(topic.name),
    collidingNames: removeCollidingName(image.collidingNames, topic.name),
    configs: image.configs.without(configs),
    loads,
  }
  draft.topics.add(topic.id)
  return undefined
}

/** Clears the eligible leader replicas (KIP-966) of one topic, or of all topics if the name is empty. */
export function applyClearEligibleLeaders(draft: Draft, record: ClearElrRecord): string | undefined {
  if (record.topicName === '') {
    clearAllEligibleLeaders(draft)
    return undefined
  }
  const topic = topicByName(draft.image, record.topicName)
  if (topic === undefined) return `topic ${record.topicName} does not exist`
  clearTopic(draft, topic)
  return undefined
}

/** Disabling the ELR feature implicitly clears every ELR, even without a record per partition. */
export function clearAllEligibleLeaders(draft: Draft): void {
  for (const topic of draft.image.topics.values()) clearTopic(draft, topic)
}

function clearTopic(draft: Draft, topic: TopicImage): void {
  for (const [index, partition] of topic.partitions) {
    if (
      partition.eligibleLeaderReplicas.length === 0 &&
      partition.lastKnownEligibleLeaderReplicas.length === 0
    ) {
      continue
    }
    const cleared = { ...partition, eligibleLeaderReplicas: [], lastKnownEligibleLeaderReplicas: [] }
    putPartition(draft, topic.id, index, cleared)
  }
}
