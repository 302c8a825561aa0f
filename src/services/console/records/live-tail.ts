/** Paces a live view. It reports at most `limit` records per interval, and counts the others as skipped. */

import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { Cursor, RecordPreview } from '../api/records.ts'
import type { Payloads } from './payloads.ts'
import type { TopicReader } from './topic-reader.ts'

export interface LiveTailOptions {
  readonly clock: Clock
  readonly reader: TopicReader
  readonly payloads: Payloads
  /** With a search or a filter, every record is read. */
  readonly mayJump: boolean
  readonly limit: number
  readonly signal: AbortSignal
  /** Receives the new records, newest first, and the offsets that follow them. */
  readonly report: (records: readonly RecordPreview[], cursor: Cursor) => Promise<void>
}

const INTERVAL_MS = 250

/** Runs until `signal` aborts. */
export async function tail({
  clock,
  reader,
  payloads,
  mayJump,
  limit,
  signal,
  report,
}: LiveTailOptions): Promise<never> {
  const { counts } = reader
  for (;;) {
    const ranges = await reader.follow()
    const dueMs = clock.monotonicMs() + INTERVAL_MS
    let newest: RecordPreview[] = []
    let matchCount = 0
    while (clock.monotonicMs() < dueMs && !(mayJump && matchCount >= limit))
      for (const records of await ranges.poll(Math.max(1, dueMs - clock.monotonicMs()), signal)) {
        const matches = await reader.select(records)
        matchCount += matches.length
        newest = [...newest, ...(await payloads.previews(matches.slice(-limit)))].slice(-limit)
      }

    counts.skippedCount += matchCount - newest.length
    await report(
      newest.reverse().sort((a, b) => b.timestampMs - a.timestampMs),
      reader.cursorAt(ranges.positions),
    )
    await pause(clock, dueMs - clock.monotonicMs(), signal)
    signal.throwIfAborted()
    // The records that could not be shown anyway need not be read.
    if (mayJump && matchCount >= limit) counts.skippedCount += ranges.skipToLast(limit)
  }
}
