/** Advancing time expires data and sessions, and leaves the cluster healthy. */

import { expect, it, onTestFinished, vi } from 'vitest'
import { alterGroupOffsets } from '../../src/client/admin/groups/group-offsets.ts'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { committedOffsets } from '../../src/client/group/offsets.ts'
import { Client } from '../../src/client/index.ts'
import { brokerError } from '../../src/client/internal.ts'
import { Producer } from '../../src/client/producer/producer.ts'
import { type StartedCluster, startCluster, startSimulation } from '../../src/embedded/testing.ts'
import { consumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { fetch } from '../../src/protocol/messages/fetch.ts'
import { listOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { ownClient, until } from './own-client.ts'
import { readValues, stockClient } from './stock-client.ts'

const EARLIEST = -2n

async function beginOf(client: ReturnType<typeof ownClient>, topic: string): Promise<bigint> {
  return client.atLeader(topic, 0, async (leader) => {
    const answer = await client.request(leader, listOffsets, {
      replicaId: -1,
      topics: [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: EARLIEST }] }],
    })
    return answer.topics[0]?.partitions[0]?.offset ?? -1n
  })
}

const leadersIn = (cluster: StartedCluster): string[] =>
  cluster.history().filter((line) => line.includes('leads'))

it('applies retention only to old records', async () => {
  await using cluster = await startCluster({
    nodes: 3,
    topics: [
      { name: 'week', configs: { 'retention.ms': 604_800_000 } },
      { name: 'hour', configs: { 'retention.ms': 3_600_000 } },
    ],
    records: { week: ['a', 'b'], hour: ['c'] },
  })
  const client = ownClient(cluster.bootstrap)
  await cluster.advance('2h')
  expect([await beginOf(client, 'week'), await beginOf(client, 'hour')]).toEqual([0n, 1n])
  await cluster.advance('7d')
  expect(await beginOf(client, 'week')).toBe(2n)
  expect(leadersIn(cluster)).toEqual([])
  const [partition] = await describePartitions(client, 'week')
  expect(partition?.isrNodes).toHaveLength(3)
  // A record carries the client's time unless the topic uses log append time.
  await new Producer(client).send('week', [{ value: Buffer.from('new'), timestampMs: cluster.nowMs }])
  await cluster.advance('1d')
  expect(await readValues(stockClient(cluster), 'week', 1)).toEqual(['new'])
  await client.close()
})

it('expires the sessions of running members on request', async () => {
  await using cluster = await startCluster({ nodes: 1, topics: ['t'], records: { t: ['a'] } })
  const kafka = stockClient(cluster)
  const consumer = kafka.consumer({
    groupId: 'g',
    sessionTimeout: 30_000,
    heartbeatInterval: 200,
    maxWaitTimeInMs: 100,
  })
  const joined: string[] = []
  let again = (): void => {}
  const cameBack = new Promise<void>((resolve) => {
    again = resolve
  })
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    joined.push(payload.memberId)
    if (joined.length === 2) again()
  })
  await consumer.connect()
  await consumer.subscribe({ topic: 't', fromBeginning: true })
  const first = new Promise<void>((resolve) => {
    void consumer.run({ eachMessage: async () => resolve() })
  })
  await first
  await cluster.advance('20s')
  const admin = kafka.admin()
  await admin.connect()
  const members = async (): Promise<number> =>
    (await admin.describeGroups(['g'])).groups[0]?.members.length ?? -1
  expect(await members()).toBe(1)
  await cluster.advance('31s', { expireMembers: true })
  // The client is still alive: it gets UNKNOWN_MEMBER_ID and joins as a new member.
  await cameBack
  expect(new Set(joined).size).toBe(2)
  await consumer.disconnect()
  await admin.disconnect()
})

/** A kafkajs consumer with default options. */
async function startService(cluster: StartedCluster, topic: string) {
  const consumer = stockClient(cluster).consumer({ groupId: 'g' })
  const seen = { joins: 0, values: [] }
  consumer.on(consumer.events.GROUP_JOIN, () => seen.joins++)
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: async ({ message }) => void seen.values.push(String(message.value)) })
  return { seen, [Symbol.asyncDispose]: () => consumer.disconnect() }
}

async function memberIdsOf(cluster: StartedCluster): Promise<string[]> {
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const [{ members }] = await client.admin.describeGroups(['g'])
  return members.map(({ memberId }) => memberId)
}

it.each([1, 3])('keeps a running member of %d nodes, which gets a delayed record once', async (nodes) => {
  const topics = [{ name: 'retry', configs: { 'delivery.delay.ms': '5m' } }]
  await using cluster = await startCluster({ nodes, topics, configs: { 'log.segment.bytes': '16MiB' } })
  if (nodes === 3) {
    await cluster.kill(3)
    await cluster.advance('10s')
  }
  await using service = await startService(cluster, 'retry')
  const before = await memberIdsOf(cluster)
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await client.producer().send('retry', { value: 'order' })

  await cluster.advance('5m')
  await expect.poll(() => service.seen.values, { timeout: 10_000 }).toEqual(['order'])
  await cluster.advance('3d')
  expect(await memberIdsOf(cluster)).toEqual(before)
  expect(service.seen).toEqual({ joins: 1, values: ['order'] })
})

it('expires a member that has crashed, and keeps the running one through the rebalance', async () => {
  await using cluster = await startCluster({ topics: ['t'] })
  const [crashing, running] = [ownClient(cluster.bootstrap), ownClient(cluster.bootstrap)]
  const heartbeat = (client, memberId: string) =>
    client.retrying(async () => {
      const response = await client.request(1, consumerGroupHeartbeat, {
        groupId: 'g',
        memberId,
        memberEpoch: 0,
        rebalanceTimeoutMs: 60_000,
        subscribedTopicNames: ['t'],
        topicPartitions: [],
      })
      if (response.errorCode !== 0) throw brokerError(response.errorCode, 'g')
    })
  await alterGroupOffsets(running, 'g', [{ topic: 't', partition: 0, offset: 0 }])
  await heartbeat(crashing, 'crashing')
  await heartbeat(running, 'running')
  await crashing.close()

  await cluster.advance('1h')
  expect(await memberIdsOf(cluster)).toEqual(['running'])
  await running.close()
  await cluster.advance('1m')
  expect(await memberIdsOf(cluster)).toEqual([])
})

it('keeps a running member of a simulation', async () => {
  await using world = await startSimulation({ topics: ['t'] })
  const client = new Client(world.client())
  const consumer = client.consumer({ groupId: 'g', topics: ['t'], maxPollIntervalMs: 600_000 })
  await world.settled(consumer.poll({ timeoutMs: 5_000 }))
  const memberCount = async () => (await world.settled(client.admin.describeGroups(['g'])))[0].members.length
  await world.advance('1h')
  expect(await memberCount()).toBe(1)
  await world.advance('1h', { expireMembers: true })
  expect(await memberCount()).toBe(0)
})

it('ends an idle fetch long before its own wait', async () => {
  await using cluster = await startCluster({ topics: ['t'] })
  const client = ownClient(cluster.bootstrap)
  onTestFinished(() => client.close())
  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000 }] }]
  const connection = await client.connection(null)
  const { responses } = await connection.request(
    fetch,
    { maxWaitMs: 3_600_000, minBytes: 1, topics },
    { versionMax: 12 },
  )
  expect(responses).toMatchObject([{ partitions: [{ errorCode: 0, highWatermark: 0n }] }])
})

it('refuses a unit that does not fit its config, and an unknown option of advance', async () => {
  await expect(startCluster({ configs: { 'log.retention.hours': '20m' } })).rejects.toThrow(
    /whole number of hours/,
  )
  await using cluster = await startCluster()
  await expect(cluster.advance('1s', { expireMember: true })).rejects.toThrow('Did you mean "expireMembers"?')
})

it('expires the offsets of an abandoned group', async () => {
  await using cluster = await startCluster({
    nodes: 3,
    topics: ['t'],
    configs: { 'offsets.retention.minutes': 60 },
  })
  const client = ownClient(cluster.bootstrap)
  await alterGroupOffsets(client, 'g', [{ topic: 't', partition: 0, offset: 5 }])
  const committed = async () =>
    (await committedOffsets(client, 'g', [{ topic: 't', partition: 0 }]))[0]?.offset
  await cluster.advance('50m')
  expect(await committed()).toBe(5)
  await cluster.advance('30m')
  expect((await committed()) ?? -1).toBe(-1)
  await client.close()
})

it('counts the time that passed while a node was down', async () => {
  await using cluster = await startCluster({
    nodes: 3,
    topics: [{ name: 't', configs: { 'retention.ms': 3_600_000 } }],
    records: { t: ['a', 'b'] },
  })
  await cluster.kill(2)
  await cluster.advance('1d')
  await cluster.restart(2)
  const client = ownClient(cluster.bootstrap)
  await until(
    client,
    () => describePartitions(client, 't'),
    ([found]) => found?.isrNodes.length === 3,
  )
  expect(await beginOf(client, 't')).toBe(2n)
  await client.close()
})

it('follows a faked Date', async () => {
  await using cluster = await startCluster({
    topics: [{ name: 'day', configs: { 'retention.ms': 86_400_000 } }],
    records: { day: ['a'] },
    configs: { 'log.retention.check.interval.ms': '50' },
  })
  const client = ownClient(cluster.bootstrap)
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * 86_400_000 })
  onTestFinished(() => void vi.useRealTimers())
  await expect.poll(() => beginOf(client, 'day'), { timeout: 10_000 }).toBe(1n)
  await client.close()
})
