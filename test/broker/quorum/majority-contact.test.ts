import { expect, it } from 'vitest'
import { MajorityContact } from '../../../src/broker/quorum/voters/majority-contact.ts'
import type { RaftStatus } from '../../../src/coordination/raft/raft-node.ts'
import { TestClock } from '../../storage/support/world.ts'

const WITHIN_MS = 1_000

/** Node 1 as the leader, with the last round sent to and acknowledged by each other voter. */
class Bench {
  readonly clock = new TestClock()
  #turned: (status: RaftStatus) => void = () => {}
  readonly contact = new MajorityContact(
    1,
    { appliedOffset: 5, onStatus: (listener) => (this.#turned = listener) },
    this.clock,
  )

  turn(others: readonly (readonly [id: number, round: number, ackedRound: number])[], highWatermark = 5) {
    const voterOf = (id: number) => ({ id, directoryId: `disk-${id}`, endpoints: [] })
    this.#turned({
      role: 'leader',
      epoch: 3,
      leaderId: 1,
      votedFor: null,
      highWatermark,
      log: { endOffset: highWatermark, epoch: 3 },
      voters: [1, ...others.map(([id]) => id)].map(voterOf),
      progress: others.map(([id, round, ackedRound]) => ({
        replica: voterOf(id),
        isVoter: true,
        matchedOffset: 0,
        appliedOffset: 0,
        round,
        ackedRound,
      })),
    })
  }

  get isFollowed(): boolean {
    return this.contact.hasRecentMajority(this.clock.nowMs, WITHIN_MS)
  }
}

it('counts only responses to messages sent after the mark', () => {
  const bench = new Bench()
  const sent = [
    [2, 7, 6],
    [3, 7, 6],
  ] as const
  bench.turn(sent)
  bench.clock.nowMs += 600
  // An earlier message may have been acknowledged long ago.
  bench.turn([
    [2, 8, 7],
    [3, 8, 7],
  ])
  expect(bench.isFollowed).toBe(false)
  bench.turn([
    [2, 8, 8],
    [3, 8, 7],
  ])
  expect(bench.isFollowed).toBe(true)
  bench.clock.nowMs += 400
  expect(bench.isFollowed).toBe(false)
})

it('counts new voters, and reports no majority while committed entries are unapplied', () => {
  const bench = new Bench()
  bench.turn([])
  const grown = [
    [2, 1, 1],
    [3, 1, 0],
  ] as const
  bench.turn(grown)
  expect(bench.isFollowed).toBe(true)
  bench.turn(grown, 6)
  expect(bench.isFollowed).toBe(false)
})
