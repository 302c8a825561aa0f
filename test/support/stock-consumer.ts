/** A stock kafkajs consumer that records what it receives, and how often it joins and crashes. */
import kafkajs, { type ConsumerConfig, type EachMessageHandler, type Kafka } from 'kafkajs'
import { coordinatorPartition } from '../../src/coordination/coordinator-partition.ts'
import { until } from './wait.ts'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

/** kafkajs has other defaults under `NODE_ENV=test`. */
const DEFAULT_RETRY = { maxRetryTime: 30_000, initialRetryTime: 300, factor: 0.2, multiplier: 2, retries: 5 }
export const SHORT_WAITS = { maxWaitTimeInMs: 200, heartbeatInterval: 200 }
const WAIT_MS = 60_000

export function stockKafka(brokers: string[]): Kafka {
  return new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, retry: DEFAULT_RETRY })
}

interface Options extends ConsumerConfig {
  readonly topic: string
  readonly fromBeginning?: boolean
  readonly autoCommit?: boolean
  readonly onMessage?: EachMessageHandler
}

export async function startStockConsumer(kafka: Kafka, options: Options) {
  const { topic, fromBeginning, autoCommit, onMessage, ...config } = options
  const consumer = kafka.consumer(config)
  const seen = { values: [] as string[], memberIds: [] as string[], crashes: [] as string[], commits: 0 }
  let hasFetched = false
  /** By node id. */
  const fetchCounts = new Map<string, number>()
  consumer.on('consumer.group_join', ({ payload }) => {
    seen.memberIds.push(payload.memberId)
    hasFetched = false
  })
  consumer.on('consumer.crash', ({ payload }) => void seen.crashes.push(payload.error.message))
  consumer.on('consumer.commit_offsets', () => void seen.commits++)
  consumer.on('consumer.fetch', ({ payload: { nodeId } }) => {
    fetchCounts.set(nodeId, (fetchCounts.get(nodeId) ?? 0) + 1)
    hasFetched = true
  })

  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning })
  await consumer.run({
    autoCommit,
    async eachMessage(payload) {
      await onMessage?.(payload)
      seen.values.push(String(payload.message.value))
    },
  })
  const positioned = () => until('a fetch', WAIT_MS, () => hasFetched)
  await positioned()
  return Object.assign(seen, {
    consumer,
    positioned,
    /** Resolves when each fetcher has completed `count` more fetches. */
    fetchedAgain(count = 1) {
      const before = [...fetchCounts]
      return until('more fetches', WAIT_MS, () =>
        before.every(([nodeId, known]) => fetchCounts.get(nodeId) >= known + count),
      )
    },
    received: (...values: string[]) =>
      until(`records ${values}`, WAIT_MS, () => values.every((value) => seen.values.includes(value))),
    committed: (count = 1) => until('a commit', WAIT_MS, () => seen.commits >= count),
    [Symbol.asyncDispose]: () => consumer.disconnect(),
  })
}

/** Sends each value to the partition that its last digit names, from a new producer. Retries until all are acknowledged. */
export async function send(kafka: Kafka, topic: string, ...values: string[]): Promise<void> {
  for (const value of values)
    await until(`the send of ${value}`, WAIT_MS, async () => {
      const producer = kafka.producer()
      const messages = [{ value, partition: Number(value.at(-1)) }]
      const sent = producer.connect().then(() => producer.send({ topic, messages }))
      return await sent.catch(() => null).finally(() => producer.disconnect())
    })
}

export async function withAdmin<T>(kafka: Kafka, use: (admin: kafkajs.Admin) => Promise<T>): Promise<T> {
  const admin = kafka.admin()
  await admin.connect()
  return await use(admin).finally(() => admin.disconnect())
}

/** A group id whose coordinator is `node`. */
export function groupAt(kafka: Kafka, node: number, prefix: string): Promise<string> {
  return withAdmin(kafka, async (admin) => {
    // This creates `__consumer_offsets`.
    await admin.describeGroups([prefix])
    return await until(`a coordinator on node ${node}`, WAIT_MS, async () => {
      // A request that names no topic gets the true leaders.
      const { topics } = await admin.fetchTopicMetadata()
      const partitions = topics.find(({ name }) => name === '__consumer_offsets')?.partitions ?? []
      const led = partitions.filter(({ leader, isr }) => leader === node && isr.length === 3)
      const candidates = Array.from({ length: 100 }, (_, index) => `${prefix}-${index}`)
      return candidates.find((id) =>
        led.some(({ partitionId }) => partitionId === coordinatorPartition(id, partitions.length)),
      )
    })
  })
}
