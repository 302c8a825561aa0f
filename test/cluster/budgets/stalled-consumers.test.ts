/** Consumers that request a large record and never read it take bounded memory, and starve no other consumer. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { encodeRequest } from '../../../src/protocol/header.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { shareFetch } from '../../../src/protocol/messages/share-fetch.ts'
import { RawQueue } from '../../broker/share/raw-queue.ts'
import type { BrokerProcess } from '../support/broker-process.ts'
import { batchOf, createTopic, fetchBody, fetchFrom, produceTo } from '../support/raw-requests.ts'
import { peakMegabytes, startProbedBroker } from './probed-broker.ts'

const CONSUMERS = 150
const LARGE_BYTES = 10_000_000
const MEDIUM_BYTES = 900_000
const ADDED_MEGABYTES_MAX = 150
const USUAL_LIMITS = { partitionMaxBytes: 1_048_576, maxWaitMs: 500 }

let broker: BrokerProcess
let queue: RawQueue
const stalled: Socket[] = []

beforeEach(async () => {
  broker = await startProbedBroker()
  queue = await RawQueue.create(broker.port, { topic: { 'max.message.bytes': '20000000' } })
  await produceTo(queue.admin, queue.name, batchOf(['x'.repeat(LARGE_BYTES)]))
  await createTopic(queue.admin, 'medium')
  await produceTo(queue.admin, 'medium', batchOf(['x'.repeat(MEDIUM_BYTES)]))
})

afterEach(async () => {
  for (const socket of stalled.splice(0)) socket.destroy()
  queue.close()
  await broker.close()
})

/** Resolves when every consumer has the first bytes of its response. */
async function stall(requests: readonly Buffer[][]): Promise<void> {
  const responding = requests.map((request) => {
    const socket = connect(broker.port, '127.0.0.1').on('error', () => {})
    stalled.push(socket)
    socket.write(Buffer.concat(request))
    return once(socket, 'readable')
  })
  await Promise.all(responding)
}

async function expectOthersServed(): Promise<void> {
  const medium = await fetchFrom(queue.admin, 'medium', { partitionMaxBytes: 1_000 })
  expect(medium.records?.length).toBeGreaterThan(MEDIUM_BYTES)
  // This one waits until the broker has closed a stalled connection.
  const large = await fetchFrom(queue.admin, queue.name, { ...USUAL_LIMITS, maxWaitMs: 40_000 })
  expect(large.records?.length).toBeGreaterThan(LARGE_BYTES)
}

it('bounds the memory of Fetch', async () => {
  const before = peakMegabytes(broker)
  const request = encodeRequest(fetch, 11, 1, 'stalled', fetchBody(queue.name, USUAL_LIMITS))
  await stall(Array(CONSUMERS).fill(request))
  await expectOthersServed()
  expect(peakMegabytes(broker) - before).toBeLessThanOrEqual(ADDED_MEGABYTES_MAX)
})

it('bounds the memory of ShareFetch', async () => {
  // A group delivers the record to only one member at a time.
  const groupIds = Array.from({ length: 40 }, (_, index) => `group-${index}`)
  for (const groupId of groupIds) await queue.initialize(0, 0, groupId)
  const before = peakMegabytes(broker)
  const topics = (await queue.member()).topics()
  const limits = { maxWaitMs: 500, minBytes: 1, maxBytes: 1_048_576, maxRecords: 1, batchSize: 1 }
  const session = { memberId: randomUUID(), shareSessionEpoch: 0, topics, forgottenTopicsData: [] }
  await stall(
    groupIds.map((groupId) => encodeRequest(shareFetch, 2, 1, 'stalled', { groupId, ...session, ...limits })),
  )
  const member = await queue.member()
  expect(await member.fetch({ maxWaitMs: 40_000, maxBytes: 1_048_576 })).toBe('p0 0-0#1 batches 0')
  await expectOthersServed()
  expect(peakMegabytes(broker) - before).toBeLessThanOrEqual(ADDED_MEGABYTES_MAX)
})

it('waits for the memory of a large batch, although another partition has records', async () => {
  await stall(Array(8).fill(encodeRequest(fetch, 11, 1, 'stalled', fetchBody(queue.name, USUAL_LIMITS))))
  const body = fetchBody(queue.name, { ...USUAL_LIMITS, maxWaitMs: 40_000 })
  const topics = [...body.topics, ...fetchBody('medium').topics]
  const { responses } = await queue.admin.request(fetch, 11, { ...body, topics })
  expect(responses[0].partitions[0].records?.length).toBeGreaterThan(LARGE_BYTES)
})
