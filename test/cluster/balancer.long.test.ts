/** Under kafkajs load, a fourth broker joins and is then lost for good, and the cluster adapts without a command. */
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../support/wait.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { directAdminOf, kafkaOf, readTopic } from './support/kafkajs-client.ts'

const PARTITIONS = 12

test('the new broker receives its share, redundancy returns after its loss, and no record is lost', async () => {
  const settings = {
    'balancer.interval.ms': '1000',
    'balancer.broker.lost.ms': '3000',
    // With the default, a broker receives no replicas on a test machine whose disk is 80 % full.
    'balancer.disk.max.percent': '100',
  }
  const cluster = await BrokerCluster.start({ settings })
  onTestFinished(() => cluster.close())
  const kafka = kafkaOf(cluster)
  const admin = directAdminOf(cluster)
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: PARTITIONS }] })
  const producer = kafka.producer({ retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 40 } })
  await producer.connect()
  let [sent, isDone] = [0, false]
  const load = (async () => {
    for (; !isDone; sent++)
      await producer.send({
        topic: 'orders',
        messages: [{ partition: sent % PARTITIONS, value: String(sent) }],
      })
  })()
  const untilFourthHas = (replicas: number, leaders: number) =>
    until(`broker 4 has ${replicas} replicas`, 40_000, async () => {
      const metadata = await admin.fetchTopicMetadata({ topics: ['orders'] }).catch(() => null)
      const partitions = metadata?.topics[0].partitions ?? []
      const isWhole =
        partitions.length > 0 && partitions.every((one) => one.replicas.length === 3 && one.isr.length === 3)
      const held = partitions.filter((one) => one.replicas.includes(4))
      return (
        isWhole && held.length === replicas && held.filter(({ leader }) => leader === 4).length === leaders
      )
    })
  await cluster.addNode()
  await untilFourthHas(9, 3)
  await cluster.kill(4)
  await untilFourthHas(0, 0)
  isDone = true
  await load
  // The balancer may still move leaders. kafkajs does not retry this call then, and keeps its outdated metadata.
  const ends = await until('every leader returns its end offset', 40_000, () => {
    const reader = kafka.admin()
    return reader
      .fetchTopicOffsets('orders')
      .catch(() => null)
      .finally(() => reader.disconnect())
  })
  const stored = await readTopic(
    kafka,
    'orders',
    ends.reduce((sum, { high }) => sum + Number(high), 0),
  )
  expect(sent).toBeGreaterThan(100)
  expect(new Set(stored.map(({ message }) => String(message.value))).size).toBe(sent)
  await Promise.all([producer.disconnect(), admin.disconnect()])
})
