/**
 * Plans the automatic voter changes: re-adding a voter that lost its disk, and adding a new controller
 * (KIP-853 auto-join).
 *
 * A node with a new disk runs as an observer while the voter set still names its old directory. Once it has
 * caught up, the leader removes the old directory and then adds the new one. A single change could create two
 * disjoint majorities. Without the repair, a second lost disk would cost the quorum permanently.
 */
import { type ReplicaKey, UNKNOWN_DIRECTORY, type Voter, type VoterEndpoint } from './message.ts'

export interface VoterRepairContext {
  readonly voters: readonly Voter[]
  readonly observers: readonly (ReplicaKey & { readonly logEndOffset: number })[]
  readonly highWatermark: number
  /** The nodes that should be voters, with their endpoints. */
  readonly wanted: ReadonlyMap<number, readonly VoterEndpoint[]>
}

/** Returns the next voter set, or null if no change is needed. */
export function planVoterRepair({
  voters,
  observers,
  highWatermark,
  wanted,
}: VoterRepairContext): readonly Voter[] | null {
  for (const { id, directoryId, logEndOffset } of observers) {
    if (logEndOffset < highWatermark) continue
    const known = voters.find((voter) => voter.id === id)
    if (known === undefined) {
      const endpoints = wanted.get(id)
      if (endpoints !== undefined) return [...voters, { id, directoryId, endpoints }]
    } else if (
      known.directoryId !== directoryId &&
      known.directoryId !== UNKNOWN_DIRECTORY &&
      voters.length > 1
    ) {
      return voters.filter((voter) => voter !== known)
    }
  }
  return null
}
