/** Where the balancer serves a topic, given the brokers' work. */
import { describe, expect, it } from 'vitest'
import { isBusyGateway, spreadRecords } from '../../../src/coordination/balancer/client-spread.ts'
import { findChanges, gatheringMoves } from '../../../src/coordination/balancer/gathering.ts'
import { gatheredRecord } from '../../../src/coordination/balancer/marks.ts'
import { NO_WORK, WorkHistory } from '../../../src/coordination/balancer/work-history.ts'
import { gatewayShares, gatewayTable } from '../../../src/coordination/metadata/gateway-table.ts'
import { applied, cluster, withTopic } from '../metadata/support.ts'
import { broker, plan, roundRobin } from './clusters.ts'

const BASE = ['a', 'b'].reduce(
  (image, name) => withTopic(image, name, { partitions: 3, factor: 2 }),
  cluster(null, null, null),
)
const idOf = (name: string) => BASE.topicIds.get(name)
const ON_1 = [gatheredRecord(idOf('a'), 1)]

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

function changes(marks, brokers, reportCount = 6) {
  return findChanges(applied(BASE, marks), workOf(brokers, reportCount)).map(
    ({ topicId, brokerId }) => `${BASE.topics.get(topicId).name}: ${brokerId}`,
  )
}

describe('leaders', () => {
  it.each([
    ['gather where two thirds of the writes arrive', [], { 1: { a: 5 }, 2: { a: 10 } }, ['a: 2']],
    ['do not gather for a smaller share', [], { 1: { a: 5 }, 2: { a: 9 } }, []],
    ['gather at two writes a second', [], { 1: { a: 2, b: 1.9 } }, ['a: 1']],
    ['do not gather for readers', [], { 1: { a: { gatewayReads: 50 } } }, []],
    ['do not gather while as many writes are direct', [], { 1: { a: 5 }, 2: { a: { directWrites: 5 } } }, []],
    ['do not gather on a busy broker', [], { 1: { a: 5, busy: 0.9 } }, []],
    ['stay on a broker that has become busy', ON_1, { 1: { a: 5, busy: 1 } }, []],
    ['stay with half of the writes', ON_1, { 1: { a: 10 }, 2: { a: 10 } }, []],
    ['stay while few writes arrive elsewhere', ON_1, { 2: { a: 1 } }, []],
    ['go to a much larger writer', ON_1, { 1: { a: 10 }, 2: { a: 20 } }, ['a: 2']],
    [
      'spread when most writes are direct',
      ON_1,
      { 1: { a: { gatewayWrites: 5, directWrites: 6 } } },
      ['a: null'],
    ],
    ['spread with their clients', ON_1, { 1: { a: 40 }, 2: { a: 30 }, 3: { a: 30 } }, ['a: null']],
  ])('%s', (_what, marks, brokers, expected) => {
    expect(changes(marks, brokers)).toEqual(expected)
  })

  it('gather after three reports', () => {
    expect([2, 3].map((count) => changes([], { 2: { a: 5 } }, count))).toEqual([[], ['a: 2']])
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

describe('the clients of the only gateway', () => {
  const sharesAfter = (image, work) => [
    ...gatewayShares(gatewayTable(applied(image, spreadRecords(image, work)))).values(),
  ]

  it('are spread if they have kept it busy for a whole interval', () => {
    const work = workOf({ 1: { a: { gatewayWrites: 30, gatewayReads: 30, directReads: 50 }, busy: 0.9 } })
    const spread = applied(BASE, spreadRecords(BASE, work))
    expect({
      isBusy: [BASE, spread].map((image) => isBusyGateway(image, 1, work)),
      shares: sharesAfter(BASE, work),
      again: spreadRecords(spread, work),
    }).toEqual({ isBusy: [true, false], shares: [1 / 3, 1 / 3, 1 / 3], again: [] })
  })

  it.each([
    ['it has room', workOf({ 1: { a: 50, busy: 0.89 } })],
    ['it has been busy only briefly', workOf({ 1: { a: 50, busy: 1 } }, 5)],
    ['other clients keep it busy', workOf({ 1: { a: { gatewayWrites: 50, directWrites: 50 }, busy: 1 } })],
    ['another broker is busy', workOf({ 2: { a: 50, busy: 1 } })],
  ])('stay if %s', (_why, work) => {
    expect(sharesAfter(BASE, work)).toEqual([1])
  })
})

it('forgets a broker whose reports have stopped', () => {
  const history = new WorkHistory()
  history.onReport({ brokerId: 1, busyShare: 1, topics: [] }, 0)
  expect([15_000, 15_001].map((nowMs) => history.current(nowMs, 30_000).size)).toEqual([1, 0])
})
