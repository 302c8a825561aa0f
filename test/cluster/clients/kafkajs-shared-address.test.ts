/** kafkajs with default options loses nothing if two brokers advertise the address from which it bootstraps. */
import { Kafka, logLevel } from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { groupAt, send, startStockConsumer, withAdmin } from '../../support/stock-consumer.ts'
import { BrokerCluster } from '../support/broker-cluster.ts'

it('gets every send to the group, whichever broker is the gateway', { timeout: 120_000 }, async () => {
  let ofNode2 = {}
  const cluster = await BrokerCluster.start({
    settings: { 'offsets.topic.num.partitions': '3' },
    settingsOf: (node) => (node === 2 ? ofNode2 : {}),
  })
  onTestFinished(() => cluster.close())
  const address = `${cluster.hostOf(1)}:${cluster.portOf(1)}`
  const kafkaOf = (clientId: string) =>
    new Kafka({ brokers: [address], clientId, logLevel: logLevel.NOTHING })
  const kafka = kafkaOf('reader')
  await withAdmin(kafka, (admin) => admin.createTopics({ topics: [{ topic: 't', numPartitions: 3 }] }))
  const groupId = await groupAt(kafka, 1, 'g')

  await cluster.kill(2, 'SIGTERM')
  ofNode2 = { 'advertised.listeners': `PLAINTEXT://${address}` }
  await cluster.startNode(2)
  await using reader = await startStockConsumer(kafka, { topic: 't', groupId })

  // The client id chooses the gateway.
  const values = Array.from({ length: 12 }, (_, index) => `app-${index}-${index % 3}`)
  await Promise.all(values.map((value) => send(kafkaOf(value), 't', value)))
  await reader.received(...values)

  const exactValues = values.slice(0, 6).map((value) => `exact-${value}`)
  for (const [index, value] of exactValues.entries()) {
    const transactionalId = index % 2 === 0 ? value : undefined
    const producer = kafkaOf(value).producer({ idempotent: true, transactionalId })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const transaction = transactionalId === undefined ? null : await producer.transaction()
    expect(await (transaction ?? producer).send({ topic: 't', messages: [{ value }] })).toHaveLength(1)
    await transaction?.commit()
  }
  await reader.received(...exactValues)
  expect(reader.crashes).toEqual([])
})
