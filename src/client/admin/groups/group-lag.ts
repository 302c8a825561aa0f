/**
 * How far groups are behind, in records and in time. Sluice's coordinators report that. From Kafka, only the records can be
 * counted.
 */
import { partitionName } from '../../../common/partitions.ts'
import type { GroupPause } from '../../../common/reports/pauses.ts'
import {
  type DescribeLagResponse,
  describeLag,
  type Progress,
} from '../../../protocol/extensions/groups/group-lag.ts'
import { ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import { AdminError, type BatchOptions, byTopicAndPartition, checked } from '../batch.ts'
import type { GroupDetails, GroupListing } from './group-details.ts'
import { reportedOffsets } from './group-offsets.ts'
import { describeGroups, listAllGroups } from './groups.ts'
import { type GroupPosition, listPositions } from './positions.ts'

/** A number that is unknown is null. */
export interface PartitionProgress extends TopicPartition {
  /** The start offset of a share group. Null if the group has none, and the lag then counts from the group's start. */
  readonly committedOffset: number | null
  /** The offset of the oldest unread record, or the end. */
  readonly unreadOffset: number | null
  readonly endOffset: number | null
  readonly lag: number | null
  /** For how long that record has waited. It may be up to 10 s or a sixteenth more. */
  readonly waitMs: number | null
  readonly progress: Progress
  /** For how long the group has not advanced although it could. */
  readonly standstillMs: number | null
  /** Set if the group gets the records from `offset` on again and again. */
  readonly failure: {
    readonly offset: number
    /** The record that fails is below this offset. */
    readonly endOffset: number
    /** The brokers can find it, by serving one record at a time. */
    readonly canIsolate: boolean
    readonly attemptCount: number
    readonly lastAgeMs: number
  } | null
  /** Why the records that a share group has given up cannot leave its queue. */
  readonly deadLetterProblem: string | null
}

export interface GroupLag extends GroupListing {
  readonly memberCount: number | null
  /** For how long the group has had neither a member nor a commit. */
  readonly idleMs: number | null
  readonly pauses: readonly GroupPause[]
  /** One process has used the group and left, and no other is expected. */
  readonly isDiscarded: boolean
  /** The group's topics that the caller may not describe. */
  readonly hiddenTopicCount: number
  /** Every partition of the topics that it reads, and that the caller may describe. Instead, why they are unknown. */
  readonly partitions: readonly PartitionProgress[] | 'denied' | 'unavailable'
}

export interface GroupDescription extends GroupDetails, GroupLag {
  readonly memberCount: number
  readonly partitions: readonly PartitionProgress[]
}

export interface LagTotals {
  /** Null unless every partition's is known. */
  readonly lag: number | null
  readonly waitMs: number | null
}

const GROUPS_IN_FLIGHT_MAX = 100
const UNKNOWN = {
  unreadOffset: null,
  endOffset: null,
  lag: null,
  waitMs: null,
  progress: 'unknown',
  standstillMs: null,
  failure: null,
  deadLetterProblem: null,
} as const

export function lagTotals(partitions: GroupLag['partitions']): LagTotals {
  if (typeof partitions === 'string') return { lag: null, waitMs: null }
  const combine = (field: keyof LagTotals, add: (a: number, b: number) => number): number | null =>
    partitions.reduce<number | null>(
      (total, { [field]: value }) => (total === null || value === null ? null : add(total, value)),
      0,
    )
  return { lag: combine('lag', (a, b) => a + b), waitMs: combine('waitMs', Math.max) }
}

function numberOrNull(value: bigint): number | null {
  return value < 0n ? null : Number(value)
}

function fromWire({
  groupId,
  type,
  protocolType,
  state,
  memberCount,
  idleMs,
  pauses,
  isDiscarded,
  hiddenTopicCount,
  partitions,
}: DescribeLagResponse['groups'][number]): GroupLag {
  const converted = partitions.map(({ topic, partition, failingOffset, attemptCount, ...one }) => ({
    topic,
    partition,
    committedOffset: numberOrNull(one.committedOffset),
    unreadOffset: numberOrNull(one.unreadOffset),
    endOffset: numberOrNull(one.endOffset),
    lag: numberOrNull(one.lag),
    waitMs: numberOrNull(one.waitMs),
    progress: one.progress as Progress,
    standstillMs: numberOrNull(one.standstillMs),
    failure:
      failingOffset < 0n
        ? null
        : {
            offset: Number(failingOffset),
            endOffset: Number(one.suspectEndOffset < 0n ? one.endOffset : one.suspectEndOffset),
            canIsolate: one.canIsolate,
            attemptCount,
            lastAgeMs: Number(one.lastAttemptAgeMs),
          },
    deadLetterProblem: one.deadLetterProblem,
  }))
  return {
    groupId,
    type,
    protocolType,
    state,
    memberCount,
    idleMs: numberOrNull(idleMs),
    pauses: pauses.map(({ topic, principal, clientHost, sinceMs, untilMs }) => ({
      topic,
      principal,
      clientHost,
      sinceMs: Number(sinceMs),
      untilMs: numberOrNull(untilMs),
    })),
    isDiscarded,
    hiddenTopicCount,
    partitions: converted.sort(byTopicAndPartition),
  }
}

/** Null if the broker is not one of Sluice's. */
async function requestLag(
  cluster: Cluster,
  nodeId: number,
  groupId: string | null,
): Promise<GroupLag[] | null> {
  const connection = await cluster.connection(nodeId)
  if (connection.versionOf(describeLag) === null) return null
  const response = await connection.request(describeLag, { groupId })
  return checked(response, groupId === null ? `groups of broker ${nodeId}` : `group ${groupId}`).groups.map(
    fromWire,
  )
}

/** The groups' offsets by Kafka's APIs, without their lag. */
async function fetchPositions(
  cluster: Cluster,
  groups: readonly GroupListing[],
  options: BatchOptions,
): Promise<GroupLag[]> {
  if (groups.length === 0) return []
  const ids = groups.map(({ groupId }) => groupId)
  const described = await describeGroups(cluster, ids, options).catch((error: unknown) => {
    if (!(error instanceof AdminError)) throw error
    return error.succeeded.map(({ value }) => value as GroupDetails)
  })
  const membersOf = new Map(described.map(({ groupId, members }) => [groupId, members]))
  const { topics } = await cluster.retrying(() => cluster.refresh(null), options.retryMs, options.signal)
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))

  const partitionsOf = (groupId: string, positions: readonly GroupPosition[]): PartitionProgress[] => {
    const byName = new Map(positions.map((one) => [partitionName(one), one]))
    const assigned = membersOf.get(groupId)?.flatMap(({ assignment }) => assignment) ?? []
    return [...new Set([...positions, ...assigned].map(({ topic }) => topic))].sort().flatMap((topic) =>
      Array.from({ length: counts.get(topic) ?? 0 }, (_, partition) => {
        const { offset = null, lag = null } = byName.get(partitionName({ topic, partition })) ?? {}
        return { ...UNKNOWN, topic, partition, committedOffset: offset, lag }
      }),
    )
  }
  const fetchOne = async ({ groupId, type, protocolType, state }: GroupListing): Promise<GroupLag> => {
    const partitions = await listPositions(cluster, { groupId, type }, options).then(
      (positions) => partitionsOf(groupId, positions),
      (error: unknown) => {
        if (!(error instanceof ClientError) || error.code === 'SASL_AUTHENTICATION_FAILED') throw error
        return error.code === 'GROUP_AUTHORIZATION_FAILED' ? 'denied' : 'unavailable'
      },
    )
    return {
      groupId,
      type,
      protocolType,
      state,
      memberCount: membersOf.get(groupId)?.length ?? null,
      idleMs: null,
      pauses: [],
      isDiscarded: false,
      hiddenTopicCount: 0,
      partitions,
    }
  }

  const found: GroupLag[] = []
  for (let next = 0; next < groups.length; next += GROUPS_IN_FLIGHT_MAX)
    found.push(...(await Promise.all(groups.slice(next, next + GROUPS_IN_FLIGHT_MAX).map(fetchOne))))
  return found
}

/** Requests the ends that no coordinator has reported. That comes after the offsets, so that none is beyond its end. */
async function withEnds(
  cluster: Cluster,
  groups: readonly GroupLag[],
  options: BatchOptions,
): Promise<GroupLag[]> {
  const unknown = groups.flatMap(({ partitions }) =>
    typeof partitions === 'string' ? [] : partitions.filter(({ endOffset }) => endOffset === null),
  )
  const distinct = (all: readonly TopicPartition[]): TopicPartition[] => [
    ...new Map(
      all.map(({ topic, partition }) => [partitionName({ topic, partition }), { topic, partition }]),
    ).values(),
  ]
  const uncommitted = unknown.filter(({ committedOffset }) => committedOffset === null)
  const [starts, ends] = await Promise.all([
    reportedOffsets(cluster, distinct(uncommitted), 'earliest', options),
    reportedOffsets(cluster, distinct(unknown), 'latest', options),
  ])

  const complete = (one: PartitionProgress, isShared: boolean): PartitionProgress => {
    const endOffset = one.endOffset === null ? ends.get(partitionName(one)) : undefined
    if (endOffset === undefined) return one
    const position = one.committedOffset ?? starts.get(partitionName(one))
    // A share group's lag leaves out the finished records, which only its coordinator knows.
    const lag = isShared || position === undefined ? one.lag : Math.max(0, endOffset - position)
    const progress = lag === 0 && one.progress === 'unknown' ? 'caught-up' : one.progress
    return { ...one, endOffset, lag, progress, ...(lag === 0 && { waitMs: 0 }) }
  }
  return groups.map((group) => {
    const { partitions, type } = group
    return typeof partitions === 'string'
      ? group
      : { ...group, partitions: partitions.map((one) => complete(one, type === 'share')) }
  })
}

/** Every group that the caller may list, sorted by id. Rejects if a broker's groups cannot be listed. */
export async function surveyGroups(cluster: Cluster, options: BatchOptions = {}): Promise<GroupLag[]> {
  const listed = await listAllGroups(cluster, options)
  const requests = cluster.nodes.map(({ nodeId }) =>
    requestLag(cluster, nodeId, null).catch((error: unknown) => {
      // Kafka's APIs say what is wrong with each of its groups.
      if (error instanceof ClientError && error.retriable) return null
      throw error
    }),
  )
  const reported = new Map(
    (await Promise.all(requests)).flatMap((groups) => groups ?? []).map((group) => [group.groupId, group]),
  )

  // A dead leader must not hold up the whole list.
  const once = { ...options, retryMs: 0 }
  const others = await fetchPositions(
    cluster,
    listed.filter(({ groupId }) => !reported.has(groupId)),
    once,
  )
  for (const group of others) reported.set(group.groupId, group)
  return withEnds(
    cluster,
    listed.flatMap(({ groupId }) => reported.get(groupId) ?? []),
    once,
  )
}

/** One group with its members. `leaderOptions` limit the wait for the partitions' leaders. Throws GROUP_ID_NOT_FOUND for an unknown group. */
export async function describeGroup(
  cluster: Cluster,
  groupId: string,
  leaderOptions: BatchOptions = {},
): Promise<GroupDescription> {
  const [details] = (await describeGroups(cluster, [groupId])) as [GroupDetails]
  const attempt = async (): Promise<GroupLag> => {
    const reported = await cluster.atCoordinator(groupId, (nodeId) => requestLag(cluster, nodeId, groupId))
    const [group] = reported?.length ? reported : await fetchPositions(cluster, [details], {})
    if (group !== undefined && typeof group.partitions !== 'string') return group
    throw new ClientError(
      'COORDINATOR_NOT_AVAILABLE',
      `group ${groupId}: its offsets could not be read`,
      true,
    )
  }
  const found = await cluster.retrying(attempt)
  const [{ idleMs, pauses, isDiscarded, hiddenTopicCount, partitions }] = (await withEnds(
    cluster,
    [found],
    leaderOptions,
  )) as [GroupLag]
  return {
    ...details,
    memberCount: details.members.length,
    idleMs,
    pauses,
    isDiscarded,
    hiddenTopicCount,
    partitions: partitions as readonly PartitionProgress[],
  }
}
