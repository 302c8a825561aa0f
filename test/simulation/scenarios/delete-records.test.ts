/** An acknowledged DeleteRecords survives a power cut. */
import { expect, it } from 'vitest'
import { Producer } from '../../../src/client/producer/producer.ts'
import { NO_SEGMENT, verifyReplica } from '../../../src/protocol/extensions/verification.ts'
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
