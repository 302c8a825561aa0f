/** Reads topics up to their end, standalone or in a consumer group. `consume` and `perf consume` share it. */

import { fetchPartitions, LATEST, offsetsAt, type Position } from '../../admin-tools/records/positions.ts'
import { ClientError, type ConsumerRecord, type PartitionOffset } from '../../client/index.ts'
import { type Cluster, Consumer, isRetriableError, partitionName } from '../../client/internal.ts'

/** How long to retry without `follow`. Long enough for a leader failover. */
const RETRY_TIMEOUT_MS = 30_000
/** How often to check for the end of the log while no record arrives. */
const POLL_MS = 50
const POLL_RECORDS_MAX = 5_000
const SESSION_TIMEOUT_MS = 30_000

export interface ReadOptions {
  readonly topics: readonly string[]
  readonly partitions?: readonly number[] | undefined
  /** In a group, it applies only to partitions without a committed offset, and must be an end of the log. */
  readonly start: Position
  /** The first position that is not read. It cannot be combined with `group` or `follow`. */
  readonly end?: Position | undefined
  readonly group?: string | undefined
  /** Otherwise reading stops at the end offsets from its start. */
  readonly follow: boolean
  readonly max?: number | undefined
  readonly isolation: 'read_committed' | 'read_uncommitted'
  readonly signal: AbortSignal
  /** Without a group: leaves records out, before `max` counts them. */
  readonly select?: ((records: readonly ConsumerRecord[]) => Promise<readonly ConsumerRecord[]>) | undefined
  /** Called when the partitions are known, which in a group takes a rebalance. */
  onAssigned(): void
  /** Without a group, called with the first offset of each partition, and the ends by partition name. */
  onRange?(starts: readonly PartitionOffset[], ends: ReadonlyMap<string, number>): void
  /** For the group's commits. */
  readonly metadata?: string | undefined
  /** The group has committed all records so far. */
  onCommitted?(): void
  /** A group commits the records only if this resolves to true. */
  onRecords(records: readonly ConsumerRecord[]): Promise<boolean> | boolean
}

export async function readRecords(cluster: Cluster, options: ReadOptions): Promise<void> {
  const { topics, start, group, follow, isolation } = options
  const partitions = await fetchPartitions(cluster, topics, options.partitions)
  const positions = group === undefined ? await offsetsAt(cluster, partitions, start, isolation) : null
  const endOffsets = follow ? [] : await offsetsAt(cluster, partitions, options.end ?? LATEST, isolation)
  const ends = new Map(endOffsets.map((end) => [partitionName(end), end.offset]))

  let hasAssignment = false
  const onAssigned = (): void => {
    hasAssignment = true
    options.onAssigned()
  }
  const consumer = new Consumer(cluster, {
    ...(group !== undefined && {
      groupId: group,
      topics: [...new Set(topics)],
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
    }),
    // If retention deletes the requested position, continue from the log start instead of the end.
    offsetReset: start === LATEST ? 'latest' : 'earliest',
    isolation,
    maxPollRecords: POLL_RECORDS_MAX,
    retryTimeoutMs: follow ? Number.POSITIVE_INFINITY : RETRY_TIMEOUT_MS,
    onAssigned,
    onRevoked: () => (hasAssignment = false),
    onLost: () => (hasAssignment = false),
  })

  // Compares positions, because the last records may never arrive: they may be deleted or be control records.
  const isDone = (): boolean =>
    !follow &&
    hasAssignment &&
    consumer
      .progress()
      .every(
        (one) =>
          one.position !== null && (one.lag === 0 || one.position >= (ends.get(partitionName(one)) ?? 0)),
      )

  try {
    if (positions !== null) {
      options.onRange?.(positions, ends)
      consumer.assign(positions.map(({ wanted: _, ...position }) => position))
      onAssigned()
    }
    await pollUntil(consumer, options, isDone, options.end && ends)
  } finally {
    await consumer.close()
  }
}

async function pollUntil(
  consumer: Consumer,
  options: ReadOptions,
  isDone: () => boolean,
  ends: ReadonlyMap<string, number> | undefined,
): Promise<void> {
  const { signal } = options
  let recordsLeft = options.max ?? Number.POSITIVE_INFINITY
  while (!signal.aborted && recordsLeft > 0 && !isDone()) {
    const handled: PartitionOffset[] = []
    for (const batch of await consumer.poll({ timeoutMs: POLL_MS })) {
      if (recordsLeft === 0) break
      const end = ends?.get(partitionName(batch)) ?? Number.POSITIVE_INFINITY
      if (batch.nextOffset >= end) consumer.pause([batch])
      const inRange = batch.records.filter(({ offset }) => offset < end)
      const records = ((await options.select?.(inRange)) ?? inRange).slice(0, recordsLeft)
      const { offset = batch.nextOffset, leaderEpoch = batch.leaderEpoch } = batch.records[recordsLeft] ?? {}
      recordsLeft -= records.length
      if (!(await options.onRecords(records))) recordsLeft = 0
      else
        handled.push({
          topic: batch.topic,
          partition: batch.partition,
          offset,
          leaderEpoch,
          metadata: options.metadata ?? '',
        })
    }
    if (options.group === undefined || handled.length === 0) continue
    // A signal ends the wait. `close` then tries the commit for a few more seconds.
    await consumer.commit(handled, { signal }).then(options.onCommitted, (error: unknown) => {
      const isReassigned = error instanceof ClientError && error.code === 'ILLEGAL_GENERATION'
      if (!signal.aborted && !isReassigned && !(options.follow && isRetriableError(error))) throw error
    })
  }
}
