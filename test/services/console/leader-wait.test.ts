import { expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

it('names the node that a restarted leader waits for, beside the topic that is offline', async () => {
  const cluster = await startCluster({
    nodes: 3,
    topics: ['orders'],
    configs: { 'restarted.leader.wait.ms': '-1' },
  })
  onTestFinished(() => cluster.close())
  const service = await startConsole(serviceContext(cluster, {}))
  onTestFinished(() => service.close())
  const api = await consoleClient(service.url)

  // Node 3 leaves the ISR while records can commit, so only nodes 1 and 2 stay electable.
  await cluster.kill(3)
  const poll = (path: string) => expect.poll(async () => (await api.get(path)).body, { timeout: 30_000 })
  await poll('topics').toContainEqual(expect.objectContaining({ name: 'orders', underReplicatedCount: 1 }))
  await Promise.all([cluster.kill(1), cluster.kill(2)])
  await Promise.all([cluster.restart(1), cluster.restart(3)])

  await poll('cluster/trouble').toContainEqual({
    kind: 'topic',
    name: 'orders',
    severity: 'bad',
    message: expect.stringMatching(
      /^Node 1 is impaired: .* waits without a time limit for node 2,.*Start the awaited node/,
    ),
  })
})
