/** Transactions with stock kafkajs, on one node without any config and on three nodes. */
import type { Admin, Kafka, Producer, ProducerConfig } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { BrokerCluster } from '../support/broker-cluster.ts'
import { kafkaOf, startConsumer, unique } from '../support/kafkajs-client.ts'

const PARTITIONS = [0, 1, 2]
const END = 'end'

describe.each([1, 3])('a cluster of %i', (nodes) => {
  let cluster: BrokerCluster
  let kafka: Kafka
  let admin: Admin
  const producers: Producer[] = []

  beforeAll(async () => {
    cluster = await BrokerCluster.start({ nodes })
    kafka = kafkaOf(cluster)
    admin = kafka.admin()
    await admin.connect()
  }, 60_000)

  afterAll(async () => {
    await Promise.all([admin, ...producers].map((client) => client.disconnect()))
    await cluster.close()
  })

  async function newTopic(): Promise<string> {
    const topic = unique('ledger')
    await admin.createTopics({
      topics: [{ topic, numPartitions: PARTITIONS.length, replicationFactor: nodes }],
    })
    return topic
  }

  async function newProducer(config: ProducerConfig = { transactionalId: unique('tx') }): Promise<Producer> {
    const producer = kafka.producer(config)
    producers.push(producer)
    await producer.connect()
    return producer
  }

  function toAll(topic: string, value: string) {
    return { topic, messages: PARTITIONS.map((partition) => ({ partition, value })) }
  }

  /** Reads up to a record that it writes last, so every earlier transaction has ended. All partitions must agree. */
  async function committedValues(topic: string): Promise<string[]> {
    await (await newProducer({})).send(toAll(topic, END))
    const { consumer, inbox } = await startConsumer(kafka, unique('reader'), [topic])
    await inbox.until(
      (all) => all.filter(({ message }) => String(message.value) === END).length === PARTITIONS.length,
    )
    await consumer.disconnect()
    const [first = [], ...others] = PARTITIONS.map((index) =>
      inbox.all.filter(({ partition }) => partition === index).map(({ message }) => String(message.value)),
    )
    for (const values of others) expect(values).toEqual(first)
    return first.slice(0, -1)
  }

  test('shows committed transactions and hides aborted ones', async () => {
    const topic = await newTopic()
    const producer = await newProducer()
    for (let index = 0; index < 10; index++) {
      const transaction = await producer.transaction()
      await transaction.send(toAll(topic, String(index)))
      await (index % 2 === 0 ? transaction.commit() : transaction.abort())
    }
    expect(await committedValues(topic)).toEqual(['0', '2', '4', '6', '8'])
  }, 30_000)

  test('aborts the transaction of a replaced producer and fences it', async () => {
    const topic = await newTopic()
    const config = { transactionalId: unique('tx') }
    const zombie = await (await newProducer(config)).transaction()
    await zombie.send(toAll(topic, 'zombie'))
    const successor = await (await newProducer(config)).transaction()
    await expect(zombie.send(toAll(topic, 'late'))).rejects.toMatchObject({ type: 'INVALID_PRODUCER_EPOCH' })
    await expect(zombie.commit()).rejects.toMatchObject({ type: 'INVALID_PRODUCER_EPOCH' })
    await successor.send(toAll(topic, 'successor'))
    await successor.commit()
    expect(await committedValues(topic)).toEqual(['successor'])
  }, 30_000)

  test('aborts a transaction at its timeout', async () => {
    const topic = await newTopic()
    const producer = await newProducer({ transactionalId: unique('tx'), transactionTimeout: 1_000 })
    const transaction = await producer.transaction()
    await transaction.send(toAll(topic, 'abandoned'))
    expect(await committedValues(topic)).toEqual([])
    await expect(transaction.commit()).rejects.toMatchObject({ type: 'INVALID_PRODUCER_EPOCH' })
  }, 30_000)

  test('commits offsets only with their transaction', async () => {
    const topic = await newTopic()
    const groupId = unique('group')
    const producer = await newProducer()
    const committedOffset = async (): Promise<string | undefined> => {
      const [offsets] = await admin.fetchOffsets({ groupId, topics: [topic] })
      return offsets?.partitions.find(({ partition }) => partition === 0)?.offset
    }
    const sendOffset = async (offset: string) => {
      const transaction = await producer.transaction()
      await transaction.sendOffsets({
        consumerGroupId: groupId,
        topics: [{ topic, partitions: [{ partition: 0, offset }] }],
      })
      return transaction
    }
    await (await sendOffset('5')).commit()
    await (await sendOffset('6')).abort()
    const open = await sendOffset('7')
    expect(await committedOffset()).toBe('5')
    await open.commit()
    await expect.poll(committedOffset, { timeout: 10_000 }).toBe('7')
  }, 30_000)
})
