/**
 * A voter that checks whether it could win an election before it increments the epoch (Ongaro 2014, §9.6;
 * KIP-996).
 *
 * If two pre-candidates request each other's vote at the same time, the lower id yields to avoid a split
 * vote.
 */
import { Ballot, type VoteResponse } from '../ballot.ts'
import { LogReceiver } from '../log-receiver.ts'
import type { NodeState } from '../node-state.ts'
import type { Role, RoleEvent, Transition } from '../role.ts'

export class PreCandidateRole implements Role {
  readonly name = 'pre-candidate'
  readonly hasLeaderContact = false
  readonly #node: NodeState
  readonly #fastRetries: number
  readonly #ballot: Ballot
  /** Holds until the election timer expires. */
  #isYielding = false

  constructor(node: NodeState, fastRetries: number) {
    this.#node = node
    this.#fastRetries = fastRetries
    this.#ballot = new Ballot(node)
  }

  begin(): Transition | null {
    this.#ballot.record(this.#node.self, true)
    const next = this.#maybeBecomeCandidate()
    if (next !== null) return next
    // Other voters may detect the leader's death slightly later and grant a retry.
    this.#node.emit({
      type: 'set-timer',
      timer: 'election',
      wait: this.#fastRetries > 0 ? 'soon' : 'whole',
    })
    this.#ballot.requestVotes(true, false)
    return null
  }

  receive(event: RoleEvent): Transition | null {
    switch (event.type) {
      case 'message':
        if (event.message.type === 'vote-response') return this.#onVoteResponse(event.message)
        if (event.message.type === 'leader-hint') this.#attach(event.message.leaderId)
        if (event.message.type === 'take-over') return { to: 'candidate', isTransfer: true }
        return null
      case 'timer':
        if (event.timer !== 'election') return null
        return { to: 'pre-candidate', fastRetries: Math.max(0, this.#fastRetries - 1) }
      case 'pre-vote-granted':
        if (event.candidateId <= this.#node.self.id) return null
        this.#isYielding = true
        if (this.#fastRetries > 0) this.#node.emit({ type: 'set-timer', timer: 'election', wait: 'soon' })
        return null
      case 'connected':
        this.#attach(event.peer)
        return null
      default:
        return null
    }
  }

  end(): void {}

  #onVoteResponse(message: VoteResponse): Transition | null {
    if (!message.isPreVote) return null
    this.#ballot.record(message.voter, message.granted)
    // Attach to the live leader, which may have dropped this node or removed it from the voters.
    if (!message.granted) this.#attach(message.leaderId)
    return this.#maybeBecomeCandidate()
  }

  #maybeBecomeCandidate(): Transition | null {
    return this.#ballot.tally === 'won' && !this.#isYielding ? { to: 'candidate', isTransfer: false } : null
  }

  #attach(peer: number | null): void {
    if (peer !== null && peer !== this.#node.self.id) new LogReceiver(this.#node, null).attach(peer)
  }
}
