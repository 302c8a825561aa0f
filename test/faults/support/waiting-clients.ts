/**
 * Runs stock kafkajs producers and consumers, and prints a line whenever one has sent or received a record.
 *
 *   node waiting-clients.ts JSON
 */
import kafkajs from 'kafkajs'
import { pause } from './script.ts'

const { topic, partitions, clients } = JSON.parse(process.argv[2])

async function produce(kafka: kafkajs.Kafka, name: string): Promise<never> {
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await producer.connect()
  const messages = Array.from({ length: partitions }, (_, partition) => ({ partition, value: name }))
  for (;;) {
    await producer.send({ topic, messages }).then(
      () => console.log(`progress ${name}`),
      (error) => console.log(`rejected ${name}: ${error.message}`),
    )
    await pause(500)
  }
}

async function consume(kafka: kafkajs.Kafka, name: string, groupId: string): Promise<void> {
  const consumer = kafka.consumer({ groupId })
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachBatch: async () => console.log(`progress ${name}`) })
}

for (const { name, clientId, brokers, groupId } of clients) {
  const kafka = new kafkajs.Kafka({ clientId, brokers, logLevel: kafkajs.logLevel.NOTHING })
  void (groupId === undefined ? produce(kafka, name) : consume(kafka, name, groupId))
}
