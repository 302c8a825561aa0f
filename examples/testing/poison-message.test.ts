/** A record that cannot be parsed must not block the records after it. */
import { type Consumer, Kafka, logLevel, type Producer } from 'kafkajs'
import { startCluster } from 'sluice/testing'
import { expect, it } from 'vitest'

/** The code under test. It sends invalid records to a dead-letter topic and continues. */
async function addUp(consumer: Consumer, letters: Producer, added: (sum: number) => void): Promise<void> {
  let sum = 0
  await consumer.run({
    eachMessage: async ({ topic, message }) => {
      try {
        sum += JSON.parse(String(message.value)).amount
        added(sum)
      } catch (error) {
        const headers = { reason: String(error), offset: message.offset }
        await letters.send({ topic: `${topic}.dead-letters`, messages: [{ value: message.value, headers }] })
      }
    },
  })
}

it('sends a poison message to the dead-letter topic', async () => {
  await using cluster = await startCluster({
    topics: ['payments', 'payments.dead-letters'],
    records: { payments: ['{"amount":1}', '{"amount":', '{"amount":2}'] },
  })
  const kafka = new Kafka({
    brokers: cluster.bootstrap,
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 20, retries: 10 },
  })
  const consumer = kafka.consumer({ groupId: 'sums' })
  const letters = kafka.producer()
  const admin = kafka.admin()
  await Promise.all([consumer.connect(), letters.connect(), admin.connect()])
  // The dead-letter topic rejects the first two attempts.
  cluster.fail('Produce', { code: 'NOT_ENOUGH_REPLICAS', times: 2, topic: 'payments.dead-letters' })

  await consumer.subscribe({ topic: 'payments', fromBeginning: true })
  await new Promise<void>((resolve) => {
    void addUp(consumer, letters, (sum) => {
      if (sum === 3) resolve()
    })
  })

  const [laidAside] = await admin.fetchTopicOffsets('payments.dead-letters')
  expect(laidAside?.high).toBe('1')
  await Promise.all([consumer.disconnect(), letters.disconnect(), admin.disconnect()])
})
