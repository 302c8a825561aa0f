/** Resolves duplicate logs of one partition in different log directories. */
import type { Log } from '../log/log.ts'
import { lastRecordEpoch } from '../log/partition-log.ts'

/**
 * Chooses between two logs of one partition, which exist when a failed log directory returns with an old
 * copy. Returns whether `one` has more of their common history. A log without a topic id could belong to any
 * topic, so it ranks last.
 */
export function isAhead(one: Log, other: Log): boolean {
  if (one.topicId !== other.topicId) return other.topicId === null
  const epochs = lastRecordEpoch(one) - lastRecordEpoch(other)
  return epochs > 0 || (epochs === 0 && one.logEndOffset > other.logEndOffset)
}
