/** Measures how late the records of a delayed topic reach a waiting consumer, and what a million waiting records cost: `npm run bench -- delay`. */

import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../src/client/index.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { memoryMiB } from '../../test/support/process-usage.ts'
import { percentile } from '../support/percentile.ts'

const DELAY_MS = 2_000
const SAMPLES = 1_000
const WAITING_RECORDS = 1_000_000
const RECORDS_PER_SEND = 100

const broker = await startBroker()
const client = new Client({ bootstrap: broker.bootstrap })
const producer = client.producer()

function createTopic(name: string, delayMs: number) {
  return client.admin.createTopics([{ name, partitions: 1, configs: { 'delivery.delay.ms': delayMs } }])
}

async function reportLateness(topic: string, delayMs: number): Promise<void> {
  await createTopic(topic, delayMs)
  await producer.send(topic, { value: 'warm' })
  await using consumer = client.consumer()
  consumer.assign([{ topic, partition: 0, offset: 1 }])
  const lateMs: number[] = []
  const reading = (async () => {
    while (lateMs.length < SAMPLES)
      for (const { records } of await consumer.poll())
        for (const { value } of records) lateMs.push(performance.now() - Number(value) - delayMs)
  })()

  for (let sent = 0; sent < SAMPLES; sent++) {
    await producer.send(topic, { value: String(performance.now()) })
    await sleep(sent % 13)
  }
  await reading
  const figures = [0, 0.5, 0.99].map((share) => percentile(lateMs, share).toFixed(1))
  console.log(
    `delay ${delayMs} ms, from the send: late by min ${figures[0]}, p50 ${figures[1]}, p99 ${figures[2]} ms`,
  )
}

async function reportFilling(topic: string, delayMs: number): Promise<void> {
  await createTopic(topic, delayMs)
  const residentMiB = () => memoryMiB(broker.process.pid)
  const records = Array.from({ length: RECORDS_PER_SEND }, () => ({ value: 'job' }))
  const beforeMiB = residentMiB()
  const startMs = performance.now()
  for (let sent = 0; sent < WAITING_RECORDS; sent += RECORDS_PER_SEND) await producer.send(topic, records)
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  const grownMiB = (residentMiB() - beforeMiB).toFixed(1)
  console.log(
    `delay ${delayMs} ms: a million records took ${seconds} s, and the broker grew by ${grownMiB} MiB`,
  )
}

try {
  await reportLateness('prompt', 0)
  await reportLateness('delayed', DELAY_MS)
  await reportFilling('plain', 0)
  await reportFilling('waiting', 3_600_000)
} finally {
  await client.close()
  await broker.close()
}
