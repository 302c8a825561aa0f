/** The clients that `bench/scenarios/client.ts` compares, each in the form that its documentation recommends for throughput. */
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'

export interface Job {
  readonly bootstrap: string
  readonly topic: string
  readonly count: number
  /** The directory of node-rdkafka or @confluentinc/kafka-javascript. */
  readonly rdkafka: string | undefined
}

type RecordAt = (index: number) => { key: Buffer; value: Buffer }

/** The methods connect, do their work with acks=all or in a consumer group, and disconnect. */
export interface Contender {
  produce(recordAt: RecordAt): Promise<void>
  /** Stops when `onValue` returns true. */
  consume(onValue: (value: Buffer) => boolean): Promise<void>
  /** Calls `measure` while a producer and a consumer have nothing left to do. */
  idle?(measure: () => Promise<void>): Promise<void>
}

interface Entry {
  readonly load: (job: Job) => Promise<Contender>
  /** By default, produce and consume. */
  readonly modes?: readonly string[]
  /** The share of the records to produce, if each may need a request of its own. */
  readonly produceShare?: number
}

interface Calls {
  readonly records: number
  readonly inFlight: number
}

const RECORDS_PER_CALL = 1_000
const BATCHES: Calls = { records: RECORDS_PER_CALL, inFlight: 5 }

/** For clients that leave batching to the caller. */
async function sendArrays(
  count: number,
  recordAt: RecordAt,
  send: (records: ReturnType<RecordAt>[]) => Promise<unknown>,
  calls = BATCHES,
): Promise<void> {
  let next = 0
  const loop = async (): Promise<void> => {
    while (next < count) {
      const records = []
      while (next < count && records.length < calls.records) records.push(recordAt(next++))
      await send(records)
    }
  }
  await Promise.all(Array.from({ length: calls.inFlight }, loop))
}

async function sluice({ bootstrap, topic, count }: Job): Promise<Contender> {
  const { Client } = await import('../../dist/client.js')
  return {
    async produce(recordAt) {
      await using client = new Client({ bootstrap })
      const producer = client.producer()
      await sendArrays(count, recordAt, (records) => producer.send(topic, records))
    },
    async consume(onValue) {
      await using client = new Client({ bootstrap })
      for await (const { records } of client
        .consumer({ groupId: crypto.randomUUID(), topics: [topic] })
        .batches())
        for (const { value } of records) if (onValue(value)) return
    },
  }
}

async function sluiceByRecord({ bootstrap, topic, count }: Job): Promise<Contender> {
  const { Client } = await import('../../dist/client.js')
  return {
    async produce(recordAt) {
      await using client = new Client({ bootstrap })
      const producer = client.producer({ bufferBytes: 1_024 * 1_024 })
      for (let index = 0; index < count; index++) {
        if (!producer.hasRoom) await producer.ready()
        // A failure ends the process as an unhandled rejection.
        void producer.send(topic, recordAt(index))
      }
      await producer.flush()
    },
    async consume(onValue) {
      await using client = new Client({ bootstrap })
      for await (const { value } of client.consumer({ groupId: crypto.randomUUID(), topics: [topic] }))
        if (onValue(value)) return
    },
  }
}

/** The same program for kafkajs and its replacement. With one record per call, it consumes with `eachMessage`. */
async function withKafkajsApi(
  module: string,
  calls: Calls,
  { bootstrap, topic, count }: Job,
): Promise<Contender> {
  const library = await import(module)
  const { Kafka, Partitioners, logLevel } = library.default ?? library
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const connectProducer = async () => {
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    return producer
  }
  const consumeUntil = async (onValue: (value: Buffer) => boolean, options = {}) => {
    const consumer = kafka.consumer({ groupId: crypto.randomUUID(), ...options })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    const done = Promise.withResolvers<void>()
    const eachMessage = async ({ message }) => {
      if (onValue(message.value)) done.resolve()
    }
    const eachBatch = async ({ batch }) => {
      for (const { value } of batch.messages) if (onValue(value)) done.resolve()
    }
    await consumer.run(calls.records === 1 ? { eachMessage } : { eachBatch })
    await done.promise
    return consumer
  }

  return {
    async produce(recordAt) {
      const producer = await connectProducer()
      await sendArrays(count, recordAt, (messages) => producer.send({ topic, messages, acks: -1 }), calls)
      await producer.disconnect()
    },
    async consume(onValue) {
      await (await consumeUntil(onValue, { maxWaitTimeInMs: 500 })).disconnect()
    },
    async idle(measure) {
      const producer = await connectProducer()
      await producer.send({ topic, messages: [{ value: 'first' }] })
      const consumer = await consumeUntil(() => true)
      await measure()
      await Promise.all([producer.disconnect(), consumer.disconnect()])
    },
  }
}

function kafkajsEntries(name: string, module: string): Record<string, Entry> {
  const loaderOf = (calls: Calls) => (job: Job) => withKafkajsApi(module, calls, job)
  return {
    [name]: { load: loaderOf(BATCHES), modes: ['produce', 'consume', 'idle'] },
    [`${name}, one record per call`]: { load: loaderOf({ records: 1, inFlight: 1 }), produceShare: 0.02 },
    [`${name}, 100 such calls at once`]: {
      load: loaderOf({ records: 1, inFlight: 100 }),
      produceShare: 0.02,
      modes: ['produce'],
    },
  }
}

async function platformatic({ bootstrap, topic, count }: Job): Promise<Contender> {
  const { Producer, Consumer } = await import('@platformatic/kafka')
  const options = { clientId: 'bench', bootstrapBrokers: [bootstrap] }
  return {
    async produce(recordAt) {
      const producer = new Producer(options)
      const withTopic = (index: number) => {
        const { key, value } = recordAt(index)
        return { topic, key, value }
      }
      await sendArrays(count, withTopic, (messages) => producer.send({ messages, acks: -1 }))
      await producer.close()
    },
    async consume(onValue) {
      const consumer = new Consumer({
        ...options,
        groupId: crypto.randomUUID(),
        maxWaitTime: 500,
        autocommit: 5_000,
      })
      const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
      await new Promise<void>((resolve, reject) => {
        stream.on('error', reject).on('data', ({ value }) => onValue(value) && resolve())
      })
      await stream.close()
      await consumer.close()
    },
  }
}

async function librdkafka({ bootstrap, topic, count, rdkafka }: Job): Promise<Contender> {
  const { Producer, KafkaConsumer, CODES } = createRequire(import.meta.url)(rdkafka)
  const call = (target, method: string, ...parameters: unknown[]) =>
    new Promise((resolve, reject) => {
      target[method](...parameters, (error, result) => (error ? reject(error) : resolve(result)))
    })
  return {
    // Without delivery reports, which spares it a callback per record.
    async produce(recordAt) {
      const producer = new Producer({ 'bootstrap.servers': bootstrap, 'linger.ms': 50 }, { acks: -1 })
      await call(producer, 'connect', {})
      for (let index = 0; index < count;) {
        const { key, value } = recordAt(index)
        try {
          producer.produce(topic, null, value, key)
          index++
        } catch (error) {
          if (error.code !== CODES.ERRORS.ERR__QUEUE_FULL) throw error
          producer.poll()
          await sleep(10)
        }
      }
      await call(producer, 'flush', 120_000)
      await call(producer, 'disconnect')
    },
    async consume(onValue) {
      const consumer = new KafkaConsumer(
        { 'bootstrap.servers': bootstrap, 'group.id': crypto.randomUUID(), 'fetch.queue.backoff.ms': 10 },
        { 'auto.offset.reset': 'earliest' },
      )
      await call(consumer, 'connect', {})
      consumer.subscribe([topic])
      for (let isDone = false; !isDone;)
        for (const { value } of await call(consumer, 'consume', RECORDS_PER_CALL)) isDone = onValue(value)
      await call(consumer, 'disconnect')
    },
  }
}

export const CONTENDERS: Record<string, Entry> = {
  sluice: { load: sluice },
  'sluice, one record per call': { load: sluiceByRecord },
  ...kafkajsEntries('sluice/kafkajs', '../../dist/kafkajs.js'),
  ...kafkajsEntries('kafkajs', 'kafkajs'),
  '@platformatic/kafka': { load: platformatic },
  librdkafka: { load: librdkafka },
}
