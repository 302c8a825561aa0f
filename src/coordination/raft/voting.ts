/**
 * Decides vote and pre-vote requests (Raft §5.2, §5.4.1; KIP-996).
 *
 * A node votes once per epoch, and only for a log at least as up to date as its own. It rejects pre-votes
 * while it has contact with a leader, so a partitioned node cannot raise the epoch.
 *
 * A node responds only if the request names its id and directory id. It then votes even if its own log does
 * not list it as a voter, because the candidate's newer voter set may need it (Ongaro 2014, §4.2.2).
 */
import { type LogEnd, type RaftMessage, type ReplicaKey, UNKNOWN_DIRECTORY } from './message.ts'
import type { NodeState } from './node-state.ts'

export type VoteRequest = Extract<RaftMessage, { type: 'vote-request' }>

export function isRecipient(node: NodeState, voter: ReplicaKey): boolean {
  if (voter.id !== node.self.id) return false
  if (voter.directoryId === UNKNOWN_DIRECTORY) return node.isVoter
  return voter.directoryId === node.self.directoryId
}

function isUpToDate(log: LogEnd, own: LogEnd): boolean {
  return log.epoch > own.epoch || (log.epoch === own.epoch && log.endOffset >= own.endOffset)
}

function isSameReplica(a: ReplicaKey, b: ReplicaKey): boolean {
  return a.id === b.id && a.directoryId === b.directoryId
}

/** The response carries this node's epoch if that is newer than the request's. */
function respond(node: NodeState, request: VoteRequest, granted: boolean): void {
  node.send(request.candidate.id, {
    type: 'vote-response',
    epoch: Math.max(node.epoch, request.epoch),
    isPreVote: request.isPreVote,
    voter: node.self,
    granted,
    leaderId: node.leaderId,
  })
}

/** Responds to a pre-vote of any epoch without changing state. Returns whether it was granted. */
export function handlePreVote(node: NodeState, request: VoteRequest, hasLeaderContact: boolean): boolean {
  const isRejected =
    request.epoch < node.epoch ||
    (hasLeaderContact && !request.isTransfer) ||
    !isUpToDate(request.log, node.log.end)
  respond(node, request, !isRejected)
  return !isRejected
}

/** Responds to a vote request of the current or an older epoch. Returns whether a new vote was cast. */
export function handleVote(node: NodeState, request: VoteRequest): boolean {
  if (request.epoch < node.epoch) {
    respond(node, request, false)
    return false
  }
  const { votedFor } = node
  const isLogUpToDate = isUpToDate(request.log, node.log.end)
  if (votedFor !== null) {
    // Earlier releases could persist a vote without granting it, and the log may have grown since. So compare the logs again.
    respond(node, request, isLogUpToDate && isSameReplica(votedFor, request.candidate))
    return false
  }
  const isGranted = node.leaderId === null && isLogUpToDate
  if (isGranted) node.vote(request.candidate)
  respond(node, request, isGranted)
  return isGranted
}
