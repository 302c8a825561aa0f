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
