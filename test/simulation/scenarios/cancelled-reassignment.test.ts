/** A cancellation keeps the only replica that is in sync, even if the topic allows unclean elections. */
import { expect, it } from 'vitest'
import { replicaCluster } from './replica-cluster.ts'

it('is refused until an original replica has the records', async () => {
  const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
  const cluster = await replicaCluster({ nodes: 5, replicas: [4], configs })
  const { simulation, assign, write, until, untilInSync, partition, sluice } = cluster
  await write('a', 'a')
  await simulation.settled(simulation.node(5).stop())
  await assign([1, 5])
  await untilInSync(1)
  simulation.node(4).kill()
  await until(async () => (await partition()).leaderId === 1)
  await write('b', 'b')

  expect(await sluice('partition cancel t')).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining('No original replica (4) is in sync'),
  })
  await write('c', 'c')

  await simulation.settled(simulation.node(4).start())
  await untilInSync(4)
  expect(await sluice('partition cancel t')).toMatchObject({ exitCode: 0 })
  await until(async () => (await partition()).leaderId === 4)
  expect(await partition()).toMatchObject({ replicaNodes: [4] })
  expect(await write('d', 'd')).toMatchObject({ offset: 3 })
})
