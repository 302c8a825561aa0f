/** Accounts for a partition's offsets: which can be read, which an open transaction holds back, and which are not due yet. */

import { ClientError, type TopicPartition } from '../../client/index.ts'
import {
  Admin,
  byTopic,
  type Cluster,
  type ListOffsetsOptions,
  partitionName,
} from '../../client/internal.ts'
import { EXPLAIN_PARTITIONS_MAX, explain } from '../../protocol/extensions/explain.ts'
import { availableOffsets, sum } from '../partial-results.ts'

export interface LedPartition extends TopicPartition {
  readonly leader: number
}

/** `start <= stableEnd <= dueEnd <= end` */
export interface PartitionAccount {
  readonly start: number
  /** Where a `read_committed` consumer stops. */
  readonly stableEnd: number
  /** Where a `read_uncommitted` consumer stops. */
  readonly dueEnd: number
  /** The high watermark. */
  readonly end: number
  /** When the record at `dueEnd` is due. Null if there is none, or if its leader did not report that. */
  readonly nextDueMs: number | null
}

/** The counts are distances of offsets, so they include compacted records and transaction markers. */
export interface RecordAccount {
  readonly readableCount: number
  /** In or behind an open transaction. */
  readonly heldCount: number
  /** Not due yet, under `delivery.delay.ms`. */
  readonly delayedCount: number
  readonly nextDueMs: number | null
}

const EXPLAIN_TIMEOUT_MS = 2_000

/** By partition name. A delay counts from a record's arrival, which only the broker knows. */
async function fetchDueTimes(
  cluster: Cluster,
  delayed: readonly LedPartition[],
): Promise<Map<string, number>> {
  const times = new Map<string, number>()
  const fetchFrom = async (leader: number, led: readonly LedPartition[]): Promise<void> => {
    for (let index = 0; index < led.length; index += EXPLAIN_PARTITIONS_MAX) {
      const topics = byTopic(led.slice(index, index + EXPLAIN_PARTITIONS_MAX)).map(([name, group]) => ({
        name,
        partitions: group.map(({ partition }) => partition),
      }))
      const request = { groupId: null, topics }
      const { leaders } = await cluster.request(leader, explain, request, { timeoutMs: EXPLAIN_TIMEOUT_MS })
      for (const one of leaders) if (one.nextDueMs >= 0n) times.set(partitionName(one), Number(one.nextDueMs))
    }
  }

  await Promise.all(
    Array.from(
      Map.groupBy(delayed, ({ leader }) => leader),
      ([leader, led]) =>
        fetchFrom(leader, led).catch((error: unknown) => {
          // The counts hold without the time.
          if (!(error instanceof ClientError)) throw error
        }),
    ),
  )
  return times
}

/** By partition name. A partition whose leader does not respond is absent. */
export async function fetchAccounts(
  cluster: Cluster,
  partitions: readonly LedPartition[],
  options: ListOffsetsOptions,
): Promise<Map<string, PartitionAccount>> {
  const admin = new Admin(cluster)
  let responding = partitions
  const lookUp = async (
    at: 'earliest' | 'latest',
    view: ListOffsetsOptions,
  ): Promise<Map<string, number>> => {
    const offsets = await availableOffsets(admin, responding, at, { ...options, ...view })
    responding = responding.filter((one) => offsets.has(partitionName(one)))
    return offsets
  }

  // The highest end comes first. In any other order, a record that arrives between two lookups would seem to be held back.
  const [starts, ends] = await Promise.all([
    lookUp('earliest', {}),
    lookUp('latest', { includeDelayed: true }),
  ])
  const dueEnds = await lookUp('latest', {})
  const stableEnds = await lookUp('latest', { isolation: 'read_committed' })

  const bounds = responding.map((one) => {
    const name = partitionName(one)
    const start = starts.get(name) as number
    const stableEnd = Math.max(start, stableEnds.get(name) as number)
    const dueEnd = Math.max(stableEnd, dueEnds.get(name) as number)
    return { one, name, start, stableEnd, dueEnd, end: Math.max(dueEnd, ends.get(name) as number) }
  })
  const dueTimes = await fetchDueTimes(
    cluster,
    bounds.filter(({ dueEnd, end }) => dueEnd < end).map(({ one }) => one),
  )
  return new Map(
    bounds.map(({ one: _, name, ...offsets }) => [
      name,
      { ...offsets, nextDueMs: dueTimes.get(name) ?? null },
    ]),
  )
}

export function readableEndOf({ stableEnd, dueEnd }: PartitionAccount, uncommitted = false): number {
  return uncommitted ? dueEnd : stableEnd
}

/** A transaction holds nothing back from a reader of `uncommitted` records. */
export function totalOf(accounts: readonly PartitionAccount[], uncommitted = false): RecordAccount {
  const dueTimes = accounts.flatMap(({ nextDueMs }) => nextDueMs ?? [])
  return {
    readableCount: sum(accounts.map((one) => readableEndOf(one, uncommitted) - one.start)),
    heldCount: sum(accounts.map((one) => one.dueEnd - readableEndOf(one, uncommitted))),
    delayedCount: sum(accounts.map(({ dueEnd, end }) => end - dueEnd)),
    nextDueMs: dueTimes.length === 0 ? null : dueTimes.reduce((a, b) => Math.min(a, b)),
  }
}
