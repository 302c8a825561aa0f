/** v3: topics, partitions and replicas. */
import type { NewTopic, PartitionDetails, TopicDetails } from '../../../client/admin/topics.ts'
import type { Fields } from '../input.ts'
import { partitionOf, topicOf } from '../router.ts'
import { type AddClusterRoute, type ClusterCall, found, succeededOnly } from './resources.ts'

type Partition = PartitionDetails & { readonly topic: string }

function topicBody(
  { resource, link }: ClusterCall,
  name: string,
  layout: { partitions: number; replicationFactor: number; isInternal?: boolean },
): object {
  return resource('Topic', ['topics', name], {
    topic_name: name,
    is_internal: layout.isInternal ?? false,
    replication_factor: layout.replicationFactor,
    partitions_count: layout.partitions,
    partitions: link('topics', name, 'partitions'),
    configs: link('topics', name, 'configs'),
  })
}

function describedBody(call: ClusterCall, { name, isInternal, partitions }: TopicDetails): object {
  return topicBody(call, name, {
    isInternal,
    partitions: partitions.length,
    replicationFactor: partitions[0]?.replicas.length ?? 0,
  })
}

function partitionBody({ resource, link }: ClusterCall, { topic, partition, leader }: Partition): object {
  const path = ['topics', topic, 'partitions', partition]
  return resource('Partition', path, {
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
): object {
  return resource('Replica', ['topics', topic, 'partitions', partition, 'replicas', broker], {
    topic_name: topic,
    partition_id: partition,
    broker_id: broker,
    is_leader: broker === leader,
    is_in_sync: isr.includes(broker),
    broker: link('brokers', broker),
  })
}

function newTopicOf(body: Fields): NewTopic {
  const [partitions, replicationFactor] = [
    body.integer('partitions_count', -1),
    body.integer('replication_factor', -1),
  ]
  const assignments = body
    .objects('replicas_assignments')
    .sort((a, b) => a.requiredInteger('partition_id') - b.requiredInteger('partition_id'))
  const configs = body.objects('configs').filter((config) => config.raw('value') !== null)
  return {
    name: body.requiredText('topic_name'),
    ...(partitions !== undefined && partitions >= 0 && { partitions }),
    ...(replicationFactor !== undefined && replicationFactor >= 0 && { replicationFactor }),
    ...(assignments.length > 0 && { replicas: assignments.map((one) => one.list('broker_ids') as number[]) }),
    configs: Object.fromEntries(
      configs.map((config) => [config.requiredText('name'), config.scalar('value')]),
    ),
  }
}

export function addTopicRoutes(route: AddClusterRoute): void {
  route('GET /topics', 'List topics', async (call) => {
    const topics = await call.admin
      .describeTopics(await call.admin.listTopics())
      .catch(succeededOnly<TopicDetails>)
    return call.list(
      'Topic',
      ['topics'],
      topics.map((topic) => describedBody(call, topic)),
    )
  })
  route('POST /topics', 'Create a topic', async (call) => {
    const [topic, validateOnly] = [newTopicOf(call.body()), call.body().flag('validate_only')]
    const [created] = await call.admin.createTopics([topic], { validateOnly })
    if (!validateOnly) call.reply.code(201).header('location', call.link('topics', topic.name).related)
    return topicBody(call, topic.name, found(created, `Topic ${topic.name}`))
  })
  route('GET /topics/:topic', 'Describe a topic', async (call) => describedBody(call, await topicOf(call)))
  route('PATCH /topics/:topic', 'Add partitions', async (call) => {
    await call.admin.createPartitions([
      { topic: call.path.requiredText('topic'), count: call.body().requiredInteger('partitions_count') },
    ])
    return describedBody(call, await topicOf(call))
  })
  route('DELETE /topics/:topic', 'Delete a topic', ({ admin, path }) =>
    admin.deleteTopics([path.requiredText('topic')]),
  )
  route('GET /topics/:topic/partitions', 'List partitions', async (call) => {
    const { name: topic, partitions } = await topicOf(call)
    return call.list(
      'Partition',
      ['topics', topic, 'partitions'],
      partitions.map((one) => partitionBody(call, { ...one, topic })),
    )
  })
  route('GET /topics/:topic/partitions/:partition', 'Describe a partition', async (call) =>
    partitionBody(call, await partitionOf(call)),
  )
  route('GET /topics/:topic/partitions/:partition/replicas', 'List replicas', async (call) => {
    const one = await partitionOf(call)
    return call.list(
      'Replica',
      ['topics', one.topic, 'partitions', one.partition, 'replicas'],
      one.replicas.map((broker) => replicaBody(call, one, broker)),
    )
  })
  route('GET /topics/:topic/partitions/:partition/replicas/:broker', 'Describe a replica', async (call) => {
    const [one, wanted] = [await partitionOf(call), call.path.requiredInteger('broker')]
    return replicaBody(
      call,
      one,
      found(
        one.replicas.find((broker) => broker === wanted),
        `Replica ${wanted}`,
      ),
    )
  })
}
