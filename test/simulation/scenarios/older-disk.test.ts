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

/** Node 1 returns with only the first record, while node 2 is down with all three. Node 3 has `laggingCount` of them. */
async function leaderWithOlderDisk(how: 'stopped' | 'killed', laggingCount: 1 | 2) {
  const cluster = await replicaCluster({ nodes: 5, replicas: [1, 2, 3] })
  const { simulation, write } = cluster
  const [leader, eligible, lagging] = simulation.nodes
  const end = (node) => (how === 'killed' ? node.kill() : simulation.settled(node.stop()))
  await write('key', 'first')
  await simulation.settled(leader.stop())
  const older = leader.copyDisk()
  await simulation.settled(leader.start())
  await cluster.makeLeader(1)
  if (laggingCount === 1) await end(lagging)
  await write('key', 'second')
  // Only a node that is stopped stores a current high watermark.
  if (how === 'stopped') await simulation.pass(1_000)
  if (laggingCount === 2) await end(lagging)
  await write('key', 'third')
  await end(eligible)

  leader.kill()
  leader.disk = older
  await simulation.settled(Promise.all([leader.start(), lagging.start()]))
  await simulation.pass(10_000)
  return cluster
}

async function expectThirdAfterReturn({ simulation, until, partition }) {
  await simulation.settled(simulation.node(2).start())
  await until(async () => (await partition()).isrNodes.length === 3)
  const hasThird = [1, 2, 3].map((id) => simulation.node(id).segmentBytes('t', 0).includes('third'))
  expect(hasThird).toEqual([true, true, true])
}

it.each(['stopped'] as const)(
  'a leader with an older disk waits for the eligible replica, and does not yield to one that lags and was %s',
  async (how) => {
    const cluster = await leaderWithOlderDisk(how, 2)
    expect((await cluster.partition()).isrNodes).not.toContain(3)
    expect(cluster.log()).toContain('t-0 is missing data on this broker and waits')
    await expectThirdAfterReturn(cluster)
  },
)
