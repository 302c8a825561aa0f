/** Resets the offsets of a group, also while it has members, for `sluice group reset` and the console. */

import { ClientError, type TopicPartition } from '../../client/index.ts'
import {
  Admin,
  alterPositions,
  byTopic,
  type Cluster,
  describeGroup,
  fetchGroupType,
  type GroupPosition,
  listPositions,
  partitionName,
} from '../../client/internal.ts'
import { countOf } from '../../formats/amounts.ts'
import { describeOffsetDeletion, describeOffsetRepeat, describeOffsetReset } from '../impact/losses.ts'
import { withCounter } from '../impact/record-counter.ts'
import {
  type ClampedOffset,
  clampOffsets,
  fetchPartitions,
  offsetsAt,
  type Position,
} from '../records/positions.ts'
import { Refusal } from '../refusal.ts'
import { requestMove } from './hold-requests.ts'
import { checkHoldable } from './pause.ts'

export interface ResetRequest {
  readonly groupId: string
  /** The default is every topic that the group has offsets for, except retry topics. */
  readonly topics?: readonly string[] | undefined
  readonly partitions?: readonly number[] | undefined
  /** A null offset is one to delete. */
  readonly to:
    | Position
    | { readonly kind: 'shift'; readonly by: number }
    | { readonly kind: 'list'; readonly offsets: readonly GroupPosition[] }
    | { readonly kind: 'group'; readonly groupId: string }
  /** A group that does not exist becomes a share group. */
  readonly isShared?: boolean | undefined
}

export interface OffsetChange extends TopicPartition {
  readonly offset: number | null
  /** If it is set, the reset is refused once the group has another offset. A running group may have advanced. */
  readonly previousOffset?: number | null | undefined
  /** A running group that has passed `offset` meanwhile stays where it is. */
  readonly isForward?: boolean | undefined
}

export interface ResetPlan {
  readonly group: { readonly groupId: string; readonly type: string }
  readonly isNew: boolean
  readonly changes: readonly (OffsetChange & {
    readonly previousOffset: number | null
    readonly isForward: boolean
  })[]
  readonly warnings: readonly string[]
}

/** How a coordinator refuses the offsets of a caller that is not among the members. */
const ACTIVE_GROUP_CODES: readonly string[] = ['UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP']

/** As in `billing.retry.1`, or Spring's `orders-retry-0`. */
const RETRY_TOPIC = /[._-]retry([._-]|\d|$)/i

export function isActiveGroup(error: unknown): error is ClientError {
  return error instanceof ClientError && ACTIVE_GROUP_CODES.includes(error.code)
}

function offsetsByName(positions: readonly GroupPosition[]): Map<string, number | null> {
  return new Map(positions.map((one) => [partitionName(one), one.offset]))
}

/** A replay sends each record that fails through the retry topics again, so their old records would repeat it several times. */
function retryTopicsOf({ topics, to }: ResetRequest, read: readonly string[]): string[] {
  const retryTopics = read.filter((topic) => RETRY_TOPIC.test(topic))
  const isDefault = topics === undefined && to.kind !== 'list' && to.kind !== 'group'
  return isDefault && retryTopics.length < read.length ? retryTopics : []
}

async function fetchOtherOffsets(
  cluster: Cluster,
  groupId: string,
  { topics, partitions }: ResetRequest,
): Promise<GroupPosition[]> {
  const type = await fetchGroupType(cluster, groupId)
  const offsets = (type === null ? [] : await listPositions(cluster, { groupId, type })).filter(
    ({ topic, partition, offset }) =>
      offset !== null && topics?.includes(topic) !== false && partitions?.includes(partition) !== false,
  )
  if (offsets.length === 0) throw new Refusal(`group ${groupId} has no such offsets to copy`, 'missing')
  return offsets
}

async function findOffsets(
  cluster: Cluster,
  request: ResetRequest,
  topics: readonly string[],
  committed: readonly GroupPosition[],
): Promise<ClampedOffset[]> {
  const { groupId, to } = request
  if (to.kind === 'group')
    return clampOffsets(
      cluster,
      await fetchOtherOffsets(cluster, to.groupId, request),
      ({ offset }) => offset ?? 0,
    )
  if (to.kind === 'list') {
    if (offsetsByName(to.offsets).size < to.offsets.length)
      throw new Refusal('--offsets names a partition twice')
    for (const [topic, ofTopic] of byTopic(to.offsets))
      await fetchPartitions(
        cluster,
        [topic],
        ofTopic.map(({ partition }) => partition),
      )
    return clampOffsets(
      cluster,
      to.offsets.filter(({ offset }) => offset !== null),
      ({ offset }) => offset ?? 0,
    )
  }

  if (topics.length === 0) throw new Refusal(`group ${groupId} has no committed offsets; name a topic`)
  const partitions = await fetchPartitions(cluster, topics, request.partitions)
  if (to.kind !== 'shift') return offsetsAt(cluster, partitions, to)

  const selected = new Set(partitions.map(partitionName))
  const shifted = committed.filter((one) => one.offset !== null && selected.has(partitionName(one)))
  if (shifted.length === 0) throw new Refusal(`group ${groupId} has no offsets to shift in these partitions`)
  return clampOffsets(cluster, shifted, ({ offset }) => (offset ?? 0) + to.by)
}

function describeClamping(offsets: readonly ClampedOffset[]): string[] {
  const clamped = offsets.filter(({ offset, wanted }) => offset !== wanted)
  return [...Map.groupBy(clamped, ({ offset, wanted }) => wanted > offset)].map(([isBeyond, same]) => {
    const { offset, wanted, ...first } = same[0] as ClampedOffset
    const side = isBeyond ? 'beyond the end' : 'before the start'
    const others = same.length > 1 ? `, and likewise for ${countOf(same.length - 1, 'other partition')}` : ''
    return `offset ${wanted} is ${side} of ${partitionName(first)}, so the group gets offset ${offset}${others}`
  })
}

/** The topics that the group's members read. Null if it has no members. Throws if those cannot be moved. */
async function fetchRunningTopics(cluster: Cluster, groupId: string): Promise<string[] | null> {
  if ((await fetchGroupType(cluster, groupId)) === null) return null
  const group = await describeGroup(cluster, groupId, { retryMs: 0 })
  if (group.memberCount === 0) return null

  const instead = 'It has members, so stop its consumers first; sluice group describe --members lists them'
  if (group.type === 'share') throw new Refusal(`group ${groupId} is a share group. ${instead}`, 'conflict')
  await checkHoldable(cluster, group, instead)
  return group.partitions.map(({ topic }) => topic)
}

export async function planReset(cluster: Cluster, request: ResetRequest): Promise<ResetPlan> {
  const { groupId, to, isShared } = request
  const type = await fetchGroupType(cluster, groupId)
  if (isShared && type !== null && type !== 'share')
    throw new Refusal(`group ${groupId} is a ${type} group; omit --share`)
  const group = { groupId, type: type ?? (isShared ? 'share' : 'classic') }
  const committed = await listPositions(cluster, group)
  const running = await fetchRunningTopics(cluster, groupId)
  const read = [...new Set([...committed.map(({ topic }) => topic), ...(running ?? [])])]
  const retryTopics = retryTopicsOf(request, read)
  const topics = request.topics ?? read.filter((topic) => !retryTopics.includes(topic))
  const offsets = await findOffsets(cluster, request, topics, committed)
  const unset = to.kind === 'list' ? to.offsets.filter(({ offset }) => offset === null) : []
  if (unset.length > 0 && group.type === 'share')
    throw new Refusal('a share group loses its offsets by topic; use sluice group delete-offsets')

  const previous = offsetsByName(committed)
  const previousOf = (id: TopicPartition): number | null => previous.get(partitionName(id)) ?? null
  const isNew = committed.length === 0 && type === null
  const isToEnd = to.kind === 'latest' && to.distance === 0
  const changes = [...offsets, ...unset].map(({ topic, partition, offset }) => {
    const previousOffset = previousOf({ topic, partition })
    const distance = offset === null || previousOffset === null ? 0 : offset - previousOffset
    const isForward = isToEnd ? distance >= 0 : distance > 0
    return { topic, partition, offset, previousOffset, isForward }
  })
  const warnings = await withCounter(cluster, async (counter) => [
    ...(isNew ? [`group ${groupId} does not exist; a reset creates it`] : []),
    ...(retryTopics.length > 0
      ? [`${retryTopics.join(', ')}: retry topics stay as they are, unless you name them`]
      : []),
    ...describeClamping(offsets),
    ...(await describeOffsetRepeat(counter, groupId, changes)),
    ...(await describeOffsetReset(counter, groupId, committed, offsets)),
    ...(await describeOffsetDeletion(
      counter,
      groupId,
      unset.map((id) => ({ ...id, offset: previousOf(id) })),
    )),
    ...(running === null
      ? []
      : [`group ${groupId} is running, and reads on until its members have the new offsets`]),
    ...(running !== null && committed.every(({ offset }) => offset === null)
      ? [
          `group ${groupId} has never committed. Until it does, it returns to the new offsets in each rebalance`,
        ]
      : []),
  ])
  return { group, isNew, changes, warnings }
}

async function moveRunningGroup(
  cluster: Cluster,
  groupId: string,
  changes: readonly OffsetChange[],
): Promise<void> {
  const byName = new Map(byTopic(changes))
  const described = await new Admin(cluster).describeTopics([...byName.keys()])
  const topics = described.map(({ name: topic, topicId }) => ({
    topic,
    topicId,
    partitions: (byName.get(topic) ?? []).map(({ partition, offset, previousOffset, isForward }) => ({
      partition,
      fromOffset: BigInt(isForward && offset !== null ? Math.min(offset, previousOffset ?? 0) : -1),
      toOffset: BigInt(offset ?? -1),
    })),
  }))
  await requestMove(cluster, { groupId, isSkip: false, topics })
}

/** Commits exactly these offsets, so that a reset does what its preview has shown. */
export async function applyReset(
  cluster: Cluster,
  group: ResetPlan['group'],
  changes: readonly OffsetChange[],
): Promise<void> {
  const { groupId } = group
  const isRunning = (await fetchRunningTopics(cluster, groupId)) !== null
  const current = offsetsByName(await listPositions(cluster, group))
  const moved = changes.find((one) => {
    const offset = current.get(partitionName(one)) ?? null
    if (one.previousOffset === undefined) return false
    return isRunning ? (offset ?? -1) < (one.previousOffset ?? -1) : offset !== one.previousOffset
  })
  if (moved !== undefined)
    throw new Refusal(
      `group ${groupId} has moved in ${partitionName(moved)} since the preview. Try again`,
      'conflict',
    )
  if (isRunning) return moveRunningGroup(cluster, groupId, changes)

  const offsets = changes.flatMap(({ topic, partition, offset }) =>
    offset === null ? [] : { topic, partition, offset },
  )
  await alterPositions(cluster, group, offsets).catch((error: unknown) => {
    if (!isActiveGroup(error)) throw error
    throw new Refusal(`a member has just joined group ${groupId}. Try again (${error.code})`, 'conflict')
  })
  const unset = changes.flatMap(({ topic, partition, offset }) =>
    offset === null ? { topic, partition } : [],
  )
  if (unset.length > 0) await new Admin(cluster).deleteGroupOffsets(groupId, unset)
}
