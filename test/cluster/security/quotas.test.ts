/** Quotas on a running cluster. Rates are checked in virtual time by the tests of the token buckets. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { alterClientQuotas } from '../../../src/protocol/messages/alter-client-quotas.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { describeQuorum } from '../../../src/protocol/messages/describe-quorum.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { BrokerCluster } from '../support/broker-cluster.ts'
import { ConnectionClosed, RawConnection } from '../support/raw-connection.ts'
import { batchOf, fetchBody, produceTo } from '../support/raw-requests.ts'

let cluster: BrokerCluster
let admin: RawConnection
beforeAll(async () => {
  // A burst of one second.
  cluster = await BrokerCluster.start({ settings: { 'quota.window.num': '2' } })
  admin = await connectTo(1)
})
afterAll(async () => {
  admin.close()
  await cluster.close()
})

const connectTo = (node: number) => RawConnection.open(cluster.portOf(node))

async function withQuota(entityType: string, entityName: string | null, key: string, value: number) {
  const alter = async (remove: boolean) => {
    const entries = [{ entity: [{ entityType, entityName }], ops: [{ key, value, remove }] }]
    const response = await admin.request(alterClientQuotas, 1, { entries, validateOnly: false })
    expect(response.entries[0]?.errorCode).toBe(0)
  }
  await alter(false)
  return { [Symbol.asyncDispose]: () => alter(true) }
}

function create(connection: RawConnection, version: number, names: string[], partitions = 1) {
  const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
    partitionIndex,
    brokerIds: [1, 2, 3],
  }))
  const topics = names.map((name) => ({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments,
    configs: [],
  }))
  return connection.request(createTopics, version, { topics, timeoutMs: 30_000 })
}

it('acknowledges a write over the quota, and delays the requests that are pipelined behind it', async () => {
  await create(admin, 7, ['produced'])
  await using _ = await withQuota('user', null, 'producer_byte_rate', 100_000)
  const client = await connectTo(1)
  const partitionData = [{ index: 0, records: batchOf(['x'.repeat(150_000)]) }]
  const body = { acks: 1, timeoutMs: 30_000, topicData: [{ name: 'produced', partitionData }] }
  const startedMs = performance.now()
  const [first, second] = [client.post(produce, 8, body), client.post(produce, 8, body)]
  const response = await client.response(produce, 8, first)
  expect(response.responses[0]?.partitionResponses[0]?.errorCode).toBe(0)
  expect(response.throttleTimeMs).toBeGreaterThan(0)
  await client.response(produce, 8, second)
  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(500)
  client.close()
})

it('limits and throttles the fetches of consumers, but not of followers', async () => {
  await create(admin, 7, ['fetched'])
  await using _ = await withQuota('client-id', null, 'consumer_byte_rate', 10_000)
  // acks=all would time out if the followers were held to this quota.
  for (let batch = 0; batch < 10; batch++)
    expect((await produceTo(admin, 'fetched', batchOf(['x'.repeat(100_000)]))).errorCode).toBe(0)
  const client = await connectTo(1)
  const response = await client.request(fetch, 11, fetchBody('fetched'))
  expect(response.responses[0]?.partitions[0]?.records?.length).toBeLessThan(200_000)
  expect(response.throttleTimeMs).toBeGreaterThan(8_000)
  client.close()
})

it('throttles a client that uses too much request time, for at most one window', async () => {
  await using _ = await withQuota('client-id', 'raw', 'request_percentage', 0.0001)
  const client = await connectTo(2)
  const { throttleTimeMs } = await client.request(metadata, 9, { topics: null })
  expect(throttleTimeMs).toBeGreaterThan(0)
  expect(throttleTimeMs).toBeLessThanOrEqual(1_001)
  client.close()
})

it('keeps one mutation quota for a client whose requests different brokers forward', async () => {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const controller = (await admin.request(describeQuorum, 0, { topics })).topics[0]?.partitions[0]?.leaderId
  const [first, second] = await Promise.all([1, 2, 3].filter((node) => node !== controller).map(connectTo))
  await using _ = await withQuota('user', 'ANONYMOUS', 'controller_mutation_rate', 0.01)
  const response = await create(first, 7, ['a', 'b'], 2)
  expect(response.topics.map((topic) => topic.errorCode)).toEqual([0, errorCode.THROTTLING_QUOTA_EXCEEDED])
  expect(response.throttleTimeMs).toBeGreaterThan(100_000)
  expect((await create(second, 7, ['b'])).topics[0]?.errorCode).toBe(errorCode.THROTTLING_QUOTA_EXCEEDED)
  // Before version 6 a client does not know that error, so it is only delayed.
  const old = await connectTo(1)
  expect((await create(old, 5, ['b'])).topics[0]?.errorCode).toBe(0)
  for (const connection of [first, second, old]) connection.close()
})

it('closes the connections of an address that exceeds its rate', async () => {
  await using _ = await withQuota('ip', '127.0.0.1', 'connection_creation_rate', 1)
  const connections = await Promise.all([3, 3, 3, 3].map(connectTo))
  const results = await Promise.allSettled(connections.map((one) => one.request(metadata, 9, { topics: [] })))
  expect(results).toContainEqual({ status: 'rejected', reason: expect.any(ConnectionClosed) })
  for (const connection of connections) connection.close()
})
