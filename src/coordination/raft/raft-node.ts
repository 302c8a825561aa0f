/**
 * Raft as a pure state machine: events in, effects out (Ongaro 2014; KIP-595, KIP-853, KIP-996).
 *
 * This file handles what all roles share: message validation, epoch changes, vote requests and role
 * transitions. An invalid message is ignored and never throws.
 */
import type { RaftEffect } from './effect.ts'
import type { RaftEvent } from './event.ts'
import { LogReceiver } from './log-receiver.ts'
import type { RaftMessage } from './message.ts'
import { isValidMessage } from './message-validation.ts'
import { NodeState } from './node-state.ts'
import type { RaftInitialState, RaftMachine, RaftStatus } from './raft-machine.ts'
import type { InitialTimer, Role, RoleEvent, Transition } from './role.ts'
import { CandidateRole } from './roles/candidate.ts'
import { FollowerRole } from './roles/follower.ts'
import { LeaderRole } from './roles/leader.ts'
import { ObserverRole } from './roles/observer.ts'
import { PreCandidateRole } from './roles/pre-candidate.ts'
import { handlePreVote, handleVote, isRecipient, type VoteRequest } from './voting.ts'

export type { RaftInitialState, RaftMachine, RaftStatus, ReplicaProgress } from './raft-machine.ts'

class RaftNode implements RaftMachine {
  readonly #node: NodeState
  #role: Role

  constructor(initial: RaftInitialState) {
    this.#node = new NodeState(initial)
    this.#role = this.#createRole({
      to: 'following',
      receiver: new LogReceiver(this.#node, null),
      timer: 'whole',
    })
  }

  get status(): RaftStatus {
    const { epoch, leaderId, votedFor, highWatermark, log, voters } = this.#node
    return {
      role: this.#role.name,
      epoch,
      leaderId,
      votedFor,
      highWatermark,
      log: log.end,
      voters: voters.current,
      progress: this.#role instanceof LeaderRole ? this.#role.progress : [],
    }
  }

  start(): readonly RaftEffect[] {
    const { voters, self, isVoter } = this.#node
    const isAlone = isVoter && voters.current.every(({ id }) => id === self.id)
    this.#node.persistEpochOfLog()
    if (isAlone) this.#transition({ to: 'candidate', isTransfer: false })
    else this.#transition(this.#role.begin())
    return this.#node.takeEffects()
  }

  receive(event: RaftEvent): readonly RaftEffect[] {
    if (event.type === 'message') this.#onMessage(event.from, event.message)
    else this.#onLocalEvent(event)
    this.#matchRoleToVoters()
    return this.#node.takeEffects()
  }

  /** Updates the shared state, then passes the event to the role. */
  #onLocalEvent(event: Exclude<RaftEvent, { type: 'message' }>): void {
    const node = this.#node
    switch (event.type) {
      case 'state-persisted':
        node.onStatePersisted(event.state)
        break
      case 'appended':
        node.log.append(event.span)
        break
      case 'log-persisted':
        node.onLogPersisted(event.endOffset)
        break
      case 'truncated':
        node.onTruncated()
        break
      case 'applied':
        if (!node.onApplied(event.offset)) return
        break
      case 'voters-appended':
        node.voters.append(event.offset, event.voters)
        break
      case 'snapshot-written':
        node.onSnapshotWritten(event.snapshot, event.logStartOffset)
        break
      case 'snapshot-installed': {
        const requested = node.onSnapshotInstalled(event.snapshot, event.voters)
        this.#dispatchToRole({ type: 'installation-done', requested, isInstalled: event.snapshot !== null })
        return
      }
      case 'change-voters':
        if (this.#role.name === 'leader') break
        node.emit({ type: 'voters-refused', token: event.token, reason: 'not-leader' })
        return
      case 'connected':
        node.onConnected(event.peer)
        break
      case 'disconnected':
        node.onDisconnected(event.peer)
        break
      case 'timer':
      case 'probed':
      case 'entries-sent':
      case 'transfer-leadership':
        break
    }
    this.#dispatchToRole(event)
  }

  #dispatchToRole(event: RoleEvent): void {
    this.#transition(this.#role.receive(event))
  }

  #onMessage(from: number, message: RaftMessage): void {
    const node = this.#node
    if (!isValidMessage(node.self.id, from, message)) return
    if (message.type === 'vote-request') {
      if (isRecipient(node, message.voter)) this.#onVoteRequest(message)
      return
    }

    if (message.epoch > node.epoch) {
      const isLeader = message.type === 'append-request' || message.type === 'snapshot-chunk'
      this.#enterEpoch(message.epoch, isLeader ? message.leaderId : null)
    }
    if (message.epoch < node.epoch) {
      this.#onStaleMessage(from, message)
      return
    }

    switch (message.type) {
      case 'append-request':
      case 'snapshot-chunk':
        if (!this.#acceptLeader(message.leaderId)) return
        break
      case 'take-over':
        if (!this.#mayTakeOver(message.leaderId)) return
        break
      case 'attach':
        if (this.#role.name === 'leader') break
        this.#sendLeaderHint(from)
        return
      case 'vote-response':
      case 'append-response':
      case 'snapshot-response':
      case 'leader-hint':
        break
    }
    this.#dispatchToRole({ type: 'message', from, message })
  }

  #onVoteRequest(request: VoteRequest): void {
    if (request.isPreVote) {
      const isGranted = handlePreVote(this.#node, request, this.#role.hasLeaderContact)
      this.#dispatchToRole(
        isGranted
          ? { type: 'pre-vote-granted', candidateId: request.candidate.id }
          : { type: 'pre-vote-refused', request },
      )
      return
    }
    if (request.epoch > this.#node.epoch) this.#enterEpoch(request.epoch, null)
    if (!handleVote(this.#node, request)) return
    // Give the candidate a full election timeout to win.
    this.#becomeFollower(null, this.#node.electionWait)
  }

  /** A stale leader and a node that looks for the leader both get a leader hint. */
  #onStaleMessage(from: number, message: RaftMessage): void {
    switch (message.type) {
      case 'append-request':
      case 'snapshot-chunk':
      case 'take-over':
        this.#sendLeaderHint(from)
        return
      case 'attach':
        if (this.#role.name === 'leader') this.#dispatchToRole({ type: 'message', from, message })
        else this.#sendLeaderHint(from)
        return
      case 'vote-request':
      case 'vote-response':
      case 'append-response':
      case 'snapshot-response':
      case 'leader-hint':
        return
    }
  }

  #sendLeaderHint(to: number): void {
    const { epoch, leaderId, voters } = this.#node
    const endpoint = voters.current.find(({ id }) => id === leaderId)?.endpoints[0]
    const leaderAt = endpoint && { host: endpoint.host, port: endpoint.port }
    this.#node.send(to, { type: 'leader-hint', epoch, leaderId, ...(leaderAt && { leaderAt }) })
  }

  /** Returns false if this epoch already has a different leader, which a correct peer cannot cause. */
  #acceptLeader(leaderId: number): boolean {
    if (this.#node.leaderId === leaderId) return true
    if (this.#node.leaderId !== null) return false
    this.#becomeFollower(leaderId, 'as-is')
    return true
  }

  #mayTakeOver(leaderId: number): boolean {
    const { leaderId: known, installing } = this.#node
    const canCampaign = this.#role.name === 'follower' || this.#role.name === 'pre-candidate'
    return canCampaign && installing === null && (known === null || known === leaderId)
  }

  #enterEpoch(epoch: number, leaderId: number | null): void {
    // Only a leader has no election timer running. A vote request alone must not reset the timer, but it ends a long
    // wait for the previous epoch's election.
    const timer = this.#role.name === 'leader' || this.#node.hasLongWait ? 'whole' : 'as-is'
    this.#role.end()
    this.#node.enterEpoch(epoch, null, leaderId)
    this.#node.setLeader(null, true)
    this.#become({ to: 'following', receiver: new LogReceiver(this.#node, null), timer })
  }

  #becomeFollower(leaderId: number | null, timer: InitialTimer): void {
    this.#transition({ to: 'following', receiver: new LogReceiver(this.#node, leaderId), timer })
  }

  #transition(transition: Transition | null): void {
    if (transition === null) return
    this.#role.end()
    this.#become(transition)
  }

  #become(first: Transition): void {
    for (let next: Transition | null = first; next !== null;) {
      if (next !== first) this.#role.end()
      this.#role = this.#createRole(next)
      next = this.#role.begin()
    }
  }

  #createRole(transition: Transition): Role {
    const node = this.#node
    switch (transition.to) {
      case 'following': {
        const { receiver, timer } = transition
        node.setLeader(receiver.leaderId)
        return node.mayLead
          ? new FollowerRole(node, receiver, timer)
          : new ObserverRole(node, receiver, timer)
      }
      case 'pre-candidate':
        node.setLeader(null)
        return new PreCandidateRole(node, transition.fastRetries)
      case 'candidate':
        return new CandidateRole(node, transition.isTransfer)
      case 'leader':
        node.setLeader(node.self.id)
        return new LeaderRole(node, transition.granted)
    }
  }

  /**
   * Switches between voter and observer when a voter set is appended or truncated. A leader stays until its
   * removal commits.
   */
  #matchRoleToVoters(): void {
    const role = this.#role
    if (role.name === 'leader' || (role.name === 'observer') === !this.#node.mayLead) return
    const isFollowing = role instanceof FollowerRole || role instanceof ObserverRole
    const receiver = isFollowing ? role.receiver : new LogReceiver(this.#node, null)
    this.#transition({ to: 'following', receiver, timer: 'as-is' })
  }
}

/** Throws if the initial state is inconsistent. */
export function createRaftNode(initial: RaftInitialState): RaftMachine {
  return new RaftNode(initial)
}
