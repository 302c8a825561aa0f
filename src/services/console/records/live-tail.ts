/** Follows the end of a topic. It reports at most `limit` records per interval, and counts the others as skipped. */

import type { Consumer } from '../../../client/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { RecordPosition, RecordPreview } from '../api/records.ts'
import type { Payloads } from './payloads.ts'
import type { Selection } from './selection.ts'

export interface LiveTailOptions {
  readonly clock: Clock
  readonly consumer: Consumer
  readonly selection: Selection
  readonly payloads: Payloads
  /** With a search or a filter, every record is read. */
  readonly mayJump: boolean
  readonly limit: number
  readonly signal: AbortSignal
  /** Receives the new records, newest first, and the offsets that follow them. */
  readonly report: (records: readonly RecordPreview[], cursor: readonly RecordPosition[]) => Promise<void>
}

const INTERVAL_MS = 250

/** Moves past the records that could not be shown anyway. Returns their number. */
function jumpAhead(consumer: Consumer, limit: number): number {
  let skippedCount = 0
  for (const { topic, partition, position, lag } of consumer.progress()) {
    if (position === null || lag === null || lag <= limit) continue
    consumer.seek({ topic, partition, offset: position + lag - limit })
    skippedCount += lag - limit
  }
  return skippedCount
}

/** Where each partition's tail starts: at the cursor, or else at its end. Records that were deleted since count as skipped. */
export function resumePositions(
  ranges: readonly { readonly partition: number; readonly start: number; readonly end: number }[],
  cursor: readonly RecordPosition[],
  { counts, progress }: Selection,
): { partition: number; offset: number | 'latest' }[] {
  const offsets = new Map(cursor.map(({ partition, offset }) => [partition, offset]))
  const online = ranges.map(({ partition, start, end }) => {
    const offset = Math.min(end, offsets.get(partition) ?? end)
    counts.skippedCount += Math.max(0, start - offset)
    return { partition, offset: Math.max(start, offset) }
  })
  const offline = progress.offlinePartitions.map((partition) => ({
    partition,
    offset: offsets.get(partition) ?? ('latest' as const),
  }))
  return [...online, ...offline]
}

/** Runs until `signal` aborts. */
export async function tail({
  clock,
  consumer,
  selection,
  payloads,
  mayJump,
  limit,
  signal,
  report,
}: LiveTailOptions): Promise<never> {
  const { counts } = selection
  for (;;) {
    const dueMs = clock.monotonicMs() + INTERVAL_MS
    let newest: RecordPreview[] = []
    let matchCount = 0
    while (clock.monotonicMs() < dueMs && !(mayJump && matchCount >= limit))
      for (const { records } of await consumer.poll({
        timeoutMs: Math.max(1, dueMs - clock.monotonicMs()),
        signal,
      })) {
        const matches = await selection.select(records)
        matchCount += matches.length
        newest = [...newest, ...(await payloads.previews(matches.slice(-limit)))].slice(-limit)
      }

    counts.skippedCount += matchCount - newest.length
    const cursor = consumer
      .progress()
      .flatMap(({ partition, position }) => (position === null ? [] : { partition, offset: position }))
    await report(
      newest.reverse().sort((a, b) => b.timestampMs - a.timestampMs),
      cursor,
    )
    await pause(clock, dueMs - clock.monotonicMs(), signal)
    signal.throwIfAborted()
    if (mayJump && matchCount >= limit) counts.skippedCount += jumpAhead(consumer, limit)
  }
}
