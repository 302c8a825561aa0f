/** kafkajs and @platformatic/kafka with their default retries and timeouts. */
import { Consumer, Producer } from '@platformatic/kafka'
import kafkajs from 'kafkajs'

export interface KeyValue {
  readonly key: Buffer
  readonly value: Buffer
}

export interface Client {
  /** Also the name of its auto-created topic and of its consumer group. */
  readonly name: string
  send(records: KeyValue[]): Promise<unknown>
  /** Reads the topic from the beginning, until `close`. */
  consume(onRecord: (key: string, value: Buffer | null) => void): Promise<void>
  close(): Promise<unknown>
}

export function createKafka(brokers: string[], library = kafkajs, clientId?: string): kafkajs.Kafka {
  return new library.Kafka({ clientId, brokers, logLevel: kafkajs.logLevel.NOTHING })
}

export async function kafkajsClient(brokers: string[], name = 'kafkajs', library = kafkajs): Promise<Client> {
  const kafka = createKafka(brokers, library)
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: name })
  await producer.connect()
  return {
    name,
    send: (messages) => producer.send({ topic: name, messages }),
    async consume(onRecord) {
      await consumer.connect()
      await consumer.subscribe({ topic: name, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => onRecord(String(message.key), message.value) })
    },
    close: () => Promise.all([producer.disconnect(), consumer.disconnect()]),
  }
}

/** Unlike kafkajs, this client defaults to acks=1. */
export function platformaticClient(bootstrapBrokers: string[]): Client {
  const name = 'platformatic'
  const producer = new Producer({ clientId: name, bootstrapBrokers, autocreateTopics: true })
  const consumer = new Consumer({ clientId: name, bootstrapBrokers, groupId: name })
  return {
    name,
    send: (records) => producer.send({ messages: records.map((record) => ({ topic: name, ...record })) }),
    async consume(onRecord) {
      const stream = await consumer.consume({ topics: [name], mode: 'earliest' })
      stream.on('data', ({ key, value }) => onRecord(String(key), value))
      stream.on('error', (error) => console.log(`${name}: the consumer failed: ${error.message}`))
    },
    close: () => Promise.all([producer.close(), consumer.close(true)]),
  }
}
