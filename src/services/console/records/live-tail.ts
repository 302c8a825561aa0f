/** Follows the end of a topic. It reports at most `limit` records per interval, and counts the others as skipped. */

import type { Consumer } from '../../../client/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { RecordPreview } from '../api/records.ts'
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
  /** Receives the new records, newest first. */
  readonly report: (records: readonly RecordPreview[]) => Promise<void>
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
    await report(newest.reverse().sort((a, b) => b.timestampMs - a.timestampMs))
    await pause(clock, dueMs - clock.monotonicMs(), signal)
    signal.throwIfAborted()
    if (mayJump && matchCount >= limit) counts.skippedCount += jumpAhead(consumer, limit)
  }
}
