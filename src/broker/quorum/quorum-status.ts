/** Builds this node's view of the quorum, as DescribeQuorum reports it. */
import { type ReplicaKey, UNKNOWN_DIRECTORY, type Voter } from '../../coordination/raft/message.ts'
import type { RaftStatus, ReplicaProgress } from '../../coordination/raft/raft-node.ts'
import type { QuorumReplica, QuorumStatus } from './metadata-quorum.ts'
import type { PeerLinks } from './transport/peer-links.ts'
import type { ReplicaContacts } from './voters/replica-contacts.ts'

export interface OwnView {
  readonly self: ReplicaKey
  readonly appliedOffset: number
  readonly kraftVersion: number
  readonly returningVoters: readonly Voter[]
  readonly nowMs: number
  readonly contacts: ReplicaContacts
  readonly peers: Pick<PeerLinks, 'directoryIdOf'>
}

export function describeQuorum(status: RaftStatus, own: OwnView): QuorumStatus {
  const describe = (key: ReplicaKey, endpoints: Voter['endpoints'], progress: ReplicaProgress | undefined) =>
    key.id === own.self.id
      ? describeSelf(status, own, endpoints)
      : describeOther(key, endpoints, progress, own.contacts)
  const observers = status.progress.filter(({ isVoter }) => !isVoter)
  return {
    role: status.role,
    leaderId: status.leaderId ?? -1,
    leaderEpoch: status.epoch,
    votedId: status.votedFor?.id ?? -1,
    highWatermark: status.highWatermark,
    logEndOffset: status.log.endOffset,
    logEndEpoch: status.log.epoch,
    kraftVersion: own.kraftVersion,
    returningVoters: own.returningVoters,
    rejoiningIds: rejoiningIds(status.voters, own),
    voters: status.voters.map((voter) =>
      describe(
        voter,
        voter.endpoints,
        status.progress.find(({ isVoter, replica }) => isVoter && replica.id === voter.id),
      ),
    ),
    observers: observers
      .filter(({ replica }) => replica.id !== own.self.id)
      .map((progress) => describeOther(progress.replica, [], progress, own.contacts)),
  }
}

/** Only connected nodes count, because a voter that was removed for its lost disk may never return. */
function rejoiningIds(voters: readonly Voter[], { self, peers, returningVoters }: OwnView): number[] {
  const directoryIdOf = (id: number): string | null =>
    id === self.id ? self.directoryId : peers.directoryIdOf(id)
  const replaced = voters.filter(
    ({ id, directoryId }) => directoryId !== UNKNOWN_DIRECTORY && directoryId !== directoryIdOf(id),
  )
  return [...replaced, ...returningVoters].map(({ id }) => id).filter((id) => directoryIdOf(id) !== null)
}

function describeSelf(status: RaftStatus, own: OwnView, endpoints: Voter['endpoints']): QuorumReplica {
  const isLeader = status.role === 'leader'
  return {
    ...own.self,
    endpoints,
    logEndOffset: status.log.endOffset,
    appliedOffset: own.appliedOffset,
    lastResponseMs: own.nowMs,
    lastCaughtUpMs: isLeader ? own.nowMs : -1,
  }
}

function describeOther(
  key: ReplicaKey,
  endpoints: Voter['endpoints'],
  progress: ReplicaProgress | undefined,
  contacts: ReplicaContacts,
): QuorumReplica {
  const contact = contacts.get(key.id)
  const known = key.directoryId === UNKNOWN_DIRECTORY ? contact?.directoryId : undefined
  return {
    id: key.id,
    directoryId: known ?? key.directoryId,
    endpoints,
    logEndOffset: progress?.matchedOffset ?? -1,
    appliedOffset: progress?.appliedOffset ?? -1,
    lastResponseMs: contact?.lastResponseMs ?? -1,
    lastCaughtUpMs: contact?.caughtUpMs ?? -1,
  }
}
