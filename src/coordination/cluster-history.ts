/**
 * Identifies the metadata log that a node's data belongs to, and decides what to do about a peer with another one.
 *
 * The cluster id cannot do that. Two voters that lost their disks form a new quorum under the same cluster id, and Raft
 * would overwrite the third voter's log with theirs. So the first leader of an empty log draws a random history id, and
 * nodes exchange it with every message.
 */
import { ZERO_UUID } from '../protocol/uuid.ts'
import type { RaftMessage } from './raft/message.ts'

export interface ClusterHistory {
  readonly id: string
  /** Set if `sluice recover` started this history from one voter's copy of another. */
  readonly recovery: { readonly previousId: string; readonly lostNodes: readonly number[] } | null
}

/** The history of a metadata log that Kafka or Sluice 0.1.0 started. */
export const LEGACY_HISTORY: ClusterHistory = { id: ZERO_UUID, recovery: null }

/** What a node reports about its metadata log. */
export interface HistoryClaim {
  /** Null while the log is empty. */
  readonly history: ClusterHistory | null
  /** Until the first entry commits, another leader may still replace it. */
  readonly isCommitted: boolean
  readonly hasLeader: boolean
}

export const EMPTY_CLAIM: HistoryClaim = { history: null, isCommitted: false, hasLeader: false }

/** `ID`, or `ID,PREVIOUS_ID,LOST_NODE…`. The same text is stored on disk and sent to peers. */
export function encodeHistory({ id, recovery }: ClusterHistory): string {
  return (recovery === null ? [id] : [id, recovery.previousId, ...recovery.lostNodes]).join(',')
}

export function decodeHistory(text: string): ClusterHistory {
  const [id = '', previousId, ...lostNodes] = text.split(',')
  return { id, recovery: previousId === undefined ? null : { previousId, lostNodes: lostNodes.map(Number) } }
}

/** Whether data that was written under `earlier` is valid under `history`. */
export function continues(history: ClusterHistory, earlier: ClusterHistory): boolean {
  return history.id === earlier.id || history.recovery?.previousId === earlier.id
}

/** The records on one node. */
export interface StoredRecords {
  /** Counts the logs that have ever held a record. */
  readonly partitionCount: number
  /** Counts offsets, so it includes markers and compacted records. */
  readonly recordCount: number
  /** -1 without records. */
  readonly newestRecordMs: number
  /** The node has a replica of every partition of its cluster. */
  readonly isComplete: boolean
}

/** What a node reports in its Hello. */
export interface Holdings extends StoredRecords {
  /** Its history was restored or recovered, and takes no writes until a majority of the configured voters has joined. */
  readonly awaitsVoters: boolean
}

/** Whether the node's cluster may have records. A dedicated controller, for example, cannot tell. */
export function mayHoldRecords({ partitionCount, isComplete }: StoredRecords): boolean {
  return partitionCount > 0 || !isComplete
}

export function takesWrites({ hasLeader }: HistoryClaim, holdings: Holdings | undefined): boolean {
  return hasLeader && holdings?.awaitsVoters !== true
}

export interface MeetingNode {
  readonly nodeId: number
  readonly history: ClusterHistory
  readonly holdings: StoredRecords
  readonly isVoter: boolean
  /** Until then, its metadata is that of the last snapshot, and may lack topics. */
  readonly isCaughtUp: boolean
  readonly hasController: boolean
}

/**
 * Whether a node gives up its history for a peer's: now, possibly later, or never.
 *
 * Only an operator's restore or recovery replaces a history, and never at the cost of a record on this node. A cluster without
 * records joins at once. Any other must have stopped working, and its nodes do not help the new history to its majority, apart
 * from the voters that the operator kept.
 */
export function meetHistory(
  claim: HistoryClaim,
  holdings: Holdings | undefined,
  own: MeetingNode,
): 'join' | 'wait' | 'refuse' {
  const { history, hasLeader } = claim
  if (!history?.recovery) return 'refuse'
  const isReplaced = own.history.recovery === null || continues(history, own.history)
  const isKept = keepsRecords(history, own.history, own.nodeId)
  if (!isReplaced || (own.holdings.partitionCount > 0 && !isKept)) return 'refuse'

  const isEmpty = own.isCaughtUp && !mayHoldRecords(own.holdings)
  const isAbandoned = !own.hasController && (takesWrites(claim, holdings) || (isKept && own.isVoter))
  return hasLeader && (isEmpty || isAbandoned) ? 'join' : 'wait'
}

/** Whether a node that holds records of `own` may bring them into the recovered `history`. */
export function keepsRecords(history: ClusterHistory, own: ClusterHistory, nodeId: number): boolean {
  return continues(history, own) && history.recovery?.lostNodes.includes(nodeId) !== true
}

/**
 * Whether Raft may process a message on a node that is bound to the `required` history.
 *
 * An empty node may follow and vote, but it must not lead. Two empty nodes ignore each other, so that they do not start a
 * second history while a peer still holds the first.
 */
export function admitsMessage(
  required: ClusterHistory,
  isOwnLogEmpty: boolean,
  sender: HistoryClaim,
  message: RaftMessage,
): boolean {
  if (sender.history !== null) return sender.history.id === required.id
  if (isOwnLogEmpty) return false
  if (message.type === 'vote-request') return message.isPreVote
  return (
    message.type !== 'append-request' && message.type !== 'snapshot-chunk' && message.type !== 'take-over'
  )
}
