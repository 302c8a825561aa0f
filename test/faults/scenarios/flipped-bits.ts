/**
 * Flips bits in the segments of three running nodes under kafkajs load, but never in all copies of one batch.
 *
 *   npm run faults -- flipped-bits [--flips 100] [--pause-ms 300] [--seed 1]
 *
 * kafkajs, which checks no checksums, must read every record unchanged. Writes must continue, and the replicas' files must end
 * equal without a command.
 */
import { createHash } from 'node:crypto'
import { closeSync, openSync, readdirSync, readFileSync, readSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs, { type Kafka } from 'kafkajs'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  batchSizeBytes,
  isCrcValid,
} from '../../../src/protocol/records/batch.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { until } from '../../support/wait.ts'
import { conclude, isProgram, numberArgument, pause } from '../support/script.ts'
import { seededRandom } from '../support/seeded-random.ts'
import { disconnected } from '../support/stock-client.ts'

const TOPIC = 'flipped'
const NODES = [1, 2, 3]
const PARTITIONS = [0, 1, 2]
const RECORDS_PER_BATCH = 5
const WRITE_GAP_MS_MAX = 5_000
const SETTLE_MS = 30_000

export interface FlipOptions {
  readonly flips: number
  readonly pauseMs: number
  readonly seed: number
}

interface StoredBatch {
  readonly path: string
  readonly position: number
  readonly sizeBytes: number
  readonly offset: number
}

/** A record follows from its place, so a reader notices any change, also of its offset. */
function recordAt(partition: number, offset: number) {
  const key = `${partition}:${offset}`
  const value = createHash('sha256')
    .update(key)
    .digest('hex')
    .repeat(1 + (offset % 3))
  return { partition, key, value, timestamp: String(1_700_000_000_000 + offset) }
}

function segmentPaths(cluster: BrokerCluster, node: number, partition: number): string[] {
  const directory = join(cluster.dataDirectory(node), `${TOPIC}-${partition}`)
  return readdirSync(directory)
    .filter((name) => /^\d+\.log$/.test(name))
    .sort()
    .map((name) => join(directory, name))
}

class BitFlipper {
  readonly #cluster: BrokerCluster
  readonly #random: () => number
  /** By segment. Each batch is parsed once, before its length can be flipped. */
  readonly #batches = new Map<string, StoredBatch[]>()
  readonly #hitNodes = new Map<string, Set<number>>()
  #latest = { partition: 0, offset: 0 }

  constructor(cluster: BrokerCluster, seed: number) {
    this.#cluster = cluster
    this.#random = seededRandom(seed)
  }

  /** Returns false if the choice fell on the last valid copy. A quarter of the flips aim at the previous batch again. */
  tryFlip(acknowledged: number): boolean {
    const node = 1 + this.#below(NODES.length)
    if (this.#random() > 0.25)
      this.#latest = { partition: this.#below(PARTITIONS.length), offset: this.#below(acknowledged) }
    const { partition, offset } = this.#latest
    const batch = segmentPaths(this.#cluster, node, partition)
      .flatMap((path) => this.#batchesOf(path))
      .findLast((one) => one.offset <= offset)
    const key = `${partition}:${batch?.offset}`
    const hit = new Set(this.#hitNodes.get(key)).add(node)
    if (batch === undefined || hit.size === NODES.length) return false
    this.#hitNodes.set(key, hit)

    // Headers are small, but they are the hard case.
    const position = batch.position + this.#below(this.#random() < 0.4 ? BATCH_HEADER_BYTES : batch.sizeBytes)
    const byte = Buffer.alloc(1)
    const file = openSync(batch.path, 'r+')
    readSync(file, byte, 0, 1, position)
    writeSync(file, Buffer.of(byte.readUInt8() ^ (1 << this.#below(8))), 0, 1, position)
    closeSync(file)
    return true
  }

  #below(count: number): number {
    return Math.floor(this.#random() * count)
  }

  #batchesOf(path: string): StoredBatch[] {
    const batches = this.#batches.get(path) ?? []
    this.#batches.set(path, batches)
    const bytes = readFileSync(path)
    let position = batches.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    while (position + BATCH_HEADER_BYTES <= bytes.length) {
      const sizeBytes = batchSizeBytes(bytes, position)
      if (position + sizeBytes > bytes.length || !isCrcValid(bytes, position)) break
      batches.push({ path, position, sizeBytes, offset: baseOffset(bytes, position) })
      position += sizeBytes
    }
    return batches
  }
}

async function startWriter(kafka: Kafka, violations: string[]) {
  const producer = kafka.producer({
    idempotent: true,
    createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
  })
  await producer.connect()
  const progress = { acknowledged: 0, gapMsMax: 0 }
  let isStopped = false
  const write = async (): Promise<void> => {
    while (!isStopped) {
      const startMs = performance.now()
      const messages = PARTITIONS.flatMap((partition) =>
        Array.from({ length: RECORDS_PER_BATCH }, (_, index) =>
          recordAt(partition, progress.acknowledged + index),
        ),
      )
      await producer.send({ topic: TOPIC, messages })
      progress.acknowledged += RECORDS_PER_BATCH
      progress.gapMsMax = Math.max(progress.gapMsMax, Math.round(performance.now() - startMs))
      await pause(10)
    }
  }
  const done = write().catch((error) => violations.push(`a write failed: ${error}`))
  const stop = async (): Promise<void> => {
    isStopped = true
    await done
    await disconnected(producer)
  }
  return { progress, stop }
}

async function startReader(kafka: Kafka, groupId: string, violations: string[]) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 200 })
  const positions = PARTITIONS.map(() => 0)
  let isJoined = false
  consumer.on(consumer.events.GROUP_JOIN, () => {
    isJoined = true
  })
  consumer.on(consumer.events.STOP, () => {
    isJoined = false
  })
  consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
    violations.push(`${groupId} ${restart ? 'restarted' : 'stopped'} after ${error}`)
  })
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  await consumer.run({
    async eachBatch({ batch: { partition, messages } }) {
      for (const { offset, key, value, timestamp } of messages) {
        const position = positions[partition] ?? 0
        const record = { partition, key: String(key), value: String(value), timestamp }
        if (JSON.stringify(record) !== JSON.stringify(recordAt(partition, Number(offset))))
          violations.push(`${groupId} read an altered record at ${partition}:${offset}`)
        if (Number(offset) > position)
          violations.push(`${groupId} skipped from ${partition}:${position} to ${offset}`)
        positions[partition] = Math.max(position, Number(offset) + 1)
      }
    },
  })
  return {
    rewind: (partition: number) => isJoined && consumer.seek({ topic: TOPIC, partition, offset: '0' }),
    reach: (offset: number) =>
      until(`${groupId} reads every record`, SETTLE_MS, () => Math.min(...positions) >= offset),
    stop: () => disconnected(consumer),
  }
}

function areReplicasEqual(cluster: BrokerCluster): boolean {
  return PARTITIONS.every((partition) => {
    const logs = NODES.map((node) =>
      Buffer.concat(segmentPaths(cluster, node, partition).map((path) => readFileSync(path))),
    )
    return logs.every((log) => logs[0]?.equals(log))
  })
}

async function createTopic(kafka: Kafka): Promise<void> {
  const admin = kafka.admin()
  const configs = { 'segment.ms': '1000', 'retention.ms': '-1', 'min.insync.replicas': '2' }
  const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
  await admin
    .createTopics({
      topics: [
        { topic: TOPIC, numPartitions: PARTITIONS.length, replicationFactor: NODES.length, configEntries },
      ],
    })
    .finally(() => disconnected(admin))
}

export async function flipBits({
  flips,
  pauseMs,
  seed,
}: FlipOptions): Promise<{ violations: string[]; summary: string }> {
  const cluster = await BrokerCluster.start({ settings: { 'log.verification.interval.ms': '3000' } })
  const kafka = new kafkajs.Kafka({
    brokers: cluster.bootstrap.split(','),
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const violations: string[] = []
  const clients: { stop(): Promise<void> }[] = []
  try {
    await createTopic(kafka)
    const reader = await startReader(kafka, 'rereader', violations)
    const writer = await startWriter(kafka, violations)
    const { progress } = writer
    clients.push(reader, writer)
    await reader.reach(500)

    const flipper = new BitFlipper(cluster, seed)
    for (let count = 0; count < flips;) {
      if (!flipper.tryFlip(progress.acknowledged)) continue
      reader.rewind(count++ % PARTITIONS.length)
      await pause(pauseMs)
    }
    await writer.stop()
    if (progress.gapMsMax > WRITE_GAP_MS_MAX) violations.push(`a write took ${progress.gapMsMax} ms`)

    const lateReader = await startReader(kafka, 'late-reader', violations)
    clients.push(lateReader)
    await Promise.all([reader, lateReader].map(({ reach }) => reach(progress.acknowledged)))
    await until('the replicas are equal', SETTLE_MS, () => areReplicasEqual(cluster))
    const records = PARTITIONS.length * progress.acknowledged
    return {
      violations,
      summary: `${flips} flipped bits, ${records} records unchanged, equal replicas, slowest write ${progress.gapMsMax} ms`,
    }
  } catch (error) {
    for (const node of NODES) console.error(`Node ${node}:\n${cluster.node(node).errors().slice(-4_000)}`)
    return { violations: [...violations, String(error)], summary: '' }
  } finally {
    await Promise.all(clients.map((client) => client.stop()))
    await cluster.close()
  }
}

if (isProgram(import.meta.url)) {
  const { violations, summary } = await flipBits({
    flips: numberArgument('flips', 100),
    pauseMs: numberArgument('pause-ms', 300),
    seed: numberArgument('seed', 1),
  })
  conclude(violations.slice(0, 20), summary)
}
