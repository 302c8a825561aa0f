/** The first release's names in `sluice/testing` keep their meaning. */
import { expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { delaysOf } from '../../src/embedded/cluster-options.ts'
import { startCluster, startSimulation } from '../../src/embedded/testing.ts'

it('takes `carriedOut` for `executed`, and has `struck` beside `count`', async () => {
  await using cluster = await startSimulation()
  const { admin } = new Client(cluster.client())
  const fault = cluster.fail('CreateTopics', { code: 'POLICY_VIOLATION', times: 1, carriedOut: true })
  await expect(cluster.settled(admin.createTopics([{ name: 't' }]))).rejects.toThrow('configured policy')
  expect(await cluster.settled(admin.listTopics())).toEqual(['t'])
  expect([fault.count, fault.struck]).toEqual([1, 1])
})

it('takes `leastMs`, `mostMs` and `folder`', async () => {
  const latency = { leastMs: 1, mostMs: 2 }
  expect(delaysOf({ latency })).toEqual(delaysOf({ latency: { minMs: 1, maxMs: 2 } }))
  await using cluster = await startCluster({ storage: 'folder', latency })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  expect(await client.admin.listTopics()).toEqual([])
})
