/** Stock kafkajs services with their own client ids end up at the broker that leads their topic. */
import kafkajs from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { until } from '../support/wait.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { freePort } from './support/free-port.ts'
import { consumerOf, directAdminOf } from './support/kafkajs-client.ts'
import { scrapePort } from './support/scrape.ts'

const INSTANCES = ['api-1', 'api-2', 'api-3']
const GROUPS = ['billing', 'audit']
const PARTITIONS = 6

it('forwards under a tenth of the records of three instances and two groups, and keeps their order', async () => {
  const metricsPorts = await Promise.all([1, 2, 3].map(() => freePort()))
  const cluster = await BrokerCluster.start({
    settings: { 'balancer.interval.ms': '6000', 'offsets.topic.num.partitions': '3' },
    settingsOf: (node) => ({ 'observability.listener': `127.0.0.1:${metricsPorts[node - 1]}` }),
  })
  const clients = []
  onTestFinished(async () => {
    await Promise.all(clients.map((client) => client.disconnect()))
    await cluster.close()
  })
  const kafkaOf = (clientId: string) =>
    new kafkajs.Kafka({ clientId, brokers: cluster.bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING })
  const admin = directAdminOf(cluster)
  clients.push(admin)
  await admin.createTopics({
    topics: ['events', 'orders'].map((topic) => ({ topic, numPartitions: PARTITIONS })),
  })

  const groups = await Array.fromAsync(GROUPS, async (groupId) => {
    const consumer = consumerOf(kafkaOf(groupId), groupId, { metadataMaxAge: 1_000 })
    const group = { keys: new Map<string, number[]>(), count: 0, fetchedFrom: '' }
    clients.push(consumer)
    consumer.on(consumer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === 'Fetch') group.fetchedFrom = payload.broker
    })
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({
      async eachMessage({ message }) {
        group.keys.getOrInsert(String(message.key), []).push(Number(String(message.value)))
        group.count++
      },
    })
    return group
  })

  // The instances use another topic too, so the groups start at another gateway than theirs.
  const producers = await Array.fromAsync(INSTANCES, async (clientId) => {
    const producer = kafkaOf(clientId).producer({ metadataMaxAge: 1_000 })
    clients.push(producer)
    await producer.connect()
    await producer.send({ topic: 'events', messages: [{ value: 'started' }] })
    return producer
  })
  let rounds = 0
  async function sendRound() {
    const value = String(rounds++)
    const messagesOf = (index: number) =>
      Array.from({ length: PARTITIONS }, (_, partition) => ({
        partition,
        key: `${index}/${partition}`,
        value,
      }))
    await Promise.all(
      producers.map((producer, index) => producer.send({ topic: 'orders', messages: messagesOf(index) })),
    )
  }
  async function countForwarded() {
    const scrapes = await Promise.all(metricsPorts.map(scrapePort))
    return scrapes.reduce((sum, metrics) => sum + metrics.get('sluice_produce_forwarded_total'), 0)
  }
  const fetchedFromBefore = await until('the first fetch', 30_000, () => groups[0].fetchedFrom)

  const leader = await until('the leaders have gathered', 60_000, async () => {
    await sendRound()
    const [{ partitions }] = (await admin.fetchTopicMetadata({ topics: ['orders'] })).topics
    const leaders = new Set(partitions.map(({ leader }) => leader))
    return leaders.size === 1 && `127.0.0.1:${cluster.portOf(partitions[0].leader)}`
  })
  // On a busy machine the handlers are slow, and a consumer moves only between them.
  const haveFollowed = () => sendRound().then(() => groups.every(({ fetchedFrom }) => fetchedFrom === leader))
  await until('the groups have followed', 60_000, haveFollowed, 700)
  const forwardedBefore = await countForwarded()
  for (let round = 0; round < 50; round++) await sendRound()
  const forwardedShare = ((await countForwarded()) - forwardedBefore) / (50 * INSTANCES.length * PARTITIONS)
  await until('the groups have every record', 30_000, () =>
    groups.every(({ count }) => count >= rounds * INSTANCES.length * PARTITIONS),
  )

  const sequence = Array.from({ length: rounds }, (_, round) => round)
  expect(forwardedShare).toBeLessThan(0.1)
  expect(fetchedFromBefore).not.toBe(leader)
  for (const { keys, fetchedFrom } of groups) {
    expect(fetchedFrom).toBe(leader)
    expect([...keys.values()]).toEqual(Array(INSTANCES.length * PARTITIONS).fill(sequence))
  }
}, 180_000)
