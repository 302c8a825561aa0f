/** v3: topics, partitions and replicas. */
import type { NewTopic, PartitionDetails, TopicDetails } from '../../../client/index.ts'
import * as s from '../../common/http/api/schema.ts'
import { fetchPartition, fetchTopic, ofPartition } from '../router.ts'
import { type ClusterCall, type ClusterRoutes, found, kindOf, link, succeededOnly } from './resources.ts'

type Partition = PartitionDetails & { readonly topic: string }

const TOPIC = kindOf('Topic', {
  topic_name: s.string,
  is_internal: s.boolean,
  replication_factor: s.integer,
  partitions_count: s.integer,
  partitions: link,
  configs: link,
})
const position = { topic_name: s.string, partition_id: s.integer }
const PARTITION = kindOf('Partition', { ...position, leader: s.nullable(link), replicas: link })
const REPLICA = kindOf('Replica', {
  ...position,
  broker_id: s.integer,
  is_leader: s.boolean,
  is_in_sync: s.boolean,
  broker: link,
})

const countOrDefault = s.described("-1 is the broker's default.", s.withDefault(s.between(-1), -1))
const assignment = s.object({ partition_id: s.withDefault(s.natural, 0), broker_ids: s.array(s.integer) })
const newTopic = s.object({
  topic_name: s.nonEmpty,
  partitions_count: countOrDefault,
  replication_factor: countOrDefault,
  replicas_assignments: s.withDefault(s.array(assignment), []),
  configs: s.withDefault(s.array(s.object({ name: s.nonEmpty, value: s.optional(s.scalar) })), []),
  validate_only: s.withDefault(s.boolean, false),
})

function topicBody(
  { resource, link }: ClusterCall,
  name: string,
  layout: { partitions: number; replicationFactor: number; isInternal?: boolean },
) {
  return resource(TOPIC, ['topics', name], {
    topic_name: name,
    is_internal: layout.isInternal ?? false,
    replication_factor: layout.replicationFactor,
    partitions_count: layout.partitions,
    partitions: link('topics', name, 'partitions'),
    configs: link('topics', name, 'configs'),
  })
}

function describedBody(call: ClusterCall, { name, isInternal, partitions }: TopicDetails) {
  const replicationFactor = partitions[0]?.replicas.length ?? 0
  return topicBody(call, name, { isInternal, partitions: partitions.length, replicationFactor })
}

function partitionBody({ resource, link }: ClusterCall, { topic, partition, leader }: Partition) {
  const path = ['topics', topic, 'partitions', partition]
  return resource(PARTITION, path, {
    topic_name: topic,
    partition_id: partition,
    leader: leader === null ? null : link(...path, 'replicas', leader),
    replicas: link(...path, 'replicas'),
  })
}

function replicaBody(
  { resource, link }: ClusterCall,
  { topic, partition, leader, isr }: Partition,
  broker: number,
) {
  return resource(REPLICA, ['topics', topic, 'partitions', partition, 'replicas', broker], {
    topic_name: topic,
    partition_id: partition,
    broker_id: broker,
    is_leader: broker === leader,
    is_in_sync: isr.includes(broker),
    broker: link('brokers', broker),
  })
}

function newTopicOf(body: s.Infer<typeof newTopic>): NewTopic {
  const { partitions_count: partitions, replication_factor: replicationFactor } = body
  const assignments = body.replicas_assignments.toSorted((a, b) => a.partition_id - b.partition_id)
  const configs = body.configs.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value]]))
  return {
    name: body.topic_name,
    ...(partitions >= 0 && { partitions }),
    ...(replicationFactor >= 0 && { replicationFactor }),
    ...(assignments.length > 0 && { replicas: assignments.map((one) => one.broker_ids) }),
    configs: Object.fromEntries(configs),
  }
}

function addPartitionRoutes(routes: ClusterRoutes): void {
  const partitions = routes.under('/topics/:topic/partitions')
  partitions.add(
    'GET ',
    { id: 'listPartitions', summary: 'List partitions', response: PARTITION.list },
    async (call) => {
      const { name: topic, partitions } = await fetchTopic(call)
      const data = partitions.map((one) => partitionBody(call, { ...one, topic }))
      return call.list(PARTITION, ['topics', topic, 'partitions'], data)
    },
  )
  partitions.add(
    'GET /:partition',
    { id: 'getPartition', summary: 'Describe a partition', ...ofPartition, response: PARTITION.item },
    async (call) => partitionBody(call, await fetchPartition(call)),
  )
  partitions.add(
    'GET /:partition/replicas',
    { id: 'listReplicas', summary: 'List replicas', ...ofPartition, response: REPLICA.list },
    async (call) => {
      const one = await fetchPartition(call)
      const data = one.replicas.map((broker) => replicaBody(call, one, broker))
      return call.list(REPLICA, ['topics', one.topic, 'partitions', one.partition, 'replicas'], data)
    },
  )
  partitions.add(
    'GET /:partition/replicas/:broker',
    {
      id: 'getReplica',
      summary: 'Describe a replica',
      params: { partition: s.natural, broker: s.natural },
      response: REPLICA.item,
    },
    async (call) => {
      const one = await fetchPartition(call)
      const broker = one.replicas.find((id) => id === call.params.broker)
      return replicaBody(call, one, found(broker, `Replica ${call.params.broker}`))
    },
  )
}

export function addTopicRoutes(routes: ClusterRoutes): void {
  routes.add(
    'GET /topics',
    { id: 'listTopics', summary: 'List topics', response: TOPIC.list },
    async (call) => {
      const names = await call.admin.listTopics()
      const topics = await call.admin.describeTopics(names).catch(succeededOnly<TopicDetails>)
      const data = topics.map((topic) => describedBody(call, topic))
      return call.list(TOPIC, ['topics'], data)
    },
  )
  routes.add(
    'POST /topics',
    {
      id: 'createTopic',
      summary: 'Create a topic',
      body: newTopic,
      response: TOPIC.item,
      statuses: [200, 201],
    },
    async (call) => {
      const { topic_name: name, validate_only: validateOnly } = call.body
      const [created] = await call.admin.createTopics([newTopicOf(call.body)], { validateOnly })
      if (!validateOnly) call.reply.code(201).header('location', call.link('topics', name).related)
      return topicBody(call, name, found(created, `Topic ${name}`))
    },
  )
  routes.add(
    'GET /topics/:topic',
    { id: 'getTopic', summary: 'Describe a topic', response: TOPIC.item },
    async (call) => describedBody(call, await fetchTopic(call)),
  )
  routes.add(
    'PATCH /topics/:topic',
    {
      id: 'addPartitions',
      summary: 'Add partitions',
      body: s.object({ partitions_count: s.natural }),
      response: TOPIC.item,
    },
    async (call) => {
      await call.admin.createPartitions([{ topic: call.params.topic, count: call.body.partitions_count }])
      return describedBody(call, await fetchTopic(call))
    },
  )
  routes.add('DELETE /topics/:topic', { id: 'deleteTopic', summary: 'Delete a topic' }, ({ admin, params }) =>
    admin.deleteTopics([params.topic]),
  )
  addPartitionRoutes(routes)
}
