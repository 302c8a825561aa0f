import { expect, it } from 'vitest'
import { startSimulation } from '../../../src/embedded/testing.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { refreshCrc } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'

it('rejects a repeated partition, as Kafka does', async () => {
  await using cluster = await startSimulation({
    seed: 1,
    nodes: 1,
    topics: [{ name: 'orders', partitions: 2 }],
  })
  const partitions = [0, 1, 0].map((partitionIndex) => ({ partitionIndex, timestamp: -1n }))
  const request = { replicaId: -1, topics: [{ name: 'orders', partitions }] }
  const answer = await cluster.settled(cluster.client().request(1, listOffsets, request))
  expect(answer.topics[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([42, 0, 42])
})

it('returns the maximum timestamp without overflow', async () => {
  const configs = { 'message.timestamp.after.max.ms': '9223372036854775807' }
  await using cluster = await startSimulation({ seed: 1, nodes: 1, topics: [{ name: 'orders', configs }] })
  const client = cluster.client()
  await cluster.settled(client.refresh([]))
  const latest = 2n ** 63n - 1n
  const records = buildBatch([{ key: null, value: Buffer.from('v'), timestampMs: 0 }])
  for (const timestamp of [27, 35]) records.writeBigInt64BE(latest, timestamp)
  refreshCrc(records, 0)
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  const sent = { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData }
  await cluster.settled(client.request(1, produce, sent, { versionMax: 12 }))
  const partitions = [{ partitionIndex: 0, timestamp: 5n }]
  const request = { replicaId: -1, topics: [{ name: 'orders', partitions }] }
  const answer = await cluster.settled(client.request(1, listOffsets, request))
  expect(answer.topics[0]?.partitions[0]).toMatchObject({ offset: 0n, timestamp: latest })
})
