/**
 * Finds the record at which a group fails. A consumer that fetches the same records again may fail at any of them, because a handler
 * of batches commits none before it has handled all.
 */

import type { Client } from '../../client/index.ts'
import { type Cluster, describeGroup, type PartitionProgress } from '../../client/internal.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { readRanges } from '../records/range-reader.ts'
import { requestIsolation } from './hold-requests.ts'

type Failure = NonNullable<PartitionProgress['failure']>

const POLL_MS = 500
/** kafkajs waits for up to 30 s between two attempts, and a record counts as failing after three. */
const STANDSTILL_MS_MAX = 120_000

/** The offset of the only record that can be failing, or null if there are several. */
export async function fetchFailingOffset(
  client: Client,
  { topic, partition }: PartitionProgress,
  { offset: start, endOffset: end }: Failure,
): Promise<number | null> {
  if (end === start + 1) return start
  // The other offsets may be markers or aborted records.
  const offsets: number[] = []
  for await (const records of readRanges(client, topic, [{ partition, start, end }]))
    if (offsets.push(...records.slice(0, 2).map(({ offset }) => offset)) > 1) return null
  return offsets[0] ?? null
}

/**
 * Has the brokers serve the group one record per fetch, so that it handles and commits those before the failing one. Returns when that
 * record is known, when the group has reached `wanted` or passed all suspects, or when it has stood still for too long.
 */
export async function isolateFailure(
  cluster: Cluster,
  groupId: string,
  { topic, partition }: PartitionProgress,
  { endOffset }: Failure,
  wanted = endOffset,
): Promise<void> {
  const { clock } = cluster.world
  let last = { offset: -1, sinceMs: clock.monotonicMs() }
  while (clock.monotonicMs() - last.sinceMs < STANDSTILL_MS_MAX) {
    await requestIsolation(cluster, { groupId, topic, partition })
    await pause(clock, POLL_MS)

    const { partitions } = await describeGroup(cluster, groupId, { retryMs: 0 })
    const now = partitions.find((one) => one.topic === topic && one.partition === partition)
    if (now === undefined || now.progress === 'paused') return
    const { failure, unreadOffset } = now
    if (failure !== null && failure.endOffset === failure.offset + 1) return
    if (unreadOffset !== null && unreadOffset >= Math.min(wanted, endOffset)) return
    if (unreadOffset !== null && unreadOffset > last.offset)
      last = { offset: unreadOffset, sinceMs: clock.monotonicMs() }
  }
}
