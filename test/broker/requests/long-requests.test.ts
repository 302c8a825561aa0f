/** Requests with long lists or long names, which are within their budgets. */

import { expect, it } from 'vitest'
import { startSimulation } from '../../../src/embedded/testing.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { describeConfigs } from '../../../src/protocol/messages/describe-configs.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../src/protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../src/protocol/messages/offset-fetch.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { replicaCluster } from '../../simulation/scenarios/replica-cluster.ts'

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `name-${index}`)
const topicOf = (name: string) => ({
  name,
  numPartitions: 2,
  replicationFactor: 1,
  assignments: [],
  configs: [],
})

async function start() {
  const cluster = await startSimulation({
    seed: 1,
    nodes: 1,
    configs: { 'offsets.topic.num.partitions': '1' },
  })
  const client = cluster.client()
  const send = (api, body, versionMax?: number) =>
    cluster.settled(client.request(1, api, body, { versionMax }))
  await send(createTopics, { topics: [topicOf('orders')] })
  return Object.assign(cluster, { send })
}

it.each([8, 12])(
  'joins the slices of Metadata %i in order, and describes a repeated topic once',
  async (version) => {
    await using cluster = await start()
    const names = ['orders', ...namesOf(2 * limits.entriesPerSliceMax)]
    const topics = [...names, 'orders'].map((name) => ({ name }))
    const response = await cluster.send(metadata, { topics, allowAutoTopicCreation: false }, version)
    expect(response.topics.map(({ name }) => name)).toEqual(names)
    expect(response.topics[0].partitions).toHaveLength(2)
    expect(response.brokers).toHaveLength(1)
  },
)

it('serves long requests of several clients in turn', async () => {
  await using cluster = await start()
  const names = namesOf(limits.entriesPerSliceMax / 2)
  const resources = names.map((resourceName) => ({ resourceType: 32, resourceName, configurationKeys: null }))
  const pending = [1, 2, 3].map(() => cluster.client().request(1, describeConfigs, { resources }))
  for (const { results } of await cluster.settled(Promise.all(pending)))
    expect(results.map(({ resourceName }) => resourceName)).toEqual(names)
})

it('writes one record for a partition that a commit or a deletion repeats', async () => {
  await using cluster = await start()
  await cluster.send(findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
  const requested = { groups: [{ groupId: 'g', topics: null }] }
  await expect.poll(async () => (await cluster.send(offsetFetch, requested, 8)).groups[0].errorCode).toBe(0)
  const recordCount = async () => {
    const topics = [{ name: '__consumer_offsets', partitions: [{ partitionIndex: 0, timestamp: -1n }] }]
    return (await cluster.send(listOffsets, { replicaId: -1, topics })).topics[0].partitions[0].offset
  }
  const partitions = namesOf(3_000).map((_, index) => ({
    partitionIndex: 0,
    committedOffset: BigInt(index),
    committedMetadata: '',
  }))
  const body = { groupId: 'g', memberId: '', topics: [{ name: 'orders', partitions }] }

  await cluster.send(offsetCommit, body, 8)
  expect(await recordCount()).toBe(1n)
  expect((await cluster.send(offsetFetch, requested, 8)).groups[0].topics[0].partitions).toMatchObject([
    { committedOffset: 2_999n },
  ])
  await cluster.send(offsetDelete, body)
  expect(await recordCount()).toBe(2n)
})

it('lists a bounded number of rejected records in one Produce response', async () => {
  await using cluster = await start()
  const configs = [{ name: 'cleanup.policy', value: 'compact' }]
  const { topics } = await cluster.send(createTopics, { topics: [{ ...topicOf('keyed'), configs }] })
  const records = buildBatch(Array(1_000).fill({ key: null, value: null, timestampMs: 1 }))
  const topicData = [{ topicId: topics[0].topicId, partitionData: Array(20).fill({ index: 0, records }) }]
  const { responses } = await cluster.send(produce, { acks: 1, timeoutMs: 1_000, topicData })
  const results = responses[0].partitionResponses
  expect(results.map((result) => result.errorCode)).toEqual(Array(20).fill(errorCode.INVALID_RECORD))
  expect(results.flatMap(({ recordErrors }) => recordErrors)).toHaveLength(limits.recordErrorsPerResponseMax)
})

it('shortens an error message that quotes the longest name', async () => {
  await using cluster = await start()
  const { topics } = await cluster.send(createTopics, { topics: [topicOf('n'.repeat(32_767))] })
  expect(topics).toMatchObject([
    { errorCode: errorCode.INVALID_TOPIC_EXCEPTION, errorMessage: expect.stringMatching(/n…$/) },
  ])
})

it('serves a long request while another one waits for a replica', async () => {
  const settings = { 'broker.session.timeout.ms': '60000' }
  const { simulation, write } = await replicaCluster({ nodes: 3, replicas: [1, 2], settings })
  await write('key', 'value')
  simulation.node(2).freeze(simulation.queue.nowMs + 20_000)
  const names = namesOf(limits.entriesPerSliceMax + 1)
  const topics = ['t', ...names].map((name) => ({ name, partitions: [{ partitionIndex: 0, offset: -1n }] }))
  let isDeleting = true
  const deletion = simulation.client('deleter').request(1, deleteRecords, { topics, timeoutMs: 20_000 })
  void deletion.finally(() => (isDeleting = false)).catch(() => {})
  await simulation.pass(100)

  const body = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: false }
  const described = await simulation.settled(simulation.client('other').request(1, metadata, body))
  expect([described.topics.length, isDeleting]).toEqual([names.length, true])
})
