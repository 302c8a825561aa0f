/** Resolves duplicate logs of one partition in different log directories. */
import type { Log } from '../log/log.ts'
import { lastRecordEpoch } from '../log/partition-log.ts'

/**
 * Chooses between two logs of one partition, which exist when a failed log directory returns with an old
 * copy, or after a kill at the end of a move. Returns whether `one` has more of their common history, which
 * includes deletions. A log without a topic id could belong to any topic, so it ranks last.
 */
export function isAhead(one: Log, other: Log): boolean {
  if (one.topicId !== other.topicId) return other.topicId === null
  const lead =
    lastRecordEpoch(one) - lastRecordEpoch(other) ||
    one.logEndOffset - other.logEndOffset ||
    one.logStartOffset - other.logStartOffset
  return lead > 0
}
