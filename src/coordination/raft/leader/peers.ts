/**
 * Tracks the peers that a leader replicates to: all voters and the attached observers.
 *
 * A peer is identified by id and directory id. If it returns with another directory, its earlier
 * acknowledgements no longer count.
 */
import { raftLimits } from '../limits.ts'
import { type ReplicaKey, UNKNOWN_DIRECTORY } from '../message.ts'
import type { NodeState } from '../node-state.ts'
import { isSameVoter, isVoter } from '../voter-set.ts'
import { newPeer, type Peer } from './peer.ts'

export class Peers {
  readonly #node: NodeState
  readonly #peers = new Map<number, Peer>()

  constructor(node: NodeState) {
    this.#node = node
    this.addVoters()
  }

  get all(): readonly Peer[] {
    return [...this.#peers.values()].filter(({ isDisconnected }) => !isDisconnected)
  }

  get voters(): readonly Peer[] {
    return this.all.filter((peer) => this.isVoter(peer))
  }

  /** The replicas whose directory id is known, including this node. */
  get knownReplicas(): readonly ReplicaKey[] {
    const others = this.all.map(({ replica }) => replica)
    return [this.#node.self, ...others].filter(({ directoryId }) => directoryId !== UNKNOWN_DIRECTORY)
  }

  isVoter(peer: Peer): boolean {
    return isVoter(this.#node.voters.current, peer.replica)
  }

  get(id: number): Peer | undefined {
    return this.#peers.get(id)
  }

  /** Starts tracking every current voter, and returns those that were new. */
  addVoters(): readonly Peer[] {
    const added = this.#node.voters.current
      .filter(({ id }) => id !== this.#node.self.id && !this.#peers.has(id))
      .map(({ id, directoryId }) => newPeer({ id, directoryId }, this.#node.log.end))
    for (const peer of added) this.#peers.set(peer.id, peer)
    return added
  }

  /** Finds the sender of a message. Returns undefined for an unknown id or a different directory id. */
  findSender(replica: ReplicaKey): Peer | undefined {
    const peer = this.#peers.get(replica.id)
    if (peer?.replica.directoryId === UNKNOWN_DIRECTORY) peer.replica = replica
    return peer?.replica.directoryId === replica.directoryId ? peer : undefined
  }

  /** Adds a peer, or resets it if its directory id changed. Returns undefined if there are too many peers. */
  admit(replica: ReplicaKey): Peer | undefined {
    const before = this.#peers.get(replica.id)
    if (before === undefined && this.#peers.size >= raftLimits.observersMax) return undefined
    const peer = this.findSender(replica) ?? this.#resetPeer(before, replica)
    peer.isDisconnected = false
    this.#peers.set(replica.id, peer)
    return peer
  }

  /** Removes a disconnected observer, but not before the host's read for it has completed. */
  remove(peer: Peer): void {
    if (peer.readingRound === null) this.#peers.delete(peer.id)
    else peer.isDisconnected = true
  }

  /**
   * Removes the peers that disconnected as voters and have since left the voter set. No further disconnect
   * will do so.
   */
  removeFormerVoters(): void {
    for (const peer of this.all) {
      if (!this.isVoter(peer) && !peer.wasActive && !this.#node.connectedPeers.has(peer.id)) this.remove(peer)
    }
  }

  /** The synced offset of each voter; -1 if another directory is using its id. */
  get voterOffsets(): readonly number[] {
    return this.#node.voters.current.map((voter) => {
      if (isSameVoter(voter, this.#node.self)) return this.#node.persistedOffset
      const peer = this.#peers.get(voter.id)
      return peer !== undefined && isSameVoter(voter, peer.replica) ? peer.matchedOffset : -1
    })
  }

  markActive(voters: readonly ReplicaKey[]): void {
    for (const peer of this.all) peer.isActive ||= voters.some(({ id }) => id === peer.id)
  }

  /**
   * Returns which voters have responded since the last call, and starts a new interval. This node always
   * counts.
   */
  takeActiveVoters(): readonly boolean[] {
    const active = this.#node.voters.current.map((voter) => {
      if (isSameVoter(voter, this.#node.self)) return true
      const peer = this.#peers.get(voter.id)
      return peer !== undefined && isSameVoter(voter, peer.replica) && peer.isActive
    })
    for (const peer of this.#peers.values()) {
      peer.wasActive = peer.isActive
      peer.isActive = false
    }
    return active
  }

  /** Rounds continue from the old directory's, so that a late response from it is recognized as stale. */
  #resetPeer(before: Peer | undefined, replica: ReplicaKey): Peer {
    const peer = newPeer(replica, this.#node.log.end)
    if (before !== undefined) {
      peer.round = before.round
      peer.firstRoundOfMode = before.round + 1
      peer.readingRound = before.readingRound
    }
    return peer
  }
}
