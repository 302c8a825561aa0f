/**
 * Validates a change of the voter set (Ongaro 2014, §4.1 with the 2015 correction; KIP-853).
 *
 * Only one voter changes at a time, so that every old majority overlaps every new one. Replacing a voter's
 * directory is a removal and an addition, and takes two changes. A majority of the new set must be reachable.
 */
import type { VoterChangeRejection } from '../effect.ts'
import { raftLimits } from '../limits.ts'
import { type ReplicaKey, UNKNOWN_DIRECTORY, type Voter } from '../message.ts'
import { tally } from '../quorum/majority.ts'
import { isSameVoter } from '../voter-set.ts'

export interface VoterChangeContext {
  readonly voters: readonly Voter[]
  readonly proposed: readonly Voter[]
  /** The leader has committed an entry of its own epoch. */
  readonly hasCommitted: boolean
  /** An earlier change is being appended or is not committed yet. */
  readonly isChanging: boolean
  /** Replicas that have reached the high watermark, including the leader. */
  readonly caughtUp: readonly ReplicaKey[]
  /** Replicas that responded recently, including the leader. */
  readonly active: readonly ReplicaKey[]
}

function areSameEndpoints(a: Voter, b: Voter): boolean {
  if (a.endpoints.length !== b.endpoints.length) return false
  return a.endpoints.every((endpoint, index) => {
    const other = b.endpoints[index]
    return endpoint.name === other?.name && endpoint.host === other.host && endpoint.port === other.port
  })
}

export function areSameVoters(a: readonly Voter[], b: readonly Voter[]): boolean {
  return a.length === b.length && a.every((voter) => b.some((other) => changeCount(voter, other) === 0))
}

/** The number of single changes that turn `before` into `after`. */
function changeCount(before: Voter, after: Voter): number {
  if (before.id !== after.id) return 2
  if (before.directoryId === after.directoryId) return areSameEndpoints(before, after) ? 0 : 1
  return before.directoryId === UNKNOWN_DIRECTORY ? 1 : 2
}

/** The proposed voters whose id and directory id are not in the current set. */
function addedVoters(voters: readonly Voter[], proposed: readonly Voter[]): Voter[] {
  return proposed.filter(
    (after) => !voters.some(({ id, directoryId }) => id === after.id && directoryId === after.directoryId),
  )
}

/** Returns why the change is rejected, or null if it is valid. */
export function validateVoterChange(context: VoterChangeContext): VoterChangeRejection | null {
  const { voters, proposed, caughtUp } = context
  if (!context.hasCommitted) return 'not-leader'
  if (context.isChanging) return 'change-in-progress'
  const ids = new Set(proposed.map(({ id }) => id))
  if (proposed.length === 0 || proposed.length > raftLimits.votersMax || ids.size < proposed.length) {
    return 'not-one-change'
  }
  const removed = voters.filter(({ id }) => !ids.has(id)).length
  const steps = proposed.reduce((sum, after) => {
    const before = voters.find(({ id }) => id === after.id)
    return sum + (before === undefined ? 1 : changeCount(before, after))
  }, removed)
  if (steps > 1) return 'not-one-change'
  const isCaughtUp = (voter: Voter) =>
    caughtUp.some(({ id, directoryId }) => id === voter.id && directoryId === voter.directoryId)
  if (!addedVoters(voters, proposed).every(isCaughtUp)) return 'not-caught-up'
  // A voter set takes effect when it is appended. One that cannot commit itself could never be changed again.
  const present = proposed.map((voter) => context.active.some((replica) => isSameVoter(voter, replica)))
  return tally(present) === 'won' ? null : 'no-majority-left'
}
