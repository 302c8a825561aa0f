/** Majority arithmetic for votes, quorum checks and commits. */

export type Tally = 'won' | 'lost' | 'open'

/** An empty set has no majority. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1
}

/** `won` if a majority is true, `lost` if that is no longer possible. Null stands for a pending response. */
export function tally(answers: readonly (boolean | null)[]): Tally {
  const needed = majorityOf(answers.length)
  const yes = answers.filter((answer) => answer === true).length
  if (yes >= needed) return 'won'
  const no = answers.filter((answer) => answer === false).length
  return answers.length - no >= needed ? 'open' : 'lost'
}

/**
 * Computes the offset that a majority has reached. The leader must still check its epoch before committing it (Raft
 * §5.4.2). An unknown member's offset is -1, and so is the result if there are no members.
 */
export function majorityOffset(offsets: readonly number[]): number {
  const descending = [...offsets].sort((a, b) => b - a)
  return descending[majorityOf(offsets.length) - 1] ?? -1
}
