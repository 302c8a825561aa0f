/**
 * Collects the responses to one round of vote or pre-vote requests.
 *
 * A response counts only if its id and directory id match a voter in the current voter set.
 */
import type { RaftMessage, ReplicaKey } from './message.ts'
import type { NodeState } from './node-state.ts'
import { type Tally, tally } from './quorum/majority.ts'
import { isSameVoter } from './voter-set.ts'

export type VoteResponse = Extract<RaftMessage, { type: 'vote-response' }>

export class Ballot {
  readonly #node: NodeState
  #responses: readonly { readonly replica: ReplicaKey; readonly granted: boolean }[] = []

  constructor(node: NodeState) {
    this.#node = node
  }

  /** With `peer`, requests only that voter's vote. */
  requestVotes(isPreVote: boolean, isTransfer: boolean, peer?: number): void {
    const { epoch, self: candidate, log, voters } = this.#node
    for (const { id, directoryId } of voters.current) {
      if (id === candidate.id || (peer !== undefined && id !== peer)) continue
      const voter = { id, directoryId }
      this.#node.send(id, {
        type: 'vote-request',
        epoch,
        isPreVote,
        candidate,
        voter,
        log: log.end,
        isTransfer,
      })
    }
  }

  /** A grant replaces an earlier rejection, but not the reverse. Responses from non-voters are ignored. */
  record(replica: ReplicaKey, granted: boolean): void {
    if (!this.#node.voters.current.some((voter) => isSameVoter(voter, replica))) return
    const others = this.#responses.filter(({ replica: voter }) => !isSameVoter(voter, replica))
    if (granted || others.length === this.#responses.length)
      this.#responses = [...others, { replica, granted }]
  }

  get tally(): Tally {
    return tally(this.#node.voters.current.map((voter) => this.#responseOf(voter)))
  }

  /** A majority is out of reach, or one voter has rejected and all undecided voters are disconnected. */
  get isLost(): boolean {
    const { voters, connectedPeers } = this.#node
    const responses = voters.current.map((voter) => ({ id: voter.id, granted: this.#responseOf(voter) }))
    const isRejected = responses.some(({ granted }) => granted === false)
    const areOthersDisconnected = responses.every(
      ({ id, granted }) => granted !== null || !connectedPeers.has(id),
    )
    return this.tally === 'lost' || (this.tally === 'open' && isRejected && areOthersDisconnected)
  }

  get granted(): readonly ReplicaKey[] {
    return this.#responses.filter(({ granted }) => granted).map(({ replica }) => replica)
  }

  /** Null if the voter has not responded. */
  #responseOf(voter: ReplicaKey): boolean | null {
    return this.#responses.find(({ replica }) => isSameVoter(voter, replica))?.granted ?? null
  }
}
