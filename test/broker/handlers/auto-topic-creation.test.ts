/** Automatic creation of internal topics. */
import { expect, it } from 'vitest'
import { Settings } from '../../../src/broker/config/settings.ts'
import { offsetsTopic } from '../../../src/broker/handlers/common/auto-topic-creation.ts'
import type { BrokerServices } from '../../../src/broker/handlers/common/services.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { cluster, creation, requestedTopic } from '../../coordination/metadata/support.ts'

function withCordon(image: MetadataImage, id: number): MetadataImage {
  const broker = image.brokers.get(id)
  if (broker === undefined) throw new Error(`no broker ${id}`)
  const cordoned = { ...broker, cordonedDirectories: broker.directories }
  return { ...image, brokers: image.brokers.with(id, cordoned) }
}

it('creates the offsets topic while one of three brokers is cordoned', () => {
  const image = withCordon(cluster(null, null, null), 3)
  const settings = new Settings(1, new Map())
  const wanted = offsetsTopic({ settings, quorum: { image } } as unknown as BrokerServices)
  const { name, partitions, replicationFactor: factor, configs } = wanted
  const { reply } = creation(image, [requestedTopic(name, { partitions, factor, configs })])
  expect(reply.topics[0]?.errorMessage).toBeNull()
  expect(factor).toBe(2)
})

it('creates the offsets topic with segments below the minimum for user topics', () => {
  const image = cluster(null)
  const settings = new Settings(1, new Map([['offsets.topic.segment.bytes', '100000']]))
  const wanted = offsetsTopic({ settings, quorum: { image } } as unknown as BrokerServices)
  const { name, partitions, replicationFactor: factor, configs } = wanted
  const { reply } = creation(image, [requestedTopic(name, { partitions, factor, configs })])
  expect(reply.topics[0]?.errorMessage).toBeNull()
})
