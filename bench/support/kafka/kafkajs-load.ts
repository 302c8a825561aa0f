/** A typical application: kafkajs with its defaults sends single records at a steady rate, and a group reads and commits them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { until } from '../../../test/support/wait.ts'
import type { Cluster } from './cluster.ts'

const SENDS_PER_SECOND = 300
/** A broker that is still compiling would otherwise fall behind until the sends time out. */
const SENDS_IN_FLIGHT_MAX = 300
const VALUE_BYTES = 200

export async function connectKafkajs({ nodes }: Cluster, topic: string) {
  const kafka = new Kafka({
    brokers: nodes.map(({ port }) => `127.0.0.1:${port}`),
    logLevel: logLevel.NOTHING,
  })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: topic })
  let latenciesMs: number[] = []
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) =>
      void latenciesMs.push(performance.now() - Number(String(message.value))),
  })

  return {
    /** Resolves with each record's latency, which counts from the time at which its send was due. */
    async send(forMs: number): Promise<number[]> {
      latenciesMs = []
      const sends: Promise<unknown>[] = []
      const startMs = performance.now()
      for (let dueMs = startMs; performance.now() < startMs + forMs; dueMs += 1_000 / SENDS_PER_SECOND) {
        while (performance.now() < dueMs) await sleep(dueMs - performance.now())
        await sends.at(-SENDS_IN_FLIGHT_MAX)
        const value = String(dueMs).padEnd(VALUE_BYTES)
        sends.push(producer.send({ topic, messages: [{ key: String(sends.length), value }] }))
      }
      await Promise.all(sends)
      await until('the group has read every record', 120_000, () => latenciesMs.length >= sends.length, 10)
      return latenciesMs
    },
    close: () => Promise.all([producer.disconnect(), consumer.disconnect()]),
  }
}
