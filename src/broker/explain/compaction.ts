/** What compaction has yet to remove from a log, and by when. */
import { durationText } from '../../protocol/durations.ts'
import type { CompactionCause } from '../../protocol/extensions/explain.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'

interface Finding {
  readonly cause: CompactionCause
  readonly message: string
}

export interface CompactionFacts {
  readonly nowMs: number
  readonly config: LogConfig
  /** No compaction has processed the offsets from here on. */
  readonly firstDirtyOffset: number
  /** When that record arrived. */
  readonly firstDirtyMs: number
  readonly logEndOffset: number
  readonly lastStableOffset: number
  /** See `LogCleanup.purgeableMs`. */
  readonly purgeableMs: number | null
  readonly endsWithTombstone: boolean
  /** `log.cleaner.backoff.ms` */
  readonly backoffMs: number
}

function explainDirty(facts: CompactionFacts): Finding[] {
  const { nowMs, config, firstDirtyOffset, firstDirtyMs, logEndOffset, lastStableOffset, backoffMs } = facts
  if (firstDirtyOffset >= logEndOffset) return []
  const pending = `Offsets ${firstDirtyOffset} to ${logEndOffset - 1} are not compacted yet, so the values that they replace or delete are still stored`
  const { maxCompactionLagMs, minCompactionLagMs, deliveryDelayMs } = config
  if (!Number.isFinite(maxCompactionLagMs))
    return [
      {
        cause: 'compaction-no-deadline',
        message: `${pending}. Without max.compaction.lag.ms, that has no deadline`,
      },
    ]

  const waitMs = maxCompactionLagMs + minCompactionLagMs + deliveryDelayMs + backoffMs
  const leftMs = firstDirtyMs + waitMs - nowMs
  if (leftMs >= 0) {
    const message = `${pending}. The first of them is compacted within ${durationText(leftMs)}`
    return [{ cause: 'compaction-pending', message }]
  }
  const reason =
    lastStableOffset < logEndOffset ? `. Compaction stops at the last stable offset ${lastStableOffset}` : ''
  return [
    {
      cause: 'compaction-overdue',
      message: `${pending}. That is overdue by ${durationText(-leftMs)}${reason}`,
    },
  ]
}

function explainTombstones({ nowMs, config, purgeableMs, backoffMs }: CompactionFacts): Finding[] {
  const leftMs = (purgeableMs ?? Number.POSITIVE_INFINITY) + config.maxCompactionLagMs + backoffMs - nowMs
  if (!Number.isFinite(leftMs)) return []
  const when =
    leftMs >= 0 ? `is purged within ${durationText(leftMs)}` : `is overdue by ${durationText(-leftMs)}`
  const cause = leftMs >= 0 ? 'compaction-pending' : 'compaction-overdue'
  return [{ cause, message: `Tombstones still have the keys of deleted records. The oldest ${when}` }]
}

function explainLastTombstone({ endsWithTombstone, logEndOffset }: CompactionFacts): Finding[] {
  const message = `The last record is a tombstone, at offset ${logEndOffset - 1}. It keeps its key until another record follows it`
  return endsWithTombstone ? [{ cause: 'compaction-last-tombstone', message }] : []
}

export function explainCompaction(facts: CompactionFacts): Finding[] {
  return facts.config.compacts
    ? [...explainDirty(facts), ...explainTombstones(facts), ...explainLastTombstone(facts)]
    : []
}
