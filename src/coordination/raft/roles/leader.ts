/**
 * The leader of an epoch (Raft §5.3, §5.4.2, §6; KIP-595, KIP-853).
 *
 * It commits entries that a majority has synced, once they include an entry of its own epoch. It resigns if
 * no majority responds between two quorum checks. It never truncates its log.
 */

import type { Peer } from '../leader/peer.ts'
import { Peers } from '../leader/peers.ts'
import { Replication } from '../leader/replication.ts'
import { LeadershipTransfer, mostUpToDate } from '../leader/transfer.ts'
import { VoterChanges } from '../leader/voter-changes.ts'
import { LogReceiver } from '../log-receiver.ts'
import type { RaftMessage, ReplicaKey } from '../message.ts'
import type { NodeState } from '../node-state.ts'
import { majorityOffset, tally } from '../quorum/majority.ts'
import type { ReplicaProgress } from '../raft-machine.ts'
import type { Role, RoleEvent, Transition } from '../role.ts'
import { withDirectories } from '../voter-set.ts'

export class LeaderRole implements Role {
  readonly name = 'leader'
  readonly hasLeaderContact = true
  readonly #node: NodeState
  readonly #granted: readonly ReplicaKey[]
  readonly #peers: Peers
  readonly #replication: Replication
  readonly #changes: VoterChanges
  /** The log end offset at the election. Only later entries are committed by counting replicas. */
  readonly #epochStartOffset: number
  #transfer: LeadershipTransfer | null = null

  constructor(node: NodeState, granted: readonly ReplicaKey[]) {
    this.#node = node
    this.#granted = granted
    this.#peers = new Peers(node)
    this.#replication = new Replication(node)
    this.#changes = new VoterChanges(node, this.#peers)
    this.#epochStartOffset = node.log.endOffset
    // Votes count as contact. A new controller's first work may block the event loop until the first quorum
    // check.
    this.#peers.markActive(granted)
  }

  get progress(): readonly ReplicaProgress[] {
    return this.#peers.all.map((peer) => ({
      replica: peer.replica,
      isVoter: this.#peers.isVoter(peer),
      matchedOffset: peer.matchedOffset,
      appliedOffset: peer.appliedOffset,
      round: peer.round,
      ackedRound: peer.ackedRound,
    }))
  }

  begin(): Transition | null {
    const node = this.#node
    // Write the statically configured voters to the log, with the directory ids known so far.
    const voters =
      node.voters.currentOffset >= 0
        ? []
        : withDirectories(node.voters.current, [node.self, ...this.#granted])
    node.emit({ type: 'cancel-timer', timer: 'election' })
    node.emit({ type: 'lead', epoch: node.epoch, voters })
    node.emit({ type: 'set-timer', timer: 'heartbeat', wait: 'whole' })
    node.emit({ type: 'set-timer', timer: 'check-quorum', wait: 'whole' })
    for (const peer of this.#peers.all) this.#replication.start(peer)
    // The leader does not know its observers yet. The hint makes them attach.
    for (const id of node.connectedPeers) {
      if (this.#peers.get(id) !== undefined) continue
      node.send(id, { type: 'leader-hint', epoch: node.epoch, leaderId: node.self.id })
    }
    return null
  }

  receive(event: RoleEvent): Transition | null {
    switch (event.type) {
      case 'message':
        return this.#onMessage(event.message)
      case 'timer':
        return this.#onTimer(event.timer)
      case 'appended':
        for (const peer of this.#peers.all) this.#replication.maybeSendEntries(peer)
        return null
      case 'log-persisted':
        return this.#maybeCommit()
      case 'entries-sent':
        this.#onEntriesSent(event)
        return null
      case 'voters-appended':
        return this.#onVotersAppended(event.offset)
      case 'connected':
        this.#onConnected(event.peer)
        return null
      case 'disconnected':
        this.#onDisconnected(event.peer)
        return null
      case 'transfer-leadership':
        this.#beginTransfer(event.to)
        return null
      case 'change-voters':
        this.#changes.propose(event.token, event.voters, this.#hasCommitted)
        return null
      default:
        return null
    }
  }

  end(): void {
    this.#node.emit({ type: 'cancel-timer', timer: 'heartbeat' })
    this.#node.emit({ type: 'cancel-timer', timer: 'check-quorum' })
    this.#node.emit({ type: 'resign', epoch: this.#node.epoch })
  }

  get #hasCommitted(): boolean {
    return this.#node.highWatermark > this.#epochStartOffset
  }

  #resign(): Transition {
    return { to: 'following', receiver: new LogReceiver(this.#node, null), timer: 'whole' }
  }

  #onMessage(message: RaftMessage): Transition | null {
    switch (message.type) {
      case 'append-response':
        return this.#onAppendResponse(message)
      case 'snapshot-response': {
        const peer = this.#onResponseFrom(message.replica)
        if (peer === undefined) return null
        const { snapshot, nextPosition, installed } = message
        if (snapshot.endOffset > this.#node.log.endOffset) return null
        this.#replication.onSnapshotResponse(peer, snapshot, nextPosition, installed)
        return this.#maybeCommit()
      }
      case 'attach': {
        const peer = this.#peers.admit(message.replica)
        if (peer !== undefined) this.#replication.onAttach(peer, message.log)
        return null
      }
      default:
        return null
    }
  }

  /**
   * Returns the peer that responded. A new directory under a known id is probed from scratch, and its
   * response is ignored.
   */
  #onResponseFrom(replica: ReplicaKey): Peer | undefined {
    const known = this.#peers.get(replica.id)
    if (known === undefined) return undefined
    const peer = this.#peers.findSender(replica)
    if (peer !== undefined) {
      peer.isActive = true
      return peer
    }
    const renewed = this.#peers.admit(replica)
    if (renewed !== undefined) this.#replication.probe(renewed, this.#node.log.endOffset)
    return undefined
  }

  #onAppendResponse(message: Extract<RaftMessage, { type: 'append-response' }>): Transition | null {
    const { round, outcome } = message
    const peer = this.#onResponseFrom(message.replica)
    if (peer === undefined || round > peer.round) return null
    peer.ackedRound = Math.max(peer.ackedRound, round)
    if (outcome.kind === 'diverged') {
      this.#replication.onDiverged(peer, round, outcome.log)
      return null
    }
    if (outcome.endOffset > this.#node.log.endOffset) return null
    peer.appliedOffset = message.appliedOffset
    this.#replication.onAccepted(peer, round, outcome.endOffset)
    this.#maybeTransfer()
    return this.#maybeCommit()
  }

  /** Entries of earlier epochs are committed only together with an entry of this epoch (Raft §5.4.2). */
  #maybeCommit(): Transition | null {
    const offset = majorityOffset(this.#peers.voterOffsets)
    if (offset <= this.#epochStartOffset) return null
    if (this.#node.advanceHighWatermark(offset)) {
      for (const peer of this.#peers.all) this.#replication.maybeSendHighWatermark(peer)
    }
    this.#changes.maybeComplete()
    if (!this.#node.isVoter && this.#changes.isSettled) return this.#leaveQuorum()
    this.#changes.recordDirectoryIds()
    return null
  }

  /** This node's removal is committed. A transfer spares the remaining voters the election timeout. */
  #leaveQuorum(): Transition {
    const next = mostUpToDate(this.#peers.voters)
    if (next !== null) this.#sendTakeOver(next)
    return this.#resign()
  }

  #onTimer(timer: 'election' | 'heartbeat' | 'check-quorum'): Transition | null {
    switch (timer) {
      case 'election':
        return null
      case 'heartbeat':
        for (const peer of this.#peers.all) this.#replication.tick(peer)
        if (this.#transfer?.tick() === true) this.#transfer = null
        this.#node.emit({ type: 'set-timer', timer: 'heartbeat', wait: 'whole' })
        return null
      case 'check-quorum':
        if (tally(this.#peers.takeActiveVoters()) !== 'won') return this.#resign()
        this.#peers.removeFormerVoters()
        this.#node.emit({ type: 'set-timer', timer: 'check-quorum', wait: 'whole' })
        return null
    }
  }

  #onEntriesSent(event: Extract<RoleEvent, { type: 'entries-sent' }>): void {
    const peer = this.#peers.get(event.to)
    // Ignore a read that this node requested as leader of an earlier epoch.
    if (peer === undefined || event.epoch !== this.#node.epoch || peer.readingRound === null) return
    this.#replication.onEntriesSent(peer, event.endOffset)
    if (peer.isDisconnected) this.#peers.remove(peer)
  }

  #onVotersAppended(offset: number): Transition | null {
    for (const peer of this.#peers.addVoters()) this.#replication.heartbeat(peer)
    this.#changes.onAppended(offset)
    return this.#maybeCommit()
  }

  #onConnected(id: number): void {
    const peer = this.#peers.get(id)
    if (peer !== undefined) this.#replication.probe(peer, this.#node.log.endOffset)
  }

  #onDisconnected(id: number): void {
    const peer = this.#peers.get(id)
    if (peer === undefined) return
    if (this.#peers.isVoter(peer)) this.#replication.stop(peer)
    else this.#peers.remove(peer)
  }

  #beginTransfer(to: number | null): void {
    const voters = this.#peers.voters
    const target = to === null ? mostUpToDate(voters) : voters.find(({ id }) => id === to)
    if (target === undefined || target === null) return
    this.#transfer = new LeadershipTransfer(target.id, this.#node.log.endOffset)
    this.#maybeTransfer()
  }

  #maybeTransfer(): void {
    const peer = this.#transfer === null ? undefined : this.#peers.get(this.#transfer.target)
    if (peer !== undefined && this.#transfer?.maybeStart(peer) === true) this.#sendTakeOver(peer)
  }

  #sendTakeOver(peer: Peer): void {
    const { epoch, self } = this.#node
    this.#node.send(peer.id, { type: 'take-over', epoch, leaderId: self.id })
  }
}
