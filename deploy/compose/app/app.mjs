/** Stands in for your application: writes orders with kafkajs, and prints each one that the cluster has acknowledged. */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'

const { KAFKA_BROKERS, KAFKA_USER, KAFKA_PASSWORD_FILE, KAFKA_CA_FILE } = process.env
const read = (file) => readFileSync(file, 'utf8').trim()

const kafka = new kafkajs.Kafka({
  clientId: 'app',
  brokers: KAFKA_BROKERS.split(','),
  // The default gives up after about ten seconds without a cluster. For a dead host, also see the sysctl in the Compose file.
  retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 100 },
  ...(KAFKA_USER && {
    ssl: { ca: read(KAFKA_CA_FILE) },
    sasl: { mechanism: 'scram-sha-512', username: KAFKA_USER, password: read(KAFKA_PASSWORD_FILE) },
  }),
})

let isStopping = false
process.on('SIGTERM', () => {
  isStopping = true
})

// A crash repeats nothing if the producer is idempotent, its records have keys, and each call is awaited.
const producer = kafka.producer({ idempotent: true })
await producer.connect()
while (!isStopping) {
  const id = randomUUID()
  await producer.send({ topic: 'orders', messages: [{ key: id, value: JSON.stringify({ id }) }] })
  console.log(`Stored order ${id}`)
  await sleep(50)
}
await producer.disconnect()
