/**
 * A voter that follows a leader or waits for one (Raft §5.2).
 *
 * It starts a pre-vote when its election timer expires. If the leader disconnects, the follower probes its
 * address, and skips the timeout only if the connection is refused. A frozen or slow leader still accepts
 * connections and gets the full timeout.
 */

import { raftLimits } from '../limits.ts'
import type { LogReceiver } from '../log-receiver.ts'
import type { NodeState } from '../node-state.ts'
import type { InitialTimer, Role, RoleEvent, Transition } from '../role.ts'
import { handlePreVote, type VoteRequest } from '../voting.ts'
import { LeaderWatch } from './leader-watch.ts'

export class FollowerRole implements Role {
  readonly name = 'follower'
  readonly #node: NodeState
  readonly #watch: LeaderWatch
  #fastRetries = 0
  /** Set while this voter waits longer than usual for the election of the candidate that it has voted for. */
  #awaitedCandidate: number | null
  /**
   * The last pre-vote that was rejected while the leader seemed alive. The leader's next message clears it.
   */
  #rejectedPreVote: VoteRequest | null = null

  constructor(node: NodeState, receiver: LogReceiver, initialTimer: InitialTimer) {
    this.#node = node
    this.#watch = new LeaderWatch(node, receiver, initialTimer)
    this.#awaitedCandidate = node.hasLongWait ? (node.votedFor?.id ?? null) : null
  }

  get hasLeaderContact(): boolean {
    return this.#watch.hasLeaderContact
  }

  get receiver(): LogReceiver {
    return this.#watch.receiver
  }

  begin(): Transition | null {
    this.#watch.begin()
    return null
  }

  receive(event: RoleEvent): Transition | null {
    if (this.#watch.handle(event)) {
      this.#fastRetries = 0
      this.#rejectedPreVote = null
      return null
    }
    switch (event.type) {
      case 'message':
        return this.#onMessage(event)
      case 'timer':
        return event.timer === 'election' ? this.#onElectionTimeout() : null
      case 'connected':
        if (this.receiver.leaderId === null) this.receiver.attach(event.peer)
        if (this.#node.isNewAndConnected) this.#scheduleElection()
        return null
      case 'disconnected':
        if (event.peer === this.receiver.leaderId) this.#node.emit({ type: 'probe', peer: event.peer })
        else if (event.peer === this.#awaitedCandidate) this.#onCandidateLost()
        return null
      case 'probed':
        if (event.peer === this.receiver.leaderId && !event.isListening) this.#onLeaderDead()
        return null
      case 'pre-vote-refused':
        if (this.hasLeaderContact) this.#rejectedPreVote = event.request
        return null
      case 'pre-vote-granted':
        if (this.#fastRetries > 0) this.#watch.wait('soon')
        return null
      default:
        return null
    }
  }

  end(): void {}

  #onMessage({ message }: Extract<RoleEvent, { type: 'message' }>): Transition | null {
    if (message.type === 'take-over') {
      return { to: 'candidate', isTransfer: true }
    }
    if (message.type === 'leader-hint' && this.receiver.leaderId === null && message.leaderId !== null) {
      this.receiver.attach(message.leaderId)
    }
    return null
  }

  #onElectionTimeout(): Transition | null {
    this.#watch.loseContact()
    if (this.#node.installing === null) {
      return { to: 'pre-candidate', fastRetries: this.#fastRetries }
    }
    // The snapshot is about to replace the log.
    this.#watch.wait('whole')
    return null
  }

  /** Only the first disconnect counts, so that a flapping link cannot postpone the timeout. */
  #onCandidateLost(): void {
    this.#awaitedCandidate = null
    this.#watch.wait('whole')
  }

  #onLeaderDead(): void {
    this.#watch.loseContact()
    this.#fastRetries = raftLimits.fastRetriesMax
    // A candidate that detected the death first gets a new response, so it need not retry.
    const rejected = this.#rejectedPreVote
    this.#rejectedPreVote = null
    if (rejected !== null && handlePreVote(this.#node, rejected, false)) this.#watch.wait('soon')
    else this.#scheduleElection()
  }

  #scheduleElection(): void {
    this.#watch.wait(this.#node.campaignsFirst(this.receiver.leaderId) ? 'at-once' : 'soon')
  }
}
