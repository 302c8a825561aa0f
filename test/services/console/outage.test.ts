import { expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

it('reports an outage as a whole sentence, because the banner continues with another', async () => {
  const cluster = await startCluster()
  onTestFinished(() => cluster.close())
  const service = await startConsole(serviceContext(cluster, {}))
  onTestFinished(() => service.close())
  const api = await consoleClient(service.url)

  await cluster.kill(1)
  expect((await api.get('cluster/outage')).body.problem).toMatch(/^No broker responds: .*[^.]\.$/)
})
