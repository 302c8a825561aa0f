/**
 * Drives the leader's pending voter change from request to commit (KIP-853).
 *
 * A voter set takes effect when it is appended, and the next change must wait for its commit. The leader also
 * records the directory ids of statically configured voters, after which a replaced disk cannot vote under
 * their id.
 */
import { NO_TOKEN } from '../effect.ts'
import type { Voter } from '../message.ts'
import type { NodeState } from '../node-state.ts'
import { withDirectories } from '../voter-set.ts'
import type { Peer } from './peer.ts'
import type { Peers } from './peers.ts'
import { areSameVoters, validateVoterChange } from './voter-change-validation.ts'

export class VoterChanges {
  readonly #node: NodeState
  readonly #peers: Peers
  /** `offset` is null until the host has appended the entry. */
  #pending: { readonly token: number; readonly offset: number | null } | null = null

  constructor(node: NodeState, peers: Peers) {
    this.#node = node
    this.#peers = peers
  }

  /** No change is pending, and the current voter set is committed. */
  get isSettled(): boolean {
    return this.#pending === null && this.#node.voters.currentOffset < this.#node.highWatermark
  }

  propose(token: number, proposed: readonly Voter[], hasCommitted: boolean): void {
    const voters = this.#node.voters.current
    const { highWatermark, self } = this.#node
    const replicasOf = (peers: readonly Peer[]) => [self, ...peers.map(({ replica }) => replica)]
    const peers = this.#peers.all
    const reason = validateVoterChange({
      voters,
      proposed,
      hasCommitted,
      isChanging: !this.isSettled,
      caughtUp: replicasOf(peers.filter(({ matchedOffset }) => matchedOffset >= highWatermark)),
      active: replicasOf(peers.filter(({ isActive, wasActive }) => isActive || wasActive)),
    })
    if (reason !== null) this.#node.emit({ type: 'voters-refused', token, reason })
    else if (areSameVoters(voters, proposed)) this.#node.emit({ type: 'voters-committed', token })
    else this.#append(token, proposed)
  }

  onAppended(offset: number): void {
    if (this.#pending?.offset === null) this.#pending = { ...this.#pending, offset }
  }

  /** Completes the pending change if the high watermark has passed it. */
  maybeComplete(): void {
    const offset = this.#pending?.offset ?? null
    if (this.#pending === null || offset === null || offset >= this.#node.highWatermark) return
    const { token } = this.#pending
    this.#pending = null
    if (token !== NO_TOKEN) this.#node.emit({ type: 'voters-committed', token })
  }

  /** Records the directory ids of statically configured voters once they are known. */
  recordDirectoryIds(): void {
    const { current, currentOffset } = this.#node.voters
    if (!this.isSettled || currentOffset < 0) return
    const filled = withDirectories(current, this.#peers.knownReplicas)
    if (!areSameVoters(current, filled)) this.#append(NO_TOKEN, filled)
  }

  #append(token: number, voters: readonly Voter[]): void {
    this.#pending = { token, offset: null }
    this.#node.emit({ type: 'append-voters', token, voters })
  }
}
