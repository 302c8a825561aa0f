/** Applications whose group has no commit, or one that no longer exists, with stock kafkajs and Sluice's own clients. */
import { expect, it } from 'vitest'
import { Client } from '../../../../src/client/index.ts'
import { createApplicationCluster, describeGroup } from '../../../../src/client/internal.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { Kafka } from '../../../../src/kafkajs/index.ts'
import {
  groupAt,
  SHORT_WAITS,
  send,
  startStockConsumer,
  stockKafka,
  withAdmin,
} from '../../../support/stock-consumer.ts'
import { until } from '../../../support/wait.ts'

const configs = { 'offsets.topic.num.partitions': 3, 'group.initial.rebalance.delay.ms': 0 }
const topics = [{ name: 't', partitions: 2 }]
const options = { ...SHORT_WAITS, topic: 't', groupId: 'g' }
const feed = { ...options, autoCommit: false }
const slow = { timeout: 120_000 }

const LIBRARIES = {
  kafkajs: stockKafka,
  'sluice/kafkajs': (brokers) => new Kafka({ brokers, logLevel: 0 }),
}

async function lagsOf(cluster, groupId = 'g'): Promise<(number | null)[]> {
  const connections = createApplicationCluster({ bootstrap: cluster.bootstrap })
  const { partitions } = await describeGroup(connections, groupId).finally(() => connections.close())
  return partitions.map(({ lag }) => lag)
}

/** Its lag is unknown from then on, because no broker knows how far it has read. */
function untilCommitless(cluster, groupId = 'g'): Promise<unknown> {
  return until('the proof', 60_000, async () => (await lagsOf(cluster, groupId)).includes(null))
}

it.each(Object.keys(LIBRARIES))(
  'a feed of %s repeats nothing for a second member, and gets only new records after a restart',
  slow,
  async (library) => {
    await using cluster = await startCluster({ nodes: 3, topics, configs })
    const [kafka, app] = [stockKafka, LIBRARIES[library]].map((create) => create(cluster.bootstrap))
    await send(kafka, 't', 'old0')
    const first = await startStockConsumer(app, feed)
    await send(kafka, 't', 'a0', 'a1')
    await first.received('a0', 'a1')
    await untilCommitless(cluster)

    const second = await startStockConsumer(LIBRARIES[library](cluster.bootstrap), feed)
    await until('the rejoin', 60_000, () => first.memberIds.length > 1)
    await first.positioned()
    await send(kafka, 't', 'b0', 'b1')
    await until('both records', 60_000, () => first.values.length + second.values.length >= 4)
    for (const { consumer } of [first, second]) await consumer.disconnect()

    await send(kafka, 't', 'stale0', 'stale1')
    expect(await lagsOf(cluster)).toEqual([0, 0])
    await using third = await startStockConsumer(app, feed)
    await send(kafka, 't', 'c0', 'c1')
    await third.received('c0', 'c1')
    const values = [first, second, third].flatMap((one) => one.values)
    expect(values.sort()).toEqual(['a0', 'a1', 'b0', 'b1', 'c0', 'c1'])
  },
)

it("a feed gets nothing again when its coordinator's node dies", slow, async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const groupId = await groupAt(kafka, 2, 'g')
  await using reader = await startStockConsumer(kafka, { ...feed, groupId })
  await send(kafka, 't', 'a0', 'a1')
  await reader.received('a0', 'a1')
  await untilCommitless(cluster, groupId)
  await cluster.kill(2)
  await until('a rejoin', 60_000, () => reader.memberIds.length > 1)
  await reader.positioned()
  await send(kafka, 't', 'b0', 'b1')
  await reader.received('b0', 'b1')
  expect({ values: reader.values.sort(), crashes: reader.crashes }).toEqual({
    values: ['a0', 'a1', 'b0', 'b1'],
    crashes: [],
  })
})

it(
  'a group that fails on its first record keeps it, beside a feed with the same client id',
  slow,
  async () => {
    await using cluster = await startCluster({ topics, configs })
    const kafka = stockKafka(cluster.bootstrap)
    const failed = Promise.withResolvers<void>()
    const onMessage = async () => {
      failed.resolve()
      throw new Error('the database is down')
    }
    const failing = await startStockConsumer(kafka, { ...options, onMessage })
    await using other = await startStockConsumer(kafka, { ...feed, groupId: 'other' })
    await send(kafka, 't', 'a0', 'b0')
    await Promise.all([failed.promise, other.received('a0', 'b0')])
    await other.fetchedAgain()
    await failing.consumer.disconnect()

    await using fixed = await startStockConsumer(kafka, options)
    await fixed.received('a0', 'b0')
    expect(fixed.values).toEqual(['a0', 'b0'])
  },
)

it.each(['classic', 'consumer'])(
  'a feed of sluice/client gets only new records after a restart, with the %s protocol',
  slow,
  async (protocol) => {
    await using cluster = await startCluster({ topics, configs })
    const kafka = stockKafka(cluster.bootstrap)
    await using client = new Client({ bootstrap: cluster.bootstrap })
    const values = []
    const run = async (value: string) => {
      await using consumer = client.consumer({
        groupId: 'g',
        topics: ['t'],
        protocol,
        offsetReset: 'latest',
        autoCommit: false,
      })
      const poll = async () => {
        for (const { records } of await consumer.poll({ timeoutMs: 100 }))
          values.push(...records.map((one) => String(one.value)))
      }
      const isPlaced = () =>
        consumer.assignment.some((id) => id.partition === 0 && consumer.position(id) !== null)
      await until('a position', 60_000, () => poll().then(isPlaced))
      await send(kafka, 't', value)
      await until(value, 60_000, () => poll().then(() => values.includes(value)))
      await poll()
    }
    await run('a0')
    await send(kafka, 't', 'stale0')
    await run('b0')
    expect(values).toEqual(['a0', 'b0'])
  },
)

it('`fromBeginning` holds for a group that has run without it', slow, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  await send(kafka, 't', 'a0', 'b0')
  await (await startStockConsumer(kafka, options)).consumer.disconnect()
  await using reader = await startStockConsumer(kafka, { ...options, fromBeginning: true })
  await reader.received('a0', 'b0')
  expect(reader.values).toEqual(['a0', 'b0'])
})

it('deleted records are no lag, for Sluice and for a tool that reads the commit', slow, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const first = await startStockConsumer(kafka, options)
  await send(kafka, 't', 'a0')
  await first.committed()
  await first.consumer.disconnect()
  await send(kafka, 't', 'purged0', 'purged0')
  await withAdmin(kafka, async (admin) => {
    await admin.fetchTopicOffsets('t')
    await admin.deleteTopicRecords({ topic: 't', partitions: [{ partition: 0, offset: '-1' }] })
  })
  expect(await lagsOf(cluster)).toEqual([0, 0])

  await using second = await startStockConsumer(kafka, options)
  const committed = () => withAdmin(kafka, (admin) => admin.fetchOffsets({ groupId: 'g', topics: ['t'] }))
  await expect.poll(async () => (await committed())[0].partitions[0].offset, { timeout: 30_000 }).toBe('-1')
  await send(kafka, 't', 'b0')
  await second.received('b0')
})

it.each(['running', 'busy', 'stopped'])(
  'a %s group reads a recreated topic with fewer partitions from its beginning',
  slow,
  async (state) => {
    await using cluster = await startCluster({
      nodes: 3,
      topics,
      configs: { ...configs, 'auto.create.topics.enable': state === 'running' },
    })
    const kafka = stockKafka(cluster.bootstrap)
    const [isHandling, work] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const onMessage = async ({ message }) => {
      if (String(message.value) !== 'last0') return
      isHandling.resolve()
      if (state === 'busy') await work.promise
    }
    await using first = await startStockConsumer(kafka, { ...options, onMessage })
    await send(kafka, 't', 'old0', 'old1')
    await first.received('old0', 'old1')
    await send(kafka, 't', 'last0')
    await isHandling.promise
    if (state === 'stopped') await first.consumer.disconnect()

    await withAdmin(kafka, async (admin) => {
      await admin.deleteTopics({ topics: ['t'] })
      await admin.createTopics({ topics: [{ topic: 't', numPartitions: 1 }] })
    })
    await send(kafka, 't', 'a0', 'b0', 'c0')
    work.resolve()
    await using reader = state === 'stopped' ? await startStockConsumer(kafka, options) : first
    await reader.received('a0', 'b0', 'c0')
    expect({ values: reader.values.filter((value) => value.length === 2), crashes: reader.crashes }).toEqual({
      values: ['a0', 'b0', 'c0'],
      crashes: [],
    })
  },
)
