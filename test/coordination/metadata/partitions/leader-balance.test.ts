/** Which brokers take over a fenced broker's leaders, and how an imbalance is reported once it is back. */
import { describe, expect, it } from 'vitest'
import { ALL_PARTITIONS, markRecord } from '../../../../src/coordination/balancer/marks.ts'
import { decideFenceBroker } from '../../../../src/coordination/metadata/decide/fence-broker.ts'
import {
  describeLeaderImbalance,
  hasDisplacedLeader,
} from '../../../../src/coordination/metadata/partitions/leader-imbalance.ts'
import { unchangedPartition } from '../../../../src/coordination/metadata/partitions/unchanged-partition.ts'
import { applied, cluster, node, withTopic } from '../support.ts'

/** Topics in which broker 1 is second to both others. */
function uniformCluster(topics: number, partitions: number) {
  const orders = [
    [1, 2, 3],
    [2, 1, 3],
    [3, 1, 2],
  ]
  let image = cluster(null, null, null)
  for (let topic = 0; topic < topics; topic++) {
    const assignments = Array.from({ length: partitions }, (_, index) => orders[(topic + index) % 3])
    image = withTopic(image, `t${topic}`, { assignments })
  }
  return image
}

function fenced(image, brokerId: number) {
  return applied(image, decideFenceBroker(image, { brokerId, brokerEpoch: BigInt(brokerId) }, node).records)
}

const leaderCounts = (image) => [...image.loads.values()].map(({ leaders }) => leaders)

describe("a fenced broker's leaders", () => {
  it.each([
    [1, 24],
    [24, 1],
  ])('are shared by the survivors (%i topics of %i partitions)', (topics, partitions) => {
    expect(leaderCounts(fenced(uniformCluster(topics, partitions), 3))).toEqual([12, 12, 0])
  })

  it('follow the order of a manual assignment', () => {
    const image = uniformCluster(1, 24)
    const manual = applied(image, [markRecord(image.topicIds.get('t0'), ALL_PARTITIONS, 'manual')])
    expect(leaderCounts(fenced(manual, 3))).toEqual([16, 8, 0])
  })
})

describe('a leader imbalance', () => {
  const manual = { isEnabled: false, intervalMs: 10_000 }
  const balanced = uniformCluster(1, 24)
  const ledByFirst = (count: number) =>
    applied(
      balanced,
      Array.from({ length: count }, (_, partitionId) => ({
        type: 'PartitionChangeRecord',
        value: { ...unchangedPartition(balanced.topicIds.get('t0'), partitionId), leader: 1 },
      })),
    )

  it('is described with its cause', () => {
    expect(describeLeaderImbalance(ledByFirst(24), manual)).toBe(
      'Broker 1 leads 24 of 24 partitions instead of 8, because auto.leader.rebalance.enable is false. Run `sluice partition elect-leader`.',
    )
    expect(describeLeaderImbalance(ledByFirst(24), { isEnabled: true, intervalMs: 300_000 })).toContain(
      'only every 300 s',
    )
  })

  it('is not reported if it is small, is about to end, or cannot be helped', () => {
    expect(describeLeaderImbalance(ledByFirst(2), manual)).toBeNull()
    expect(describeLeaderImbalance(ledByFirst(24), { ...manual, isEnabled: true })).toBeNull()
    expect(describeLeaderImbalance(fenced(balanced, 3), manual)).toBeNull()
  })

  it('needs an election only if a preferred replica can lead', () => {
    expect([balanced, fenced(balanced, 3), ledByFirst(2)].map(hasDisplacedLeader)).toEqual([
      false,
      false,
      true,
    ])
  })
})
