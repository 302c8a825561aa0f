/** A voter grants at most one vote per quorum epoch, across restarts. */
import type { History } from '../../history.ts'

export function oneVotePerEpoch({ votes }: History): string[] {
  const given = new Map<string, number>()
  return votes.flatMap(({ epoch, voter, candidate }) => {
    const key = `node ${voter} in epoch ${epoch}`
    const before = given.get(key)
    given.set(key, candidate)
    return before === undefined || before === candidate ? [] : [`${key} voted for ${before} and ${candidate}`]
  })
}
