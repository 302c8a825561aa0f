/** What `scenarios.ts` cannot compare with Kafka 4.3.1: dead letters, restarts, limits, metrics and the test clock. */

import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { alterClientQuotas } from '../../../src/protocol/messages/alter-client-quotas.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { type BrokerProcess, startBroker } from '../../cluster/support/broker-process.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { batchesIn, batchOf, createTopic, fetchFrom, produceTo } from '../../cluster/support/raw-requests.ts'
import { RawProducer } from '../../cluster/support/raw-transactions.ts'
import { scrapePort } from '../../cluster/support/scrape.ts'
import { ACCEPT, type QueueOptions, RawQueue, REJECT, RELEASE } from './raw-queue.ts'

const OPT_IN = { 'errors.deadletterqueue.group.enable': 'true' }
const SOON = { timeout: 10_000, interval: 20 }
const queues: RawQueue[] = []
let broker: BrokerProcess
let metricsPort: number

async function createQueue(options: QueueOptions = {}, port = broker.port): Promise<RawQueue> {
  queues.push(await RawQueue.create(port, options))
  return queues.at(-1)
}

async function metric(name: string, labels = ''): Promise<number | undefined> {
  return [...(await scrapePort(metricsPort))].find(
    ([key]) => key.startsWith(name) && key.includes(labels),
  )?.[1]
}

beforeAll(async () => {
  metricsPort = await freePort()
  broker = await startBroker({
    settings: {
      'share.coordinator.state.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'group.share.delivery.backoff.ms': '0',
      'observability.listener': `127.0.0.1:${metricsPort}`,
    },
  })
})

afterEach(() => {
  for (const queue of queues.splice(0)) queue.close()
})

afterAll(() => broker.close())

test('a fetch with MaxBytes 0 acquires nothing, and one with 1 gets a batch', async () => {
  const queue = await createQueue()
  await queue.produce([1, 1])
  const member = await queue.member()
  expect(await member.poll({ maxBytes: 0 })).toBe('p0')
  expect(await member.fetch({ maxBytes: 1 })).toBe('p0 0-0#1 batches 0')
})

describe('dead letters', () => {
  async function deadLetters({ admin }: RawQueue, topic: string) {
    const records = batchesIn((await fetchFrom(admin, topic)).records).flatMap((batch) => batch.records)
    return records.map(({ value, headers }) => ({
      value: value?.toString() ?? null,
      ...Object.fromEntries(headers.map((header) => [header.key, String(header.value)])),
    }))
  }

  test('describe rejected and exhausted records, in a topic that is created on first use', async () => {
    const group = {
      'errors.deadletterqueue.topic.name': 'dlq.new',
      'errors.deadletterqueue.copy.record.enable': 'false',
      'share.delivery.count.limit': '2',
    }
    const queue = await createQueue({ group })
    await queue.produce([3])
    const member = await queue.member()
    await member.fetch()
    await member.ack([[0, 2, REJECT, RELEASE, ACCEPT]])
    await member.fetch()
    await member.ack([[1, 1, RELEASE]])
    await expect.poll(() => queue.summary(), SOON).toBe('3 complete')
    const letter = (offset: string, count: string, message: string) => ({
      value: null,
      '__dlq.errors.topic': queue.name,
      '__dlq.errors.partition': '0',
      '__dlq.errors.offset': offset,
      '__dlq.errors.group': queue.name,
      '__dlq.errors.delivery.count': count,
      '__dlq.errors.message': message,
      'sluice.source.topic': queue.name,
      'sluice.source.partition': '0',
      'sluice.source.offset': offset,
      'sluice.source.timestamp': '-1',
      'sluice.group': queue.name,
      'sluice.attempts': count,
      'sluice.error.name': count === '1' ? 'Rejected' : 'Exhausted',
      'sluice.error.message': message,
    })
    expect(await deadLetters(queue, 'dlq.new')).toEqual([
      letter('0', '1', 'Offset rejected by client.'),
      letter('1', '2', 'Offset delivery count exceeded the threshold.'),
    ])
  })

  test('wait in their queue from the first that does not fit into their topic', async () => {
    const group = {
      'errors.deadletterqueue.topic.name': 'dlq.small',
      'errors.deadletterqueue.copy.record.enable': 'true',
    }
    const queue = await createQueue({ group })
    await createTopic(queue.admin, 'dlq.small', 1, { ...OPT_IN, 'max.message.bytes': '1000' })
    await produceTo(
      queue.admin,
      queue.name,
      batchOf(['a', 'x'.repeat(2_000), 'b', 'c'], { compression: 'gzip' }),
    )
    const member = await queue.member()
    await member.fetch()
    await member.ack([[0, 3, REJECT, REJECT, ACCEPT, REJECT]], { shareSessionEpoch: -1 })
    await expect.poll(broker.errors, SOON).toContain('offset 1 exceeds its max.message.bytes')
    expect((await deadLetters(queue, 'dlq.small')).map(({ value }) => value)).toEqual(['a'])

    await queue.configure({ 'errors.deadletterqueue.topic.name': '' })
    await expect.poll(() => queue.summary(), SOON).toBe('4 complete')
  })

  test.each([
    ['lacks the prefix', 'payments', OPT_IN, 'errors.deadletterqueue.topic.name.prefix'],
    ['has not opted in', 'dlq.closed', {}, 'errors.deadletterqueue.group.enable is not true'],
  ])('are not written to a topic that %s', async (_, topic, configs, reason) => {
    const queue = await createQueue({ group: { 'errors.deadletterqueue.topic.name': topic } })
    await createTopic(queue.admin, topic, 1, configs)
    await queue.produce([1])
    const member = await queue.member()
    await member.fetch()
    await member.ack([[0, 0, REJECT]])
    await expect.poll(broker.errors, SOON).toContain(reason)
    expect(await deadLetters(queue, topic)).toEqual([])
    expect(await queue.summary()).not.toBe('1 complete')

    await queue.configure({ 'errors.deadletterqueue.topic.name': '' })
    await expect.poll(() => queue.summary(), SOON).toBe('1 complete')
  })
})

test.each([
  ['read_committed', 'p0 3-3#1 batches 3'],
  ['read_uncommitted', 'p0 0-1#1 3-3#1 5-5#1 batches 0,1,3,5'],
])('%s gets no markers, and only the transactions that it may see', async (level, expected) => {
  const queue = await createQueue({ group: { 'share.isolation.level': level } })
  const producer = await RawProducer.start(queue.admin, queue.name)
  let sequence = 0
  for (const [count, commits] of [
    [2, false],
    [1, true],
    [1, null],
  ] as const) {
    await expect.poll(() => producer.add(queue.name), SOON).toEqual([0])
    for (let index = 0; index < count; index++)
      expect(await producer.send(queue.name, 'job', sequence++)).toBe(0)
    if (commits !== null) expect(await producer.end(commits)).toBe(0)
  }
  expect(await (await queue.member()).fetch()).toBe(expected)
})

test('a new session sees a reset, although an old one kept the share partition open', async () => {
  const queue = await createQueue()
  await queue.produce([2])
  const stale = await queue.member()
  await stale.fetch()
  await stale.ack([[0, 1, ACCEPT]])
  await queue.initialize(0)
  const member = await queue.member()
  expect([await member.fetch(), await member.fetch()]).toEqual([
    'p0 NOT_LEADER_OR_FOLLOWER',
    'p0 0-1#1 batches 0',
  ])
})

test('the lag is reported without consumers, and their share partition is closed', async () => {
  const queue = await createQueue()
  await queue.produce([10])
  // The group's coordinator reports the lag, and does not know a raw member's group.
  await using client = new Client({ bootstrap: broker.bootstrap })
  const consumer = client.shareConsumer({ groupId: queue.name, topics: [queue.name] })
  const records = await consumer.poll()
  for (const [index, outcome] of ['accept', 'release', 'accept', 'reject'].entries())
    records[index][outcome]()
  await consumer.close()

  // The rejected record counts until its dead letter is written.
  await expect.poll(() => metric('sluice_share_group_lag', queue.name), SOON).toBe(7)
  expect(await metric('sluice_share_group_start_offset', queue.name)).toBe(1)
  await expect.poll(() => metric('sluice_share_partitions'), SOON).toBe(0)
})

test('fetched bytes count towards the consumer byte rate', async () => {
  const queue = await createQueue()
  await queue.produce([2_000, 2_000])
  const entity = [{ entityType: 'client-id', entityName: 'raw' }]
  const setRate = (remove: boolean) =>
    queue.admin.request(alterClientQuotas, 1, {
      entries: [{ entity, ops: [{ key: 'consumer_byte_rate', value: 1_000, remove }] }],
      validateOnly: false,
    })
  const member = await queue.member()
  await setRate(false)
  expect(await member.fetch({ maxRecords: 4_000 })).toBe('p0 0-1999#1 batches 0')
  await setRate(true)
  expect(member.throttleTimeMs).toBeGreaterThan(0)
})

describe('in an embedded cluster', () => {
  const portOf = ({ bootstrap }): number => Number(bootstrap[0].split(':')[1])

  test('advance expires locks and prunes the state topic, and the state survives a kill', async () => {
    await using cluster = await startCluster()
    const queue = await createQueue({}, portOf(cluster))
    await queue.produce([3])
    const member = await queue.member()
    await member.fetch()
    await member.ack([[1, 1, ACCEPT]])
    await cluster.advance('29s')
    expect(await member.poll({ maxWaitMs: 0 })).toBe('empty')
    await cluster.advance('2s')
    expect(await member.fetch()).toBe('p0 0-0#2 2-2#2 batches 0')
    await cluster.advance('9m')
    await cluster.advance('2m')
    const observer = await queue.member()
    const { topics } = await observer.connection.request(listOffsets, 7, {
      replicaId: -1,
      topics: [{ name: '__share_group_state', partitions: [{ partitionIndex: 0, timestamp: -2n }] }],
    })
    expect(topics[0].partitions[0].offset).toBeGreaterThan(0n)
    await cluster.restart(1)
    expect(await (await queue.member()).fetch()).toBe('p0 0-0#3 2-2#3 batches 0')
  })

  test('sessions are limited, and the end of one makes room', async () => {
    const configs = { 'group.share.max.share.sessions': 1, 'group.share.max.size': 1 }
    await using cluster = await startCluster({ configs })
    const queue = await createQueue({}, portOf(cluster))
    const [a, b] = [await queue.member(), await queue.member()]
    await a.poll({ maxWaitMs: 0 })
    expect(await b.poll()).toBe('SHARE_SESSION_LIMIT_REACHED')
    await a.ack([], { shareSessionEpoch: -1 })
    expect(await b.poll({ maxWaitMs: 0 })).toBe('p0')
  })
})
