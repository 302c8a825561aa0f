/** v2: brokers, topics and partitions. */
import type { PartitionDetails } from '../../../client/index.ts'
import type { Routes } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { type Call, fetchPartition, fetchTopic, ofPartition } from '../router.ts'

const replica = s.object({ broker: s.integer, leader: s.boolean, in_sync: s.boolean })
const partition = s.named(
  'Partition',
  s.object({ partition: s.integer, leader: s.integer, replicas: s.array(replica) }),
)
const topic = s.named(
  'Topic',
  s.object({ name: s.string, configs: s.record(s.nullable(s.string)), partitions: s.array(partition) }),
)
const offsets = s.object({ beginning_offset: s.optional(s.integer), end_offset: s.optional(s.integer) })

function partitionBody(details: PartitionDetails): s.Infer<typeof partition> {
  const { leader, replicas, isr } = details
  return {
    partition: details.partition,
    leader: leader ?? -1,
    replicas: replicas.map((broker) => ({
      broker,
      leader: broker === leader,
      in_sync: isr.includes(broker),
    })),
  }
}

export function addMetadataRoutes(routes: Routes<Call>): void {
  routes.add(
    'GET /',
    { id: 'ping', summary: 'Check that the proxy responds', response: s.object({}) },
    () => ({}),
  )

  routes.add(
    'GET /brokers',
    { id: 'listBrokerIds', summary: 'List brokers', response: s.object({ brokers: s.array(s.integer) }) },
    async ({ admin }) => ({
      brokers: (await admin.describeCluster()).brokers
        .filter(({ isFenced }) => !isFenced)
        .map(({ id }) => id),
    }),
  )

  routes.add(
    'GET /topics',
    { id: 'listTopicNames', summary: 'List topics', response: s.array(s.string) },
    ({ admin }) => admin.listTopics(),
  )

  routes.add(
    'GET /topics/:topic',
    { id: 'describeTopic', summary: 'Describe a topic', response: topic },
    async (call) => {
      const { name, partitions } = await fetchTopic(call)
      const [described] = await call.admin.describeConfigs([{ type: 'topic', name }])
      const configs = Object.entries(described?.configs ?? {}).map(([config, { value }]) => [config, value])
      return { name, configs: Object.fromEntries(configs), partitions: partitions.map(partitionBody) }
    },
  )

  routes.add(
    'GET /topics/:topic/partitions',
    { id: 'describePartitions', summary: 'List partitions', response: s.array(partition) },
    async (call) => (await fetchTopic(call)).partitions.map(partitionBody),
  )

  routes.add(
    'GET /topics/:topic/partitions/:partition',
    { id: 'describePartition', summary: 'Describe a partition', ...ofPartition, response: partition },
    async (call) => partitionBody(await fetchPartition(call)),
  )

  routes.add(
    'GET /topics/:topic/partitions/:partition/offsets',
    {
      id: 'getOffsets',
      summary: "Get a partition's first and end offset",
      ...ofPartition,
      response: offsets,
    },
    async (call) => {
      const { topic, partition } = await fetchPartition(call)
      const offsetAt = async (position: 'earliest' | 'latest') =>
        (await call.admin.listOffsets([{ topic, partition }], position))[0]?.offset
      return { beginning_offset: await offsetAt('earliest'), end_offset: await offsetAt('latest') }
    },
  )
}
