/**
 * Matches replicas against voters by id and directory id (KIP-853). A voter known only from static config
 * matches any directory.
 */
import { type ReplicaKey, UNKNOWN_DIRECTORY, type Voter } from './message.ts'

export function isSameVoter(voter: ReplicaKey, replica: ReplicaKey): boolean {
  if (voter.id !== replica.id) return false
  return voter.directoryId === UNKNOWN_DIRECTORY || voter.directoryId === replica.directoryId
}

export function isVoter(voters: readonly Voter[], replica: ReplicaKey): boolean {
  return voters.some((voter) => isSameVoter(voter, replica))
}

/** Fills in the directory ids that have become known. */
export function withDirectories(voters: readonly Voter[], known: readonly ReplicaKey[]): readonly Voter[] {
  return voters.map((voter) => {
    if (voter.directoryId !== UNKNOWN_DIRECTORY) return voter
    const directoryId = known.find(({ id }) => id === voter.id)?.directoryId
    return directoryId === undefined ? voter : { ...voter, directoryId }
  })
}
