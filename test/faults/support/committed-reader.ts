/** Follows a topic with kafkajs, which reads only committed records by default. */
import type { Consumer, Kafka } from 'kafkajs'

export class CommittedReader {
  /** Each offset counts once, even if the consumer reads it again after a failover. */
  readonly values: string[] = []
  readonly #consumer: Consumer

  private constructor(consumer: Consumer) {
    this.#consumer = consumer
  }

  static async start(kafka: Kafka, topic: string): Promise<CommittedReader> {
    const retry = { retries: 100, maxRetryTime: 500 }
    const consumer = kafka.consumer({ groupId: `${topic}-reader`, maxWaitTimeInMs: 200, retry })
    const reader = new CommittedReader(consumer)
    const seen = new Set<string>()
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      async eachMessage({ partition, message }) {
        if (!seen.has(`${partition}:${message.offset}`)) reader.values.push(String(message.value))
        seen.add(`${partition}:${message.offset}`)
      },
    })
    return reader
  }

  stop(): Promise<void> {
    return this.#consumer.disconnect()
  }
}
