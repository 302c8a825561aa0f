/** Stock kafkajs services keep their gateway while the leaders gather there, however often they refresh their metadata. */
import kafkajs from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { until } from '../support/wait.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { freePort } from './support/free-port.ts'
import { consumerOf, directAdminOf } from './support/kafkajs-client.ts'
import { scrapePort } from './support/scrape.ts'

/** Two instances share an id, and so does a group with them. */
const INSTANCES = ['api', 'api', 'worker']
const GROUPS = ['api', 'audit']
const PARTITIONS = 6
const OVERLAPPING_SENDS = 5

it('forwards nothing once the leaders have gathered, and stores each of the overlapping sends once', async () => {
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

  const gateways = new Set<string>()
  function track(client) {
    clients.push(client)
    client.on(client.events.REQUEST, ({ payload }) => {
      if (['Produce', 'Fetch'].includes(payload.apiName)) gateways.add(payload.broker)
    })
    return client
  }
  const groups = await Array.fromAsync(GROUPS, async (groupId) => {
    const consumer = track(consumerOf(kafkaOf(groupId), groupId, { metadataMaxAge: 200 }))
    const group = { keys: new Map<string, number[]>(), count: 0 }
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({
      async eachMessage({ message }) {
        group.keys.getOrInsert(String(message.key), []).push(Number(String(message.value)))
        group.count++
      },
    })
    return group
  })

  const producers = await Array.fromAsync(INSTANCES, async (clientId) => {
    const producer = track(kafkaOf(clientId).producer({ idempotent: true, metadataMaxAge: 200 }))
    await producer.connect()
    await producer.send({ topic: 'events', messages: [{ value: 'started' }] })
    return producer
  })
  let sentCount = 0
  function send() {
    const value = String(sentCount++)
    return producers.map((producer, index) => {
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({
        partition,
        key: `${index}/${partition}`,
        value,
      }))
      return producer.send({ topic: 'orders', messages })
    })
  }
  const sendRound = () => Promise.all(Array.from({ length: OVERLAPPING_SENDS }, send).flat())
  async function countForwarded() {
    const scrapes = await Promise.all(metricsPorts.map(scrapePort))
    return scrapes.reduce((sum, metrics) => sum + metrics.get('sluice_produce_forwarded_total'), 0)
  }

  await Promise.all(send())
  const leader = await until('the leaders have gathered', 60_000, async () => {
    await sendRound()
    const [{ partitions }] = (await admin.fetchTopicMetadata({ topics: ['orders'] })).topics
    const leaders = new Set(partitions.map(({ leader }) => leader))
    return leaders.size === 1 && `127.0.0.1:${cluster.portOf(partitions[0].leader)}`
  })
  await sendRound()
  const forwardedBefore = await countForwarded()
  for (let round = 0; round < 10; round++) await sendRound()
  const forwarded = (await countForwarded()) - forwardedBefore
  await until('the groups have every record', 30_000, () =>
    groups.every(({ count }) => count >= sentCount * INSTANCES.length * PARTITIONS),
  )

  const sequence = Array.from({ length: sentCount }, (_, index) => index)
  expect({ forwarded, gateways: [...gateways] }).toEqual({ forwarded: 0, gateways: [leader] })
  // kafkajs itself reorders the sends that start in one turn, with Kafka too.
  const roundOf = (value: number) => Math.ceil(value / OVERLAPPING_SENDS)
  for (const { keys } of groups) {
    expect(keys.size).toBe(INSTANCES.length * PARTITIONS)
    for (const values of keys.values()) {
      expect(values.map(roundOf)).toEqual(sequence.map(roundOf))
      expect(values.toSorted((a, b) => a - b)).toEqual(sequence)
    }
  }
}, 180_000)
