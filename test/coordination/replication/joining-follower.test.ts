/** A follower that keeps up with steady appends, but always trails the high watermark. */
import { expect, it } from 'vitest'
import { replicationLimits } from '../../../src/coordination/replication/limits.ts'
import { PartitionLeader } from '../../../src/coordination/replication/partition-leader.ts'

const { joinWaitMs } = replicationLimits

/** At `lagMs`, follower 3 reports the end offset of its previous fetch. The ISR has 20 by then, and 30 right after. */
function trailing(lagMs: number, { fetchOffset = 10, activeEpoch = 1n } = {}) {
  const leader = new PartitionLeader({
    nodeId: 1,
    partition: {
      leader: 1,
      leaderEpoch: 0,
      partitionEpoch: 0,
      replicas: [1, 2, 3],
      isr: [1, 2],
      eligibleLeaderReplicas: [],
      lastKnownElr: [],
    },
    settings: { insyncReplicasMin: 2, lagMsMax: 30_000 },
    brokerEpochs: new Map([
      [1, 1n],
      [2, 1n],
      [3, activeEpoch],
    ]),
    endOffset: 0,
    epochStartOffset: 0,
    highWatermark: 0,
    nowMs: -1,
  })
  const fetch = (replica, offset, nowMs) =>
    leader.receive({ type: 'follower-fetched', replica, brokerEpoch: 1n, fetchOffset: offset, nowMs })
  const replicate = (endOffset, nowMs) => [
    leader.receive({ type: 'persisted', endOffset }),
    fetch(2, endOffset, nowMs),
  ]
  replicate(10, 0)
  fetch(3, 0, 0)
  replicate(20, lagMs)
  fetch(3, fetchOffset, lagMs)
  replicate(30, lagMs)
  return { leader, fetch }
}

it('holds the high watermark until the follower has reached it', () => {
  const { leader, fetch } = trailing(joinWaitMs)
  expect(leader.highWatermark).toBe(20)
  expect(fetch(3, 20, joinWaitMs + 1)).toMatchObject([{ type: 'propose-isr', reason: 'caught-up' }])
  leader.receive({ type: 'isr-rejected' })
  expect(leader.highWatermark).toBe(30)
})

it.for(['tick', 'fetch'])('gives up at the first %s after the wait', (event) => {
  const { leader, fetch } = trailing(5)
  const highWatermarkAt = (nowMs) => {
    if (event === 'tick') leader.receive({ type: 'tick', nowMs })
    else fetch(2, 30, nowMs)
    return leader.highWatermark
  }
  expect([highWatermarkAt(joinWaitMs + 4), highWatermarkAt(joinWaitMs + 5)]).toEqual([20, 30])
})

it.for([
  ['trails by longer', joinWaitMs + 1, {}],
  ['does not keep up', 5, { fetchOffset: 9 }],
  ['may not join', 5, { activeEpoch: 2n }],
])('does not wait for a follower that %s', ([, lagMs, options]) => {
  expect(trailing(lagMs, options).leader.highWatermark).toBe(30)
})
