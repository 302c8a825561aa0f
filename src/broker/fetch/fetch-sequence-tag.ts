/**
 * A Sluice-specific tagged field in a follower's Fetch: a sequence number over all fetches of its process.
 *
 * The leader uses it to ignore a delayed fetch that arrives after newer ones on another connection. Such a fetch would
 * set the follower's progress back. A fetch session lists a partition only when it changes, so the follower of an idle
 * partition would then never rejoin the ISR. The leader accepts every fetch that lacks the field.
 */
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import { readTaggedInt64, writeTaggedInt64 } from '../../protocol/tagged-int64.ts'

export function writeFetchSequence(sequence: number): readonly UnknownTaggedField[] {
  return writeTaggedInt64(sequence)
}

/** Returns 0 if the field is absent. */
export function readFetchSequence(fields: readonly UnknownTaggedField[] | undefined): number {
  return Number(readTaggedInt64(fields) ?? 0n)
}
