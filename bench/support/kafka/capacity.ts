/** The highest rate of single sends that three nodes sustain. The load is prebuilt frames, so that it costs far less than the brokers. */
import { setTimeout as sleep } from 'node:timers/promises'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import type { Disk } from './cluster.ts'
import { startReplicatedWrites } from './floor.ts'
import { check, decode, frameOf, Link } from './link.ts'
import { verify } from './loads.ts'
import type { Load, Scenario } from './scenarios.ts'
import { createTopic, deleteTopic } from './topic.ts'

const PARTITIONS = 24
/** Kafka handles one request of a connection at a time, so few connections would be its limit. */
const CONNECTIONS_PER_PARTITION = 4
const VALUE_BYTES = 200
const STEP_MS = 1_000
const STEP_FACTOR = 1.15
const FIRST_RATE = 500
const P99_MS_MAX = 50

/** Sends whether or not earlier sends are acknowledged. A latency counts from the time at which its send was due. */
async function sustains(rate: number, send: () => Promise<unknown>): Promise<boolean> {
  const sends: Promise<unknown>[] = []
  let slowCount = 0
  const startMs = performance.now()
  for (let dueMs = startMs; dueMs < startMs + STEP_MS; dueMs += 1_000 / rate) {
    while (performance.now() < dueMs) await sleep(1)
    const lateMs = dueMs + P99_MS_MAX
    sends.push(send().then(() => (slowCount += Number(performance.now() > lateMs))))
  }
  await Promise.all(sends)
  return slowCount < sends.length / 100
}

/** A burst starts at the last result. It lowers the rate until one is sustained, or raises it until one is not. */
function search(send: () => Promise<unknown>): Load['burst'] {
  let rate = FIRST_RATE
  return async () => {
    if (await sustains(rate, send)) while (await sustains(rate * STEP_FACTOR, send)) rate *= STEP_FACTOR
    else
      do rate /= STEP_FACTOR
      while (rate > 1 && !(await sustains(rate, send)))
    return [{ amount: rate, per: 1 }]
  }
}

export function capacity(disk: Disk): Scenario {
  return {
    nodes: 3,
    disk,
    rows: [{ name: `Single sends with a p99 under ${P99_MS_MAX} ms, ${disk} disk`, unit: 'sends/s' }],
    warmUpMs: { sluice: 30_000, kafka: 90_000 },
    async open(cluster) {
      const topic = await createTopic(cluster, PARTITIONS, 'default')
      const records = buildBatch([{ key: null, value: Buffer.alloc(VALUE_BYTES), timestampMs: Date.now() }])
      const senders: { link: Link; frame: Buffer }[] = []
      for (let round = 0; round < CONNECTIONS_PER_PARTITION; round++)
        for (let index = 0; index < PARTITIONS; index++) {
          const topicData = [{ name: topic.name, partitionData: [{ index, records }] }]
          const frame = frameOf(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData })
          senders.push({ link: await Link.open(cluster.nodes[index % cluster.nodes.length]), frame })
        }

      let sentCount = 0
      const send = async (): Promise<void> => {
        const { link, frame } = senders[sentCount++ % senders.length]
        const { responses } = decode(produce, 9, await link.send(frame))
        check(responses[0].partitionResponses[0].errorCode, 'Produce')
      }
      return {
        burst: search(send),
        async close() {
          for (const { link } of senders) link.close()
          await verify(topic, sentCount)
          await deleteTopic(cluster, topic)
        },
      }
    },
    async openFloor() {
      const floor = await startReplicatedWrites(disk)
      return { burst: search(floor.write), close: async () => void (await floor.close()) }
    },
  }
}
