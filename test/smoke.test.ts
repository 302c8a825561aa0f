/** The one test of `npm test` with real processes: three nodes, kafkajs and the CLI, through the loss of a node. */
import { expect, it, onTestFinished } from 'vitest'
import { BrokerCluster } from './cluster/support/broker-cluster.ts'
import { directAdminOf, kafkaOf, readTopic } from './cluster/support/kafkajs-client.ts'
import { execute } from './support/processes.ts'
import { sluiceCommand } from './support/sluice.ts'

it('keeps acknowledged records when their leader is killed', async () => {
  const cluster = await BrokerCluster.start()
  onTestFinished(() => cluster.close())
  const sluice = async (words: string) =>
    JSON.parse(await execute(sluiceCommand(`${words} -o json`, cluster.bootstrap)))
  expect(await sluice('topic create orders --partitions 1')).toMatchObject([{ replicationFactor: 3 }])

  const kafka = kafkaOf(cluster)
  const [producer, admin] = [kafka.producer(), directAdminOf(cluster)]
  await Promise.all([producer.connect(), admin.connect()])
  await producer.send({ topic: 'orders', messages: [{ value: 'before' }] })
  const { topics } = await admin.fetchTopicMetadata({ topics: ['orders'] })
  await Promise.all([producer.disconnect(), admin.disconnect()])

  await cluster.kill(topics[0].partitions[0].leader)
  await cluster.startNode(topics[0].partitions[0].leader)
  const records = await readTopic(kafka, 'orders', 1)
  expect(records.map(({ message }) => String(message.value))).toEqual(['before'])
})
