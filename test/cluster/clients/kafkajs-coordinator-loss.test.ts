/** A kafkajs group with default options keeps reading when the process of its coordinator ends and does not return. */
import { expect, it, onTestFinished } from 'vitest'
import { groupAt, send, startStockConsumer, stockKafka, withAdmin } from '../../support/stock-consumer.ts'
import { BrokerCluster } from '../support/broker-cluster.ts'

it.each(['SIGKILL', 'SIGTERM'] as const)(
  'continues with its member id after %s',
  { timeout: 180_000 },
  async (signal) => {
    const cluster = await BrokerCluster.start({ settings: { 'offsets.topic.num.partitions': '3' } })
    onTestFinished(() => cluster.close())
    const kafka = stockKafka([1, 2, 3].map((node) => `${cluster.hostOf(node)}:${cluster.portOf(node)}`))
    await withAdmin(kafka, (admin) => admin.createTopics({ topics: [{ topic: 't', numPartitions: 3 }] }))
    await using reader = await startStockConsumer(kafka, {
      topic: 't',
      groupId: await groupAt(kafka, 2, 'g'),
    })
    await send(kafka, 't', 'before0', 'before1', 'before2')
    await reader.committed(3)

    await cluster.kill(2, signal)
    await send(kafka, 't', 'after0', 'after1', 'after2')
    await reader.received('after0', 'after1', 'after2')
    await reader.committed(4)

    expect({ crashes: reader.crashes, memberIds: new Set(reader.memberIds).size }).toEqual({
      crashes: [],
      memberIds: 1,
    })
  },
)
