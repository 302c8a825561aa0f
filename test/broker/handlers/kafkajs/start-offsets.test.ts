/** A stock kafkajs consumer that starts at the end gets what arrives in empty and added partitions while it is away. */
import kafkajs from 'kafkajs'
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

const configs = { 'offsets.topic.num.partitions': 3, 'group.initial.rebalance.delay.ms': 0 }
const topics = [{ name: 't', partitions: 4 }]
const options = { ...SHORT_WAITS, topic: 't', groupId: 'g' }
const TIMEOUT_MS = 120_000

const grow = (kafka, count: number) =>
  withAdmin(kafka, (admin) => admin.createPartitions({ topicPartitions: [{ topic: 't', count }] }))

async function offsetsOf(kafka, groupId = 'g'): Promise<string> {
  const [{ partitions }] = await withAdmin(kafka, (admin) => admin.fetchOffsets({ groupId, topics: ['t'] }))
  return partitions.map(({ offset }) => offset).join(' ')
}

it('gets every record through the kill of its coordinator, and no older ones', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ nodes: 3, topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  await send(kafka, 't', 'old3')
  const groupId = await groupAt(kafka, 2, 'g')
  await using reader = await startStockConsumer(kafka, { ...options, groupId })
  await send(kafka, 't', 'first0')
  await reader.committed()
  expect(await offsetsOf(kafka, groupId)).toBe('1 0 0 -1')

  await cluster.kill(2)
  await send(kafka, 't', 'after1', 'after2')
  await reader.received('after1', 'after2')
  expect({ crashes: reader.crashes, values: [...new Set(reader.values)].sort() }).toEqual({
    crashes: [],
    values: ['after1', 'after2', 'first0'],
  })
})

it('gets what arrived between its start and its first commit', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const first = await startStockConsumer(kafka, { ...options, autoCommit: false })
  await send(kafka, 't', 'first0', 'early1')
  await first.received('first0', 'early1')
  expect(await offsetsOf(kafka)).toBe('-1 -1 -1 -1')
  await first.consumer.commitOffsets([{ topic: 't', partition: 0, offset: '1' }])
  await first.consumer.disconnect()

  await grow(kafka, 5)
  await send(kafka, 't', 'away2', 'away4')
  await using second = await startStockConsumer(kafka, options)
  await second.received('early1', 'away2', 'away4')
  expect(second.values).toHaveLength(3)
})

it('reads added partitions from their beginning, long before its metadata expires', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  await using reader = await startStockConsumer(kafka, options)
  await send(kafka, 't', 'first0')
  await reader.committed()

  await grow(kafka, 6)
  await send(kafka, 't', 'added4', 'added5')
  await reader.received('added4', 'added5')
  expect(reader.crashes).toEqual([])
})

/** Gives the group's only member these partitions. */
const pinnedTo = (partitions: number[]) => () => ({
  name: 'pinned',
  version: 0,
  protocol: ({ topics }) => ({
    name: 'pinned',
    metadata: kafkajs.AssignerProtocol.MemberMetadata.encode({ version: 0, topics }),
  }),
  assign: async ({ members: [{ memberId }] }) => [
    {
      memberId,
      memberAssignment: kafkajs.AssignerProtocol.MemberAssignment.encode({
        version: 0,
        assignment: { t: partitions },
      }),
    },
  ],
})

it('has no offsets for the partitions that its assigner leaves out', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const start = (...partitions: number[]) =>
    startStockConsumer(kafka, { ...options, partitionAssigners: [pinnedTo(partitions)] })
  const first = await start(0, 1)
  await send(kafka, 't', 'first0')
  await first.committed()
  await grow(kafka, 6)
  await send(kafka, 't', 'other2', 'added4', 'added5', 'second0')
  await first.committed(2)
  await first.consumer.disconnect()
  expect(await offsetsOf(kafka)).toBe('2 0 -1 -1 -1 -1')

  for (const partition of [5, 4]) {
    await using reader = await start(partition)
    await reader.committed()
    expect(reader.values).toEqual([`added${partition}`])
  }
  expect(await offsetsOf(kafka)).toBe('2 0 -1 -1 1 1')
})

it('starts at the end again after resetOffsets and after deleteGroups', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ topics, configs })
  const kafka = stockKafka(cluster.bootstrap)
  const removals = [
    (admin) => admin.resetOffsets({ groupId: 'g', topic: 't' }),
    (admin) => admin.deleteGroups(['g']),
    () => {},
  ]
  for (const remove of removals) {
    const reader = await startStockConsumer(kafka, options)
    await send(kafka, 't', 'new0')
    await reader.committed()
    await reader.consumer.disconnect()
    expect(reader.values).toEqual(['new0'])
    await withAdmin(kafka, async (admin) => remove(admin))
    await send(kafka, 't', 'missed0', 'missed1')
  }
})

it('commits only its own offsets with the config off', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({
    topics,
    configs: { ...configs, 'group.start.offsets.enable': false },
  })
  const kafka = stockKafka(cluster.bootstrap)
  await using reader = await startStockConsumer(kafka, options)
  await send(kafka, 't', 'first0')
  await reader.committed()
  await grow(kafka, 5)
  expect(await offsetsOf(kafka)).toBe('1 -1 -1 -1 -1')
})
