/**
 * `npm run bench -- gateway [--rounds 3]`: what its gateway costs stock kafkajs. Needs Linux.
 *
 * Both sides use one cluster of three nodes, and take turns. The clients without a gateway disallow topic creation.
 */
import kafkajs from 'kafkajs'
import { numberArgument } from '../../test/faults/support/script.ts'
import { until } from '../../test/support/wait.ts'
import { awaitQuiet, SLUICE, startCluster } from '../support/kafka/cluster.ts'
import { sendSteadily } from '../support/kafka/kafkajs-load.ts'
import { createTopic, deleteTopic } from '../support/kafka/topic.ts'
import { median } from '../support/percentile.ts'

const PARTITIONS = 24
const STEADY_MS = 8_000
const SMALL_VALUE = 'x'.repeat(200)
const BULK = { value: Buffer.alloc(1_000), recordsPerSend: 500, sendsPerLoop: 50, loops: 4 }
const BULK_RECORDS = BULK.recordsPerSend * BULK.sendsPerLoop * BULK.loops
const READ_MS_MAX = 120_000

const cluster = await startCluster(SLUICE, 3, false, 'local')
const kafka = new kafkajs.Kafka({
  brokers: cluster.nodes.map(({ port }) => `127.0.0.1:${port}`),
  logLevel: kafkajs.logLevel.NOTHING,
})

async function measure(allowAutoTopicCreation: boolean): Promise<Record<string, number>> {
  const topic = await createTopic(cluster, PARTITIONS, 'default')
  const { DefaultPartitioner } = kafkajs.Partitioners
  const producer = kafka.producer({ allowAutoTopicCreation, createPartitioner: DefaultPartitioner })
  const send = (messages) => producer.send({ topic: topic.name, messages })
  let readCount = 0
  const startReading = async (groupId: string) => {
    // A short wait lets the consumer disconnect at once.
    const consumer = kafka.consumer({ groupId, allowAutoTopicCreation, maxWaitTimeInMs: 1_000 })
    readCount = 0
    await consumer.subscribe({ topic: topic.name, fromBeginning: true })
    await consumer.run({ eachBatch: async ({ batch }) => void (readCount += batch.messages.length) })
    return consumer
  }
  const untilRead = (count: number) =>
    until('The group has read all', READ_MS_MAX, () => readCount >= count, 10)
  const bulkRate = (sinceMs: number) =>
    (BULK_RECORDS * BULK.value.length) / (performance.now() - sinceMs) / 1_000

  await producer.connect()
  const live = await startReading(`${topic.name}-live`)
  await awaitQuiet([cluster])
  const cpuSeconds = cluster.cpuSeconds()
  const acksMs: number[] = []
  const steadyCount = await sendSteadily(STEADY_MS, async (dueMs) => {
    await send([{ key: String(dueMs), value: SMALL_VALUE }])
    acksMs.push(performance.now() - dueMs)
  })
  await untilRead(steadyCount)
  const cpuMs = ((cluster.cpuSeconds() - cpuSeconds) * 1_000) / steadyCount
  await live.disconnect()

  const producingMs = performance.now()
  const sendBulk = async () => {
    for (let sent = 0; sent < BULK.sendsPerLoop; sent++)
      await send(Array(BULK.recordsPerSend).fill({ value: BULK.value }))
  }
  await Promise.all(Array.from({ length: BULK.loops }, sendBulk))
  const produceRate = bulkRate(producingMs)

  const backlog = await startReading(`${topic.name}-backlog`)
  const consumingMs = performance.now()
  await untilRead(steadyCount + BULK_RECORDS)
  const consumeRate = bulkRate(consumingMs)

  await Promise.all([producer.disconnect(), backlog.disconnect()])
  await deleteTopic(cluster, topic)
  return {
    'Broker CPU per record, ms': cpuMs,
    'Acknowledgement p50, ms': median(acksMs),
    'Bulk produce, MB/s': produceRate,
    'Bulk consume, MB/s': consumeRate,
  }
}

const sides = { without: [], with: [] }
try {
  // The first round warms the brokers up.
  for (let round = 0; round <= numberArgument('rounds', 3); round++)
    for (const [name, results] of Object.entries(sides)) {
      const result = await measure(name === 'with')
      if (round > 0) results.push(result)
    }
} finally {
  await cluster.close()
}

const figureOf = (results, row: string) => Number(median(results.map((result) => result[row])).toPrecision(3))
const rows = Object.keys(sides.with[0]).map((row) => [
  row,
  { 'Without a gateway': figureOf(sides.without, row), 'With a gateway': figureOf(sides.with, row) },
])
console.table(Object.fromEntries(rows))
