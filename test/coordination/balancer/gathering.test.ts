/** Where the balancer serves a topic, given the brokers' work. */
import { describe, expect, it } from 'vitest'
import { changeRecords, findChanges, gatheringMoves } from '../../../src/coordination/balancer/gathering.ts'
import { gatewayMarkOf, gatewayMarkRecord, gatheredRecord } from '../../../src/coordination/balancer/marks.ts'
import { NO_WORK, WorkHistory } from '../../../src/coordination/balancer/work-history.ts'
import { chooseGateway } from '../../../src/coordination/metadata/describe/gateway.ts'
import { applied, cluster, withTopic } from '../metadata/support.ts'
import { broker, plan, roundRobin } from './clusters.ts'

const BASE = ['a', 'b'].reduce(
  (image, name) => withTopic(image, name, { partitions: 3, factor: 2 }),
  cluster(null, null, null),
)
const idOf = (name: string) => BASE.topicIds.get(name)
const on = (id: number) => ({ kind: 'broker', id }) as const
const placed = (name: string, leaders: number | null, gateway) => [
  gatheredRecord(idOf(name), leaders),
  gatewayMarkRecord(idOf(name), gateway),
]

/** Each broker has `busy`, and the work of each topic by name. A number stands for writes through the gateway. */
function workOf(brokers, reportCount = 6) {
  const history = new WorkHistory()
  for (let count = 0; count < reportCount; count++)
    for (const brokerId of [1, 2, 3]) {
      const { busy = 0.1, ...byName } = brokers[brokerId] ?? {}
      const topics = Object.entries(byName).map(([name, work]) => ({
        topicId: idOf(name),
        ...NO_WORK,
        ...(typeof work === 'number' ? { gatewayWrites: work } : work),
      }))
      history.onReport({ brokerId, busyShare: busy, topics }, 0)
    }
  return history.current(0, 30_000)
}

function changes(marks, brokers, { reportCount = 6, isSettled = true } = {}) {
  const facts = { work: workOf(brokers, reportCount), isSettled: () => isSettled, mayRelieve: isSettled }
  return findChanges(applied(BASE, marks), facts).map(({ topicId, kind, brokerId, gateway }) => {
    const place = kind === 'leaders' ? brokerId : (gateway.id ?? `spread at ${gateway.workPerSecond}`)
    return `${kind} ${BASE.topics.get(topicId).name}: ${place}`
  })
}

describe('leaders', () => {
  const ON_1 = placed('a', 1, on(1))
  const SPREAD = { kind: 'spread', workPerSecond: 100 }
  it.each([
    ['gather where most writes arrive', [], { 1: { a: 5 }, 2: { a: 6 } }, ['leaders a: 2']],
    ['gather at two writes a second', [], { 1: { a: 2, b: 1.9 } }, ['leaders a: 1']],
    ['do not gather for readers', [], { 1: { a: { gatewayReads: 50 } } }, []],
    ['do not gather while as many writes are direct', [], { 1: { a: 5 }, 2: { a: { directWrites: 5 } } }, []],
    [
      'do not gather on a busy broker',
      [],
      { 1: { a: 5, busy: 0.9 }, 2: { busy: 0.8 }, 3: { busy: 0.8 } },
      [],
    ],
    ['stay beside a slightly larger writer', ON_1, { 1: { a: 10 }, 2: { a: 14 } }, []],
    ['go to a much larger writer', ON_1, { 1: { a: 10 }, 2: { a: 15 } }, ['leaders a: 2']],
    [
      'spread when most writes are direct',
      ON_1,
      { 1: { a: { gatewayWrites: 5, directWrites: 6 } } },
      ['leaders a: null'],
    ],
    [
      'spread with their clients',
      placed('a', 1, SPREAD),
      { 1: { a: 60 }, 2: { a: 40 } },
      ['leaders a: null'],
    ],
    [
      'stay with a spread client that has most of the work',
      placed('a', 1, SPREAD),
      { 1: { a: 70 }, 2: { a: 30 } },
      [],
    ],
  ])('%s', (_what, marks, brokers, expected) => {
    expect(changes(marks, brokers)).toEqual(expected)
  })

  it('gather after three reports, and move again only when that has settled', () => {
    const brokers = { 2: { a: 5 } }
    expect({
      early: changes([], brokers, { reportCount: 2 }),
      first: changes([], brokers, { reportCount: 3, isSettled: false }),
      again: changes(ON_1, brokers, { isSettled: false }),
    }).toEqual({ early: [], first: ['leaders a: 2'], again: [] })
  })

  it('move only to a broker that has a replica', () => {
    const topic = BASE.topics.get(idOf('a'))
    const followed = [...topic.partitions.values()].filter(({ replicas }) => replicas[1] === 1)
    expect(gatheringMoves(BASE, topic, 1).map(({ after }) => after)).toEqual(
      followed.map(({ replicas }) => replicas.toReversed()),
    )
    expect(followed.length).toBeGreaterThan(0)
  })

  it('are not evened out while they are gathered, and push no others away', () => {
    const gathered = roundRobin(6, 3, 3, () => ({ replicas: [1, 2, 3], isGathered: true }))
    const others = roundRobin(3, 3, 3, (index) => ({ topicId: `single-${index}` }))
    expect(
      plan(
        [1, 2, 3].map((id) => broker(id)),
        [...gathered, ...others],
      ).moves,
    ).toEqual([])
  })
})

describe('clients', () => {
  const BOTH = [...placed('a', 1, on(1)), ...placed('b', 1, on(1))]
  it.each([
    [
      'of the largest topic that fits go to the idlest broker',
      BOTH,
      { 1: { a: 80, b: 20, busy: 1 }, 2: { busy: 0.3 } },
      ['relief b: 3'],
    ],
    ['spread if their topic fits nowhere', BOTH, { 1: { a: 99, b: 1, busy: 1 } }, ['relief a: spread at 99']],
    [
      'spread if they have not followed another gateway',
      placed('a', 1, on(3)),
      { 1: { a: 50, b: { directWrites: 50 }, busy: 1 } },
      ['relief a: spread at 50'],
    ],
    [
      'stay if all brokers are busy',
      BOTH,
      { 1: { a: 50, b: 50, busy: 1 }, 2: { busy: 0.8 }, 3: { busy: 0.8 } },
      [],
    ],
    ['stay while the broker has room', BOTH, { 1: { a: 50, b: 50, busy: 0.89 } }, []],
    [
      'return when most of the work has gone',
      placed('a', 2, { kind: 'spread', workPerSecond: 90 }),
      { 2: { a: 30 } },
      ['return a: 2'],
    ],
    ['stay spread until then', placed('a', 2, { kind: 'spread', workPerSecond: 90 }), { 2: { a: 31 } }, []],
    ['return to leaders that have not followed', placed('a', 1, on(3)), { 1: { a: 50 } }, ['return a: 1']],
  ])('%s', (_what, marks, brokers, expected) => {
    expect(changes(marks, brokers)).toEqual(expected)
  })

  it('leave only a broker that was busy for a whole interval, and not again before that has settled', () => {
    const brokers = { 1: { a: 50, b: 50, busy: 1 } }
    expect([
      changes(BOTH, brokers, { reportCount: 5 }),
      changes(BOTH, brokers, { isSettled: false }),
    ]).toEqual([[], []])
  })

  it('get the broker with the leaders as their gateway, unless they are spread', () => {
    const gather = (image, brokerId) =>
      applied(image, changeRecords(image, { kind: 'leaders', topicId: idOf('a'), brokerId }))
    const spread = { kind: 'spread', workPerSecond: 1 }
    const images = [gather(BASE, 2), applied(BASE, placed('a', null, spread))]
    expect(images.map((image) => gatewayMarkOf(gather(image, 3), idOf('a')))).toEqual([on(3), spread])
  })

  it('follow a placed topic, in whichever order they name their topics', () => {
    const [{ name: listenerName }] = BASE.brokers.get(1).endPoints
    const choose = (marks) =>
      [
        ['a', 'b'],
        ['b', 'a'],
      ].map((topics) => chooseGateway(applied(BASE, marks), { clientId: 'web', listenerName, topics }))
    expect({
      one: [1, 2, 3].map((id) => choose(placed('b', id, on(id))).join()),
      both: choose([...placed('a', 3, on(3)), ...placed('b', 1, on(1))]),
      spread: choose([...placed('a', 3, on(3)), ...placed('b', 1, { kind: 'spread', workPerSecond: 1 })]),
    }).toEqual({ one: ['1,1', '2,2', '3,3'], both: [3, 3], spread: [2, 2] })
  })

  it('share a gateway by their topic, unless it is spread or its broker is avoided', () => {
    const [{ name: listenerName }] = BASE.brokers.get(1).endPoints
    const gatewaysOf = (marks, avoidedId?: number) => [
      ...new Set(
        ['app', 'web', 'shop'].map((clientId) =>
          chooseGateway(applied(BASE, marks), { clientId, listenerName, topics: ['a'] }, avoidedId),
        ),
      ),
    ]
    expect({
      count: gatewaysOf([]).length,
      marked: [1, 2, 3].flatMap((id) => gatewaysOf(placed('a', id, on(id)))),
      spread: gatewaysOf(placed('a', 1, { kind: 'spread', workPerSecond: 1 })),
    }).toEqual({ count: 1, marked: [1, 2, 3], spread: [1, 2, 3] })
    expect(gatewaysOf(placed('a', 2, on(2)), 2)).not.toContain(2)
  })
})

it('forgets a broker whose reports have stopped', () => {
  const history = new WorkHistory()
  history.onReport({ brokerId: 1, busyShare: 1, topics: [] }, 0)
  expect([15_000, 15_001].map((nowMs) => history.current(nowMs, 30_000).size)).toEqual([1, 0])
})
