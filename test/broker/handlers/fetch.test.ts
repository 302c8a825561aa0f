/** A consumer's parked fetch, with real handlers on an in-memory network and clock. */

import { expect, it, vi } from 'vitest'
import { PartitionWatchers } from '../../../src/broker/partitions/partition-watchers.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { retain } from '../../storage/support/cleaning.ts'
import { startReplicas } from '../replication/replica-cluster.ts'
import { fetchFrom, produceTo } from '../replication/replication-requests.ts'

it.each([
  ['more bytes than arrive', 2],
  ['as many bytes as arrive', 1],
])(
  'wakes on the next record even if retention removed old segments meanwhile, %s',
  async (_case, segments) => {
    const made = await startReplicas({
      assignments: [[1]],
      racks: [null],
      logConfig: { segmentBytes: 300, retentionMs: -1 },
    })
    const producer = await made.connect(1)
    const produce = () => made.settle(produceTo(producer, made.topicId, { value: 'v'.repeat(200) }))
    for (let i = 0; i < 3; i++) await produce()
    const log = made.node(1).partition().log as Log
    log.deleteRecordsBefore(segments)
    const consumer = await made.connect(1)
    const waiting = made.settle(fetchFrom(consumer, made.topicId, { offset: 3, maxWaitMs: 30_000 }))
    await made.run(20)
    expect(retain(made, log)).toBeGreaterThan(0)
    const sinceMs = made.clock.nowMs
    const produced = produce()
    const { part } = await waiting
    await produced
    expect(part?.records?.length).toBeGreaterThan(0)
    expect(made.clock.nowMs - sinceMs).toBeLessThan(100)
  },
)

it('does not reread the log for every batch when min_bytes is large', async () => {
  const made = await startReplicas({ assignments: [[1]], racks: [null] })
  const producer = await made.connect(1)
  const consumer = await made.connect(1)
  const partition = { partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000_000 }
  const request = {
    maxWaitMs: 30_000,
    minBytes: 20_000,
    maxBytes: 1_000_000,
    isolationLevel: 0,
    topics: [{ topicId: made.topicId, partitions: [partition] }],
    forgottenTopicsData: [],
  }
  // Write during each sync, so that the log end offset stays above the high watermark.
  const { storage } = made.node(1)
  storage.later = (callback, operation) => made.clock.schedule(operation === 'sync' ? 4 : 1, callback)
  const reads = vi.spyOn(made.node(1).partition().log, 'read')
  const produced: Promise<unknown>[] = []
  const produce = async (): Promise<void> => {
    produced.push(produceTo(producer, made.topicId, { acks: 1, value: 'v'.repeat(100) }))
    await made.run(1)
  }
  for (let i = 0; i < 20; i++) await produce()
  let isAnswered = false
  const waiting = made.settle(consumer.request(fetch, request)).then((answer) => {
    isAnswered = true
    return answer.responses[0]?.partitions[0]?.records?.length ?? 0
  })
  for (let i = 0; i < 500 && !isAnswered; i++) await produce()
  expect(await waiting).toBeGreaterThanOrEqual(20_000)
  await made.settle(Promise.all(produced))
  expect(produced.length).toBeGreaterThan(100)
  expect(reads.mock.calls.length).toBeLessThan(20)
})

it('watches each partition once if one advances while another is being read', async () => {
  const made = await startReplicas({ assignments: [[1], [1]], racks: [null] })
  const producer = await made.connect(1)
  const produce = (index: number) => made.settle(produceTo(producer, made.topicId, { index }))
  for (const index of [0, 1]) await produce(index)
  const waits = vi.spyOn(PartitionWatchers.prototype, 'add')
  const ends = vi.spyOn(PartitionWatchers.prototype, 'remove')
  // The second one is read from a slow disk.
  const { log } = made.node(1).partition(1)
  const read = log.read.bind(log)
  let isRead = false
  vi.spyOn(log, 'read').mockImplementationOnce((fromOffset, options, done) => {
    made.clock.schedule(50, () => {
      isRead = true
      read(fromOffset, options, done)
    })
  })
  const consumer = await made.connect(1)
  const partitions = [0, 1].map((partition) => ({
    partition,
    fetchOffset: 0n,
    partitionMaxBytes: 1_000_000,
  }))
  const answer = consumer.request(fetch, {
    maxWaitMs: 500,
    minBytes: 100_000,
    maxBytes: 1_000_000,
    isolationLevel: 0,
    topics: [{ topicId: made.topicId, partitions }],
    forgottenTopicsData: [],
  })
  await made.run(10)
  await produce(0)
  expect(isRead).toBe(false)
  await made.settle(answer)
  expect(waits.mock.calls.length).toBeGreaterThan(2)
  expect(ends.mock.calls.length).toBe(waits.mock.calls.length)
})

it.each([
  ['stops reading once a batch misses a nearly full response', 10_400, [true, false, false]],
  ['still adds smaller batches to a response with space', 15_000, [true, false, true]],
])('%s', async (_case, maxBytes, haveRecords) => {
  const made = await startReplicas({ assignments: [[1], [1], [1]], racks: [null] })
  const client = await made.connect(1)
  for (const [index, sizeBytes] of [10_000, 10_000, 10].entries())
    await made.settle(produceTo(client, made.topicId, { index, value: 'v'.repeat(sizeBytes) }))
  const reads = vi.spyOn(made.node(1).partition(2).log, 'read')
  const partitions = [0, 1, 2].map((partition) => ({ partition, fetchOffset: 0n, partitionMaxBytes: 20_000 }))
  const topics = [{ topicId: made.topicId, partitions }]
  const { responses } = await made.settle(
    client.request(fetch, { maxWaitMs: 0, minBytes: 1, maxBytes, topics }),
  )
  expect(responses[0].partitions.map(({ records }) => records.length > 0)).toEqual(haveRecords)
  expect(reads).toHaveBeenCalledTimes(haveRecords[2] ? 1 : 0)
})

it('limits the response to fetch.max.bytes', async () => {
  const settings = { 'fetch.max.bytes': '1024' }
  const made = await startReplicas({ assignments: [[1]], racks: [null], settings })
  const client = await made.connect(1)
  for (let i = 0; i < 4; i++) await made.settle(produceTo(client, made.topicId, { value: 'v'.repeat(300) }))
  const { part } = await made.settle(fetchFrom(client, made.topicId, { offset: 0 }))
  expect(part?.records?.length).toBeGreaterThan(300)
  expect(part?.records?.length).toBeLessThanOrEqual(1024)
})
