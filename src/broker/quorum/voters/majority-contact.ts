/**
 * Tracks the last time at which a majority of the voters is known to have followed this leader.
 *
 * A paused or partitioned leader still believes that it leads. A voter that acknowledges a message sent after
 * time T had no other leader at T.
 */

import { tally } from '../../../coordination/raft/quorum/majority.ts'
import type { RaftStatus, ReplicaProgress } from '../../../coordination/raft/raft-node.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { ClusterQuorum } from '../metadata-quorum.ts'

/** The last round sent to each voter as of `atMs`. */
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

  constructor(nodeId: number, quorum: Pick<ClusterQuorum, 'appliedOffset' | 'onStatus'>, clock: Clock) {
    this.#nodeId = nodeId
    this.#quorum = quorum
    this.#clock = clock
    quorum.onStatus((status) => this.#onStatus(status))
  }

  wasFollowed(nowMs: number, withinMs: number): boolean {
    return nowMs - this.#followedMs < withinMs
  }

  /** Whether a majority followed within `withinMs`, and this node has applied everything committed. */
  hasRecentMajority(nowMs: number, withinMs: number): boolean {
    return this.wasFollowed(nowMs, withinMs) && this.#quorum.appliedOffset >= this.#highWatermark
  }

  #onStatus({ role, epoch, highWatermark, voters, progress }: RaftStatus): void {
    this.#highWatermark = highWatermark
    if (role !== 'leader') {
      this.#followedMs = Number.NEGATIVE_INFINITY
      this.#mark = null
      return
    }
    const others = new Map(progress.map((other) => [other.replica.id, other]))
    if (this.#mark?.epoch === epoch) {
      const { rounds, atMs } = this.#mark
      // A voter that was unknown at the mark had been sent nothing.
      const hasAcked = ({ replica, isVoter, ackedRound }: ReplicaProgress): boolean =>
        isVoter && ackedRound > (rounds.get(replica.id) ?? 0)
      const acks = voters.map(({ id }) => {
        const other = others.get(id)
        return id === this.#nodeId || (other !== undefined && hasAcked(other))
      })
      if (tally(acks) !== 'won') return
      this.#followedMs = atMs
    }
    const rounds = new Map(progress.map(({ replica, round }) => [replica.id, round]))
    this.#mark = { epoch, atMs: this.#clock.monotonicMs(), rounds }
  }
}
