/**
 * One stream to a peer: the Hello handshake, then Raft messages and clock readings.
 *
 * The session disconnects a peer that belongs to another cluster, has the wrong node id, shares no protocol
 * version, sends a malformed frame or stops reading. No other stream is affected.
 */
import { EMPTY_CLAIM } from '../../../coordination/cluster-history.ts'
import type { RaftMessage, ReplicaKey } from '../../../coordination/raft/message.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { PeerReceiver, PeerStream } from '../../../runtime/peers.ts'
import type { Hello, PeerContext } from './peer-frames.ts'
import { highestCommonVersion, type NodeVersions } from './peer-versions.ts'

const CLOCK_INTERVAL_MS = 2_000

export interface SessionOwner {
  /** The peer's Hello was accepted. */
  identified(session: PeerSession, peer: ReplicaKey): void
  received(session: PeerSession, peer: ReplicaKey, message: RaftMessage): void
  /** Called exactly once. `reason` is null for a graceful close. */
  closed(session: PeerSession, reason: string | null): void
}

export class PeerSession implements PeerReceiver {
  /** The node that was dialled, or null for an inbound stream. */
  readonly expectedId: number | null
  readonly #context: PeerContext
  readonly #clock: Clock
  readonly #owner: SessionOwner
  #stream: PeerStream | null = null
  #hello: Hello | null = null
  #helloTimer: Timer | null = null
  #clockTimer: Timer | null = null
  #closeReason: string | null = null
  #isClosed = false

  constructor(context: PeerContext, clock: Clock, expectedId: number | null, owner: SessionOwner) {
    this.#context = context
    this.#clock = clock
    this.expectedId = expectedId
    this.#owner = owner
  }

  /** Null before the peer's Hello. */
  get peer(): ReplicaKey | null {
    return this.#hello?.sender ?? null
  }

  /** Null before the peer's Hello. */
  get versions(): NodeVersions | null {
    return this.#hello?.versions ?? null
  }

  /** Sends this node's Hello. */
  start(stream: PeerStream): void {
    this.#stream = stream
    if (this.#isClosed) return
    const { codec, hello, gate, clocks, holdings } = this.#context
    const current = { ...(clocks && { clock: clocks.read() }), ...(holdings && { holdings: holdings() }) }
    stream.send(codec.encodeHello({ ...hello, ...current }, gate.claim))
    this.#helloTimer = this.#clock.schedule(limits.peerHelloMs, () => this.close('it sent no Hello in time'))
  }

  send(frame: Buffer): void {
    const stream = this.#stream
    if (stream === null || this.#isClosed) return
    if (stream.unsentBytes > limits.peerUnsentBytesMax) this.close('it is not reading from the stream')
    else stream.send(frame)
  }

  received(bytes: Buffer): void {
    const { codec, gate, clocks } = this.#context
    const frame = codec.decodeFrame(bytes)
    const hello = frame?.type === 'hello' ? frame.hello : this.#hello
    if (frame === null || hello === null) {
      this.close(frame === null ? 'it sent a malformed frame' : 'it sent a message before its Hello')
      return
    }
    const claim = frame.claim ?? EMPTY_CLAIM
    const problem =
      (frame.type === 'hello' ? this.#helloProblem(hello) : null) ??
      gate.review(hello, claim, this.expectedId !== null)
    if (problem !== null) this.close(problem)
    else if (frame.type === 'hello') {
      this.#helloTimer?.cancel()
      this.#hello = hello
      if (hello.clock !== undefined) {
        clocks?.onPeerReading(hello.sender.id, hello.clock)
        this.#scheduleClock()
      }
      this.#owner.identified(this, hello.sender)
    } else if (frame.type === 'clock') clocks?.onPeerReading(hello.sender.id, frame.clock)
    else if (gate.admits(frame.message, claim)) this.#owner.received(this, hello.sender, frame.message)
  }

  /** Followers send each other no Raft messages, so the clock needs frames of its own. */
  #scheduleClock(): void {
    const { codec, gate, clocks } = this.#context
    if (clocks === undefined || this.#isClosed) return
    this.#clockTimer = this.#clock.schedule(CLOCK_INTERVAL_MS, () => {
      this.send(codec.encodeClock(clocks.read(), gate.claim))
      this.#scheduleClock()
    })
  }

  #helloProblem(hello: Hello): string | null {
    const { sender } = hello
    if (sender.id === this.#context.hello.sender.id) return 'it has the same node id as this node'
    if (this.expectedId !== null && sender.id !== this.expectedId)
      return `it is node ${sender.id}, expected node ${this.expectedId}`
    const own = this.#context.hello.versions.protocol
    const theirs = hello.versions?.protocol
    if (theirs !== undefined && highestCommonVersion(own, theirs) === null)
      return `it supports quorum protocol versions ${theirs.min} to ${theirs.max}, and this node ${own.min} to ${own.max}`
    return this.#hello === null ? null : 'it sent a second Hello'
  }

  close(reason: string | null): void {
    if (this.#isClosed) return
    this.#closeReason = reason
    if (this.#stream === null) this.closed(null)
    else this.#stream.close()
  }

  closed(error: Error | null): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#helloTimer?.cancel()
    this.#clockTimer?.cancel()
    this.#owner.closed(this, this.#closeReason ?? error?.message ?? null)
  }
}
