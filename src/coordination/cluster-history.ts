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

/** What a node reports about its metadata log. Sluice 0.1.0 sends no claim. */
export interface HistoryClaim {
  /** Null while the log is empty. */
  readonly history: ClusterHistory | null
  /** Until the first entry commits, another leader may still replace it. */
  readonly isCommitted: boolean
  readonly hasLeader: boolean
}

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

/** Whether a node must give up `own` for a peer's history. Only an operator's recovery has that authority. */
export function supersedes({ history, hasLeader }: HistoryClaim, own: ClusterHistory): boolean {
  if (!hasLeader || history === null || history.recovery === null) return false
  return own.recovery === null || history.recovery.previousId === own.id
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
