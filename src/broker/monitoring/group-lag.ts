/** The lag of the groups that this broker coordinates, in records and in time. The metrics, the CLI and the console all show this. */

import { partitionName } from '../../common/partitions.ts'
import { isDiscarded } from '../../coordination/explain/discarded-groups.ts'
import { membersOf } from '../../coordination/explain/group-changes.ts'
import { judgeProgress, type Refetch, type Verdict } from '../../coordination/explain/progress.ts'
import { eachPartition } from '../../coordination/groups/consumer/partitions.ts'
import type { TopicLookup } from '../../coordination/groups/decision.ts'
import {
  type GroupPosition,
  groupPositions,
  lastUsedMs,
} from '../../coordination/groups/describe/group-positions.ts'
import { type ListedGroup, listGroups } from '../../coordination/groups/describe/list-groups.ts'
import { ownedPartitions } from '../../coordination/groups/holds/enforce.ts'
import { holdsOf, isPaused } from '../../coordination/groups/holds/holds.ts'
import { isCommitless, NO_OFFSET } from '../../coordination/groups/start-offsets.ts'
import type { GroupsState } from '../../coordination/groups/state.ts'
import type { Pause } from '../../protocol/stored/groups/holds.ts'
import { limits } from '../../runtime/limits.ts'
import { runInSlices } from '../../runtime/scheduling/slices.ts'
import { settleWithin } from '../../runtime/scheduling/waiting.ts'
import type { GroupCoordinators } from '../coordinators/groups/group-coordinators.ts'
import type { SharePersister, StateSummary } from '../coordinators/share/persister.ts'
import { type Backlog, UNKNOWN_BACKLOG } from './backlog.ts'
import { type BacklogServices, type Backlogs, fetchBacklogs } from './backlog-requests.ts'

export interface LagServices extends BacklogServices {
  readonly groups: Pick<GroupCoordinators, 'context' | 'owners'>
  readonly shares: { readonly persister: Pick<SharePersister, 'readSummary'> }
}

interface Position extends GroupPosition {
  /** Of a share group: the records after `offset` that are done. Null if its share coordinator has not responded. */
  readonly finishedCount?: number | null
}

export interface PartitionLag extends Position, Verdict {
  readonly backlog: Backlog
  /** Null if it is unknown. */
  readonly lag: number | null
  readonly deadLetterProblem: string | null
}

interface Group<Partition> {
  readonly listed: ListedGroup
  readonly state: GroupsState
  readonly partitions: readonly Partition[]
}

export interface GroupLag extends Group<PartitionLag> {
  readonly memberCount: number
  /** Null if it is unknown. */
  readonly idleMs: number | null
  readonly pauses: readonly Pause[]
  readonly isDiscarded: boolean
}

const NO_FILTERS = { statesFilter: [], typesFilter: [] }
const UNKNOWN: Verdict = { progress: 'unknown', standstillMs: -1, failure: null }

async function sharePositions(
  { shares, quorum, world }: LagServices,
  state: GroupsState,
  groupId: string,
): Promise<Position[]> {
  const group = state.shareGroups.get(groupId)
  const ids = [...eachPartition(group?.initialized ?? new Map())]
  let summaries: readonly StateSummary[] = []
  const reading = shares.persister.readSummary(groupId, ids).then((found) => {
    summaries = found
  })
  await settleWithin(world.clock, limits.lagRequestTimeoutMs, reading)

  const [owner = null] = group?.members.values() ?? []
  return ids.flatMap(({ topicId, partition }, index) => {
    const topic = quorum.image.topics.get(topicId)?.name
    const summary = summaries[index]
    const offset = summary?.errorCode === 0 ? summary.startOffset : NO_OFFSET
    const finishedCount = summary?.errorCode === 0 ? Math.max(0, summary.deliveryCompleteCount) : null
    return topic === undefined
      ? []
      : { topic, partition, committedOffset: offset, offset, reachedMs: null, owner, finishedCount }
  })
}

/** Returns a function that judges a position. */
function judge({ groups, world }: LagServices, backlogs: Backlogs) {
  const nowMs = world.clock.wallMs()
  const refetches = new Map<string, Refetch[]>()
  for (const [name, ofPartition] of Map.groupBy(backlogs.refetches, partitionName))
    refetches.set(
      name,
      ofPartition.map((one) => ({
        ...one,
        offset: Number(one.offset),
        endOffset: Number(one.endOffset),
        firstAgeMs: Number(one.firstAgeMs),
        lastAgeMs: Number(one.lastAgeMs),
      })),
    )
  const problems = new Map(
    backlogs.deadLetterProblems.map((one) => [`${partitionName(one)} ${one.groupId}`, one.reason]),
  )

  return ({ state, listed: { groupId } }: Group<Position>, position: Position): PartitionLag => {
    const { offset, reachedMs, owner, finishedCount } = position
    const backlog = finishedCount === null ? UNKNOWN_BACKLOG : backlogs.of(position)
    const { logStartOffset, endOffset } = backlog
    const deadLetterProblem = problems.get(`${partitionName(position)} ${groupId}`) ?? null
    if (endOffset < 0n) return { ...position, ...UNKNOWN, backlog, lag: null, deadLetterProblem }

    const verdict = judgeProgress({
      unreadOffset: Number(backlog.unreadOffset),
      endOffset: Number(endOffset),
      isUnstable: backlog.isUnstable,
      waitMs: Number(backlog.waitMs),
      commit: reachedMs === null ? null : { offset: Number(offset), ageMs: nowMs - reachedMs },
      occupiedMs: groups.owners.occupiedMs(groupId, nowMs),
      owner,
      departures: groups.owners.departuresFrom(state, groupId, position, nowMs),
      // A share group's members send no Fetch requests.
      refetches: (finishedCount === undefined && refetches.get(partitionName(position))) || [],
    })
    // Deleted records are no lag, and neither are markers at the end, which a consumer passes without a commit.
    const fromOffset =
      backlog.unreadOffset >= endOffset ? endOffset : offset < logStartOffset ? logStartOffset : offset
    const lag = Number(endOffset - fromOffset) - (finishedCount ?? 0)
    return { ...position, ...verdict, backlog, lag: Math.max(0, lag), deadLetterProblem }
  }
}

/** No broker knows how far a commitless group has read. It starts at the end, so no record waits for it while it has no member. */
function withoutPosition(one: PartitionLag): PartitionLag {
  if (one.lag === null || one.failure !== null) return one
  const backlog = { ...one.backlog, unreadOffset: one.backlog.endOffset, waitMs: 0n, retentionPercent: 0 }
  const isOver = one.owner === null || one.progress === 'caught-up'
  return {
    ...one,
    backlog,
    standstillMs: 0,
    progress: isOver ? 'caught-up' : 'reading',
    lag: isOver ? 0 : null,
  }
}

/** Whatever a paused group did before, it is not stuck now. */
function withPauses(
  { state, listed: { groupId } }: Group<Position>,
  partitions: readonly PartitionLag[],
  topics: TopicLookup,
): readonly PartitionLag[] {
  const holds = holdsOf(state, groupId)
  if (holds.pauses.length === 0) return partitions
  const owned = new Set(ownedPartitions(state, groupId, topics).map(partitionName))
  return partitions.map((one) => {
    if (!isPaused(holds, one.topic)) return one
    return {
      ...one,
      progress: owned.has(partitionName(one)) ? 'pausing' : 'paused',
      standstillMs: 0,
      failure: null,
    }
  })
}

/** The states are immutable and older than the end offsets, so no commit can overtake those. */
export async function collectGroupLag(
  services: LagServices,
  states: readonly GroupsState[],
  isWanted: (groupId: string) => boolean = () => true,
): Promise<GroupLag[]> {
  const { clock } = services.world
  const context = services.groups.context()
  const groups: Group<Position>[] = []
  const shareReads: Promise<unknown>[] = []
  function* findPositions(): Generator<void, void> {
    for (const state of states)
      for (const listed of listGroups(state, NO_FILTERS).filter(({ groupId }) => isWanted(groupId))) {
        const add = (partitions: Position[]): number => groups.push({ listed, state, partitions })
        if (listed.groupType === 'share')
          shareReads.push(sharePositions(services, state, listed.groupId).then(add))
        else add(groupPositions(state, listed.groupId, context))
        yield
      }
  }
  await runInSlices(clock, findPositions())
  await Promise.all(shareReads)

  const lagOf = judge(
    services,
    await fetchBacklogs(
      services,
      groups.flatMap(({ partitions }) => partitions),
    ),
  )
  function* judgeAll(): Generator<void, GroupLag[]> {
    const found: GroupLag[] = []
    for (const group of groups) {
      const {
        state,
        listed: { groupId },
      } = group
      const usedMs = lastUsedMs(state, groupId, context.nowMs)
      const lags = group.partitions.map((position) => lagOf(group, position))
      found.push({
        ...group,
        partitions: withPauses(
          group,
          isCommitless(state, groupId) ? lags.map(withoutPosition) : lags,
          context.topics,
        ),
        pauses: holdsOf(state, groupId).pauses,
        isDiscarded: isDiscarded(state, groupId),
        memberCount: membersOf(state, groupId).size,
        idleMs: usedMs === null ? null : Math.max(0, context.nowMs - usedMs),
      })
      yield
    }
    return found
  }
  return runInSlices(clock, judgeAll())
}
