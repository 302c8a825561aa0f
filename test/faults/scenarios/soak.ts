/**
 * Runs a mixed kafkajs load on three nodes, and checks that their memory and file descriptors level off.
 *
 *   npm run faults -- soak [--minutes 30] [--memory-mib 512]     (Linux: reads /proc)
 *
 * Steady producers write to a topic with retention and to a compacted one, with and without transactions. Topics,
 * groups, producers and connections come and go. The peak of the last third of the run is compared with that of the
 * middle third.
 *
 * With `--memory-mib`, each node runs in a Docker container with that limit, and must also survive stalled consumers.
 */

import { readdirSync } from 'node:fs'
import kafkajs, { type Kafka } from 'kafkajs'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { consumerOf, kafkaOf, readTopic, unique } from '../../cluster/support/kafkajs-client.ts'
import { megabytes } from '../../support/process-usage.ts'
import { limitedContainers } from '../support/memory-limit/containers.ts'
import { stallConsumers, writeLargeRecords } from '../support/memory-limit/stalled-consumers.ts'
import { conclude, numberArgument, pause } from '../support/script.ts'

const GROWTH_MAX = 1.1
const SAMPLE_INTERVAL_MS = 10_000
const SETTINGS = {
  'log.retention.check.interval.ms': '10000',
  'log.segment.delete.delay.ms': '1000',
  'log.segment.bytes': String(2 * 1024 ** 2),
  'log.retention.bytes': String(8 * 1024 ** 2),
  'group.initial.rebalance.delay.ms': '0',
}
const { GZIP, LZ4, None, Snappy, ZSTD } = kafkajs.CompressionTypes
const CODECS = [None, GZIP, Snappy, LZ4, ZSTD]

const durationMs = numberArgument('minutes', 30) * 60_000
const memoryMiB = numberArgument('memory-mib', 0)
const containers = memoryMiB > 0 ? limitedContainers(3, memoryMiB) : null
const counts = { produced: 0, consumed: 0, transactions: 0, topics: 0 }
let untilMs = 0

async function repeat(intervalMs: number, step: (turn: number) => Promise<unknown>): Promise<void> {
  for (let turn = 0; performance.now() < untilMs; turn++) await Promise.all([step(turn), pause(intervalMs)])
}

const messagesOf = (turn: number, count: number) =>
  Array.from({ length: count }, (_, index) => ({
    key: `key-${(turn * count + index) % 10_000}`,
    value: Buffer.alloc(1_024, `${turn}`),
  }))

async function produce(kafka: Kafka, topic: string): Promise<void> {
  const producer = kafka.producer()
  await producer.connect()
  await repeat(200, async (turn) => {
    await producer.send({ topic, compression: CODECS[turn % CODECS.length], messages: messagesOf(turn, 100) })
    counts.produced += 100
  })
  await producer.disconnect()
}

async function transact(kafka: Kafka): Promise<void> {
  const producer = kafka.producer({ transactionalId: 'soak', maxInFlightRequests: 1, idempotent: true })
  await producer.connect()
  await repeat(500, async (turn) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'events', messages: messagesOf(turn, 10) })
    await (turn % 5 === 0 ? transaction.abort() : transaction.commit())
    counts.transactions++
  })
  await producer.disconnect()
}

/** A member that leaves and rejoins, so that the group keeps rebalancing. */
function consume(kafka: Kafka, membershipMs: number): Promise<void> {
  return repeat(0, async () => {
    const consumer = consumerOf(kafka, 'soak', { maxWaitTimeInMs: 500, heartbeatInterval: 1_000 })
    await consumer.subscribe({ topics: ['events', 'table'] })
    await consumer.run({
      eachBatch: async ({ batch }) => {
        counts.consumed += batch.messages.length
      },
    })
    await pause(Math.min(membershipMs, untilMs - performance.now()))
    await consumer.disconnect()
  })
}

/** Each turn has its own topic, producer id, group and connections. */
function churn(kafka: Kafka): Promise<void> {
  return repeat(3_000, async (turn) => {
    const [admin, producer, topic] = [kafka.admin(), kafka.producer({ idempotent: true }), unique('brief')]
    await Promise.all([admin.connect(), producer.connect()])
    await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] })
    await producer.send({ topic, messages: messagesOf(turn, 30) })
    await readTopic(kafka, topic, 30)
    await admin.deleteTopics({ topics: [topic] })
    await Promise.all([admin.disconnect(), producer.disconnect()])
    counts.topics++
  })
}

/** Prints each series, and returns those that still grow. */
async function watch(cluster: BrokerCluster): Promise<string[]> {
  const series = new Map<string, number[]>()
  const record = (name: string, value: number) => series.set(name, [...(series.get(name) ?? []), value])
  await repeat(SAMPLE_INTERVAL_MS, async () => {
    for (const node of cluster.runningNodes) {
      const child = containers ? { pid: await containers.pidOf(node) } : cluster.node(node).process
      record(`node ${node}, resident MB`, megabytes({ child }, 'VmRSS'))
      record(`node ${node}, descriptors`, readdirSync(`/proc/${child.pid}/fd`).length)
    }
  })
  return [...series].flatMap(([name, values]) => {
    const third = values.length / 3
    const peaks = [0, 1, 2].map((part) => Math.max(...values.slice(part * third, (part + 1) * third)))
    const line = `${name}: peaks of ${peaks.join(', ')} in the thirds of the run`
    console.log(line)
    return peaks[2] > peaks[1] * GROWTH_MAX ? [line] : []
  })
}

async function soak(cluster: BrokerCluster): Promise<string[]> {
  const kafka = kafkaOf(cluster, 'soak')
  const admin = kafka.admin()
  const compacted = [{ name: 'cleanup.policy', value: 'compact' }]
  const topics = [
    { topic: 'events', numPartitions: 6 },
    { topic: 'table', numPartitions: 3, configEntries: compacted },
  ]
  await admin.createTopics({ topics })
  await admin.disconnect()
  const stalledNodes = containers ? cluster.runningNodes : []
  if (containers) await writeLargeRecords(kafka, stalledNodes)

  untilMs = performance.now() + durationMs
  const [growing] = await Promise.all([
    watch(cluster),
    ...topics.map(({ topic }) => produce(kafka, topic)),
    transact(kafka),
    consume(kafka, 20_000),
    consume(kafka, 300_000),
    churn(kafka),
    ...stalledNodes.map((node) => repeat(30_000, () => stallConsumers(cluster, node))),
  ])
  return growing
}

let cluster: BrokerCluster | undefined
let violations: string[]
try {
  cluster = await BrokerCluster.start({ settings: SETTINGS, places: containers?.places })
  violations = await soak(cluster)
} finally {
  await containers?.remove()
  await cluster?.close()
}
console.log(counts)
conclude(violations, 'memory and descriptors level off on every node')
