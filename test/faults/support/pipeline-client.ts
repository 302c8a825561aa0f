/**
 * Runs an idempotent producer, a transactional copier and a group of stock kafkajs, with default options. The NAME `replacement`
 * selects `sluice/kafkajs`. With the variables CA_FILE and PASSWORD, it logs in as NAME. CLIENT_ID is optional too.
 *
 *   node pipeline-client.ts ADDRESS NAME
 *
 * Numbers go to NAME-in and are copied to NAME-out, and the group reads both. It prints `acked VALUE`,
 * `read TOPIC POSITION VALUE` and `event KIND DETAIL`. The producer stops when standard input ends.
 */
import { readFileSync } from 'node:fs'
import kafkajs from 'kafkajs'
import { pause } from './script.ts'

const [address, name] = process.argv.slice(2)
const [source, target] = [`${name}-in`, `${name}-out`]
const { CA_FILE, CLIENT_ID, PASSWORD } = process.env
const login = CA_FILE && {
  ssl: { ca: readFileSync(CA_FILE) },
  sasl: { mechanism: 'scram-sha-512', username: name, password: PASSWORD },
}
const { Kafka } = name === 'replacement' ? await import('../../../src/kafkajs/index.ts') : kafkajs
const kafka = new Kafka({
  clientId: CLIENT_ID,
  brokers: [address],
  logLevel: kafkajs.logLevel.NOTHING,
  ...login,
})

async function join(role: string, topics: string[]): Promise<kafkajs.Consumer> {
  const consumer = kafka.consumer({ groupId: `${name}-${role}` })
  consumer.on(consumer.events.GROUP_JOIN, () => console.log(`event join-${role}`))
  consumer.on(consumer.events.CRASH, ({ payload }) =>
    console.log(`event crash-${role} restart=${payload.restart} ${payload.error.message}`),
  )
  await consumer.subscribe({ topics, fromBeginning: true })
  return consumer
}

async function produce(): Promise<void> {
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  for (let count = 0; !process.stdin.readableEnded; await pause(200)) {
    // In a retry, kafkajs would choose other partitions for records without keys, and so repeat them.
    const messages = Array.from({ length: 6 }, () => ({ key: String(count), value: String(count++) }))
    try {
      await producer.send({ topic: source, messages })
      for (const { value } of messages) console.log(`acked ${value}`)
    } catch (error) {
      console.log(`event rejected ${error.message}`)
    }
  }
}

async function read(): Promise<void> {
  const consumer = await join('reader', [source, target])
  await consumer.run({
    eachMessage: async ({ topic, partition, message }) =>
      console.log(`read ${topic} ${partition}:${message.offset} ${message.value}`),
  })
}

async function copy(): Promise<void> {
  const consumerGroupId = `${name}-copier`
  const consumer = await join('copier', [source])
  let producer: kafkajs.Producer | null = null

  const eachBatch: kafkajs.EachBatchHandler = async ({ batch }) => {
    const { partition } = batch
    try {
      producer ??= kafka.producer({ transactionalId: consumerGroupId, maxInFlightRequests: 1 })
      await producer.connect()
      const transaction = await producer.transaction()
      await transaction.send({
        topic: target,
        messages: batch.messages.map(({ key, value }) => ({ key, value })),
      })
      const offset = String(Number(batch.lastOffset()) + 1)
      await transaction.sendOffsets({
        consumerGroupId,
        topics: [{ topic: source, partitions: [{ partition, offset }] }],
      })
      await transaction.commit()
    } catch (error) {
      console.log(`event failed-transaction ${error.message}`)
      await producer?.disconnect()
      producer = null
      const offset = await settledOffset(consumerGroupId, partition)
      consumer.seek({ topic: source, partition, offset })
    }
  }
  await consumer.run({ autoCommit: false, eachBatch })
}

/** A new producer ends the transaction in doubt. Only then does the committed offset say where to continue. */
async function settledOffset(groupId: string, partition: number): Promise<string> {
  for (; ; await pause(500)) {
    const producer = kafka.producer({ transactionalId: groupId })
    const admin = kafka.admin()
    try {
      await producer.connect()
      await producer.transaction()
      await admin.connect()
      const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [source] })
      return String(Math.max(0, Number(partitions.find((one) => one.partition === partition)?.offset)))
    } catch (error) {
      console.log(`event failed-recovery ${error.message}`)
    } finally {
      await Promise.all([producer.disconnect(), admin.disconnect()])
    }
  }
}

process.stdin.resume()
await Promise.all([produce(), read(), copy()])
