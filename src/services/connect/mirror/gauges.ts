/** The gauges of a task's partitions. They have a timer of their own, so they stay true while the task is stuck. */

import type { Client, TopicPartition } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { SourceTaskContext } from '../api/index.ts'
import type { TombstoneWatch } from './tombstone-watch.ts'

export interface Gauged {
  readonly source: TopicPartition
  /** The position that has been stored in the target. */
  readonly committed: number
  /** The last stable offset of the source, as last seen. */
  sourceEnd: number
  readonly isHalted: boolean
  readonly watch: Pick<TombstoneWatch, 'onSourceEnd'>
}

const UPDATE_INTERVAL_MS = 1_000
/** Fetches report the end too, but not for a halted partition, and not while the task is stuck. */
const LOOKUP_INTERVAL_MS = 5_000

/** Repeats the lookup until it succeeds. The consumer retries in silence, so a watch on this is what reports an outage of the source. */
async function lookUpEnds(
  context: SourceTaskContext,
  { admin }: Client,
  partitions: readonly Gauged[],
): Promise<void> {
  const { clock, signal } = context
  const sources = partitions.map(({ source }) => source)
  while (!signal.aborted)
    try {
      const timeMs = clock.wallMs()
      const ends = await admin.listOffsets(sources, 'latest', {
        isolation: 'read_committed',
        includeDelayed: true,
      })
      for (const [index, partition] of partitions.entries()) {
        partition.sourceEnd = ends[index]?.offset ?? 0
        partition.watch.onSourceEnd(partition.sourceEnd, timeMs)
      }
      return context.setWarning('lag', null)
    } catch (error) {
      if (signal.aborted) return
      context.setWarning('lag', `The lag may be higher than shown: ${messageOf(error)}`)
      // A refusal concerns one topic, and the fetch halts that.
      if (blameOf(error) !== 'transient') return
      await pause(clock, LOOKUP_INTERVAL_MS, signal)
    }
}

function update(context: SourceTaskContext, partitions: readonly Gauged[]): void {
  for (const { source, committed, sourceEnd, isHalted } of partitions) {
    const labels = { topic: source.topic, partition: String(source.partition) }
    const lag = Math.max(0, sourceEnd - committed)
    context.setGauge('mirror_lag', 'Offsets of the source whose copy has not been committed.', lag, labels)
    context.setGauge('mirror_halted', '1 if a partition cannot be copied.', isHalted ? 1 : 0, labels)
  }
}

/** Runs until the task stops. */
export function startGauges(context: SourceTaskContext, source: Client, partitions: readonly Gauged[]): void {
  const { clock, signal } = context
  const every = async (intervalMs: number, work: () => void | Promise<void>): Promise<void> => {
    for (await pause(clock, intervalMs, signal); !signal.aborted; await pause(clock, intervalMs, signal))
      await work()
  }
  update(context, partitions)
  void every(UPDATE_INTERVAL_MS, () => update(context, partitions))
  void every(LOOKUP_INTERVAL_MS, () =>
    context.watch('the source cluster', lookUpEnds(context, source, partitions)),
  )
}
