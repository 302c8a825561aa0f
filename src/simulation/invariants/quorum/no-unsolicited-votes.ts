/**
 * A voter grants a vote only if the request named it. A node with a new directory id is a different voter
 * (KIP-853).
 */
import type { History } from '../../history.ts'

export function noUnsolicitedVotes({ votes, voteRequests }: History): string[] {
  const requested = new Set(
    voteRequests.map(({ epoch, voter, candidate }) => `${epoch} ${candidate} ${voter}`),
  )
  return votes
    .filter(({ epoch, voter, anyDisk, candidate }) =>
      [voter, anyDisk].every((name) => !requested.has(`${epoch} ${candidate} ${name}`)),
    )
    .map(
      ({ epoch, voter, candidate }) => `${voter} voted for ${candidate} in epoch ${epoch} without a request`,
    )
}
