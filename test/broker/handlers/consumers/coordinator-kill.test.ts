/** Stock kafkajs consumers, all with the default client id and one host, lose their coordinator for good. */
import { setTimeout } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { startCluster } from '../../../../src/embedded/testing.ts'
import {
  groupAt,
  SHORT_WAITS,
  send,
  startStockConsumer,
  stockKafka,
  withAdmin,
} from '../../../support/stock-consumer.ts'
import { eventually } from '../../../support/wait.ts'

const configs = { 'offsets.topic.num.partitions': 3, 'group.initial.rebalance.delay.ms': 0 }
const topics = [{ name: 't', partitions: 6 }]
const each = (prefix: string) => [0, 1, 2, 3, 4, 5].map((partition) => `${prefix}${partition}`)

it('leads both members to the new coordinator, without a crash or a rebalance', async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const options = { ...SHORT_WAITS, topic: 't', groupId: await groupAt(kafka, 2, 'g'), fromBeginning: true }
  await using first = await startStockConsumer(kafka, options)
  // Members of one `Kafka` object share their offsets, so the rejoin of one would keep the other from fetching.
  await using second = await startStockConsumer(stockKafka(cluster.bootstrap), options)
  await eventually(() => first.memberIds.length === 2)
  await send(kafka, 't', ...each('before'))
  await Promise.all([first.committed(3), second.committed(3)])
  const generations = new Set<number>()
  for (const { consumer } of [first, second])
    consumer.on('consumer.commit_offsets', ({ payload }) => void generations.add(payload.groupGenerationId))
  await send(kafka, 't', 'again0')
  await eventually(() => generations.size > 0)
  const commits = [first.commits, second.commits]

  await cluster.kill(2)
  await send(kafka, 't', ...each('after'))
  await eventually(() => each('after').every((value) => [...first.values, ...second.values].includes(value)))
  await Promise.all([first.committed(commits[0] + 1), second.committed(commits[1] + 1)])

  expect({
    crashes: [...first.crashes, ...second.crashes],
    memberIds: new Set([...first.memberIds, ...second.memberIds]).size,
    generations: generations.size,
  }).toEqual({ crashes: [], memberIds: 2, generations: 1 })
}, 120_000)

it('does not disturb another group that reads other partitions', async () => {
  await using cluster = await startCluster({ nodes: 3, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const replicaAssignment = [{ partition: 0, replicas: [1, 3] }]
  await withAdmin(kafka, (admin) =>
    admin.createTopics({ topics: ['t', 'u'].map((topic) => ({ topic, replicaAssignment })) }),
  )
  const start = async (topic: string, node: number) =>
    startStockConsumer(kafka, { ...SHORT_WAITS, topic, groupId: await groupAt(kafka, node, topic) })
  await using moved = await start('t', 2)
  await using other = await start('u', 3)

  await cluster.kill(2)
  await eventually(() => moved.memberIds.length > 1)
  await send(kafka, 'u', 'after0')
  await other.committed()

  expect({ crashes: [...moved.crashes, ...other.crashes], joins: other.memberIds.length }).toEqual({
    crashes: [],
    joins: 1,
  })
}, 120_000)

it('does not disturb another group that reads the same partitions slowly', async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const options = { ...SHORT_WAITS, topic: 't', autoCommit: false }
  await using moved = await startStockConsumer(kafka, { ...options, groupId: await groupAt(kafka, 2, 'x') })
  await using other = await startStockConsumer(kafka, {
    ...options,
    groupId: await groupAt(kafka, 3, 'y'),
    onMessage: () => setTimeout(150),
  })

  await cluster.kill(2)
  const sent = []
  while (moved.crashes.length === 0 && moved.memberIds.length === 1) {
    const values = [0, 1].map((partition) => `${sent.length}-${partition}`)
    sent.push(...values)
    await send(kafka, 't', ...values)
    await other.received(values[0])
  }
  expect(other.memberIds).toHaveLength(1)
  await other.received(...sent)
}, 120_000)
