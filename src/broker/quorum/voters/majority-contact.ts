/**
 * When a majority of the voters surely followed this node as the leader of the quorum.
 *
 * Frozen or cut off, a leader goes on leading for itself alone. A voter that answers what was sent to it after some moment knew
 * no other leader at that moment. It decides nothing.
 */

import { tally } from '../../../coordination/raft/quorum/tally.ts'
import type { RaftStatus, ReplicaProgress } from '../../../coordination/raft/raft-node.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { ClusterQuorum } from '../metadata-quorum.ts'

/** What had been sent to each voter at a moment. */
interface Mark {
  readonly epoch: number
  readonly atMs: number
  readonly rounds: ReadonlyMap<number, number>
}

export class MajorityContact {
  readonly #nodeId: number
  readonly #quorum: Pick<ClusterQuorum, 'appliedOffset'>
  readonly #clock: Clock
  #followedMs = Number.NEGATIVE_INFINITY
  #mark: Mark | null = null
  #highWatermark = 0

  constructor(nodeId: number, quorum: Pick<ClusterQuorum, 'appliedOffset' | 'onTurned'>, clock: Clock) {
    this.#nodeId = nodeId
    this.#quorum = quorum
    this.#clock = clock
    quorum.onTurned((status) => this.#look(status))
  }

  /** Whether they did within the last `withinMs`, and all that is committed is served here. */
  followedLately(nowMs: number, withinMs: number): boolean {
    return nowMs - this.#followedMs < withinMs && this.#quorum.appliedOffset >= this.#highWatermark
  }

  #look({ role, epoch, highWatermark, voters, progress }: RaftStatus): void {
    this.#highWatermark = highWatermark
    if (role !== 'leader') {
      this.#followedMs = Number.NEGATIVE_INFINITY
      this.#mark = null
      return
    }
    const others = new Map(progress.map((other) => [other.replica.id, other]))
    if (this.#mark?.epoch === epoch) {
      const { rounds, atMs } = this.#mark
      // Whoever was not known then has been sent nothing before.
      const hasAnswered = ({ replica, isVoter, ackedRound }: ReplicaProgress): boolean =>
        isVoter && ackedRound > (rounds.get(replica.id) ?? 0)
      const answers = voters.map(({ id }) => {
        const other = others.get(id)
        return id === this.#nodeId || (other !== undefined && hasAnswered(other))
      })
      if (tally(answers) !== 'won') return
      this.#followedMs = atMs
    }
    const rounds = new Map(progress.map(({ replica, round }) => [replica.id, round]))
    this.#mark = { epoch, atMs: this.#clock.monotonicMs(), rounds }
  }
}
