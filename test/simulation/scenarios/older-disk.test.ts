import { expect, it } from 'vitest'
import { quorumOf } from '../../../src/client/internal.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { replicaCluster } from './replica-cluster.ts'

it('a voter that returns with an older disk gets the metadata again from the same leader', async () => {
  const { simulation, client, write } = await replicaCluster({ replicas: [1, 2, 3] })
  const { leaderId } = (await simulation.settled(quorumOf(client))).quorum
  const node = simulation.node((leaderId % 3) + 1)
  const older = node.copyDisk()
  await simulation.settled(createTopic(client, { name: 'later', partitions: 1, replicationFactor: 3 }))
  await write('key', 'value')

  node.kill()
  node.disk = older
  await simulation.settled(node.start(), 10_000)
  await simulation.pass(2_000)
  expect(node.segmentBytes('t', 0).includes('value')).toBe(true)
})

it('a leader with an older disk waits for the eligible replica, and does not yield to one that lags', async () => {
  const cluster = await replicaCluster({ nodes: 5, replicas: [1, 2, 3] })
  const { simulation, partition, until, write } = cluster
  const [leader, eligible, lagging] = simulation.nodes
  const stop = (node) => simulation.settled(node.stop())
  await write('key', 'first')
  await stop(leader)
  const older = leader.copyDisk()
  await simulation.settled(leader.start())
  await cluster.makeLeader(1)
  await write('key', 'second')
  await simulation.pass(1_000)
  await stop(lagging)
  await write('key', 'third')
  await stop(eligible)

  leader.kill()
  leader.disk = older
  await simulation.settled(Promise.all([leader.start(), lagging.start()]))
  await simulation.pass(10_000)
  expect((await partition()).isrNodes).not.toContain(3)
  expect(cluster.log()).toContain('t-0 is missing data on this broker and waits')

  await simulation.settled(eligible.start())
  await until(async () => (await partition()).isrNodes.length === 3)
  expect([leader, eligible, lagging].map((node) => node.segmentBytes('t', 0).includes('third'))).toEqual([
    true,
    true,
    true,
  ])
})
