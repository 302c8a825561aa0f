/** v2: brokers, topics and partitions. */
import type { PartitionDetails } from '../../../client/admin/topics.ts'
import { type AddRoute, partitionOf, topicOf } from '../router.ts'

function partitionBody({ partition, leader, replicas, isr }: PartitionDetails) {
  return {
    partition,
    leader: leader ?? -1,
    replicas: replicas.map((broker) => ({
      broker,
      leader: broker === leader,
      in_sync: isr.includes(broker),
    })),
  }
}

export function addMetadataRoutes(route: AddRoute): void {
  route('GET /', 'Check that the proxy responds', () => ({}))
  route('GET /brokers', 'List brokers', async ({ admin }) => ({
    brokers: (await admin.describeCluster()).brokers.filter(({ isFenced }) => !isFenced).map(({ id }) => id),
  }))
  route('GET /topics', 'List topics', ({ admin }) => admin.listTopics())
  route('GET /topics/:topic', 'Describe a topic', async (call) => {
    const { name, partitions } = await topicOf(call)
    const [described] = await call.admin.describeConfigs([{ type: 'topic', name }])
    const configs = Object.entries(described?.configs ?? {}).map(([config, { value }]) => [config, value])
    return { name, configs: Object.fromEntries(configs), partitions: partitions.map(partitionBody) }
  })
  route('GET /topics/:topic/partitions', 'List partitions', async (call) =>
    (await topicOf(call)).partitions.map(partitionBody),
  )
  route('GET /topics/:topic/partitions/:partition', 'Describe a partition', async (call) =>
    partitionBody(await partitionOf(call)),
  )
  route(
    'GET /topics/:topic/partitions/:partition/offsets',
    "Get a partition's first and end offset",
    async (call) => {
      const { topic, partition } = await partitionOf(call)
      const offsetAt = async (position: 'earliest' | 'latest') =>
        (await call.admin.listOffsets([{ topic, partition }], position))[0]?.offset
      return { beginning_offset: await offsetAt('earliest'), end_offset: await offsetAt('latest') }
    },
  )
}
