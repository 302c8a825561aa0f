/**
 * Conversations with a share partition. `kafka-4.3.1.json` has Kafka's side of them.
 *
 * To record it again, run `node test/broker/share/record.ts PORT` against a single Kafka broker that has `BROKER_CONFIGS`.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { ACCEPT, type Ack, GAP, type QueueOptions, RawQueue, REJECT, RELEASE, RENEW } from './raw-queue.ts'

export const BROKER_CONFIGS = {
  'group.share.min.record.lock.duration.ms': '1000',
  'share.coordinator.state.topic.num.partitions': '1',
}

interface Scenario extends QueueOptions {
  run(queue: RawQueue): AsyncGenerator<string>
}

const UNKNOWN_TOPIC = 'AAAAAAAAAAAAAAAAAAAAZA'
const FINAL = { shareSessionEpoch: -1 }
const RECORD_LIMIT = { shareAcquireMode: 1 }
const RENEWAL = { isRenewAck: true }
const RENEWING_FETCH = { ...RENEWAL, maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0 }

export const scenarios: Readonly<Record<string, Scenario>> = {
  'accept, release, reject and gap': {
    async *run(queue) {
      await queue.produce([5, 5])
      const [a, b] = [await queue.member(), await queue.member(1)]
      yield await a.fetch()
      yield await b.poll()
      yield await b.ack([[0, 0, ACCEPT]])
      yield await a.ack([[0, 4, ACCEPT, RELEASE, REJECT, GAP, RELEASE]])
      yield await queue.summary()
      yield await b.fetch()
      yield await a.ack([[1, 1, ACCEPT]])
      yield await a.ack([[2, 2, ACCEPT]])
      yield await a.ack([[0, 0, ACCEPT]])
      yield await a.poll({ topics: a.topics([[5, 9, ACCEPT]]) })
      yield await b.ack([
        [1, 1, ACCEPT],
        [4, 4, ACCEPT],
      ])
      yield await a.poll()
      yield await a.ack([[0, 9, ACCEPT]])
      yield await a.ack([[10, 10, ACCEPT]])
    },
  },
  'invalid acknowledgements': {
    async *run(queue) {
      await queue.produce([10])
      const a = await queue.member()
      yield await a.fetch()
      const invalid: Ack[] = [
        [3, 2, ACCEPT],
        [0, 1],
        [0, 2, ACCEPT, ACCEPT],
        [0, 0, 5],
        [0, 0, -1],
        [0, 0, RENEW],
      ]
      for (const ack of [...invalid, [8, 10, ACCEPT], [10, 11, ACCEPT], [-2, -1, ACCEPT]] as const)
        yield `${ack}: ${await a.ack([ack])}`
      for (const first of [2, 4])
        yield await a.ack([
          [3, 4, ACCEPT],
          [first, 5, ACCEPT],
        ])
      yield await a.ack([])
      yield await a.ack([], { topics: [] })
      yield await a.ack([], { topics: a.topics([[0, 0, ACCEPT]], [7]) })
      yield await a.ack([], { topics: a.topics([[0, 0, ACCEPT]], [0], UNKNOWN_TOPIC) })
      yield await a.poll({ topics: a.topics([[0, 0, 9]]) })
      yield await a.ack([[0, 9, ACCEPT]])
    },
  },
  sessions: {
    partitions: 2,
    async *run(queue) {
      const a = await queue.member()
      for (const shareSessionEpoch of [1, -1, -2]) yield await a.poll({ shareSessionEpoch })
      for (const shareSessionEpoch of [0, 1, -1]) yield await a.ack([], { shareSessionEpoch })
      yield await a.poll({ topics: a.topics([[0, 0, ACCEPT]]) })
      for (const memberId of ['', 'x'.repeat(37)]) yield await a.poll({ memberId })
      yield await a.ack([], { memberId: '', shareSessionEpoch: 1 })
      yield await a.poll()
      yield await a.poll()
      yield await a.poll({ shareSessionEpoch: 7 })
      yield await a.ack([], { shareSessionEpoch: 7 })
      yield await a.ack([], { topics: a.topics([[0, 0, ACCEPT]], [1]) })
      yield await a.poll({ topics: a.topics([], [1]) })
      await queue.produce([2], 1)
      yield await a.fetch({ topics: [] })
      await queue.produce([2], 1)
      yield await a.poll({ topics: [], forgottenTopicsData: [{ topicId: queue.topicId, partitions: [1] }] })
      yield await a.poll({ shareSessionEpoch: 0 })
      yield await a.poll({ ...FINAL, topics: a.topics([[0, 1, ACCEPT]], [1]) })
      yield await a.poll({ shareSessionEpoch: 2 })
    },
  },
  'unknown partitions': {
    async *run(queue) {
      const a = await queue.member()
      yield await a.poll({ topics: a.topics([], [7]) })
      yield await a.poll({ topics: [] })
      yield await a.poll({ shareSessionEpoch: 0, topics: a.topics([], [0], UNKNOWN_TOPIC) })
      yield await a.poll({ shareSessionEpoch: 0, topics: [] })
      yield await a.fetch({ shareSessionEpoch: 0, groupId: `${queue.name}-uninitialized` })
      yield await a.poll({ shareSessionEpoch: 0, groupId: null })
      yield await a.ack([], { groupId: null })
    },
  },
  'the end of a session releases its records': {
    async *run(queue) {
      await queue.produce([4])
      const [a, b, c] = [await queue.member(), await queue.member(), await queue.member()]
      yield await a.fetch()
      yield await b.poll()
      yield await a.ack([[0, 0, ACCEPT]], FINAL)
      yield await b.fetch()
      yield await c.poll()
      b.connection.close()
      yield await c.fetch()
    },
  },
  'acquire modes': {
    async *run(queue) {
      await queue.produce(Array(12).fill(5))
      const a = await queue.member()
      yield await a.fetch({ maxRecords: 7 })
      yield await a.fetch({ maxRecords: 20, batchSize: 7 })
      yield await a.fetch({ ...RECORD_LIMIT, maxRecords: 7, batchSize: 2 })
      yield await a.fetch({ ...RECORD_LIMIT, maxRecords: 2 })
      yield await a.fetch({ maxRecords: 2 })
      yield await a.fetch({ maxBytes: 1 })
      yield await a.ack([[0, 9, RELEASE]])
      yield await a.fetch({ ...RECORD_LIMIT, maxRecords: 3 })
      yield await a.fetch({ maxRecords: 7 })
      yield await a.poll({ maxRecords: 0 })
      yield await a.poll({ shareAcquireMode: 2 })
    },
  },
  'the delivery limit isolates and archives records': {
    async *run(queue) {
      await queue.produce([8])
      const a = await queue.member()
      for (let line = await a.fetch(); line.includes('#'); line = await a.poll({ maxWaitMs: 1_000 })) {
        yield line
        const ranges = [...line.matchAll(/(\d+)-(\d+)#/g)]
        await a.ack(ranges.map(([, first, last]) => [Number(first), Number(last), RELEASE]))
      }
    },
  },
  'in-flight records are limited': {
    group: { 'share.partition.max.record.locks': '100' },
    async *run(queue) {
      await queue.produce([40, 40, 40, 40, 40, 40])
      const a = await queue.member()
      yield await a.fetch()
      yield await a.poll()
      yield await a.ack([[1, 119, ACCEPT]])
      yield await a.poll()
      yield await a.ack([[0, 0, RELEASE]])
      yield await a.fetch()
      yield await a.ack([[0, 0, ACCEPT]])
      yield await a.fetch(RECORD_LIMIT)
    },
  },
  'locks expire unless they are renewed': {
    group: { 'share.record.lock.duration.ms': '2000' },
    async *run(queue) {
      await queue.produce([3])
      const [a, b] = [await queue.member(), await queue.member()]
      yield await a.fetch()
      await sleep(1_000)
      yield await a.ack([[0, 0, RENEW]], RENEWAL)
      yield await a.fetch({ ...RENEWING_FETCH, topics: a.topics([[1, 1, RENEW]]) })
      yield await a.fetch({ ...RENEWAL, topics: a.topics([[1, 1, RENEW]]) })
      yield await b.fetch()
      yield await a.ack([[2, 2, RENEW]], RENEWAL)
      yield await a.ack([[0, 1, ACCEPT]])
    },
  },
  'renewal is disabled': {
    group: { 'share.renew.acknowledge.enable': 'false' },
    async *run(queue) {
      await queue.produce([2])
      const a = await queue.member()
      yield await a.fetch()
      yield await a.ack([[0, 1, ACCEPT, RENEW]], RENEWAL)
      yield await a.ack([[0, 1, ACCEPT]])
    },
  },
  'starting at the latest offset': {
    group: { 'share.auto.offset.reset': 'latest' },
    async *run(queue) {
      await queue.produce([3])
      const a = await queue.member()
      yield await a.poll({ maxWaitMs: 1_000 })
      const parked = a.fetch()
      await queue.produce([2])
      yield await parked
    },
  },
  'starting by duration': {
    group: { 'share.auto.offset.reset': 'by_duration:PT1H' },
    async *run(queue) {
      await queue.produce([3], 0, Date.now() - 7_200_000)
      await queue.produce([2])
      yield await (await queue.member()).fetch()
    },
  },
  'starting inside a batch': {
    async *run(queue) {
      await queue.produce([5, 5])
      await queue.initialize(7)
      yield await (await queue.member()).fetch()
    },
  },
  'the log start offset moves': {
    async *run(queue) {
      await queue.produce([5, 5, 5])
      const a = await queue.member()
      yield await a.fetch({ maxRecords: 5 })
      await queue.admin.request(deleteRecords, 2, {
        topics: [{ name: queue.name, partitions: [{ partitionIndex: 0, offset: 12n }] }],
        timeoutMs: 5_000,
      })
      // Kafka notices the new offset in one fetch, and acquires in the next.
      const line = await a.fetch()
      yield line.includes('#') ? line : await a.fetch()
      yield await a.ack([[0, 4, ACCEPT]])
    },
  },
  'minimum bytes': {
    async *run(queue) {
      await queue.produce([2])
      const a = await queue.member()
      const parked = a.fetch({ minBytes: 1_000 })
      await sleep(500)
      await queue.produce([100])
      yield await parked
      await queue.produce([1])
      yield await a.poll({ minBytes: 1_000 })
    },
  },
  'the topic is deleted': {
    async *run(queue) {
      await queue.produce([2])
      const a = await queue.member()
      yield await a.fetch()
      await queue.admin.request(deleteTopics, 5, { topicNames: [queue.name], timeoutMs: 5_000 })
      await sleep(500)
      yield await a.ack([[0, 1, ACCEPT]])
      yield await a.poll()
    },
  },
}

export async function transcriptOf(scenario: Scenario, port: number): Promise<string[]> {
  const queue = await RawQueue.create(port, scenario)
  try {
    return await Array.fromAsync(scenario.run(queue))
  } finally {
    queue.close()
  }
}
