/**
 * The inbound and outbound streams between this node and its peers.
 *
 * Two nodes may have one stream in each direction. Messages use the oldest open stream, which keeps them in
 * order. When it ends, the next takes over and Raft learns that messages in flight may be lost. Outbound
 * streams reconnect indefinitely with a short back-off.
 *
 * Heartbeats and commands need a connection to the controller's own port. So a node neither follows nor votes for a peer that it
 * cannot dial, although Raft could use that peer's stream. Such a controller would keep its majority and fence every other broker.
 * A node that can dial no majority has no better choice, and follows any peer.
 */
import { formatAddress } from '../../../common/address.ts'
import { backoffMs, withJitter } from '../../../common/backoff.ts'
import type { BrokenLinkReport } from '../../../common/reports/broken-link.ts'
import type { RaftMessage, ReplicaKey } from '../../../coordination/raft/message.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { PeerAddress, PeerReceiver, PeerStream } from '../../../runtime/peers.ts'
import { RateLimitedWarning } from '../../../runtime/rate-limited-warning.ts'
import type { QuorumWorld } from '../raft-quorum-options.ts'
import type { PeerContext } from './peer-frames.ts'
import { PeerSession, type SessionOwner } from './peer-session.ts'
import type { NodeVersions } from './peer-versions.ts'

const WARN_INTERVAL_MS = 1_000
const ONE_WAY_WARN_INTERVAL_MS = 30_000
/** The messages of a leader or a candidate. */
const CLAIMS_TO_LEAD: ReadonlySet<RaftMessage['type']> = new Set([
  'vote-request',
  'append-request',
  'snapshot-chunk',
])

export interface PeerLinksOwner {
  received(from: ReplicaKey, message: RaftMessage): void
  /** A stream opened or took over. Earlier messages may be lost. */
  connected(peerId: number): void
  disconnected(peerId: number): void
}

interface Dial {
  readonly address: PeerAddress
  session: PeerSession | null
  redial: Timer | null
  failures: number
  /** The last failure, so that a repeated one is logged once. */
  lastReason: string | null
  /** Since when the peer has claimed to lead while this dial was not connected, or null. */
  oneWaySinceMs: number | null
  isVerifying: boolean
}

const isOpen = ({ session }: Dial): boolean => (session?.peer ?? null) !== null

export class PeerLinks implements SessionOwner {
  readonly #world: QuorumWorld
  readonly #context: PeerContext
  readonly #owner: PeerLinksOwner
  readonly #dials = new Map<number, Dial>()
  /** The sessions of each identified peer, oldest first. */
  readonly #streams = new Map<number, PeerSession[]>()
  readonly #handshaking = new Set<PeerSession>()
  readonly #oneWayWarning: RateLimitedWarning
  #warnedMs = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(world: QuorumWorld, context: PeerContext, owner: PeerLinksOwner) {
    this.#world = world
    this.#context = context
    this.#owner = owner
    this.#oneWayWarning = new RateLimitedWarning(
      world.clock,
      world.log,
      'Not accepting a node as the controller: its quorum port cannot be reached from here',
      { linesMax: 1, windowMs: ONE_WAY_WARN_INTERVAL_MS },
    )
  }

  /** Keeps an outbound stream to exactly these nodes. */
  setTargets(addresses: ReadonlyMap<number, PeerAddress>): void {
    for (const [id, dial] of this.#dials) {
      const wanted = addresses.get(id)
      if (wanted?.host === dial.address.host && wanted.port === dial.address.port) continue
      this.#dials.delete(id)
      dial.redial?.cancel()
      dial.session?.close(null)
    }
    for (const [id, address] of addresses) {
      if (id === this.#context.hello.sender.id || this.#dials.has(id)) continue
      const dial: Dial = {
        address,
        session: null,
        redial: null,
        failures: 0,
        lastReason: null,
        oneWaySinceMs: null,
        isVerifying: false,
      }
      this.#dials.set(id, dial)
      this.#dial(id, dial)
    }
  }

  /** Null unless the node is an outbound target. */
  addressOf(id: number): PeerAddress | null {
    return this.#dials.get(id)?.address ?? null
  }

  isConnected(id: number): boolean {
    return this.#streams.has(id)
  }

  /** Null unless the node is connected. Its newest stream counts, because an older one may predate a restart. */
  versionsOf(id: number): NodeVersions | null {
    return this.#streams.get(id)?.at(-1)?.versions ?? null
  }

  /** Null unless the node is connected. */
  directoryIdOf(id: number): string | null {
    return this.#streams.get(id)?.at(-1)?.peer?.directoryId ?? null
  }

  /** The versions of every connected node, by node id. */
  get versions(): ReadonlyMap<number, NodeVersions> {
    const versions = new Map<number, NodeVersions>()
    for (const id of this.#streams.keys()) {
      const announced = this.versionsOf(id)
      if (announced !== null) versions.set(id, announced)
    }
    return versions
  }

  /** The nodes that have an inbound stream. */
  get callerIds(): number[] {
    return [...this.#streams]
      .filter(([, sessions]) => sessions.some(({ expectedId }) => expectedId === null))
      .map(([id]) => id)
  }

  /** The outbound streams whose last redial has failed. */
  get brokenLinks(): BrokenLinkReport[] {
    const fromNodeId = this.#context.hello.sender.id
    return [...this.#dials].flatMap(([toNodeId, { address, failures, lastReason }]) =>
      failures > 1 && lastReason !== null
        ? { fromNodeId, toNodeId, port: 'quorum', address: formatAddress(address), reason: lastReason }
        : [],
    )
  }

  /** Ends the outbound stream if the node's port takes no new connection. A firewall rule may spare the established ones. */
  async verifyDial(id: number): Promise<void> {
    const dial = this.#dials.get(id)
    if (dial === undefined || dial.isVerifying || !isOpen(dial)) return
    const { session } = dial
    dial.isVerifying = true
    const result = await this.#world.peers.probe(dial.address, limits.peerConnectMs)
    dial.isVerifying = false
    if (result !== 'listening') session?.close('its quorum port takes no new connection')
  }

  /** Accepts an inbound stream. */
  accept(stream: PeerStream): PeerReceiver {
    const session = new PeerSession(this.#context, this.#world.clock, null, this)
    this.#handshaking.add(session)
    session.start(stream)
    if (this.#isClosed || this.#handshaking.size > limits.peerPendingHandshakesMax) session.close(null)
    return session
  }

  /** Drops the message if the node has no stream. */
  send(to: number, message: RaftMessage): void {
    this.#streams.get(to)?.[0]?.send(this.#context.codec.encodeMessage(message, this.#context.gate.claim))
  }

  close(): void {
    this.#isClosed = true
    for (const dial of this.#dials.values()) dial.redial?.cancel()
    for (const session of [...this.#handshaking, ...[...this.#streams.values()].flat()]) session.close(null)
  }

  identified(session: PeerSession, peer: ReplicaKey): void {
    this.#handshaking.delete(session)
    const dial = this.#dials.get(peer.id)
    if (dial !== undefined) dial.oneWaySinceMs = null
    if (dial?.session === session) {
      dial.failures = 0
      dial.lastReason = null
    }
    // Close an older stream in the same direction, or one from another directory id. It is stale.
    const others = this.#streams.get(peer.id) ?? []
    this.#streams.set(peer.id, [...others, session])
    if (others.length === 0) this.#owner.connected(peer.id)
    for (const other of others) {
      const isSameDirection = other.expectedId === session.expectedId
      if (isSameDirection || other.peer?.directoryId !== peer.directoryId) other.close(null)
    }
  }

  received(_session: PeerSession, peer: ReplicaKey, message: RaftMessage): void {
    if (this.#isClosed || (CLAIMS_TO_LEAD.has(message.type) && this.#cannotDial(peer.id))) return
    this.#owner.received(peer, message)
  }

  /** A peer that has just started connects to this node before the next redial, so the dial gets some time. */
  #cannotDial(id: number): boolean {
    const dial = this.#dials.get(id)
    if (dial === undefined || isOpen(dial)) return false
    const dials = [...this.#dials.values()]
    if (2 * (dials.filter(isOpen).length + 1) <= dials.length + 1) return false
    const nowMs = this.#world.clock.monotonicMs()
    dial.oneWaySinceMs ??= nowMs
    if (nowMs - dial.oneWaySinceMs < limits.peerConnectMs) return false
    this.#oneWayWarning.warn({ peer: id, ...dial.address })
    return true
  }

  closed(session: PeerSession, reason: string | null): void {
    this.#handshaking.delete(session)
    this.#removeSession(session)
    if (session.expectedId === null) {
      if (reason !== null && session.peer === null) this.#warnRateLimited(reason)
      return
    }
    const dial = this.#dials.get(session.expectedId)
    if (dial?.session === session) this.#redial(session.expectedId, dial, reason)
  }

  /** At most one warning per second, because any process can connect. */
  #warnRateLimited(reason: string): void {
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs - this.#warnedMs < WARN_INTERVAL_MS) return
    this.#warnedMs = nowMs
    this.#world.log.warn('Disconnected a peer during the handshake', { reason })
  }

  #removeSession(session: PeerSession): void {
    const id = session.peer?.id
    const streams = id === undefined ? undefined : this.#streams.get(id)
    if (id === undefined || streams === undefined) return
    const left = streams.filter((stream) => stream !== session)
    if (left.length === 0) this.#streams.delete(id)
    else this.#streams.set(id, left)
    if (this.#isClosed || streams[0] !== session) return
    if (left.length === 0) this.#owner.disconnected(id)
    else this.#owner.connected(id)
  }

  #dial(id: number, dial: Dial): void {
    const { peers, clock } = this.#world
    const session = new PeerSession(this.#context, clock, id, this)
    dial.redial = null
    dial.session = session
    this.#handshaking.add(session)
    session.start(peers.openStream(dial.address, this.#context.tls, session))
  }

  #redial(id: number, dial: Dial, reason: string | null): void {
    if (this.#isClosed) return
    if (reason !== null && reason !== dial.lastReason) {
      const { host, port } = dial.address
      this.#world.log.info('No connection to a quorum node', { peer: id, host, port, reason })
    }
    dial.lastReason = reason ?? dial.lastReason
    // A peer that has just gone down will not be back at once, and the remaining nodes are busy with the
    // failover.
    const wasConnected = isOpen(dial)
    const backoff = { initialMs: limits.peerRedialMsMin, maxMs: limits.peerRedialMsMax }
    const fullMs = wasConnected ? backoff.maxMs : backoffMs(backoff, dial.failures)
    dial.failures++
    const delayMs = withJitter(fullMs, this.#world.random)
    dial.redial = this.#world.clock.schedule(delayMs, () => this.#dial(id, dial))
  }
}
