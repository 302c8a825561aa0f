/**
 * A voter that runs for election in a new epoch (Raft §5.2).
 *
 * Its own vote counts, and its vote requests go out, only after the epoch and vote are synced. After a split
 * vote it returns to pre-vote with a short back-off.
 */
import { Ballot } from '../ballot.ts'
import { raftLimits } from '../limits.ts'
import type { NodeState } from '../node-state.ts'
import type { Role, RoleEvent, Transition } from '../role.ts'

export class CandidateRole implements Role {
  readonly name = 'candidate'
  readonly hasLeaderContact = false
  readonly #node: NodeState
  readonly #isTransfer: boolean
  readonly #ballot: Ballot
  #isLost = false

  constructor(node: NodeState, isTransfer: boolean) {
    this.#node = node
    this.#isTransfer = isTransfer
    this.#ballot = new Ballot(node)
  }

  begin(): Transition | null {
    this.#node.enterEpoch(this.#node.epoch + 1, this.#node.self, null)
    this.#node.setLeader(null, true)
    this.#node.emit({ type: 'set-timer', timer: 'election', wait: this.#node.electionWait })
    this.#ballot.requestVotes(false, this.#isTransfer)
    return null
  }

  receive(event: RoleEvent): Transition | null {
    switch (event.type) {
      case 'state-persisted':
        if (this.#node.isStateDurable) this.#ballot.record(this.#node.self, true)
        return this.#maybeBecomeLeader()
      case 'message':
        if (event.message.type !== 'vote-response' || event.message.isPreVote) return null
        this.#ballot.record(event.message.voter, event.message.granted)
        return this.#maybeBecomeLeader()
      case 'connected':
        // The voter may have been down when the request went out, and the wait for this election may be long.
        this.#ballot.requestVotes(false, this.#isTransfer, event.peer)
        return null
      case 'disconnected':
        // That may have been the last undecided voter.
        return this.#maybeBecomeLeader()
      case 'timer':
        return event.timer === 'election' ? this.#retry() : null
      default:
        return null
    }
  }

  end(): void {}

  #maybeBecomeLeader(): Transition | null {
    if (this.#ballot.tally === 'won') return { to: 'leader', granted: this.#ballot.granted }
    if (this.#ballot.isLost && !this.#isLost) {
      this.#isLost = true
      this.#node.emit({ type: 'set-timer', timer: 'election', wait: 'soon' })
    }
    return null
  }

  #retry(): Transition {
    return { to: 'pre-candidate', fastRetries: this.#isLost ? raftLimits.fastRetriesMax : 0 }
  }
}
