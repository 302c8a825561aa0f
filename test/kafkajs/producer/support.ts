/** Helpers for the programs that compare the producers. */
import { type Stage, until } from '../support/differential.ts'

export const FEW_RETRIES = { retries: 2, initialRetryTime: 10 }

export const messagesOf = (...values) => values.map((value) => ({ value }))
export const numbers = (count: number) => Array.from({ length: count }, (_, index) => String(index))

/** kafkajs returns the results in the order of the brokers' responses. */
export const sorted = (results) =>
  results.toSorted((a, b) => a.topicName.localeCompare(b.topicName) || a.partition - b.partition)

/** A new topic and a connected producer. `send` writes values to the topic. */
export async function setUp(stage: Stage, { partitions = 1, configs = {}, client = {}, ...config } = {}) {
  const topic = await stage.createTopic('topic', partitions, configs)
  const kafka = stage.kafka(client)
  const producer = kafka.producer(config)
  await producer.connect()
  const send = (...values) => producer.send({ topic, messages: messagesOf(...values) })
  return { topic, kafka, producer, send }
}

/** The committed records, by partition and offset. Waits for open transactions to end. */
export async function stored({ client }: Stage, topic: string) {
  const ends = await client.admin.listOffsets([topic], 'latest', { isolation: 'read_uncommitted' })
  await using consumer = client.consumer({ isolation: 'read_committed' })
  consumer.assign(ends.map(({ partition }) => ({ topic, partition, offset: 0 })))
  const records = []
  await until(async () => {
    for (const batch of await consumer.poll({ timeoutMs: 20 }))
      for (const { partition, key, value, headers, timestampMs } of batch.records)
        records.push({
          partition,
          key,
          value,
          headers: [...headers],
          timestampMs,
          codec: consumer.compressionOf(batch),
        })
    return ends.every((end) => (consumer.position(end) ?? 0) >= end.offset)
  })
  return records.sort((a, b) => a.partition - b.partition)
}

export async function storedValues(stage: Stage, topic: string): Promise<string[]> {
  return (await stored(stage, topic)).map(({ value }) => String(value))
}
