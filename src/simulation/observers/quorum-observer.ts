/**
 * Records the Raft traffic between nodes: vote requests, votes, append acknowledgements and high watermarks.
 *
 * A frame is recorded when it is sent, because a granted vote counts even if it never arrives. The observer
 * does not change or delay traffic.
 */
import { peerCodec } from '../../broker/quorum/transport/peer-codec.ts'
import { type RaftMessage, type ReplicaKey, UNKNOWN_DIRECTORY } from '../../coordination/raft/message.ts'
import type { PeerNetwork, PeerReceiver, PeerStream } from '../../runtime/peers.ts'
import type { History } from '../history.ts'
import type { QuorumDisks } from './quorum-disks.ts'

/** The remote end of a stream. `id` is null until its hello frame arrives. */
interface Peer {
  id: number | null
}

export class QuorumObserver {
  readonly #history: History
  readonly #nowMs: () => number
  /** The last high watermark that each leader sent to each follower. */
  readonly #highWatermarks = new Map<string, number>()
  readonly #onCommitted: () => void
  readonly #disks: QuorumDisks
  /** The last end offset that each node acknowledged. */
  readonly #accepted = new Map<number, number>()
  #committed = 0

  /** `onCommitted` runs whenever a leader announces a new maximum high watermark. */
  constructor(history: History, nowMs: () => number, onCommitted: () => void, disks: QuorumDisks) {
    this.#history = history
    this.#nowMs = nowMs
    this.#onCommitted = onCommitted
    this.#disks = disks
  }

  /** Wraps `peers` to observe its streams. */
  tap(peers: PeerNetwork): PeerNetwork {
    return {
      openStream: (address, tls, receiver) => {
        const peer: Peer = { id: null }
        return this.#sending(peers.openStream(address, tls, receiving(receiver, peer)), peer)
      },
      serve: (host, port, handlers, tls) => {
        const accept = (stream: PeerStream): PeerReceiver => {
          const peer: Peer = { id: null }
          return receiving(handlers.accept(this.#sending(stream, peer)), peer)
        }
        return peers.serve(host, port, { accept, onCall: (request) => handlers.onCall(request) }, tls)
      },
      call: (...request) => peers.call(...request),
      probe: (...args) => peers.probe(...args),
      close: () => peers.close(),
    }
  }

  #sending(stream: PeerStream, peer: Peer): PeerStream {
    return {
      get unsentBytes() {
        return stream.unsentBytes
      },
      send: (frame) => {
        const decoded = peerCodec.decodeFrame(frame)
        if (decoded?.type === 'raft' && peer.id !== null) this.#record(decoded.message, peer.id)
        stream.send(frame)
      },
      close: () => stream.close(),
    }
  }

  #record(message: RaftMessage, to: number): void {
    const { epoch } = message
    if (message.type === 'vote-request' && !message.isPreVote) {
      const { candidate, voter } = message
      for (const replica of [candidate, voter])
        this.#history.voteRequests.push({ epoch, voter: nameOf(replica), candidate: candidate.id })
      this.#recordVote(epoch, candidate, candidate.id)
    }
    if (message.type === 'vote-response' && !message.isPreVote && message.granted)
      this.#recordVote(epoch, message.voter, to)
    if (message.type === 'append-response' && message.outcome.kind === 'accepted')
      this.#recordAck(message.replica.id, message.outcome.endOffset)
    if (message.type === 'append-request')
      this.#recordLeader(epoch, message.leaderId, message.highWatermark, to)
  }

  #recordVote(epoch: number, voter: ReplicaKey, candidate: number): void {
    const anyDisk = nameOf({ id: voter.id, directoryId: UNKNOWN_DIRECTORY })
    const onDisk = this.#disks.voteOf(voter.id)
    this.#history.votes.push({ epoch, voter: nameOf(voter), anyDisk, candidate, onDisk })
  }

  #recordAck(node: number, endOffset: number): void {
    if (this.#accepted.get(node) === endOffset) return
    this.#accepted.set(node, endOffset)
    this.#history.metadataAccepted.push({ node, endOffset, endOnDisk: this.#disks.logEndOf(node) })
  }

  #recordLeader(epoch: number, leader: number, highWatermark: number, follower: number): void {
    const key = `${epoch} ${leader} ${follower}`
    if (this.#highWatermarks.get(key) === highWatermark) return
    this.#highWatermarks.set(key, highWatermark)
    this.#history.leaders.push({ epoch, leader, highWatermark, follower, atMs: this.#nowMs() })
    if (highWatermark <= this.#committed) return
    this.#committed = highWatermark
    this.#onCommitted()
  }
}

function nameOf({ id, directoryId }: ReplicaKey): string {
  return `${id} on ${directoryId === UNKNOWN_DIRECTORY ? 'any disk' : `disk ${directoryId}`}`
}

/** Wraps `receiver` to learn the peer's id from its hello frame. */
function receiving(receiver: PeerReceiver, peer: Peer): PeerReceiver {
  return {
    received: (frame) => {
      if (peer.id === null) {
        const decoded = peerCodec.decodeFrame(frame)
        if (decoded?.type === 'hello') peer.id = decoded.hello.sender.id
      }
      receiver.received(frame)
    },
    closed: (error) => receiver.closed(error),
  }
}
