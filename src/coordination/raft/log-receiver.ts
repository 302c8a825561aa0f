/**
 * The receiving side of log replication, shared by followers and observers (Raft §5.3, §7; KIP-595).
 *
 * The replica acknowledges only entries that are synced and known to match the leader's log. Its high
 * watermark is the leader's, capped at the same offset.
 *
 * Batches are opaque and cannot be split. If the log already holds part of a request, the replica skips the
 * rest, and the leader's next request detects the gap.
 */
import type { RaftMessage, SnapshotId } from './message.ts'
import { isSameSnapshot, type NodeState } from './node-state.ts'

type AppendRequest = Extract<RaftMessage, { type: 'append-request' }>
type SnapshotChunk = Extract<RaftMessage, { type: 'snapshot-chunk' }>
type Outcome = Extract<RaftMessage, { type: 'append-response' }>['outcome']

export class LogReceiver {
  /** Null until the leader of this epoch has sent a message. */
  readonly leaderId: number | null
  readonly #node: NodeState
  /** The log is known to match the leader's up to this offset. */
  #matchedOffset = 0
  #leaderHighWatermark = 0
  /** Latest accepted round; -1 before the first. */
  #round = -1
  /** The leader is waiting for entries that are not synced yet. */
  #hasPendingAck = false
  #ackedOffset = -1

  constructor(node: NodeState, leaderId: number | null) {
    this.#node = node
    this.leaderId = leaderId
  }

  onAppendRequest(message: AppendRequest): void {
    const node = this.#node
    if (node.installing !== null) {
      // Respond only to show liveness. The leader knows that the snapshot is being installed.
      if (isSameSnapshot(message.previous, node.installing)) this.#respondDiverged(message)
      return
    }
    if (!node.log.matches(message.previous)) {
      this.#respondDiverged(message)
      return
    }
    const matchedOffset = this.#appendEntries(message)
    this.#matchedOffset = Math.max(this.#matchedOffset, matchedOffset)
    this.#leaderHighWatermark = Math.max(this.#leaderHighWatermark, message.highWatermark)
    this.#round = Math.max(this.#round, message.round)
    this.#advanceHighWatermark()
    if (message.spans.length > 0 && matchedOffset > node.persistedOffset) this.#hasPendingAck = true
    else this.#respondAccepted(message.round)
  }

  onSnapshotChunk(message: SnapshotChunk): void {
    const node = this.#node
    const { snapshot } = message
    if (node.installing !== null) {
      // All chunks have arrived. The leader ignores this repeated response.
      if (isSameSnapshot(snapshot, node.installing)) this.#respondToChunk(snapshot, message.position, false)
      return
    }
    if (node.log.matches(snapshot)) {
      // The log already covers the snapshot, which must not replace it. Acknowledge once those entries are
      // synced.
      if (node.persistedOffset >= snapshot.endOffset) this.#respondToChunk(snapshot, message.position, true)
      return
    }
    if (snapshot.endOffset <= node.highWatermark) return
    node.checkReplaceable(snapshot.endOffset - 1)
    const nextPosition = node.receivedBytes(snapshot)
    if (message.position !== nextPosition) {
      this.#respondToChunk(snapshot, nextPosition, false)
      return
    }
    node.storeChunk(snapshot, message.bytes)
    if (message.isLast) node.install(snapshot)
    else this.#respondToChunk(snapshot, node.receivedBytes(snapshot), false)
  }

  onLogPersisted(): void {
    this.#advanceHighWatermark()
    if (!this.#hasPendingAck || this.#acceptedOffset <= this.#ackedOffset) return
    this.#hasPendingAck = this.#node.persistedOffset < this.#matchedOffset
    this.#respondAccepted(this.#round)
  }

  /** Reports the applied offset, because admin requests on the leader may be waiting for it. */
  onApplied(): void {
    if (this.#round >= 0) this.#respondAccepted(this.#round)
  }

  /**
   * The installation may have begun under an earlier leader. A failure gets no response: its cause, such as a
   * full disk, may persist, so the leader retries only after a timeout.
   */
  onSnapshotInstalled(requested: SnapshotId, isInstalled: boolean): void {
    this.#hasPendingAck = false
    if (!isInstalled) return
    this.#matchedOffset = Math.max(this.#matchedOffset, requested.endOffset)
    this.#respondToChunk(requested, 0, true)
  }

  /** Requests replication from `to`. A node that is not the leader responds with a leader hint. */
  attach(to: number): void {
    const { epoch, self: replica, log } = this.#node
    this.#node.send(to, { type: 'attach', epoch, replica, log: log.end })
  }

  /**
   * Truncates conflicting entries and appends new ones. Returns the offset up to which the logs now match.
   */
  #appendEntries(message: AppendRequest): number {
    const { log } = this.#node
    const { previous, spans, batches } = message
    const endOffset = spans.at(-1)?.endOffset ?? previous.endOffset
    const matchedOffset = log.matchingEndOffset(previous.endOffset, spans)
    if (matchedOffset === endOffset) return endOffset
    if (matchedOffset < log.endOffset) this.#node.truncate(matchedOffset)
    if (matchedOffset !== previous.endOffset) return matchedOffset
    this.#node.append(spans, batches)
    return endOffset
  }

  #advanceHighWatermark(): void {
    const { persistedOffset } = this.#node
    this.#node.advanceHighWatermark(Math.min(this.#leaderHighWatermark, this.#matchedOffset, persistedOffset))
  }

  /** Entries below this offset match the leader's and are synced. */
  get #acceptedOffset(): number {
    return Math.min(this.#matchedOffset, this.#node.persistedOffset)
  }

  #respondAccepted(round: number): void {
    const endOffset = this.#acceptedOffset
    this.#ackedOffset = endOffset
    this.#respond(round, { kind: 'accepted', endOffset })
  }

  #respondDiverged({ round, previous }: AppendRequest): void {
    const { log } = this.#node
    // If the log has no epoch that old, report its start offset.
    const end = log.endOfEpoch(previous.epoch) ?? { endOffset: log.startOffset, epoch: previous.epoch }
    this.#respond(round, { kind: 'diverged', log: end })
  }

  #respond(round: number, outcome: Outcome): void {
    if (this.leaderId === null) return
    const { epoch, self: replica, appliedOffset } = this.#node
    this.#node.send(this.leaderId, { type: 'append-response', epoch, replica, round, outcome, appliedOffset })
  }

  #respondToChunk(snapshot: SnapshotId, nextPosition: number, installed: boolean): void {
    if (this.leaderId === null) return
    const { epoch, self: replica } = this.#node
    this.#node.send(this.leaderId, {
      type: 'snapshot-response',
      epoch,
      replica,
      snapshot,
      nextPosition,
      installed,
    })
  }
}
