/**
 * The sending side of log replication (Raft §5.3; Ongaro 2014, §10.2.1; KIP-595, KIP-630).
 *
 * The leader probes until it finds where the logs match, then pipelines a bounded number of requests. A peer
 * that needs entries before the log start offset receives a snapshot in chunks. Every heartbeat names the log
 * end that the peer should have reached, so a lost request shows up as a divergence.
 */
import { assert } from '../../../common/assert.ts'
import { raftLimits } from '../limits.ts'
import type { LogEnd, SnapshotId } from '../message.ts'
import type { NodeState } from '../node-state.ts'
import type { Peer } from './peer.ts'

export class Replication {
  readonly #node: NodeState

  constructor(node: NodeState) {
    this.#node = node
  }

  /** Announces a new leader. A connected peer most likely has the same log, so the leader skips probing. */
  start(peer: Peer): void {
    if (this.#node.connectedPeers.has(peer.id)) peer.mode = { kind: 'replicate' }
    this.heartbeat(peer)
  }

  /** Checks whether the peer's log matches at `offset`. */
  probe(peer: Peer, offset: number): void {
    this.stop(peer)
    peer.nextOffset = offset
    this.heartbeat(peer)
  }

  /**
   * Stops sending entries until the next heartbeat probes the peer. Used after a disconnect or a failed read.
   */
  stop(peer: Peer): void {
    peer.mode = { kind: 'probe' }
    peer.inFlightEndOffsets = []
    peer.firstRoundOfMode = peer.round + 1
  }

  /** Sends the high watermark and the log end that the peer should have reached. */
  heartbeat(peer: Peer): void {
    const { log } = this.#node
    if (peer.mode.kind === 'snapshot') {
      this.#sendHeartbeat(peer, peer.mode.snapshot)
      return
    }
    const previous = log.pointAt(peer.nextOffset)
    if (previous === null) this.#beginSnapshot(peer)
    else this.#sendHeartbeat(peer, previous)
  }

  /** Sends the periodic heartbeat and retries a snapshot chunk that has timed out. */
  tick(peer: Peer): void {
    this.heartbeat(peer)
    if (peer.mode.kind !== 'snapshot') return
    if (++peer.heartbeatsSinceChunk < raftLimits.chunkRetryHeartbeats) return
    const { snapshot } = this.#node
    // The chunk may be lost, or a newer snapshot may have replaced the file.
    if (snapshot !== null && snapshot.endOffset > peer.mode.snapshot.endOffset) this.#beginSnapshot(peer)
    else if (!this.#mayBeInFlight(peer)) this.#sendChunk(peer, peer.mode.snapshot, peer.mode.position)
  }

  /**
   * Until the peer responds to a later request, the chunk may still be crossing a slow link. A retry would
   * only add load.
   */
  #mayBeInFlight({ ackedRound, chunkRound, heartbeatsSinceChunk }: Peer): boolean {
    return ackedRound <= chunkRound + 1 && heartbeatsSinceChunk < raftLimits.chunkRetryHeartbeatsMax
  }

  /** Sends the next entries, unless a read is in flight or too many requests are unacknowledged. */
  maybeSendEntries(peer: Peer): void {
    const { log, epoch, highWatermark } = this.#node
    if (peer.mode.kind !== 'replicate' || peer.readingRound !== null) return
    if (peer.nextOffset >= log.endOffset || peer.inFlightEndOffsets.length >= raftLimits.inFlightRequestsMax)
      return
    const previous = log.pointAt(peer.nextOffset)
    if (previous === null) {
      this.#beginSnapshot(peer)
      return
    }
    peer.readingRound = ++peer.round
    peer.sentHighWatermark = highWatermark
    this.#node.emit({ type: 'send-entries', to: peer.id, epoch, previous, round: peer.round })
  }

  /** An `endOffset` that is not above `nextOffset` means that the host could not send. */
  onEntriesSent(peer: Peer, endOffset: number): void {
    assert(endOffset <= this.#node.log.endOffset, 'sent entries are in the log')
    const isCurrent = peer.readingRound !== null && peer.readingRound >= peer.firstRoundOfMode
    peer.readingRound = null
    if (isCurrent && endOffset <= peer.nextOffset) {
      // The next heartbeat probes the peer and retries.
      this.stop(peer)
      if (this.#node.log.pointAt(peer.nextOffset) === null) this.#beginSnapshot(peer)
      else peer.nextOffset = this.#node.log.endOffset
      return
    }
    if (isCurrent) {
      peer.nextOffset = endOffset
      peer.inFlightEndOffsets.push(endOffset)
    }
    this.maybeSendEntries(peer)
    this.maybeSendHighWatermark(peer)
  }

  /** An idle peer learns the new high watermark without waiting for the next heartbeat. */
  maybeSendHighWatermark(peer: Peer): void {
    const isIdle = peer.mode.kind === 'replicate' && peer.readingRound === null
    if (isIdle && peer.sentHighWatermark < this.#node.highWatermark) this.heartbeat(peer)
  }

  /** The peer has synced a matching log up to `endOffset`. */
  onAccepted(peer: Peer, round: number, endOffset: number): void {
    peer.matchedOffset = Math.max(peer.matchedOffset, endOffset)
    peer.inFlightEndOffsets = peer.inFlightEndOffsets.filter((sent) => sent > peer.matchedOffset)
    if (peer.mode.kind !== 'replicate' && round >= peer.firstRoundOfMode) {
      if (peer.mode.kind === 'snapshot') peer.nextOffset = peer.mode.snapshot.endOffset
      peer.mode = { kind: 'replicate' }
      peer.firstRoundOfMode = peer.round + 1
    }
    if (peer.readingRound === null) peer.nextOffset = Math.max(peer.nextOffset, peer.matchedOffset)
    this.maybeSendEntries(peer)
    this.maybeSendHighWatermark(peer)
  }

  /**
   * The peer's log does not match at the probed offset. `log` is the end of its largest epoch not above the
   * probed epoch. The logs cannot match beyond the leader's end of that epoch, so each probe skips at least
   * one epoch.
   */
  onDiverged(peer: Peer, round: number, log: LogEnd): void {
    if (round < peer.firstRoundOfMode || peer.mode.kind === 'snapshot') return
    const offset = this.#node.log.highestPossibleMatch(log)
    // The peer has lost entries that it acknowledged, as with an older copy of its disk. They must be sent again.
    if (offset < peer.matchedOffset) peer.matchedOffset = -1
    // Ignore a response that would not move the probe backwards.
    if (offset < peer.nextOffset) this.probe(peer, offset)
  }

  onAttach(peer: Peer, log: LogEnd): void {
    if (peer.mode.kind !== 'probe') {
      this.heartbeat(peer)
      return
    }
    const known = this.#node.log.highestPossibleMatch(log)
    this.probe(peer, Math.min(peer.nextOffset, Math.max(known, peer.matchedOffset)))
  }

  /** The peer requests the chunk at `nextPosition`, or has installed the snapshot. */
  onSnapshotResponse(peer: Peer, snapshot: SnapshotId, nextPosition: number, installed: boolean): void {
    const { mode } = peer
    if (mode.kind !== 'snapshot') return
    if (mode.snapshot.endOffset !== snapshot.endOffset || mode.snapshot.epoch !== snapshot.epoch) return
    peer.heartbeatsSinceChunk = 0
    if (installed) {
      peer.matchedOffset = Math.max(peer.matchedOffset, snapshot.endOffset)
      this.probe(peer, Math.max(snapshot.endOffset, peer.matchedOffset))
      return
    }
    // A response for the chunk in flight or an earlier one is stale, unless the peer restarts from position
    // 0.
    if (nextPosition > mode.position || (nextPosition === 0 && mode.position > 0)) {
      this.#sendChunk(peer, snapshot, nextPosition)
    }
  }

  #sendHeartbeat(peer: Peer, previous: LogEnd): void {
    const { epoch, self, highWatermark } = this.#node
    peer.sentHighWatermark = highWatermark
    this.#node.send(peer.id, {
      type: 'append-request',
      epoch,
      leaderId: self.id,
      previous,
      spans: [],
      batches: [],
      highWatermark,
      round: ++peer.round,
    })
  }

  #beginSnapshot(peer: Peer): void {
    const { snapshot } = this.#node
    assert(snapshot !== null, 'a log with a start offset above 0 has a snapshot')
    peer.inFlightEndOffsets = []
    peer.firstRoundOfMode = peer.round + 1
    this.#sendChunk(peer, snapshot, 0)
  }

  #sendChunk(peer: Peer, snapshot: SnapshotId, position: number): void {
    peer.mode = { kind: 'snapshot', snapshot, position }
    peer.heartbeatsSinceChunk = 0
    peer.chunkRound = peer.round
    const { epoch } = this.#node
    this.#node.emit({ type: 'send-snapshot', to: peer.id, epoch, snapshot, position })
  }
}
