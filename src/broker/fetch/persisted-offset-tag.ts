/**
 * A Sluice-specific tagged field in a follower's Fetch: the offset up to which its log is synced.
 *
 * In Kafka the fetch offset counts towards the high watermark. Sluice counts only synced records, but a
 * follower that waited for each sync would replicate nothing meanwhile. So a follower fetches ahead and
 * reports its synced offset separately. Without the field, everything before the fetch offset counts.
 */
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import { readTaggedInt64, writeTaggedInt64 } from '../../protocol/tagged-int64.ts'

/** Returns undefined if everything before `fetchOffset` is synced. */
export function writePersistedOffset(
  persistedOffset: number,
  fetchOffset: number,
): readonly UnknownTaggedField[] | undefined {
  return persistedOffset >= fetchOffset ? undefined : writeTaggedInt64(persistedOffset)
}

/** Defaults to the fetch offset and never exceeds it. */
export function readPersistedOffset(
  fields: readonly UnknownTaggedField[] | undefined,
  fetchOffset: bigint,
): bigint {
  const reported = readTaggedInt64(fields)
  return reported !== null && reported < fetchOffset ? reported : fetchOffset
}
