import { describe, expect, it } from 'vitest'
import { impairmentRecords } from '../../../../src/coordination/health/impairments.ts'
import {
  chooseGateway,
  withDistinctAddresses,
  withGateway,
} from '../../../../src/coordination/metadata/describe/gateway.ts'
import {
  NO_GATEWAY,
  recordedTable,
  successorRecords,
} from '../../../../src/coordination/metadata/gateway-table.ts'
import { applyPlanned } from '../../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'

const CLIENT_IDS = Array.from({ length: 3_000 }, (_, index) => `orders-${index}`)

/** `changes` are by broker id. */
function imageOf(count: number, changes = {}) {
  let { brokers } = emptyImage
  for (let id = 1; id <= count; id++)
    brokers = brokers.with(id, {
      id,
      epoch: 1n,
      endPoints: [{ name: 'L' }],
      directories: [],
      cordonedDirectories: null,
      ...changes[id],
    })
  return { ...emptyImage, brokers }
}

function impaired(image, cause: string, ids: number[]) {
  const impairments = new Map(ids.map((id) => [id, [{ cause, message: '', directoryIds: ['one'] }]]))
  return applyPlanned(image, impairmentRecords(image, impairments))
}

const choices = (image, avoidedId?: number) =>
  CLIENT_IDS.map((clientId) => chooseGateway(image, { clientId, listenerName: 'L' }, avoidedId))

const gatewaysOf = (image, avoidedId?: number) => [...new Set(choices(image, avoidedId))].sort()

/** As the controller commits a command that changes only the brokers, or that creates a topic. */
function command(before, { brokers = before.brokers, topic = null } = {}) {
  const topics = topic === null ? before.topics : before.topics.with(topic, { name: topic })
  const after = { ...before, brokers, topics }
  return applyPlanned(after, successorRecords(before, after))
}

const inUse = (count: number) => command(imageOf(count), { topic: 'orders' })
const FENCED = { fenced: true }

describe('the choice of a gateway', () => {
  it.each([1, 2, 3])('is one broker of %i', (count) => {
    expect(gatewaysOf(inUse(count))).toEqual([1])
  })

  it.each([4, 5, 7])('spreads similar client ids over %i brokers', (count) => {
    const shares = Object.values(Object.groupBy(choices(inUse(count)), (id) => id))
    expect(shares).toHaveLength(count)
    for (const { length } of shares) expect((length * count) / CLIENT_IDS.length).toBeCloseTo(1, 0.5)
  })

  it('is the same in every release, because the brokers of a rolling upgrade must agree', () => {
    const choose = (clientId) => chooseGateway(inUse(4), { clientId, listenerName: 'L' })
    expect(['app', 'shop', 'legacy', 'old', ...'abcdefg'].map(choose)).toEqual([
      4, 1, 4, 4, 2, 3, 3, 3, 1, 2, 1,
    ])
  })

  it('is recorded with the first topic that a client can use', () => {
    const internal = command(imageOf(2), { topic: '__consumer_offsets' })
    const grown = command(internal, imageOf(4))
    expect({
      before: recordedTable(grown),
      after: [...new Set(recordedTable(command(grown, { topic: 'orders' })))],
    }).toEqual({ before: null, after: [1, 2, 3, 4] })
  })

  it('does not change when brokers are added', () => {
    expect(gatewaysOf(command(inUse(3), imageOf(6)))).toEqual([1])
  })

  describe.each([3, 5])('among %i brokers', (count) => {
    const before = inUse(count)
    const withBroker1 = (changes) => command(before, imageOf(count, { 1: changes }))
    it.each([
      ['fenced', () => choices(withBroker1(FENCED))],
      ['stopping', () => choices(withBroker1({ inControlledShutdown: true }))],
      ["without the client's listener", () => choices(withBroker1({ endPoints: [{ name: 'OTHER' }] }))],
      ['out of space', () => choices(impaired(before, 'disk-full', [1]))],
      ['unreachable', () => choices(impaired(before, 'broker-unreachable', [1]))],
      ['cut off', () => choices(before, 1)],
    ])('avoids a broker that is %s, and moves only its clients', (_name, choose) => {
      const after = choose()
      expect(after).toEqual(choices(withBroker1(FENCED)))
      expect({
        moved: [...new Set(choices(before).filter((id, at) => id !== after[at]))],
        gateways: [...new Set(after)].sort(),
      }).toEqual({ moved: [1], gateways: count === 3 ? [2] : [2, 3, 4, 5] })
    })

    it('does not change back when the broker returns', () => {
      const failed = withBroker1(FENCED)
      expect(choices(command(failed, imageOf(count)))).toEqual(choices(failed))
    })
  })

  it('gives a broker that has returned the clients of the next one that stops', () => {
    const returned = command(command(inUse(4), imageOf(4, { 1: FENCED })), imageOf(4))
    const counts = Object.groupBy(recordedTable(command(returned, imageOf(4, { 2: FENCED }))), String)
    expect(Object.entries(counts).map(([id, { length }]) => `${id}: ${length}`)).toEqual([
      '1: 80',
      '3: 80',
      '4: 80',
    ])
  })

  it('keeps a cordoned gateway, and makes no cordoned broker a successor', () => {
    const cordoned = { directories: ['one'], cordonedDirectories: ['one'] }
    expect([
      gatewaysOf(command(inUse(3), imageOf(3, { 1: cordoned }))),
      gatewaysOf(command(inUse(3), imageOf(3, { 1: FENCED, 2: cordoned }))),
    ]).toEqual([[1], [3]])
  })

  it('ignores an impairment that stops no replica, and one that all brokers share', () => {
    expect(gatewaysOf(impaired(inUse(3), 'clock-skewed', [1]))).toEqual([1])
    expect(gatewaysOf(impaired(inUse(3), 'disk-full', [1, 2, 3]))).toEqual([1])
  })

  it('leaves the response alone if no broker is active', () => {
    const gatewayId = chooseGateway(imageOf(1, { 1: { fenced: true } }), {
      clientId: null,
      listenerName: 'L',
    })
    const response = { topics: [{ partitions: [{ errorCode: 5, leaderId: -1 }] }] }
    expect(gatewayId).toBe(NO_GATEWAY)
    expect(withGateway(response, gatewayId)).toBe(response)
  })
})

describe('brokers that advertise one address', () => {
  const brokers = [9092, 9092, 9093].map((port, index) => ({ nodeId: index + 1, host: 'host', port }))
  const viewOf = (gatewayId: number) =>
    withGateway({ brokers, controllerId: gatewayId, topics: [{ partitions: [{}] }] }, gatewayId)
  const demoted = (id: number) => impaired(imageOf(3), 'broker-unreachable', [id])

  it.each([
    ['the lowest id', imageOf(3), 3, 1],
    ['the responding broker', imageOf(3), 2, 2],
    ['the broker that the others reach', demoted(1), 1, 2],
  ])('are listed once, as %s', (_, image, responderId, listedId) => {
    for (const gatewayId of [1, 2, 3])
      expect(withDistinctAddresses(viewOf(gatewayId), image, responderId)).toMatchObject({
        brokers: [{ nodeId: listedId }, { nodeId: 3 }],
        controllerId: gatewayId === 3 ? 3 : listedId,
        topics: [{ partitions: [{ leaderId: gatewayId === 3 ? 3 : listedId }] }],
      })
  })

  it('are told apart by their host too', () => {
    const response = { ...viewOf(1), brokers: [brokers[0], { ...brokers[1], host: 'other' }] }
    expect(withDistinctAddresses(response, imageOf(3), 1)).toBe(response)
  })
})
