/**
 * Computes the offset that a majority has reached. The leader must still check its epoch before committing it
 * (Raft §5.4.2).
 */
import { majorityOf } from './tally.ts'

/** An unknown member's offset is -1, and so is the result if there are no members. */
export function majorityOffset(offsets: readonly number[]): number {
  const descending = [...offsets].sort((a, b) => b - a)
  return descending[majorityOf(offsets.length) - 1] ?? -1
}
