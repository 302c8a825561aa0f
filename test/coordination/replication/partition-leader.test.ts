/** The leader state machine: high watermark, ISR, acks and the end of an epoch. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  type LeaderEffect,
  type LeaderPartition,
  PartitionLeader,
} from '../../../src/coordination/replication/partition-leader.ts'

const settings = { insyncReplicasMin: 2, lagMsMax: 30_000 }
const brokerEpochs = new Map([
  [1, 11n],
  [2, 12n],
  [3, 13n],
])

function partition(change: Partial<LeaderPartition> = {}): LeaderPartition {
  return { leader: 1, leaderEpoch: 5, partitionEpoch: 7, replicas: [1, 2, 3], isr: [1, 2, 3], ...change }
}

function leader(change: Partial<LeaderPartition> = {}, endOffset = 0, insyncReplicasMin = 2) {
  return new PartitionLeader({
    nodeId: 1,
    partition: partition(change),
    settings: { ...settings, insyncReplicasMin },
    brokerEpochs,
    endOffset,
    epochStartOffset: endOffset,
    highWatermark: 0,
    nowMs: 0,
  })
}

function fetches(replica: number, fetchOffset: number, nowMs = 0, brokerEpoch = BigInt(10 + replica)) {
  return { type: 'follower-fetched', replica, brokerEpoch, fetchOffset, nowMs } as const
}

function persisted(endOffset: number) {
  return { type: 'persisted', endOffset } as const
}

function highWatermarks(effects: readonly LeaderEffect[]): number[] {
  return effects.flatMap((effect) => (effect.type === 'advance-high-watermark' ? [effect.offset] : []))
}

it('commits the records of earlier epochs only when every member has reached the start of this one', () => {
  const machine = leader({ isr: [1, 2] }, 10)
  expect(highWatermarks(machine.receive(fetches(2, 9)))).toEqual([])
  expect(highWatermarks(machine.receive(fetches(2, 10)))).toEqual([10])
})

describe('one replica', () => {
  const alone = { replicas: [1], isr: [1] }

  it('commits what it has persisted', () => {
    const machine = leader(alone)
    expect(machine.appendError).toBe(0)
    expect(machine.receive(persisted(10))).toEqual([
      { type: 'advance-high-watermark', offset: 10 },
      { type: 'complete-acks', offset: 10, errorCode: 0 },
    ])
    expect(machine.receive(persisted(10))).toEqual([])
    expect(machine.receive(persisted(4))).toEqual([])
    expect(machine.receive({ type: 'tick', nowMs: 1e9 })).toEqual([])
    expect(machine.highWatermark).toBe(10)
  })

  it('fails pending acks when the epoch ends, and then does nothing', () => {
    for (const leads of [1, 2]) {
      const machine = leader(alone)
      machine.receive(persisted(10))
      const next = partition({ ...alone, leader: leads, leaderEpoch: 6, partitionEpoch: 8 })
      expect(machine.receive({ type: 'partition-committed', partition: next, nowMs: 0 })).toEqual([
        { type: 'fail-acks', errorCode: 6 },
      ])
      expect(machine.isLeader).toBe(false)
      expect(machine.receive(persisted(12))).toEqual([])
      expect(machine.receive(fetches(2, 12))).toEqual([])
      expect(machine.receive({ type: 'tick', nowMs: 1e9 })).toEqual([])
    }
  })
})

describe('high watermark', () => {
  it('waits until every ISR member has fetched', () => {
    const machine = leader()
    expect(machine.receive(persisted(10))).toEqual([])
    expect(machine.receive(fetches(2, 10))).toEqual([])
    expect(highWatermarks(machine.receive(fetches(3, 6)))).toEqual([6])
    expect(highWatermarks(machine.receive(fetches(3, 10)))).toEqual([10])
  })

  it('does not wait for replicas outside the ISR', () => {
    const machine = leader({ isr: [1, 2] })
    machine.receive(persisted(10))
    expect(highWatermarks(machine.receive(fetches(2, 9)))).toEqual([9])
  })

  it('starts at the checkpoint and never decreases', () => {
    const machine = new PartitionLeader({
      nodeId: 1,
      partition: partition({ isr: [1, 2] }),
      settings,
      brokerEpochs,
      endOffset: 10,
      epochStartOffset: 10,
      highWatermark: 8,
      nowMs: 0,
    })
    expect(machine.receive({ ...fetches(2, 5), logEndOffset: 10 })).toEqual([])
    expect(machine.highWatermark).toBe(8)
    expect(highWatermarks(machine.receive(fetches(2, 10)))).toEqual([10])
  })
})

describe('min.insync.replicas', () => {
  it('below the minimum, rejects appends, fails pending acks and holds the high watermark (KIP-966)', () => {
    const machine = leader({ isr: [1] })
    expect(machine.appendError).toBe(19)
    expect(machine.receive(persisted(10))).toEqual([{ type: 'complete-acks', offset: 10, errorCode: 20 }])
    expect(machine.highWatermark).toBe(0)
    const relaxed = { ...settings, insyncReplicasMin: 1 }
    expect(highWatermarks(machine.receive({ type: 'settings-changed', settings: relaxed }))).toEqual([10])
    expect(machine.appendError).toBe(0)
  })

  it('below the minimum, admits only a follower that has the records acknowledged with acks=1', () => {
    const machine = leader({ replicas: [1, 2], isr: [1] })
    machine.receive(persisted(10))
    expect(machine.receive(fetches(2, 9))).not.toContainEqual(
      expect.objectContaining({ type: 'propose-isr' }),
    )
    expect(machine.receive(fetches(2, 10))).toContainEqual(expect.objectContaining({ type: 'propose-isr' }))
  })

  it('below the minimum, acknowledges acks=1 only once no other replica is eligible', () => {
    const short = { replicas: [1, 2], isr: [1] }
    const machine = leader({ ...short, eligibleLeaderReplicas: [2] })
    expect(machine.receive(persisted(10))).not.toContainEqual(
      expect.objectContaining({ type: 'propose-isr' }),
    )
    expect(machine.receive({ type: 'acks-one-waiting' })).toMatchObject([
      { type: 'propose-isr', isr: [{ brokerId: 1 }], lost: [2] },
    ])
    expect(machine.receive({ type: 'acks-one-waiting' })).toEqual([])
    expect(machine.isrEndOffset).toBe(0)

    machine.receive({
      type: 'partition-committed',
      partition: partition({ ...short, partitionEpoch: 8 }),
      nowMs: 0,
    })
    expect(machine.isrEndOffset).toBe(10)
  })

  it('below the minimum, admits a follower at the high watermark if the leader is corrupt', () => {
    const machine = leader({ replicas: [1, 2], isr: [1] })
    machine.receive(persisted(10))
    expect(machine.receive({ ...fetches(2, 0), isLogCorrupt: true })).toMatchObject([{ type: 'propose-isr' }])
  })

  it('below the minimum, admits a follower at the high watermark if nothing beyond it was acknowledged', () => {
    const machine = leader({ isr: [1] })
    machine.receive(persisted(10))
    expect(machine.receive(fetches(2, 0))).toContainEqual(expect.objectContaining({ type: 'propose-isr' }))
  })

  it('below the minimum, admits a distant follower under steady load', () => {
    const machine = leader({ replicas: [1, 2], isr: [1] })
    const effects = [1, 2, 3, 4].flatMap((round) => [
      ...machine.receive(persisted(10 * round)),
      ...machine.receive(fetches(2, 10 * (round - 1), 400 * round)),
    ])
    expect(effects).toContainEqual(expect.objectContaining({ type: 'propose-isr', reason: 'caught-up' }))
  })

  it('is capped at the number of replicas', () => {
    expect(leader({ replicas: [1], isr: [1] }, 0, 5).appendError).toBe(0)
    expect(leader({ replicas: [1, 2], isr: [1] }, 0, 5).appendError).toBe(19)
  })

  it('does not count replicas that a reassignment is adding', () => {
    const machine = leader({ replicas: [1, 2, 3], isr: [1], addingReplicas: [2, 3] })
    expect(machine.appendError).toBe(0)
    expect(highWatermarks(machine.receive(persisted(10)))).toEqual([10])
  })
})

describe('ISR shrink', () => {
  it('removes a lagging follower, effective once committed', () => {
    const machine = leader()
    machine.receive(persisted(10))
    machine.receive(fetches(2, 10, 20_000))
    machine.receive(fetches(3, 4, 20_000))
    expect(machine.receive({ type: 'tick', nowMs: 30_000 })).toEqual([])
    const [proposal] = machine.receive({ type: 'tick', nowMs: 40_000 })
    expect(proposal).toEqual({
      type: 'propose-isr',
      reason: 'lagging',
      leaderEpoch: 5,
      partitionEpoch: 7,
      isr: [
        { brokerId: 1, brokerEpoch: 11n },
        { brokerId: 2, brokerEpoch: 12n },
      ],
      lost: [],
    })
    expect(machine.highWatermark).toBe(4)
    expect(machine.receive({ type: 'tick', nowMs: 50_000 })).toEqual([])
    const smaller = partition({ isr: [1, 2], partitionEpoch: 8 })
    const effects = machine.receive({ type: 'partition-committed', partition: smaller, nowMs: 50_000 })
    expect(highWatermarks(effects)).toEqual([10])
  })

  it('keeps a follower that stays slightly behind a busy leader', () => {
    const machine = leader({ isr: [1, 2] })
    let end = 0
    for (let nowMs = 0; nowMs <= 120_000; nowMs += 500) {
      const before = end
      end += 100
      machine.receive(persisted(end))
      machine.receive(fetches(2, before, nowMs))
      expect(machine.receive({ type: 'tick', nowMs })).toEqual([])
    }
  })

  it('keeps a caught-up follower of an idle partition, even when records arrive after a long pause', () => {
    const machine = leader({ isr: [1, 2] }, 10)
    machine.receive(fetches(2, 10, 0))
    expect(machine.receive({ type: 'tick', nowMs: 1e9 })).toEqual([])
    machine.receive(persisted(20))
    expect(machine.receive({ type: 'tick', nowMs: 1e9 + 29_000 })).toEqual([])
    expect(machine.receive({ type: 'tick', nowMs: 1e9 + 31_000 })).toHaveLength(1)
  })

  it('removes a follower that lacks committed records at once', () => {
    const machine = leader({ isr: [1, 2] }, 10)
    machine.receive(fetches(2, 10))
    expect(machine.highWatermark).toBe(10)
    // Unpersisted records are not a loss.
    expect(machine.receive({ ...fetches(2, 4), logEndOffset: 10 })).toEqual([])
    expect(machine.receive(fetches(2, 4))).toMatchObject([
      { type: 'propose-isr', isr: [{ brokerId: 1 }], lost: [2] },
    ])
  })

  it('reports an eligible replica that lacks committed records, once (KIP-966)', () => {
    const eligible = { isr: [1], eligibleLeaderReplicas: [2] }
    const machine = leader(eligible, 0, 1)
    machine.receive(persisted(10))
    expect(machine.highWatermark).toBe(10)
    expect(machine.receive(fetches(2, 0))).toMatchObject([
      { type: 'propose-isr', isr: [{ brokerId: 1 }], lost: [2] },
    ])
    const told = partition({ isr: [1], eligibleLeaderReplicas: [], partitionEpoch: 8 })
    machine.receive({ type: 'partition-committed', partition: told, nowMs: 2 })
    expect(machine.receive(fetches(2, 0))).toEqual([])
  })

  it('reports a stalled eligible replica while the committed offset is unknown', () => {
    const machine = leader({ isr: [1], eligibleLeaderReplicas: [2] }, 10)
    const proposals = (fetchOffset: number) =>
      machine.receive(fetches(2, fetchOffset)).filter(({ type }) => type === 'propose-isr')
    expect([machine.highWatermark, proposals(3), proposals(4)]).toEqual([0, [], []])
    expect(proposals(4)).toMatchObject([{ isr: [{ brokerId: 1 }], lost: [2] }])
  })

  it('keeps an eligible replica that fetches again while it syncs', () => {
    const machine = leader({ isr: [1], eligibleLeaderReplicas: [2] }, 10)
    const effects = [3, 5, 7].flatMap((logEndOffset) => machine.receive({ ...fetches(2, 3), logEndOffset }))
    expect(effects.filter(({ type }) => type === 'propose-isr')).toEqual([])
  })

  it('reports a replica that lost records of earlier epochs while the committed offset is unknown', () => {
    const machine = leader({ isr: [1] }, 10)
    const proposals = (fetchOffset: number) =>
      machine.receive(fetches(2, fetchOffset)).filter(({ type }) => type === 'propose-isr')
    expect(proposals(10)).toMatchObject([{ isr: [{}, { brokerId: 2 }], lost: [] }])
    // Its log becomes corrupt while it is joining the ISR.
    expect([proposals(4), machine.highWatermark, machine.isElectableDespiteLoss(2, 4)]).toEqual([[], 0, true])
    const grown = partition({ isr: [1, 2], partitionEpoch: 8 })
    machine.receive({ type: 'partition-committed', partition: grown, nowMs: 2 })
    expect(proposals(4)).toMatchObject([{ isr: [{ brokerId: 1 }], lost: [2] }])
  })

  it("does not report a replica that is stalled by the leader's corrupt log", () => {
    const machine = leader({ isr: [1], eligibleLeaderReplicas: [2] }, 10)
    const proposals = () =>
      machine.receive({ ...fetches(2, 4), isLogCorrupt: true }).filter(({ type }) => type === 'propose-isr')
    expect([proposals(), proposals()]).toEqual([[], []])
  })

  it('ignores a delayed fetch from an earlier incarnation', () => {
    const machine = leader({ isr: [1, 2] })
    machine.receive(persisted(10))
    machine.receive(fetches(2, 3, 0, 20n))
    expect(machine.receive(fetches(2, 10, 0, 12n))).toEqual([])
    expect(machine.highWatermark).toBe(3)
  })

  it('retries after a rejection', () => {
    const machine = leader({ isr: [1, 2] }, 10)
    expect(machine.receive({ type: 'tick', nowMs: 31_000 })).toHaveLength(1)
    machine.receive({ type: 'isr-rejected' })
    expect(machine.receive({ type: 'tick', nowMs: 31_000 })).toHaveLength(1)
  })
})

describe('a silent follower', () => {
  const silent = (replica: number, isSilent = true) =>
    ({ type: 'follower-silent', replica, isSilent }) as const

  it('is removed once it blocks the high watermark', () => {
    const machine = leader()
    machine.receive(persisted(10))
    machine.receive(fetches(2, 10))
    expect(highWatermarks(machine.receive(fetches(3, 10)))).toEqual([10])
    expect(machine.receive(silent(3))).toEqual([])
    // Nothing waits for it yet, and it may return before anything does.
    expect(machine.receive(persisted(20))).toMatchObject([
      { type: 'propose-isr', isr: [{ brokerId: 1 }, { brokerId: 2 }], lost: [] },
    ])
    machine.receive(fetches(2, 20))
    const smaller = partition({ isr: [1, 2], partitionEpoch: 8 })
    const effects = machine.receive({ type: 'partition-committed', partition: smaller, nowMs: 0 })
    expect(highWatermarks(effects)).toEqual([20])
    expect(machine.receive(fetches(3, 20))).toMatchObject([
      { type: 'propose-isr', isr: [{}, {}, { brokerId: 3 }] },
    ])
  })

  it('is also removed if it fell silent while another follower was joining', () => {
    const machine = leader({ isr: [1, 3] })
    machine.receive(persisted(10))
    machine.receive(fetches(3, 5))
    expect(machine.receive(fetches(2, 10))).toMatchObject([{ type: 'propose-isr', isr: [{}, {}, {}] }])
    expect(machine.receive(silent(3))).toEqual([])
    const larger = partition({ partitionEpoch: 8 })
    expect(machine.receive({ type: 'partition-committed', partition: larger, nowMs: 0 })).toMatchObject([
      { type: 'propose-isr', partitionEpoch: 8, isr: [{ brokerId: 1 }, { brokerId: 2 }] },
    ])
  })

  it('is waited for again once it fetches any partition', () => {
    for (const heard of [silent(3, false), fetches(3, 10)]) {
      const machine = leader()
      machine.receive(persisted(10))
      machine.receive(fetches(2, 10))
      machine.receive(fetches(3, 10))
      machine.receive(silent(3))
      machine.receive(heard)
      expect(machine.receive(persisted(20))).toEqual([])
    }
  })

  it('stays if the others are not a majority or are below min ISR', () => {
    const lonely = [
      leader({ replicas: [1, 3], isr: [1, 3] }, 0, 1),
      leader({ isr: [1, 3] }, 0, 1),
      leader({}, 0, 3),
      leader({ replicas: [1, 2, 3, 4, 5], isr: [1, 2, 3] }, 0, 1),
    ]
    for (const machine of lonely) {
      machine.receive(persisted(10))
      expect(machine.receive(silent(3))).toEqual([])
    }
    // Replicas that a reassignment is adding do not count.
    const moving = leader({ replicas: [1, 2, 3, 4, 5, 6], addingReplicas: [4, 5, 6] })
    moving.receive(persisted(10))
    expect(moving.receive(silent(3))).toMatchObject([{ type: 'propose-isr', isr: [{}, { brokerId: 2 }] }])
  })

  it('is proposed for removal once, and after a rejection only on the next tick', () => {
    const machine = leader()
    machine.receive(persisted(10))
    expect(machine.receive(silent(3))).toHaveLength(1)
    expect(machine.receive(persisted(20))).toEqual([])
    expect(machine.receive({ type: 'isr-rejected' })).toEqual([])
    expect(machine.receive(persisted(30))).toEqual([])
    expect(machine.receive({ type: 'tick', nowMs: 500 })).toHaveLength(1)
  })
})

describe('ISR expansion', () => {
  it('adds a follower that has all committed records, and waits for it from the proposal on', () => {
    const machine = leader({ isr: [1, 2] }, 10)
    machine.receive(fetches(2, 10))
    expect(machine.highWatermark).toBe(10)
    expect(machine.receive(fetches(3, 9))).toEqual([])
    expect(machine.receive(fetches(3, 10))).toMatchObject([
      { type: 'propose-isr', isr: [{}, {}, { brokerId: 3 }] },
    ])
    machine.receive(persisted(20))
    expect(machine.receive(fetches(2, 20))).toEqual([])
    expect(highWatermarks(machine.receive(fetches(3, 15)))).toEqual([15])
    const larger = partition({ partitionEpoch: 8 })
    expect(machine.receive({ type: 'partition-committed', partition: larger, nowMs: 0 })).toEqual([])
    expect(highWatermarks(machine.receive(fetches(3, 20)))).toEqual([20])
  })

  it('ignores an incarnation that the metadata does not know', () => {
    const machine = leader({ isr: [1, 2] }, 10)
    expect(machine.receive(fetches(3, 10, 0, 99n))).toEqual([])
    const epochs = new Map([...brokerEpochs, [3, 99n]])
    expect(machine.receive({ type: 'brokers-changed', epochs })).toMatchObject([{ type: 'propose-isr' }])
  })

  it('adds a follower that caught up during the previous proposal, without another fetch', () => {
    const machine = leader({ isr: [1] }, 10, 1)
    machine.receive(fetches(2, 10))
    machine.receive(fetches(3, 10))
    const larger = partition({ isr: [1, 2], partitionEpoch: 8 })
    const effects = machine.receive({ type: 'partition-committed', partition: larger, nowMs: 0 })
    expect(effects).toMatchObject([
      { type: 'propose-isr', partitionEpoch: 8, isr: [{ brokerId: 1 }, { brokerId: 2 }, { brokerId: 3 }] },
    ])
  })

  it('requires records that the leader has not persisted since its start', () => {
    const machine = new PartitionLeader({
      nodeId: 1,
      partition: partition({ isr: [1] }),
      settings: { ...settings, insyncReplicasMin: 1 },
      brokerEpochs,
      endOffset: 5,
      epochStartOffset: 10,
      highWatermark: 5,
      nowMs: 0,
    })
    expect(machine.receive(fetches(2, 7))).toEqual([])
    expect(machine.receive(fetches(2, 10))).toMatchObject([{ type: 'propose-isr' }])
  })

  it("requires the epoch's start offset, even if nothing is committed yet", () => {
    const machine = leader({ isr: [1, 2] }, 10)
    expect(machine.highWatermark).toBe(0)
    expect(machine.receive(fetches(3, 5))).toEqual([])
  })

  it('continues without the follower after a rejection', () => {
    const machine = leader({ isr: [1, 2] }, 10)
    machine.receive(fetches(3, 10))
    machine.receive(persisted(20))
    machine.receive(fetches(2, 20))
    expect(machine.highWatermark).toBe(10)
    expect(highWatermarks(machine.receive({ type: 'isr-rejected' }))).toEqual([20])
  })
})

describe('metadata updates', () => {
  it('are ignored if late or repeated', () => {
    const machine = leader({ isr: [1, 2] }, 10)
    const old = partition({ leaderEpoch: 4, partitionEpoch: 6 })
    expect(machine.receive({ type: 'partition-committed', partition: old, nowMs: 0 })).toEqual([])
    expect(machine.isr).toEqual([1, 2])
  })

  it('drop removed replicas and assume nothing about new ones', () => {
    const machine = leader({ isr: [1, 2] })
    machine.receive(persisted(10))
    const moved = partition({ replicas: [1, 4], isr: [1, 4], partitionEpoch: 8 })
    machine.receive({ type: 'partition-committed', partition: moved, nowMs: 0 })
    expect(machine.receive(fetches(2, 10))).toEqual([])
    expect(highWatermarks(machine.receive(fetches(4, 7)))).toEqual([7])
  })
})

describe('any sequence of events', () => {
  it("keeps the high watermark monotonic and within every ISR member's log", async () => {
    const event = fc.tuple(fc.nat(5), fc.integer({ min: 2, max: 3 }), fc.nat(20))
    await fc.assert(
      fc.property(fc.array(event, { maxLength: 120, size: 'max' }), (events) => {
        const machine = leader({}, 0, 1)
        const has = new Map([
          [1, 0],
          [2, 0],
          [3, 0],
        ])
        let committed = partition()
        let proposal: readonly number[] | null = null
        let nowMs = 0
        for (const [kind, replica, amount] of events) {
          const before = machine.highWatermark
          let effects: readonly LeaderEffect[] = []
          nowMs += 5_000
          if (kind <= 1) {
            has.set(1, (has.get(1) ?? 0) + amount)
            effects = machine.receive(persisted(has.get(1) ?? 0))
          } else if (kind <= 3) {
            const end = Math.min(has.get(1) ?? 0, (has.get(replica) ?? 0) + amount)
            has.set(replica, end)
            effects = machine.receive(fetches(replica, end, nowMs))
          } else if (kind === 4) {
            effects = machine.receive({ type: 'tick', nowMs })
          } else if (proposal !== null) {
            const isr: readonly number[] = amount % 3 === 0 ? committed.isr : proposal
            proposal = null
            if (amount % 3 === 0) effects = machine.receive({ type: 'isr-rejected' })
            else {
              committed = { ...committed, isr, partitionEpoch: committed.partitionEpoch + 1 }
              effects = machine.receive({ type: 'partition-committed', partition: committed, nowMs })
            }
          }
          for (const effect of effects) {
            if (effect.type !== 'propose-isr') continue
            expect(proposal).toBeNull()
            expect(effect.partitionEpoch).toBe(committed.partitionEpoch)
            proposal = effect.isr.map(({ brokerId }) => brokerId)
            expect(proposal).toContain(1)
          }
          expect(machine.highWatermark).toBeGreaterThanOrEqual(before)
          // The committed ISR plus the pending proposal.
          for (const member of new Set([...committed.isr, ...(proposal ?? [])])) {
            expect(has.get(member) ?? 0).toBeGreaterThanOrEqual(machine.highWatermark)
          }
        }
      }),
      { numRuns: 200 },
    )
  })
})

describe('a delayed fetch', () => {
  it('is ignored after a later fetch from the same incarnation', () => {
    const machine = leader({ isr: [1, 3] }, 0, 1)
    machine.receive(persisted(100))
    machine.receive({ ...fetches(3, 100), sequence: 1 })
    expect(machine.receive({ ...fetches(2, 100), sequence: 8 })).toMatchObject([{ type: 'propose-isr' }])
    machine.receive({ type: 'isr-rejected' })
    expect(machine.receive({ ...fetches(2, 15), sequence: 5 })).toEqual([])
    expect(machine.progressOf(2)?.endOffset).toBe(100)
    // It rejoins the ISR as soon as it is eligible, without another fetch.
    expect(machine.receive({ type: 'brokers-changed', epochs: brokerEpochs })).toMatchObject([
      { type: 'propose-isr' },
    ])
  })

  it('is accepted from a later incarnation, or without a sequence number', () => {
    const machine = leader({}, 0, 1)
    machine.receive(persisted(100))
    machine.receive({ ...fetches(2, 100), sequence: 8 })
    machine.receive({ ...fetches(2, 50, 0, 99n), sequence: 1 })
    expect(machine.progressOf(2)?.endOffset).toBe(50)
    machine.receive(fetches(2, 40, 0, 99n))
    expect(machine.progressOf(2)?.endOffset).toBe(40)
  })
})
