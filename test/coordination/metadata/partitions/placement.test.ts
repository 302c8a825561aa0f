/** Replica placement: rack spread, leader balance and fenced brokers. */
import { describe, expect, it } from 'vitest'
import {
  type PlacementBroker,
  placePartitions,
} from '../../../../src/coordination/metadata/partitions/placement.ts'
import { cluster, withTopic } from '../support.ts'

function broker(id: number, facts: Partial<PlacementBroker> = {}): PlacementBroker {
  return { id, rack: null, fenced: false, leaders: 0, replicas: 0, ...facts }
}

function placed(brokers: readonly PlacementBroker[], partitions: number, factor: number) {
  const placement = placePartitions(brokers, partitions, factor)
  if (!placement.ok) throw new Error(placement.problem.errorMessage ?? '')
  return placement.assignments
}

function counts(values: readonly number[]): number[] {
  return [...Map.groupBy(values, (value) => value).values()].map((group) => group.length)
}

describe('placePartitions', () => {
  it('spreads leaders and replicas evenly', () => {
    const assignments = placed(
      [1, 2, 3, 4].map((id) => broker(id)),
      40,
      3,
    )
    expect(counts(assignments.map((replicas) => replicas[0] ?? -1))).toEqual([10, 10, 10, 10])
    expect(counts(assignments.flat())).toEqual([30, 30, 30, 30])
    expect(assignments.every((replicas) => new Set(replicas).size === 3)).toBe(true)
  })

  it('puts replicas on different racks while unused racks remain', () => {
    const brokers = [1, 2, 3, 4, 5, 6].map((id) => broker(id, { rack: `rack-${id % 3}` }))
    for (const replicas of placed(brokers, 30, 3)) {
      expect(new Set(replicas.map((id) => id % 3)).size).toBe(3)
    }
    for (const replicas of placed(brokers, 30, 4)) {
      expect(new Set(replicas.map((id) => id % 3)).size).toBe(3)
    }
  })

  it('spreads a topic over unevenly loaded brokers, and gives the remainder to the least loaded', () => {
    const brokers = [
      broker(1, { leaders: 5, replicas: 5 }),
      broker(2),
      broker(3, { leaders: 4, replicas: 4 }),
    ]
    expect(placed(brokers, 4, 1).flat()).toEqual([2, 3, 1, 2])
  })

  it('spreads the leaders and replicas of any topic to within one', () => {
    for (let size = 1; size <= 7; size++)
      for (let factor = 1; factor <= size; factor++)
        for (let partitions = 1; partitions <= 30; partitions++) {
          const brokers = Array.from({ length: size }, (_, id) =>
            broker(id, { leaders: id % 3, replicas: 9 * id }),
          )
          const assignments = placed(brokers, partitions, factor)
          for (const ids of [assignments.flat(), assignments.map(([leader]) => leader)]) {
            const shares = brokers.map((one) => ids.filter((id) => id === one.id).length)
            expect(
              Math.max(...shares) - Math.min(...shares),
              `${partitions} × ${factor} on ${size}`,
            ).toBeLessThanOrEqual(1)
          }
        }
  })

  it('continues the spread of a topic that grows', () => {
    const brokers = [broker(1), broker(2), broker(3, { leaders: 9, replicas: 9 })]
    expect(placePartitions(brokers, 1, 1, [[1], [2]])).toEqual({ ok: true, assignments: [[3]] })
  })

  it.each([
    [1, 48],
    [48, 1],
  ])(
    'gives every leader all other brokers as its successors (%i topics of %i partitions)',
    (topics, partitions) => {
      let image = cluster(null, null, null)
      for (let n = 0; n < topics; n++) image = withTopic(image, `t-${n}`, { partitions, factor: 3 })
      const all = [...image.topics.values()].flatMap((topic) => [...topic.partitions.values()])
      expect(counts(all.map(({ replicas: [leader, second] }) => 10 * leader + second))).toEqual([
        8, 8, 8, 8, 8, 8,
      ])
    },
  )

  it('balances many single-partition topics as well as one large topic', () => {
    let image = cluster(null, null, null)
    for (let n = 0; n < 30; n++) image = withTopic(image, `t-${n}`, { factor: 2 })
    expect([...image.loads]).toEqual([
      [1, { replicas: 20, leaders: 10 }],
      [2, { replicas: 20, leaders: 10 }],
      [3, { replicas: 20, leaders: 10 }],
    ])
  })

  it('uses fenced brokers last, and never as leaders', () => {
    const brokers = [broker(1, { fenced: true }), broker(2), broker(3)]
    expect(placed(brokers, 6, 2).flat()).not.toContain(1)
    expect(placed(brokers, 6, 3).every((replicas) => replicas[2] === 1)).toBe(true)
  })

  it.each([
    [[], 1, 'The target replication factor of 1 cannot be reached because only 0 broker(s) are registered'],
    [
      [broker(1)],
      2,
      'The target replication factor of 2 cannot be reached because only 1 broker(s) are registered',
    ],
    [[broker(1, { fenced: true })], 1, 'All brokers are currently fenced.'],
  ])('explains why placement is impossible (%#)', (brokers, factor, reason) => {
    const placement = placePartitions(brokers, 1, factor)
    expect(placement.ok).toBe(false)
    if (placement.ok) return
    expect(placement.problem.errorCode).toBe(38)
    expect(placement.problem.errorMessage).toContain(
      `Unable to replicate the partition ${factor} time(s): ${reason}`,
    )
  })
})
