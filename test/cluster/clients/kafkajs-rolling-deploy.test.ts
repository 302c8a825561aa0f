/** Ten kafkajs members are replaced one by one under load, beside a second group with the same client id. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, it } from 'vitest'
import { withAdmin } from '../../support/stock-consumer.ts'
import { until } from '../../support/wait.ts'
import { BrokerCluster } from '../support/broker-cluster.ts'

const MEMBERS = 10
const PARTITIONS = 20

let cluster: BrokerCluster
beforeAll(async () => {
  cluster = await BrokerCluster.start({
    settings: { 'offsets.topic.num.partitions': '3', 'group.initial.rebalance.delay.ms': '0' },
  })
}, 60_000)
afterAll(() => cluster.close())

/** Counts how often each value is handled, and notes a handler that runs while its member joins. */
function groupOf(kafka: Kafka, groupId: string, topic: string, partitionsConsumedConcurrently: number) {
  const group = { counts: new Map<string, number>(), problems: [] as string[], joins: 0, members: [] }
  async function add() {
    const consumer = kafka.consumer({ groupId })
    let handlerCount = 0
    consumer.on(consumer.events.CRASH, ({ payload }) =>
      group.problems.push(`crash: ${payload.error.message}`),
    )
    consumer.on(consumer.events.GROUP_JOIN, () => {
      group.joins++
      if (handlerCount > 0) group.problems.push('joined while a handler was running')
    })
    group.members.push(consumer)
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      partitionsConsumedConcurrently,
      async eachMessage({ message }) {
        handlerCount++
        await sleep(2)
        group.counts.set(String(message.value), (group.counts.get(String(message.value)) ?? 0) + 1)
        handlerCount--
      },
    })
  }
  return Object.assign(group, { add })
}

// The second group's fetches look like the first's only if it reads the same topic. That rebalance then waits for heartbeats.
it.concurrent.for([
  { concurrency: 1, sharesTopic: false },
  { concurrency: 3, sharesTopic: false },
  { concurrency: 3, sharesTopic: true },
])(
  'misses and repeats nothing with %j',
  { timeout: 240_000 },
  async ({ concurrency, sharesTopic }, { expect, onTestFinished }) => {
    const name = `deploy-${concurrency}-${sharesTopic}`
    const topics = sharesTopic ? [name] : [name, `${name}-other`]
    const kafka = new Kafka({
      clientId: name,
      brokers: cluster.bootstrap.split(','),
      logLevel: logLevel.NOTHING,
    })
    await withAdmin(kafka, (admin) =>
      admin.createTopics({ topics: topics.map((topic) => ({ topic, numPartitions: PARTITIONS })) }),
    )
    const deployed = groupOf(kafka, name, name, concurrency)
    const other = groupOf(kafka, `${name}-other`, topics.at(-1), concurrency)
    const producer = kafka.producer({ idempotent: true })
    onTestFinished(
      () => Promise.all([producer, ...deployed.members, ...other.members].map((one) => one.disconnect())),
      60_000,
    )
    await producer.connect()
    await Promise.all([other.add(), ...Array.from({ length: MEMBERS }, deployed.add)])

    let sentCount = 0
    let isDeploying = true
    async function send() {
      for (; isDeploying; await sleep(50)) {
        const messages = Array.from({ length: 5 }, () => ({
          partition: sentCount % PARTITIONS,
          value: String(sentCount++),
        }))
        await producer.sendBatch({ topicMessages: topics.map((topic) => ({ topic, messages })) })
      }
    }
    const sending = send()
    // kafkajs takes 5 s to disconnect, so the members are replaced in three waves.
    const old = [...deployed.members]
    for (const wave of [old.slice(0, 1), old.slice(1, 5), old.slice(5)]) {
      const leaving = wave.map((member, index) => sleep(300 * index).then(() => member.disconnect()))
      await Promise.all(leaving.map((left) => left.then(deployed.add)))
    }
    isDeploying = false
    await sending

    await until('both groups have every record', 60_000, () =>
      [deployed, other].every(({ counts }) => counts.size === sentCount),
    )
    for (const { counts, problems } of [deployed, other])
      expect({ repeated: [...counts].filter(([, count]) => count > 1), problems }).toEqual({
        repeated: [],
        problems: [],
      })
    expect(other.joins).toBe(1)
  },
)
