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
 */
import { partitionCountTag } from '../../../protocol/extensions/group-tags.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { ClassicGroup, TopicStart } from '../classic-group.ts'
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
  /** For the next commit to store. */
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
function latestCommit(
  state: GroupsState,
  groupId: string,
  topic: string,
  topics: TopicLookup,
): CommittedOffset | undefined {
  let latest: CommittedOffset | undefined
  state.offsets
    .get(groupId)
    ?.get(topic)
    ?.forEach((committed) => {
      if (committed.offset >= 0n && committed.logOffset > (latest?.logOffset ?? -1n)) latest = committed
    })
  return latest === undefined || isOfDeletedTopic(latest, topics.idOf(topic)) ? undefined : latest
}

function observedStart(group: ClassicGroup, topic: string, topics: TopicLookup): TopicStart | undefined {
  const start = group.starts?.get(topic)
  return start?.topicId === topics.idOf(topic) ? start : undefined
}

function baselineOf(start: TopicStart | undefined, latest: CommittedOffset | undefined): Baseline {
  const partitionCount = latest?.partitionCount || (start?.partitionCount ?? Number.POSITIVE_INFINITY)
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
  commitTimestampMs: number,
  topics: TopicLookup,
): Map<number, GroupRecord> {
  const records = new Map<number, GroupRecord>()
  for (const partition of uncommittedPartitions(state, group, topic, topics)) {
    const offset = baseline.startOf(partition, resetOf(state, group, topic, partition, topics))
    // A later record would override the offset of the open transaction.
    if (offset === undefined || hasPendingOffset(state, group, topic, partition)) continue
    const value = {
      offset,
      leaderEpoch: -1,
      metadata: '',
      commitTimestamp: BigInt(commitTimestampMs),
      expireTimestamp: -1n,
      topicId: topics.idOf(topic) ?? ZERO_UUID,
      // The count rises with each record, so it stays true if a crash keeps only the first ones.
      ...partitionCountTag.write(Math.max(baseline.partitionCount, partition + 1)),
    }
    records.set(partition, { type: 'OffsetCommit', key: { group, topic, partition }, value })
  }
  return records
}

/** The start offsets that the group's earlier commits call for. They have the time of the latest, and so expire with it. */
function dueStartRecords(
  state: GroupsState,
  group: ClassicGroup,
  topic: string,
  { topics, config }: GroupsContext,
): GroupRecord[] {
  const latest = config.commitsStartOffsets ? latestCommit(state, group.id, topic, topics) : undefined
  const start = observedStart(group, topic, topics)
  // Without either, another client reads the topic.
  if (latest === undefined || (latest.partitionCount === 0 && start === undefined)) return []
  const baseline = baselineOf(start, latest)
  return [
    ...startRecords(state, { group: group.id, topic }, baseline, latest.commitTimestampMs, topics).values(),
  ]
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
  if (start === undefined || records.some(({ value }) => value.offset < 0n || value.expireTimestamp >= 0n))
    return records

  // Nearly all commits end here, without a visit to every partition.
  const partitionCount = topics.partitionCount(topic)
  const hasReset = [...(start.resets?.keys() ?? [])].some((one) =>
    resetOf(state, groupId, topic, one, topics),
  )
  if (!hasReset && state.offsets.get(groupId)?.get(topic)?.size === partitionCount)
    return withPartitionCount(records, partitionCount)

  const baseline = baselineOf(start, latestCommit(state, groupId, topic, topics))
  const tagged = withPartitionCount(records, baseline.partitionCount)
  if (isTransactional) return tagged
  const starts = startRecords(state, { group: groupId, topic }, baseline, nowMs, topics)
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
  for (const topic of starts.keys()) append(draft, dueStartRecords(state, draft.group, topic, context))
  return toDecision(draft, group)
}

/** A coordinator that misses this event writes the same records when the group's members next contact it. */
export function decidePartitionsAdded(
  state: GroupsState,
  topics: readonly string[],
  context: GroupsContext,
): GroupsDecision {
  const records = [...state.groups.values()].flatMap((group) =>
    topics.flatMap((topic) => dueStartRecords(state, group, topic, context)),
  )
  return { ...noChange, records }
}

/**
 * Writes the start offsets that are due, and starts a rebalance if the assignment lacks partitions of a topic on which
 * the group commits. kafkajs would notice added partitions only when its metadata expires, after five minutes.
 */
export function onLeaderHeartbeat(state: GroupsState, draft: GroupDraft): void {
  const { group, context } = draft
  const { topics, config } = context
  if (group.starts === null || group.phase !== 'Stable' || !config.commitsStartOffsets) return
  for (const topic of group.starts.keys()) append(draft, dueStartRecords(state, group, topic, context))

  let grownPartitionCount = 0
  for (const [topic, assignedCount] of assignedCounts(group)) {
    const count = topics.partitionCount(topic)
    if (assignedCount < count && latestCommit(state, group.id, topic, topics) !== undefined)
      grownPartitionCount += count
  }
  // A custom assigner may leave partitions out, so the same counts cause only one rebalance.
  if (grownPartitionCount === group.grownPartitionCount) return
  draft.group = { ...group, grownPartitionCount }
  if (grownPartitionCount > 0) prepareRebalance(draft)
}

function assignedCounts(group: ClassicGroup): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { assignment } of group.members.values())
    for (const [topic, { size }] of assignedPartitions(assignment))
      counts.set(topic, (counts.get(topic) ?? 0) + size)
  return counts
}

function append(draft: GroupDraft, records: readonly GroupRecord[]): void {
  for (const record of records) draft.records.push(record)
}
