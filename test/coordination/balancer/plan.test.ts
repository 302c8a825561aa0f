/** The balancer's plans: each goal by example, and their constraints on random clusters. */
import { describe, expect, it } from 'vitest'
import { Random } from '../random.ts'
import { broker, bytesByBroker, deviation, GB, plan, roundRobin } from './clusters.ts'

const brokersUpTo = (count, fieldsOf = (_id) => ({})) =>
  Array.from({ length: count }, (_, index) => broker(index + 1, fieldsOf(index + 1)))
const sum = (values) => values.reduce((total, value) => total + value, 0)

/** How often each broker is among the first `positions` replicas of the topic's partitions. */
function topicShares(partitions, topicId, brokerCount, positions) {
  const ids = partitions.flatMap((one) => (one.topicId === topicId ? one.replicas.slice(0, positions) : []))
  return brokersUpTo(brokerCount).map((one) => ids.filter((id) => id === one.id).length)
}

describe('a plan', () => {
  it.each([1, 2, 3, 4, 5])(
    'gives a new broker its share, and copies little more than that (seed %i)',
    (seed) => {
      const random = new Random(seed)
      const partitions = roundRobin(120, 3, 3, () => ({
        sizeBytes: Math.floor(Math.exp(4 * random.next()) * GB),
      }))
      const { moves, brokers } = plan(brokersUpTo(4), partitions)
      for (const load of ['replicas', 'leaders', 'bytes'])
        expect(deviation(brokers.map(({ after }) => after[load])), load).toBeLessThan(0.1)
      expect(sum(moves.map(({ sizeBytes }) => sizeBytes))).toBeLessThan(
        (1.2 * sum(brokers.map(({ before }) => before.bytes))) / 4,
      )
    },
  )

  it("gives a new broker its share of each topic's replicas and leaders", () => {
    const topics = { large: [3, 900e3], small: [3, 100e3], empty: [3, 0], solo: [1, 500e3] }
    const before = Object.entries(topics)
      .flatMap(([topicId, [factor, sizeBytes]]) => roundRobin(12, 3, factor, () => ({ topicId, sizeBytes })))
      .map((one, partition) => ({ ...one, partition }))
    const { partitions } = plan(brokersUpTo(4), before)
    for (const [topicId, [factor]] of Object.entries(topics)) {
      expect(topicShares(partitions, topicId, 4, 3), topicId).toEqual(Array(4).fill(3 * factor))
      expect(topicShares(partitions, topicId, 4, 1), topicId).toEqual([3, 3, 3, 3])
    }
  })

  it.each([
    ['replicas', (id) => [id]],
    ['leaders', (id) => [id, 3 - id]],
  ])(
    'spreads the %s of topics that each have their own broker, although the totals are even',
    (_, replicasOn) => {
      const before = roundRobin(12, 2, 1, (index) => ({
        topicId: `t${index % 2}`,
        replicas: replicasOn(1 + (index % 2)),
      }))
      const { partitions } = plan(brokersUpTo(2), before)
      expect(['t0', 't1'].flatMap((topicId) => topicShares(partitions, topicId, 2, 1))).toEqual([3, 3, 3, 3])
    },
  )

  it('does not gather a topic on one broker to even out the bytes', () => {
    const before = roundRobin(8, 2, 1, (index) => ({
      topicId: index < 4 ? 'a' : 'b',
      sizeBytes: [20, 10, 20, 10, 5, 5, 5, 5][index] * GB,
    }))
    const { partitions, brokers } = plan(brokersUpTo(2), before)
    expect(topicShares(partitions, 'a', 2, 1)).toEqual([2, 2])
    expect(brokers.map(({ after }) => after.bytes)).toEqual([40 * GB, 40 * GB])
  })

  it('leaves a small imbalance alone', () => {
    const partitions = roundRobin(400, 4, 1, (index) => (index < 8 ? { replicas: [1] } : {}))
    expect(plan(brokersUpTo(4), partitions).moves).toEqual([])
  })

  it('only replaces a lost broker while another one is away', () => {
    const brokers = brokersUpTo(6, (id) => ({ state: { 1: 'lost', 2: 'unavailable' }[id] ?? 'available' }))
    const { moves } = plan(brokers, roundRobin(40, 4, 2), true)
    expect(moves).toHaveLength(20)
    for (const { before, after } of moves) expect(before.filter((id) => !after.includes(id))).toEqual([1])
  })

  it('puts racks before replica counts', () => {
    const brokers = brokersUpTo(4, (id) => ({ rack: id === 4 ? 'b' : 'a' }))
    expect(plan(brokers, roundRobin(30, 3, 2)).brokers.map(({ after }) => after.replicas)).toEqual([
      10, 10, 10, 30,
    ])
  })

  it('puts a full disk before replica counts', () => {
    const brokers = brokersUpTo(3, (id) => ({ capacityBytes: (id === 1 ? 105 : 1_000) * GB }))
    const { brokers: shares } = plan(
      brokers,
      roundRobin(300, 3, 1, () => ({ sizeBytes: GB })),
    )
    expect(shares[0].after.replicas).toBe(89)
  })

  it('evens out bytes by swaps when the counts are even', () => {
    const { brokers } = plan(
      brokersUpTo(4),
      roundRobin(80, 4, 1, (index) => ({ sizeBytes: index % 4 === 0 ? 10 * GB : GB })),
    )
    expect(brokers.map(({ after }) => after.replicas)).toEqual([20, 20, 20, 20])
    expect(deviation(brokers.map(({ after }) => after.bytes))).toBeLessThan(0.1)
  })

  it('spreads busy leaders without copying anything', () => {
    const { moves, partitions } = plan(
      brokersUpTo(3),
      roundRobin(90, 3, 3, (index) => ({ bytesInPerSecond: index % 3 === 0 ? 1e6 : 0 })),
    )
    expect(new Set(moves.map(({ reason }) => reason))).toEqual(new Set(['leader']))
    const traffic = [1, 2, 3].map((id) =>
      sum(partitions.map((one) => (one.replicas[0] === id ? one.bytesInPerSecond : 0))),
    )
    expect(deviation(traffic)).toBeLessThanOrEqual(0.2)
  })
})

function randomCluster(random: Random) {
  const racks = random.of([[null], ['a', 'b'], ['a', 'b', 'c'], ['a', 'b', null]])
  const brokers = brokersUpTo(2 + random.below(8), () => ({
    rack: random.of(racks),
    state: random.chance(0.85) ? 'available' : random.of(['lost', 'unavailable']),
    capacityBytes: random.of([Number.POSITIVE_INFINITY, 100 * GB, 400 * GB]),
  }))
  const used = brokers.slice(0, 1 + random.below(brokers.length)).map(({ id }) => id)
  const topicCount = 1 + random.below(8)
  const partitions = roundRobin(1 + random.below(120), 1, 1, () => {
    const replicas = [...new Set(Array.from({ length: 1 + random.below(3) }, () => random.pick(used)))]
    const isShort = replicas.some((id) => brokers[id - 1].state === 'lost')
    return {
      topicId: `t${random.below(topicCount)}`,
      replicas,
      sizeBytes: Math.floor(random.next() ** 3 * 20 * GB),
      bytesInPerSecond: random.chance(0.2) ? random.below(5e6) : 0,
      mobility: random.chance(0.1) ? 'none' : isShort ? 'repair' : random.of(['any', 'any', 'essential']),
    }
  })
  return { brokers, partitions }
}

it('keeps every constraint on random clusters, and has nothing to add to its own result', () => {
  for (let seed = 1; seed <= 500; seed++) {
    const { brokers, partitions } = randomCluster(new Random(seed))
    const result = plan(brokers, partitions)
    const rackCount = (ids) => new Set(ids.map((id) => brokers[id - 1].rack ?? id)).size
    for (const { partition, before, after } of result.moves) {
      const { mobility } = partitions[partition]
      const states = (ids, others) =>
        ids.filter((id) => !others.includes(id)).map((id) => brokers[id - 1].state)
      const violations = [
        new Set(after).size !== before.length && 'changes the replication factor',
        mobility === 'none' && 'moves a manual assignment',
        states(after, before).some((state) => state !== 'available') && 'copies to an unavailable broker',
        states(before, after).some((state) => state !== (mobility === 'repair' ? 'lost' : 'available')) &&
          'removes a replica that must stay',
        mobility !== 'repair' && rackCount(after) < rackCount(before) && 'uses fewer racks',
      ]
      expect(violations.filter(Boolean), `seed ${seed}, partition ${partition}`).toEqual([])
    }
    for (const { id, before, after } of result.brokers)
      expect(after.bytes, `seed ${seed}`).toBeLessThanOrEqual(
        Math.max(before.bytes, 0.9 * brokers[id - 1].capacityBytes),
      )
    expect(bytesByBroker(result.partitions).get(1) ?? 0).toBe(result.brokers[0].after.bytes)
    expect(plan(brokers, result.partitions).moves, `seed ${seed}`).toEqual([])
  }
})
