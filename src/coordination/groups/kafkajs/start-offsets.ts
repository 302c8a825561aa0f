/**
 * Commits the beginning of the partitions that were empty or absent while a kafkajs group was reading their topic.
 *
 * kafkajs commits only the partitions from which it has received records, and starts the others at their end after each
 * rejoin. It would skip whatever arrives there in between. The coordinator does not know whether a consumer starts at
 * the beginning or the end, but in an empty partition these are the same. It leaves the other partitions alone.
 *
 * 1. Before the members get their assignment, the broker observes which partitions are empty. The group keeps that in
 *    memory, and nothing is written for a group that never commits.
 * 2. With the first commit on a topic, those partitions get ordinary committed offsets.
 * 3. Each commit stores the partition count, so that any later coordinator recognizes the partitions that were added.
 *
 * A partition gets its offset only once it is assigned, because one that the group never reads would show a growing lag.
 */
import { assert } from '../../../common/assert.ts'
import { partitionCountTag } from '../../../protocol/extensions/group-tags.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { type ClassicGroup, type TopicStart, usesConsumerProtocolType } from '../classic-group.ts'
import { assignedPartitions } from '../consumer/classic-protocol.ts'
import type { GroupEvent, GroupsContext, GroupsDecision, TopicLookup } from '../decision.ts'
import { draftOf, type GroupDraft, noChange, toDecision } from '../draft.ts'
import { prepareRebalance } from '../rebalance.ts'
import type { GroupRecord, OffsetRecord } from '../record.ts'
import {
  type CommittedOffset,
  committedOffset,
  type GroupsState,
  hasPendingOffset,
  isOfDeletedTopic,
} from '../state.ts'

/** What a group knows of the partitions without a committed offset. */
interface Baseline {
  /** For the next commit to store. The partitions from this index on were added. */
  readonly partitionCount: number
  /** Undefined for a partition that may have records from before the group's time, or from before `reset`. */
  startOf(partition: number, reset: CommittedOffset | undefined): bigint | undefined
}

/** The partitions without a committed offset, in ascending order. kafkajs resets an offset by committing a negative one. */
export function uncommittedPartitions(
  state: GroupsState,
  groupId: string,
  topic: string,
  topics: TopicLookup,
): number[] {
  const topicId = topics.idOf(topic)
  return Array.from({ length: topics.partitionCount(topic) }, (_, partition) => partition).filter(
    (partition) => {
      const committed = committedOffset(state, groupId, topic, partition)
      return committed === undefined || committed.offset < 0n || isOfDeletedTopic(committed, topicId)
    },
  )
}

function resetOf(
  state: GroupsState,
  groupId: string,
  topic: string,
  partition: number,
  topics: TopicLookup,
): CommittedOffset | undefined {
  const committed = committedOffset(state, groupId, topic, partition)
  if (committed === undefined || isOfDeletedTopic(committed, topics.idOf(topic))) return undefined
  return committed.offset < 0n ? committed : undefined
}

/** Resets do not count. */
function commitsOf(
  state: GroupsState,
  groupId: string,
  topic: string,
  topics: TopicLookup,
): CommittedOffset[] {
  const topicId = topics.idOf(topic)
  return [...(state.offsets.get(groupId)?.get(topic)?.values() ?? [])].filter(
    (committed) => committed.offset >= 0n && !isOfDeletedTopic(committed, topicId),
  )
}

function observedStart(group: ClassicGroup, topic: string, topics: TopicLookup): TopicStart | undefined {
  const start = group.starts?.get(topic)
  return start?.topicId === topics.idOf(topic) ? start : undefined
}

/** Returns 0 if no commit has a count. Those of other clients have none. */
function storedCountOf(commits: readonly CommittedOffset[]): number {
  return commits.reduce((max, commit) => Math.max(max, commit.partitionCount), 0)
}

/**
 * The partitions at the end that never had a record count as added, so that they stay protected until they are assigned:
 * 1. A topic grows to four partitions before the first commit, and the coordinator moves.
 * 2. The new coordinator observes four partitions. The first commit arrives while only three are assigned.
 * 3. With a stored count of four, the next coordinator would let the group skip the records that partition 3 has by then.
 */
function usedCountOf({ partitionCount, emptyPartitions }: TopicStart): number {
  let count = partitionCount
  while (count > 1 && emptyPartitions.get(count - 1) === 0n) count--
  return count
}

function baselineOf(start: TopicStart | undefined, commits: readonly CommittedOffset[]): Baseline {
  const partitionCount = storedCountOf(commits) || (start ? usedCountOf(start) : Number.POSITIVE_INFINITY)
  const firstAdded = Math.min(partitionCount, start?.partitionCount ?? partitionCount)
  return {
    partitionCount,
    startOf(partition, reset) {
      if (reset !== undefined && reset.logOffset !== start?.resets?.get(partition)) return undefined
      return reset === undefined && partition >= firstAdded ? 0n : start?.emptyPartitions.get(partition)
    },
  }
}

function startRecords(
  state: GroupsState,
  { group, topic }: { readonly group: string; readonly topic: string },
  baseline: Baseline,
  assigned: ReadonlySet<number>,
  commitTimestampMs: number,
  topics: TopicLookup,
): Map<number, GroupRecord> {
  const records = new Map<number, GroupRecord>()
  let isGapless = true
  let { partitionCount } = baseline
  for (const partition of uncommittedPartitions(state, group, topic, topics)) {
    const offset = baseline.startOf(partition, resetOf(state, group, topic, partition, topics))
    if (offset === undefined) continue
    // A later record would override the offset of the open transaction.
    if (!assigned.has(partition) || hasPendingOffset(state, group, topic, partition)) {
      isGapless &&= partition < partitionCount
      continue
    }

    // The count never passes an added partition without an offset. It rises with each record, in case a crash keeps only the first.
    if (isGapless) partitionCount = Math.max(partitionCount, partition + 1)
    const value = {
      offset,
      leaderEpoch: -1,
      metadata: '',
      commitTimestamp: BigInt(commitTimestampMs),
      expireTimestamp: -1n,
      topicId: topics.idOf(topic) ?? ZERO_UUID,
      ...partitionCountTag.write(partitionCount),
    }
    records.set(partition, { type: 'OffsetCommit', key: { group, topic, partition }, value })
  }
  return records
}

/** Writes the start offsets that the group's earlier commits call for. They have the time of the latest, and so expire with it. */
function appendDue(
  state: GroupsState,
  draft: GroupDraft,
  topic: string,
  assigned: ReadonlySet<number>,
): void {
  const { group, context } = draft
  const commits = commitsOf(state, group.id, topic, context.topics)
  if (commits.length === 0) return
  const latest = commits.reduce((one, other) => (other.logOffset > one.logOffset ? other : one))
  const start = observedStart(group, topic, context.topics)
  // Without either, another client reads the topic.
  if (latest.partitionCount === 0 && start === undefined) return

  const key = { group: group.id, topic }
  const baseline = baselineOf(start, commits)
  const records = startRecords(state, key, baseline, assigned, latest.commitTimestampMs, context.topics)
  for (const record of records.values()) draft.records.push(record)
}

/**
 * Adds the partition count to the records of a commit on one topic, and appends the start offsets. An abort would discard
 * those, so after a transaction the leader's next heartbeat writes them.
 */
export function withStartOffsets(
  state: GroupsState,
  {
    groupId,
    topic,
    isTransactional,
  }: { readonly groupId: string; readonly topic: string; readonly isTransactional: boolean },
  commits: ReadonlyMap<number, OffsetRecord>,
  { topics, config, nowMs }: GroupsContext,
): GroupRecord[] {
  const group = state.groups.get(groupId)
  const start = group && config.commitsStartOffsets ? observedStart(group, topic, topics) : undefined
  const records = [...commits.values()]
  // The record version with an expiry timestamp has no tagged fields.
  if (records.some(({ value }) => value.offset < 0n || value.expireTimestamp >= 0n)) return records
  if (start === undefined) {
    // An operator who moves all offsets of a stopped group would otherwise erase the count, and the group would skip added partitions.
    const storedCount = group?.members.size ? 0 : storedCountOf(commitsOf(state, groupId, topic, topics))
    return storedCount > 0 ? withPartitionCount(records, storedCount) : records
  }

  // Nearly all commits end here, without a visit to every partition.
  const partitionCount = topics.partitionCount(topic)
  const hasReset = [...(start.resets?.keys() ?? [])].some((one) =>
    resetOf(state, groupId, topic, one, topics),
  )
  if (!hasReset && state.offsets.get(groupId)?.get(topic)?.size === partitionCount)
    return withPartitionCount(records, partitionCount)

  const baseline = baselineOf(start, commitsOf(state, groupId, topic, topics))
  const tagged = withPartitionCount(records, baseline.partitionCount)
  if (isTransactional) return tagged
  const starts = startRecords(
    state,
    { group: groupId, topic },
    baseline,
    start.assigned ?? new Set(),
    nowMs,
    topics,
  )
  for (const partition of commits.keys()) starts.delete(partition)
  return [...tagged, ...starts.values()]
}

function withPartitionCount(records: readonly OffsetRecord[], partitionCount: number): GroupRecord[] {
  const tag = partitionCountTag.write(partitionCount)
  return records.map((record) => ({ ...record, value: { ...record.value, ...tag } }))
}

/** Where two observations of a topic differ, the earlier one counts. */
export function decidePartitionsObserved(
  state: GroupsState,
  { groupId, starts: observed }: Extract<GroupEvent, { readonly type: 'partitions-observed' }>,
  context: GroupsContext,
): GroupsDecision {
  const group = state.groups.get(groupId)
  if (group === undefined || group.members.size === 0) return noChange

  const starts = new Map<string, TopicStart>()
  for (const [topic, start] of observed) {
    const resets = [...start.emptyPartitions.keys()].flatMap((partition) => {
      const reset = resetOf(state, groupId, topic, partition, context.topics)
      return reset === undefined ? [] : [[partition, reset.logOffset] as const]
    })
    const earlier = observedStart(group, topic, context.topics) ?? { ...start, resets: new Map(resets) }
    starts.set(topic, {
      ...earlier,
      emptyPartitions: new Map([...start.emptyPartitions, ...earlier.emptyPartitions]),
    })
  }

  const draft = draftOf({ ...group, starts }, context)
  onAssigned(state, draft)
  return toDecision(draft, group)
}

/** Writes the start offsets of the assigned partitions. Call before the assignment is stored, so that no crash keeps it without them. */
export function onAssigned(state: GroupsState, draft: GroupDraft): void {
  const { group, context } = draft
  if (!context.config.commitsStartOffsets || !usesConsumerProtocolType(group)) return

  const starts = group.starts && new Map(group.starts)
  for (const [topic, assigned] of assignedByTopic(group)) {
    appendDue(state, draft, topic, assigned)
    const start = starts?.get(topic)
    if (start !== undefined)
      starts?.set(topic, { ...start, assigned: new Set([...assigned, ...(start.assigned ?? [])]) })
  }
  draft.group = { ...draft.group, starts }
}

/**
 * Writes the start offsets that are due, and starts a rebalance if the assignment lacks partitions of a topic on which
 * the group commits. kafkajs would notice added partitions only when its metadata expires, after five minutes.
 */
export function onLeaderHeartbeat(state: GroupsState, draft: GroupDraft): void {
  const { group, context } = draft
  const { topics, config } = context
  assert(group.members.size > 0, 'a group with a leader has members')
  if (group.starts === null || group.phase !== 'Stable' || !config.commitsStartOffsets) return
  for (const [topic, { assigned }] of group.starts) if (assigned) appendDue(state, draft, topic, assigned)

  let grownPartitionCount = 0
  for (const [topic, assigned] of assignedByTopic(group)) {
    const count = topics.partitionCount(topic)
    if (assigned.size < count && commitsOf(state, group.id, topic, topics).length > 0)
      grownPartitionCount += count
  }
  // A custom assigner may leave partitions out, so the same counts cause only one rebalance.
  if (grownPartitionCount === group.grownPartitionCount) return
  draft.group = { ...group, grownPartitionCount }
  if (grownPartitionCount > 0) prepareRebalance(draft)
}

function assignedByTopic(group: ClassicGroup): Map<string, Set<number>> {
  const assigned = new Map<string, Set<number>>()
  for (const { assignment } of group.members.values())
    for (const [topic, partitions] of assignedPartitions(assignment)) {
      const all = assigned.get(topic) ?? new Set()
      for (const partition of partitions) all.add(partition)
      assigned.set(topic, all)
    }
  return assigned
}
