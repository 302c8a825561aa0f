/**
 * Counts the records in ranges of partitions, their bytes, and the groups that have not read them. It uses only Kafka's APIs.
 *
 * Records are counted by offsets, so transaction markers and the gaps of compaction count too. Bytes are the range's share of
 * the partition. A count is advice: what the caller may not describe, or the cluster does not return in time, is reported as
 * unknown and fails no command.
 */
import { ClientError, type OffsetSpec, type TopicPartition } from '../../client/index.ts'
import { Admin, type Cluster, existingOnly, listPositions, partitionName } from '../../client/internal.ts'
import { withTimeout } from '../../runtime/scheduling/waiting.ts'
import { availableOffsets, sum } from '../partial-results.ts'

/** The offsets from `from` up to, but not including, `to`. The defaults are the ends of the log. */
export interface OffsetRange extends TopicPartition {
  readonly from?: number | undefined
  /** Null if it could not be looked up. */
  readonly to?: number | null | undefined
}

/** Infinity is no limit. */
export interface Retention {
  readonly ms: number
  readonly bytes: number
}

export interface RecordCount {
  readonly records: number
  /** Null if a partition's size is unknown. */
  readonly bytes: number | null
  /** The partitions that the other figures leave out, such as those without a leader. */
  readonly uncountedPartitions: number
}

export interface UnreadCounts {
  /** The groups that have offsets for one of the topics and have not read all of the ranges, with the most records first. */
  readonly groups: readonly { readonly groupId: string; readonly records: number }[]
  /** False if the offsets of a group are unknown. */
  readonly isComplete: boolean
}

interface CountedRange extends TopicPartition {
  readonly from: number
  readonly to: number
  /** The number of offsets in the whole log. */
  readonly logLength: number
}

interface GroupPositions {
  readonly groupId: string
  readonly topics: ReadonlySet<string>
  /** By partition name. */
  readonly offsets: ReadonlyMap<string, number | null>
}

/** Enough to follow a leader that has just moved. A partition without one must not delay the command for long. */
const BRIEFLY = { retryMs: 500 }
const LOOKUP_MS_MAX = 3_000
const GROUPS_IN_FLIGHT_MAX = 100

/** Resolves to null if the cluster refuses the call or is too slow. */
export function orUnknown<Value>(cluster: Cluster, call: Promise<Value>): Promise<Value | null> {
  const onTimeout = (): Error => new ClientError('TIMED_OUT', 'the lookup took too long', true)
  return withTimeout(cluster.world.clock, LOOKUP_MS_MAX, call, onTimeout).catch((error: unknown) => {
    if (error instanceof ClientError) return null
    throw error
  })
}

/** A broker serves a connection's requests in order, so a count on the caller's own could delay the change itself. */
export async function withCounter<Result>(
  cluster: Cluster,
  work: (counter: RecordCounter) => Promise<Result>,
): Promise<Result> {
  const own = cluster.fork()
  try {
    return await work(new RecordCounter(own))
  } finally {
    await own.close()
  }
}

export type { RecordCounter }

/** It reads the sizes and the groups' offsets once. */
class RecordCounter {
  readonly cluster: Cluster
  readonly #admin: Admin
  #sizes: Promise<ReadonlyMap<string, number>> | undefined
  #groups: Promise<(GroupPositions | null)[]> | undefined

  constructor(cluster: Cluster) {
    this.cluster = cluster
    this.#admin = new Admin(cluster)
  }

  /** Leaves out the topics that do not exist. Null if the others are unknown. */
  async fetchPartitions(topics: readonly string[]): Promise<TopicPartition[] | null> {
    const described = await orUnknown(this.cluster, existingOnly(this.#admin.describeTopics(topics, BRIEFLY)))
    if (described === null) return null
    return described.flatMap(({ name, partitions }) =>
      partitions.map(({ partition }) => ({ topic: name, partition })),
    )
  }

  /** The ranges that lie beyond `retention` now. A broker deletes only whole segments of them, and by default none that arrived within it. */
  async findExpired(partitions: readonly TopicPartition[], { ms, bytes }: Retention): Promise<OffsetRange[]> {
    const sinceMs = Math.floor(this.cluster.calendar.wallMs() - ms)
    const [starts, ends, sizes, recent] = await Promise.all([
      this.#fetchOffsets(partitions, 'earliest'),
      this.#fetchOffsets(partitions, 'latest'),
      this.#fetchSizes(),
      this.#fetchOffsets(partitions, sinceMs > 0 ? sinceMs : 'earliest'),
    ])

    return partitions.map((partition) => {
      const name = partitionName(partition)
      const [start, end, firstRecent] = [starts, ends, recent].map((offsets) => offsets.get(name))
      const size = Number.isFinite(bytes) ? sizes.get(name) : 0
      if (start === undefined || end === undefined || firstRecent === undefined || size === undefined)
        return { ...partition, to: null }
      const firstThatFits = size > bytes ? end - Math.floor(((end - start) * bytes) / size) : start
      return { ...partition, to: Math.max(firstRecent, firstThatFits) }
    })
  }

  async count(ranges: readonly OffsetRange[]): Promise<RecordCount> {
    const [resolved, sizes] = await Promise.all([this.#resolve(ranges), this.#fetchSizes()])
    const filled = resolved.filter(({ from, to }) => to > from)
    const bytes = sum(
      filled.map(
        (range) =>
          ((sizes.get(partitionName(range)) ?? Number.NaN) * (range.to - range.from)) / range.logLength,
      ),
    )
    return {
      records: sum(filled.map(({ from, to }) => to - from)),
      bytes: Number.isNaN(bytes) ? null : Math.round(bytes),
      uncountedPartitions: ranges.length - resolved.length,
    }
  }

  async countUnread(ranges: readonly OffsetRange[]): Promise<UnreadCounts> {
    this.#groups ??= this.#fetchGroups()
    const [resolved, all] = await Promise.all([this.#resolve(ranges), this.#groups])
    const byTopic = Map.groupBy(resolved, ({ topic }) => topic)

    const known = all.filter((group) => group !== null)
    const groups = known.map(({ groupId, topics, offsets }) => {
      const unread = [...topics]
        .flatMap((topic) => byTopic.get(topic) ?? [])
        .map((range) => Math.max(0, range.to - Math.max(range.from, offsets.get(partitionName(range)) ?? 0)))
      return { groupId, records: sum(unread) }
    })
    return {
      groups: groups.filter(({ records }) => records > 0).sort((a, b) => b.records - a.records),
      isComplete: known.length === all.length,
    }
  }

  /** Limits the ranges to their logs, and leaves out those with an unknown end. */
  async #resolve(ranges: readonly OffsetRange[]): Promise<CountedRange[]> {
    const [starts, ends] = await Promise.all([
      this.#fetchOffsets(ranges, 'earliest'),
      this.#fetchOffsets(ranges, 'latest'),
    ])
    return ranges.flatMap(({ topic, partition, from = 0, to = Number.POSITIVE_INFINITY }) => {
      const [start, end] = [starts, ends].map((offsets) => offsets.get(partitionName({ topic, partition })))
      if (start === undefined || end === undefined || to === null) return []
      return [
        { topic, partition, from: Math.max(from, start), to: Math.min(to, end), logLength: end - start },
      ]
    })
  }

  async #fetchOffsets(partitions: readonly TopicPartition[], at: OffsetSpec): Promise<Map<string, number>> {
    return (
      (await orUnknown(
        this.cluster,
        availableOffsets(this.#admin, partitions, at, { ...BRIEFLY, includeDelayed: true }),
      )) ?? new Map()
    )
  }

  /** By partition name: the size of the largest replica, or of the copy in tiered storage. */
  #fetchSizes(): Promise<ReadonlyMap<string, number>> {
    const fetchOnce = async (): Promise<Map<string, number>> => {
      await orUnknown(this.cluster, this.cluster.refresh([]))
      const directories = await Promise.all(
        this.cluster.nodes.map(({ nodeId }) =>
          orUnknown(this.cluster, this.#admin.describeLogDirs([nodeId], BRIEFLY)),
        ),
      )
      const sizes = new Map<string, number>()
      for (const replica of directories.flat().flatMap((directory) => directory?.replicas ?? [])) {
        const name = partitionName(replica)
        sizes.set(name, Math.max(sizes.get(name) ?? 0, replica.sizeBytes, replica.remoteBytes ?? 0))
      }
      return sizes
    }
    this.#sizes ??= fetchOnce()
    return this.#sizes
  }

  /** Null stands for groups whose offsets are unknown. */
  async #fetchGroups(): Promise<(GroupPositions | null)[]> {
    const { cluster } = this
    const deadlineMs = cluster.world.clock.monotonicMs() + LOOKUP_MS_MAX
    const listed = await orUnknown(cluster, this.#admin.listGroups(BRIEFLY))
    if (listed === null) return [null]

    const fetchOne = async (group: (typeof listed)[number]): Promise<GroupPositions | null> => {
      const positions = await orUnknown(cluster, listPositions(cluster, group, BRIEFLY))
      if (positions === null) return null
      return {
        groupId: group.groupId,
        topics: new Set(positions.map(({ topic }) => topic)),
        offsets: new Map(positions.map((one) => [partitionName(one), one.offset])),
      }
    }
    const found: (GroupPositions | null)[] = []
    for (let next = 0; next < listed.length; next += GROUPS_IN_FLIGHT_MAX) {
      if (cluster.world.clock.monotonicMs() > deadlineMs) return [...found, null]
      found.push(...(await Promise.all(listed.slice(next, next + GROUPS_IN_FLIGHT_MAX).map(fetchOne))))
    }
    return found
  }
}
