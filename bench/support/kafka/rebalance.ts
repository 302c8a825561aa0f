/** A kafkajs group with default options gains and loses a member, while records arrive. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumer } from 'kafkajs'
import { loadClient } from './kafkajs-load.ts'
import { finish, type Scenario, single } from './scenario.ts'
import { createTopic } from './topic.ts'

const PARTITIONS = 12
const MEMBERS = 3
const SEND_INTERVAL_MS = 20
/** The wait depends on when the members' heartbeats and sleeps end, so each change comes at a random time within their period. */
const FETCH_WAIT_MS = 5_000

const rejoined = (member: Consumer): Promise<void> =>
  new Promise((resolve) => {
    const unsubscribe = member.on(member.events.GROUP_JOIN, () => {
      unsubscribe()
      resolve()
    })
  })

async function timeOf(work: Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work
  return performance.now() - startMs
}

export const rebalance: Scenario = {
  nodes: 3,
  rows: [
    { name: 'kafkajs rebalance, a member joins', unit: 'ms' },
    { name: 'kafkajs rebalance, a member leaves', unit: 'ms' },
  ],
  warmUpMs: { sluice: 1, kafka: 1 },
  measureMs: 180_000,
  async open(cluster) {
    const topic = await createTopic(cluster, PARTITIONS, 'default')
    const client = await loadClient(cluster, 'kafkajs', topic.name, 'default')
    const producer = client.producer()
    await producer.connect()
    async function connectMember(): Promise<Consumer> {
      const member = client.consumer()
      await member.connect()
      await member.subscribe({ topic: topic.name })
      return member
    }
    const run = (member: Consumer): Promise<void> => member.run({ eachMessage: async () => {} })
    const members = await Promise.all(Array.from({ length: MEMBERS }, connectMember))
    await Promise.all(members.map(run))
    let records = 0

    return {
      async burst() {
        let isSending = true
        async function send(): Promise<void> {
          for (; isSending; records++, await sleep(SEND_INTERVAL_MS))
            await producer.send({ topic: topic.name, messages: [{ key: String(records), value: 'order' }] })
        }
        const sending = send()
        const newcomer = await connectMember()
        await sleep(Math.random() * FETCH_WAIT_MS)
        const joinMs = await timeOf(Promise.all([...members.map(rejoined), run(newcomer)]))

        // kafkajs itself takes up to 5 s before it leaves. The time counts from then.
        const takenOver = Promise.all(members.map(rejoined))
        await newcomer.disconnect()
        const leaveMs = await timeOf(takenOver)
        isSending = false
        await sending
        return [single(joinMs), single(leaveMs)]
      },
      async close() {
        await Promise.all([producer, ...members].map((one) => one.disconnect()))
        await finish(cluster, topic, records)
      },
    }
  },
}
