import { expect, it } from 'vitest'
import { unreachableImpairment, withoutLinks } from '../../../src/coordination/health/broken-links.ts'
import { handOverRecords } from '../../../src/coordination/health/hand-over.ts'
import { impairmentsOf } from '../../../src/coordination/health/impairments.ts'
import { decideAlterPartition } from '../../../src/coordination/metadata/decide/alter-partition.ts'
import { decideBrokerHeartbeat } from '../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { decideElectLeaders } from '../../../src/coordination/metadata/decide/elect-leaders.ts'
import { type MetadataImage, topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { applied, heartbeat, node, uuid, withTopic } from '../metadata/support.ts'
import { impaired, impairment, threeBrokers, withBroker } from './support.ts'

const partitionOf = (image: MetadataImage, topic = 't') => topicByName(image, topic)?.partitions.get(0)
const unreachableFrom = (...ids: number[]) =>
  unreachableImpairment(
    1,
    ids.map((from) => ({ from, to: 1 })),
  )

function withIsr(image: MetadataImage, newIsr: number[]): MetadataImage {
  const { leader, leaderEpoch, partitionEpoch } = partitionOf(image)
  const partitions = [
    { partitionIndex: 0, leaderEpoch, partitionEpoch, newIsr, newIsrWithEpochs: [], leaderRecoveryState: 0 },
  ]
  const request = {
    brokerId: leader,
    brokerEpoch: BigInt(leader),
    topics: [{ topicId: topicByName(image, 't')?.id, partitions }],
  }
  return applied(image, decideAlterPartition(image, request, node).records)
}

it.each([
  [{ 1: 'disk-full' }, 2, [2, 3]],
  [{ 2: 'disk-full' }, 1, [1, 3]],
  [{ 1: 'disk-failed' }, 2, [2, 3]],
  [{ 1: 'disk-full', 2: 'disk-full' }, 1, [1, 2, 3]],
  [{ 1: 'disk-stalled', 2: 'disk-full' }, 3, [1, 2, 3]],
  [{ 1: 'disk-stalled', 2: 'disk-stalled', 3: 'disk-full' }, 1, [1, 2, 3]],
  [{ 1: 'disk-slow' }, 1, [1, 2, 3]],
  [{ 1: 'clock-skewed' }, 1, [1, 2, 3]],
  [{ 1: 'log-corrupt' }, 1, [1, 2, 3]],
  [{ 1: impairment('disk-full', [uuid(1001)]) }, 2, [2, 3]],
  [{ 1: impairment('disk-full', [uuid(7)]) }, 1, [1, 2, 3]],
])('%j leaves leader %i and ISR %j, and a second pass changes nothing', (wanted, leader, isr) => {
  const image = impaired(threeBrokers(), wanted)
  expect(partitionOf(image)).toMatchObject({ leader, isr })
  expect(handOverRecords(image, impairmentsOf(image), node)).toEqual([])
})

it('leaves a single healthy replica alone in the ISR if the topic allows that', () => {
  const image = impaired(threeBrokers({ 'min.insync.replicas': '1' }), { 1: 'disk-full', 2: 'disk-full' })
  expect(partitionOf(image)).toMatchObject({ leader: 3, isr: [3] })
})

it('elects an eligible replica only if the followers cannot reach a leader that is alone in the ISR', () => {
  const alone = withIsr(threeBrokers(), [1])
  expect(partitionOf(impaired(alone, { 1: 'disk-full' }))).toMatchObject({ leader: 1, isr: [1] })
  expect(partitionOf(impaired(alone, { 1: unreachableFrom(2, 3), 2: 'disk-full' }))).toMatchObject({
    leader: 1,
  })
  // Broker 3 can catch up, and then takes over with every record.
  expect(partitionOf(impaired(alone, { 1: unreachableFrom(2) }))).toMatchObject({ leader: 1 })
  expect(partitionOf(impaired(alone, { 1: withoutLinks(unreachableFrom(2, 3)) }))).toMatchObject({
    leader: 1,
  })
  expect(partitionOf(impaired(alone, { 1: unreachableFrom(2, 3) }))).toMatchObject({
    leader: 2,
    isr: [2],
    leaderRecoveryState: 0,
  })
})

it('does not replace an impaired leader as a side effect of its own ISR change', () => {
  const image = impaired(withIsr(threeBrokers(), [1]), { 1: 'disk-full' })
  expect(partitionOf(withIsr(image, [1, 2]))).toMatchObject({ leader: 1, isr: [1, 2] })
})

it('does not elect an impaired preferred replica, or let it lead a new partition', () => {
  const image = impaired(threeBrokers(), { 1: 'disk-stalled', 2: 'disk-stalled' })
  const request = { electionType: 0, topicPartitions: null, timeoutMs: 0 }
  expect(decideElectLeaders(image, request, node).records).toEqual([])
  expect(partitionOf(withTopic(image, 'manual', { assignments: [[1, 2, 3]] }), 'manual')?.leader).toBe(3)
  const placed = topicByName(withTopic(image, 'placed', { partitions: 3, factor: 1 }), 'placed')
  expect([...placed.partitions.values()].map(({ leader }) => leader)).toEqual([3, 3, 3])
})

it('keeps a broker fenced for as long as its metadata is stalled', () => {
  const beat = (image: MetadataImage) => decideBrokerHeartbeat(image, heartbeat(1, 1n), node).reply.isFenced
  const image = impaired(threeBrokers(), { 1: 'metadata-stalled' })
  expect(image.brokers.get(1)?.fenced).toBe(true)
  expect(beat(image)).toBe(true)
  expect(beat(impaired(image, {}))).toBe(false)
})

it('voids an impairment when its broker restarts', () => {
  const image = impaired(threeBrokers(), { 1: 'disk-full' })
  expect(impairmentsOf(image).size).toBe(1)
  expect(impairmentsOf(withBroker(image, 1, { epoch: 99n })).size).toBe(0)
  expect(impaired(image, {}).configs).toEqual(threeBrokers().configs)
})
