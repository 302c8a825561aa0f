/** Internal topics gain replicas as the cluster grows. */
import { describe, expect, it } from 'vitest'
import { decideGrowTopics } from '../../../../src/coordination/metadata/decide/grow-topics.ts'
import { type MetadataImage, topicByName } from '../../../../src/coordination/metadata/image/image.ts'
import { applied, cluster, node, withTopic } from '../support.ts'

function replicas(image: MetadataImage, topic: string) {
  return [...(topicByName(image, topic)?.partitions.values() ?? [])].map((partition) => partition.replicas)
}

describe('internal topics', () => {
  it('grow evenly to the configured replication factor, once', () => {
    const assignments = [[1], [1], [1], [1]]
    const image = withTopic(cluster(null, null, null, null), '__consumer_offsets', { assignments })
    const decision = decideGrowTopics(image, node)
    expect(decision.reply.partitions).toBe(4)
    const grown = applied(image, decision.records)
    expect(replicas(grown, '__consumer_offsets')).toEqual([
      [1, 2, 3],
      [1, 4, 2],
      [1, 3, 4],
      [1, 2, 3],
    ])
    expect(topicByName(grown, '__consumer_offsets')?.partitions.get(0)).toMatchObject({ isr: [1], leader: 1 })
    expect(decideGrowTopics(grown, node).records).toEqual([])
  })

  it('prefer unused racks, and use as many brokers as exist', () => {
    const image = withTopic(cluster('a', 'a', 'b'), '__consumer_offsets', { assignments: [[1]] })
    expect(replicas(applied(image, decideGrowTopics(image, node).records), '__consumer_offsets')).toEqual([
      [1, 3, 2],
    ])
    const pair = withTopic(cluster(null, null), '__consumer_offsets', { assignments: [[1]] })
    expect(replicas(applied(pair, decideGrowTopics(pair, node).records), '__consumer_offsets')).toEqual([
      [1, 2],
    ])
  })

  it('grow, but a topic with assigned replicas does not', () => {
    const image = withTopic(cluster(null, null, null), 'mine', { assignments: [[1]] })
    const decision = decideGrowTopics(image, node)
    expect(decision.reply.partitions).toBe(0)
    expect(replicas(applied(image, decision.records), 'mine')).toEqual([[1]])
  })
})
