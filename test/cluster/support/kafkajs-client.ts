/**
 * Stock kafkajs configured for tests: no logging, short retries and all codecs.
 *
 * The helpers wait for client events or messages, never for a fixed time.
 */
import { createHash } from 'node:crypto'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import kafkajs, { type Consumer, type ConsumerConfig, type Kafka, type KafkaMessage } from 'kafkajs'
import { compressFrameSync, decompressFrameSync } from 'lz4-napi'
import { compressSync, uncompressSync } from 'snappy'
import { decompressSnappy } from '../../../src/protocol/compression/snappy.ts'
import type { BrokerProcess } from './broker-process.ts'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

const { CompressionCodecs, CompressionTypes, logLevel } = kafkajs

const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024

interface Encoder {
  readonly buffer: Buffer
}

/** kafkajs has only gzip built in. Users install plug-ins like these for the other codecs. */
CompressionCodecs[CompressionTypes.Snappy] = () => ({
  compress: async (encoder: Encoder) => compressSync(encoder.buffer),
  decompress: async (bytes: Buffer) => {
    const unpacked = decompressSnappy(bytes, DECOMPRESSED_BYTES_MAX)
    if (typeof unpacked === 'string') return Buffer.from(uncompressSync(bytes))
    return unpacked
  },
})
CompressionCodecs[CompressionTypes.LZ4] = () => ({
  compress: async (encoder: Encoder) => compressFrameSync(encoder.buffer),
  decompress: async (bytes: Buffer) => decompressFrameSync(bytes),
})
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: async (encoder: Encoder) =>
    zstdCompressSync(encoder.buffer, { params: { [constants.ZSTD_c_compressionLevel]: 3 } }),
  decompress: async (bytes: Buffer) => zstdDecompressSync(bytes),
})

export function kafkaOf(broker: Pick<BrokerProcess, 'bootstrap'>, clientId = 'test'): Kafka {
  return new kafkajs.Kafka({
    clientId,
    brokers: broker.bootstrap.split(','),
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 8 },
  })
}

/** It sees the true leaders instead of a gateway. */
export function directAdminOf(broker: Pick<BrokerProcess, 'bootstrap'>): kafkajs.Admin {
  return kafkaOf(broker, 'test;sluice.direct').admin()
}

let counter = 0

/** Returns a name that is unique on the broker. */
export function unique(prefix: string): string {
  return `${prefix}-${++counter}-${createHash('sha1').update(`${process.pid}`).digest('hex').slice(0, 4)}`
}

export interface Received {
  readonly topic: string
  readonly partition: number
  readonly message: KafkaMessage
}

/** Uses short fetch waits, so that the consumer also stops quickly. */
export function consumerOf(kafka: Kafka, groupId: string, options: Partial<ConsumerConfig> = {}): Consumer {
  return kafka.consumer({
    groupId,
    maxWaitTimeInMs: 100,
    heartbeatInterval: 200,
    sessionTimeout: 10_000,
    rebalanceTimeout: 10_000,
    retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 20 },
    ...options,
  })
}

/** Resolves with the payload of the next matching event. */
export function nextEvent<T = unknown>(
  consumer: Consumer,
  name: keyof Consumer['events'],
  matches: (payload: T) => boolean = () => true,
): Promise<T> {
  return new Promise((resolve) => {
    const remove = consumer.on(consumer.events[name] as never, (event: unknown) => {
      const { payload } = event as { payload: T }
      if (!matches(payload)) return
      remove()
      resolve(payload)
    })
  })
}

/** Collects messages. `until` resolves when they satisfy a condition. */
export class Inbox<T = Received> {
  readonly all: T[] = []
  readonly #waiting: { condition: (all: readonly T[]) => boolean; resolve: () => void }[] = []

  push(item: T): void {
    this.all.push(item)
    for (const waiting of [...this.#waiting]) {
      if (!waiting.condition(this.all)) continue
      this.#waiting.splice(this.#waiting.indexOf(waiting), 1)
      waiting.resolve()
    }
  }

  until(condition: (all: readonly T[]) => boolean): Promise<void> {
    if (condition(this.all)) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push({ condition, resolve }))
  }

  count(messages: number): Promise<void> {
    return this.until((all) => all.length >= messages)
  }
}

/** Joins a group and collects the messages that it receives. */
export async function startConsumer(
  kafka: Kafka,
  groupId: string,
  topics: readonly string[],
  options: Partial<ConsumerConfig> & { readonly fromBeginning?: boolean; readonly inbox?: Inbox } = {},
): Promise<{ consumer: Consumer; inbox: Inbox; joined: Promise<unknown> }> {
  const { fromBeginning = true, inbox = new Inbox(), ...config } = options
  const consumer = consumerOf(kafka, groupId, config)
  const joined = nextEvent(consumer, 'GROUP_JOIN')
  await consumer.connect()
  await consumer.subscribe({ topics: [...topics], fromBeginning })
  await consumer.run({ eachMessage: async (received) => inbox.push(received) })
  return { consumer, inbox, joined }
}

/**
 * Reads the first `count` messages of a topic, sorted by partition and offset. Each offset counts once: a change of
 * leader makes kafkajs rejoin its group, and it then delivers uncommitted messages again.
 */
export async function readTopic(kafka: Kafka, topic: string, count: number): Promise<Received[]> {
  const { consumer, inbox } = await startConsumer(kafka, unique('reader'), [topic])
  await inbox.until((all) => all.length >= count && distinct(all).length >= count)
  await consumer.disconnect()
  return distinct(inbox.all).sort(
    (a, b) => a.partition - b.partition || Number(BigInt(a.message.offset) - BigInt(b.message.offset)),
  )
}

function distinct(all: readonly Received[]): Received[] {
  return [...new Map(all.map((one) => [`${one.partition}@${one.message.offset}`, one])).values()]
}
