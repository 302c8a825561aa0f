/** Resets the offsets of a group without members, for `sluice group reset` and the console. */
import { ClientError, type TopicPartition } from '../../client/index.ts'
import {
  Admin,
  alterPositions,
  byTopic,
  type Cluster,
  fetchGroupType,
  type GroupPosition,
  listPositions,
  partitionName,
} from '../../client/internal.ts'
import { countOf } from '../../formats/amounts.ts'
import { describeOffsetDeletion, describeOffsetReset } from '../impact/losses.ts'
import { withCounter } from '../impact/record-counter.ts'
import {
  type ClampedOffset,
  clampOffsets,
  fetchPartitions,
  offsetsAt,
  type Position,
} from '../records/positions.ts'
import { Refusal } from '../refusal.ts'

export interface ResetRequest {
  readonly groupId: string
  /** The default is every topic that the group has offsets for. */
  readonly topics?: readonly string[] | undefined
  readonly partitions?: readonly number[] | undefined
  /** A null offset is one to delete. */
  readonly to:
    | Position
    | { readonly kind: 'shift'; readonly by: number }
    | { readonly kind: 'list'; readonly offsets: readonly GroupPosition[] }
  /** A group that does not exist becomes a share group. */
  readonly isShared?: boolean | undefined
}

export interface OffsetChange extends TopicPartition {
  readonly offset: number | null
  /** If it is set, the reset is refused once the group has another offset. */
  readonly previousOffset?: number | null | undefined
}

export interface ResetPlan {
  readonly group: { readonly groupId: string; readonly type: string }
  readonly isNew: boolean
  readonly changes: readonly (OffsetChange & { readonly previousOffset: number | null })[]
  readonly warnings: readonly string[]
}

/** How a coordinator refuses the offsets of a caller that is not among the members. */
const ACTIVE_GROUP_CODES: readonly string[] = ['UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP']

export function isActiveGroup(error: unknown): error is ClientError {
  return error instanceof ClientError && ACTIVE_GROUP_CODES.includes(error.code)
}

function offsetsByName(positions: readonly GroupPosition[]): Map<string, number | null> {
  return new Map(positions.map((one) => [partitionName(one), one.offset]))
}

async function findOffsets(
  cluster: Cluster,
  request: ResetRequest,
  committed: readonly GroupPosition[],
): Promise<ClampedOffset[]> {
  const { groupId, to, topics = committed.map(({ topic }) => topic) } = request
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

export async function planReset(cluster: Cluster, request: ResetRequest): Promise<ResetPlan> {
  const { groupId, to, isShared } = request
  const type = await fetchGroupType(cluster, groupId)
  if (isShared && type !== null && type !== 'share')
    throw new Refusal(`group ${groupId} is a ${type} group; omit --share`)
  const group = { groupId, type: type ?? (isShared ? 'share' : 'classic') }
  const committed = await listPositions(cluster, group)
  const offsets = await findOffsets(cluster, request, committed)
  const unset = to.kind === 'list' ? to.offsets.filter(({ offset }) => offset === null) : []
  if (unset.length > 0 && group.type === 'share')
    throw new Refusal('a share group loses its offsets by topic; use sluice group delete-offsets')

  const previous = offsetsByName(committed)
  const previousOf = (id: TopicPartition): number | null => previous.get(partitionName(id)) ?? null
  const isNew = committed.length === 0 && type === null
  const warnings = await withCounter(cluster, async (counter) => [
    ...(isNew ? [`group ${groupId} does not exist; a reset creates it`] : []),
    ...describeClamping(offsets),
    ...(await describeOffsetReset(counter, groupId, committed, offsets)),
    ...(await describeOffsetDeletion(
      counter,
      groupId,
      unset.map((id) => ({ ...id, offset: previousOf(id) })),
    )),
  ])
  const changes = [...offsets, ...unset].map(({ topic, partition, offset }) => ({
    topic,
    partition,
    offset,
    previousOffset: previousOf({ topic, partition }),
  }))
  return { group, isNew, changes, warnings }
}

/** Commits exactly these offsets, so that a reset does what its preview has shown. */
export async function applyReset(
  cluster: Cluster,
  group: ResetPlan['group'],
  changes: readonly OffsetChange[],
): Promise<void> {
  const { groupId } = group
  const current = offsetsByName(await listPositions(cluster, group))
  const moved = changes.find(
    (one) =>
      one.previousOffset !== undefined && one.previousOffset !== (current.get(partitionName(one)) ?? null),
  )
  if (moved !== undefined)
    throw new Refusal(
      `group ${groupId} has moved in ${partitionName(moved)} since the preview. Stop its consumers, and try again`,
      'conflict',
    )

  const offsets = changes.flatMap(({ topic, partition, offset }) =>
    offset === null ? [] : { topic, partition, offset },
  )
  await alterPositions(cluster, group, offsets).catch((error: unknown) => {
    if (!isActiveGroup(error)) throw error
    throw new Refusal(
      `group ${groupId} has members. Stop its consumers first; sluice group describe --members lists them. To pass a record while they run, use sluice group skip (${error.code})`,
      'conflict',
    )
  })
  const unset = changes.flatMap(({ topic, partition, offset }) =>
    offset === null ? { topic, partition } : [],
  )
  if (unset.length > 0) await new Admin(cluster).deleteGroupOffsets(groupId, unset)
}
