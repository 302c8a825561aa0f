/** A typical application: kafkajs's API with its defaults sends single records at a steady rate, and a group reads and commits them. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../../test/support/wait.ts'
import { type Cluster, SLUICE } from './cluster.ts'
import type { Variant } from './scenario.ts'
import { findCoordinator } from './topic.ts'

export type Library = 'kafkajs' | 'replacement'

export interface Application {
  /** Resolves with each record's time until its acknowledgement, and until its delivery. Both count from when its send was due. */
  send(forMs: number): Promise<{ acksMs: number[]; latenciesMs: number[] }>
  close(): Promise<unknown>
}

export interface ApplicationShape {
  readonly sendsPerSecond?: number
  /** The producer and the consumer have different client ids, as two services do. */
  readonly hasOwnIds?: boolean
}

const SENDS_PER_SECOND = 300
/** A broker that is still compiling would otherwise fall behind until the sends time out. */
const SENDS_IN_FLIGHT_MAX = 300
const VALUE_BYTES = 200

/** Resolves with the number of sends. */
export async function sendSteadily(
  forMs: number,
  send: (dueMs: number) => Promise<unknown>,
  sendsPerSecond = SENDS_PER_SECOND,
): Promise<number> {
  const sends: Promise<unknown>[] = []
  const startMs = performance.now()
  for (let dueMs = startMs; dueMs < startMs + forMs; dueMs += 1_000 / sendsPerSecond) {
    while (performance.now() < dueMs) await sleep(Math.max(0, dueMs - performance.now()))
    await sends.at(-SENDS_IN_FLIGHT_MAX)
    sends.push(send(dueMs))
  }
  await Promise.all(sends)
  return sends.length
}

/**
 * Each build of Sluice is measured with its own replacement, and Kafka with this checkout's.
 *
 * Only a consumer can do without a gateway. At a shared address, the client is on another node than its group's
 * coordinator, as two of three clients are.
 */
export async function loadClient(
  cluster: Cluster,
  library: Library,
  groupId: string,
  variant: Variant,
  hasOwnIds = false,
) {
  const { nodes, shared, product } = cluster
  const replacement = join(product.program ?? SLUICE.program, '../../dist/kafkajs.js')
  const { Kafka, logLevel, Partitioners } = (await import(library === 'kafkajs' ? library : replacement))
    .default
  const coordinator = await findCoordinator(cluster, groupId)
  const endpoints = variant === 'shared address' ? [shared[(coordinator + 1) % nodes.length]] : nodes
  const brokers = endpoints.map(({ port }) => `127.0.0.1:${port}`)
  const kafkaOf = (clientId: string) => new Kafka({ clientId, brokers, logLevel: logLevel.NOTHING })
  const [producerId, readerId] = hasOwnIds ? ['api', 'billing'] : ['kafkajs', 'kafkajs']
  const consumerId = variant === 'direct' ? `${readerId};sluice.direct` : readerId
  return {
    producer: () => kafkaOf(producerId).producer({ createPartitioner: Partitioners.DefaultPartitioner }),
    consumer: (options = {}) => kafkaOf(consumerId).consumer({ groupId, ...options }),
  }
}

export async function connectApplication(
  cluster: Cluster,
  library: Library,
  topic: string,
  variant: Variant,
  { sendsPerSecond, hasOwnIds }: ApplicationShape = {},
): Promise<Application> {
  const client = await loadClient(cluster, library, topic, variant, hasOwnIds)
  const producer = client.producer()
  const consumer = client.consumer()
  let latenciesMs: number[] = []
  let sentCount = 0
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) =>
      void latenciesMs.push(performance.now() - Number(String(message.value))),
  })

  return {
    async send(forMs) {
      latenciesMs = []
      const acksMs: number[] = []
      const send = async (dueMs: number): Promise<void> => {
        const message = { key: String(sentCount++), value: String(dueMs).padEnd(VALUE_BYTES) }
        await producer.send({ topic, messages: [message] })
        acksMs.push(performance.now() - dueMs)
      }
      const count = await sendSteadily(forMs, send, sendsPerSecond)
      await until('the group has read every record', 120_000, () => latenciesMs.length >= count, 10)
      return { acksMs, latenciesMs }
    },
    close: () => Promise.all([producer.disconnect(), consumer.disconnect()]),
  }
}
