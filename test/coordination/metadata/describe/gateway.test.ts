import { describe, expect, it } from 'vitest'
import { impairmentRecords } from '../../../../src/coordination/health/impairments.ts'
import {
  chooseGateway,
  NO_GATEWAY,
  withDistinctAddresses,
  withGateway,
} from '../../../../src/coordination/metadata/describe/gateway.ts'
import { applyPlanned } from '../../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'

const CLIENT_IDS = Array.from({ length: 3_000 }, (_, index) => `orders-${index}`)

/** `changes` are by broker id. */
function imageOf(count: number, changes = {}) {
  let { brokers } = emptyImage
  for (let id = 1; id <= count; id++)
    brokers = brokers.with(id, { id, epoch: 1n, endPoints: [{ name: 'L' }], ...changes[id] })
  return { ...emptyImage, brokers }
}

function impaired(image, cause: string, ids: number[]) {
  const impairments = new Map(ids.map((id) => [id, [{ cause, message: '', directoryIds: ['one'] }]]))
  return applyPlanned(image, impairmentRecords(image, impairments))
}

const choices = (image, avoidedId?: number) =>
  CLIENT_IDS.map((clientId) => chooseGateway(image, { clientId, listenerName: 'L' }, avoidedId))

describe('the choice of a gateway', () => {
  it.each([2, 3, 5])('spreads similar client ids over %i brokers', (count) => {
    const shares = Object.values(Object.groupBy(choices(imageOf(count)), (id) => id))
    expect(shares).toHaveLength(count)
    for (const { length } of shares) expect((length * count) / CLIENT_IDS.length).toBeCloseTo(1, 0.7)
  })

  it('is the same in every release, because the brokers of a rolling upgrade must agree', () => {
    const choose = (clientId) => chooseGateway(imageOf(4), { clientId, listenerName: 'L' })
    expect(['app', 'shop', 'legacy', 'old', ...'abcdefg'].map(choose)).toEqual([
      1, 4, 2, 3, 2, 4, 2, 3, 1, 1, 4,
    ])
  })

  it.each([
    ['fenced', () => choices(imageOf(4, { 4: { fenced: true } }))],
    ['stopping', () => choices(imageOf(4, { 4: { inControlledShutdown: true } }))],
    ["without the client's listener", () => choices(imageOf(4, { 4: { endPoints: [{ name: 'OTHER' }] } }))],
    ['out of space', () => choices(impaired(imageOf(4), 'disk-full', [4]))],
    ['unreachable', () => choices(impaired(imageOf(4), 'broker-unreachable', [4]))],
    ['cut off', () => choices(imageOf(4), 4)],
  ])('avoids a broker that is %s, and moves only its clients', (_name, choose) => {
    const before = choices(imageOf(4))
    const after = choose()
    expect(after).toEqual(choices(imageOf(3)))
    expect(new Set(before.filter((id, at) => id !== after[at]))).toEqual(new Set([4]))
  })

  it('ignores an impairment that stops no replica, and one that all brokers share', () => {
    expect(choices(impaired(imageOf(3), 'clock-skewed', [1]))).toEqual(choices(imageOf(3)))
    expect(choices(impaired(imageOf(3), 'disk-full', [1, 2, 3]))).toEqual(choices(imageOf(3)))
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
