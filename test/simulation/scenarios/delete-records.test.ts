/** An acknowledged DeleteRecords survives a power cut. */
import { describe, expect, it } from 'vitest'
import { Producer } from '../../../src/client/producer/producer.ts'
import { errorName } from '../../../src/protocol/errors.ts'
import { NO_SEGMENT, verifyReplica } from '../../../src/protocol/extensions/verification.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { createTopic, deleteRecordsBefore, deleteTopic } from '../../client/admin-calls.ts'
import { type ReplicaCluster, replicaCluster } from './replica-cluster.ts'

/** The periodic checkpoint must not help. */
const settings = { 'replica.high.watermark.checkpoint.interval.ms': '20000' }

async function deleteAndCutPower({ simulation, client }: ReplicaCluster, offset: number): Promise<void> {
  const deleted = deleteRecordsBefore(client, 't', 0, offset).then((lowWatermark) => {
    for (const node of simulation.nodes) node.losePower()
    return lowWatermark
  })
  expect(await simulation.settled(deleted)).toBe(offset)
}

async function startOffsetsOn(
  { simulation, client }: ReplicaCluster,
  ids: readonly number[],
): Promise<number[]> {
  await simulation.settled(Promise.all(ids.map((id) => simulation.node(id).start())))
  const request = { topic: 't', partition: 0, offset: NO_SEGMENT }
  const responses = ids.map((id) => client.retrying(() => client.request(id, verifyReplica, request)))
  return (await simulation.settled(Promise.all(responses))).map(({ logStartOffset }) => logStartOffset)
}

it.each([
  [[1], [1], 5],
  [[1, 2, 3], [1, 2], 3],
  [[1, 2, 3], [1, 3], 5],
  [[1, 2, 3], [2, 3], 3],
])('of replicas %j, when %j return, up to offset %i', async (replicas, returning, offset) => {
  const cluster = await replicaCluster({ nodes: replicas.length, replicas, settings })
  for (const value of 'abcde') await cluster.write(value, value)
  await deleteAndCutPower(cluster, offset)
  // A follower would learn the offset from its leader, but any of them may be elected.
  for (const { disk } of cluster.simulation.nodes)
    expect(String(contentOf(disk, '/data/log-start-offset-checkpoint'))).toContain(`t 0 ${offset}\n`)
  expect(await startOffsetsOn(cluster, returning)).toEqual(returning.map(() => offset))
})

it('of a topic that was just recreated', async () => {
  const cluster = await replicaCluster({ nodes: 1, replicas: [1] })
  const { simulation, client } = cluster
  await simulation.settled(deleteTopic(client, 't'))
  await simulation.settled(createTopic(client, { name: 't', replicas: [[1]] }))
  const producer = new Producer(client)
  for (const value of 'abc') await simulation.settled(producer.send('t', { value }))
  await deleteAndCutPower(cluster, 2)
  expect(await startOffsetsOn(cluster, [1])).toEqual([2])
})

describe('with a timeout of 0', () => {
  async function deleteAtOnce({ simulation, client }: ReplicaCluster) {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 3n }] }]
    const response = await simulation.settled(client.request(1, deleteRecords, { topics, timeoutMs: 0 }))
    const { errorCode, lowWatermark } = response.topics[0].partitions[0]
    return { error: errorName(errorCode), lowWatermark }
  }

  it.each([
    [[1], { error: 'NONE', lowWatermark: 3n }],
    [[1, 2, 3], { error: 'REQUEST_TIMED_OUT', lowWatermark: -1n }],
  ])('waits only for the checkpoint of the leader of %j', async (replicas, expected) => {
    const cluster = await replicaCluster({ nodes: replicas.length, replicas, settings })
    for (const value of 'abcde') await cluster.write(value, value)
    if (replicas.length > 1) cluster.simulation.node(3).freeze(cluster.simulation.queue.nowMs + 60_000)
    expect(await deleteAtOnce(cluster)).toEqual(expected)

    const leader = cluster.simulation.node(1)
    leader.losePower()
    expect(String(contentOf(leader.disk, '/data/log-start-offset-checkpoint'))).toContain('t 0 3\n')
  })

  it('does not wait for ever for a stalled disk', async () => {
    const cluster = await replicaCluster({ nodes: 1, replicas: [1], settings })
    for (const value of 'abcde') await cluster.write(value, value)
    cluster.simulation.node(1).hangDisk(['sync'])
    expect(await deleteAtOnce(cluster)).toEqual({ error: 'REQUEST_TIMED_OUT', lowWatermark: -1n })
  })
})
