/** The verification of a capture in Chromium. */
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { startWorker } from '../../services/connect/support.ts'
import { spawnService } from '../../services/support.ts'
import { Capture } from '../capture/capture.ts'
import { startPostgres } from '../connectors/servers.ts'
import { launchBrowser, Visit } from './browser.ts'

it('lists and repairs the keys of a truncated table', async () => {
  await using cleanup = new AsyncDisposableStack()
  const server = cleanup.adopt(await startPostgres(), (started) => started.close())
  await using cluster = await startCluster()
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await using worker = await startWorker(cluster)
  await using service = await spawnService('console', cluster.bootstrap, '--connect', worker.url)
  await using browser = await launchBrowser()
  const capture = new Capture({ client, worker }, server, 'shop', new SeededRandom(1))
  await capture.create()
  await capture.sql('TRUNCATE t1')
  await capture.catchUp()

  const visit = await Visit.open(browser, service.url)
  for (const name of ['Connectors', 'shop', 'Verification', 'Verify']) await visit.click(name)
  await visit.dialog.getByLabel('Repair').check()
  await visit.click('Verify')
  await visit.page.getByText('The tables equal their topics').waitFor({ timeout: 60_000 })
  await visit.page.getByText('surplus', { exact: true }).first().waitFor()
  expect([await capture.differences(), await visit.violations(), visit.takeProblems()]).toEqual([[], [], []])
}, 180_000)
