/** Tests seven-day retention without waiting. */
import { Kafka, logLevel } from 'kafkajs'
import { startCluster } from 'sluice/testing'
import { expect, it } from 'vitest'

const DAY_MS = 86_400_000

it('keeps only the records of the last week', async () => {
  await using cluster = await startCluster({
    nodes: 3,
    topics: [
      {
        name: 'readings',
        configs: {
          'retention.ms': 7 * DAY_MS,
          // Retention deletes whole segments, so roll one per day.
          'segment.ms': DAY_MS,
        },
      },
    ],
    records: { readings: ['monday', 'tuesday'] },
  })
  const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  await producer.connect()

  await cluster.advance('6d')
  await producer.send({ topic: 'readings', messages: [{ value: 'sunday' }] })
  await cluster.advance('2d')

  const consumer = kafka.consumer({ groupId: 'report' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'readings', fromBeginning: true })
  const first = await new Promise<{ readonly offset: string; readonly text: string }>((resolve) => {
    void consumer.run({
      eachMessage: async ({ message }) => resolve({ offset: message.offset, text: String(message.value) }),
    })
  })

  expect(first).toEqual({ offset: '2', text: 'sunday' })
  await Promise.all([producer.disconnect(), consumer.disconnect()])
})
