import { expect, it, vi } from 'vitest'
import { Producer } from '../../../src/client/producer/producer.ts'
import { startSimulation } from '../../../src/embedded/testing.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { isCrcValid } from '../../../src/protocol/records/batch.ts'
import { limits } from '../../../src/runtime/limits.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { ReplicaCluster } from '../replication/replica-cluster.ts'
import { batch, produceTo } from '../replication/replication-requests.ts'

it('rejects writes to an internal topic', async () => {
  await using cluster = await startSimulation({ seed: 1, nodes: 1 })
  for (const idempotent of [true, false]) {
    const producer = new Producer(cluster.client(), { idempotent })
    const sent = producer.send('__consumer_offsets', [{ key: Buffer.from('k'), value: null }])
    await expect(cluster.settled(sent)).rejects.toThrow('Cannot append to internal topic __consumer_offsets')
  }
})

it('keeps pending writes intact when the handler throws', async () => {
  const made = await ReplicaCluster.start({ assignments: [[1], [1]], racks: [null] })
  const { topicId } = made
  const node = made.node(1)
  const { segments } = (node.partition(1).log as Log).state
  vi.spyOn(segments, 'active', 'get').mockImplementation(() => {
    throw new Error('a bug')
  })
  // Large enough to be written asynchronously.
  const value = 'v'.repeat(limits.syncWriteBytesMax)
  node.storage.later = (callback) => made.clock.schedule(20, callback)
  const [producer, other] = [await made.connect(1), await made.connect(1)]
  const partitionData = [0, 1].map((index) => ({ index, records: batch(1, value) }))
  const request = {
    transactionalId: null,
    acks: -1,
    timeoutMs: 1_000,
    topicData: [{ topicId, partitionData }],
  }
  const failing = made.settle(producer.request(produce, request))
  await expect(failing).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  await made.settle(produceTo(other, topicId, { value: 'w'.repeat(2 * value.length) }))
  expect(isCrcValid(node.bytes(0), 0)).toBe(true)
  expect(node.metric('kafka_network_request_memory_bytes')).toBe(0)
  await made.stop()
})
