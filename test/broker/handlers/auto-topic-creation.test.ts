/** Topics that the cluster makes for itself. */
import { expect, it } from 'vitest'
import { Settings } from '../../../src/broker/config/settings.ts'
import { offsetsTopic } from '../../../src/broker/handlers/common/auto-topic-creation.ts'
import type { BrokerServices } from '../../../src/broker/handlers/common/services.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image.ts'
import { cluster, creation, requestedTopic } from '../../coordination/metadata/support.ts'

function withCordon(image: MetadataImage, id: number): MetadataImage {
  const broker = image.brokers.get(id)
  if (broker === undefined) throw new Error(`no broker ${id}`)
  const cordoned = { ...broker, cordonedDirectories: broker.directories }
  return { ...image, brokers: image.brokers.with(id, cordoned) }
}

it('offsets are kept also while a broker that takes nothing new is one of three', () => {
  const image = withCordon(cluster(null, null, null), 3)
  const settings = new Settings(1, new Map())
  const wanted = offsetsTopic({ settings, quorum: { image } } as unknown as BrokerServices)
  const { name, partitions, replicationFactor: factor, configs } = wanted
  const { reply } = creation(image, [requestedTopic(name, { partitions, factor, configs })])
  expect(reply.topics[0]?.errorMessage).toBeNull()
  expect(factor).toBe(2)
})

it('offsets are kept also where their segments are to be smaller than those of a topic may be', () => {
  const image = cluster(null)
  const settings = new Settings(1, new Map([['offsets.topic.segment.bytes', '100000']]))
  const wanted = offsetsTopic({ settings, quorum: { image } } as unknown as BrokerServices)
  const { name, partitions, replicationFactor: factor, configs } = wanted
  const { reply } = creation(image, [requestedTopic(name, { partitions, factor, configs })])
  expect(reply.topics[0]?.errorMessage).toBeNull()
})
