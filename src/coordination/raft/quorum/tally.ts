/** Majority arithmetic for votes and quorum checks. An empty set has no majority. */
export type Tally = 'won' | 'lost' | 'open'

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
