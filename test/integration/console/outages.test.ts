/** The overview in Chromium, while three broker processes fail one by one. The tests run in order. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { startConsole } from '../../../src/services/console/console.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { consoleClient } from '../../services/console/support.ts'
import { serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const OPTIONS = { timeout: 90_000 }
let [browser, cluster, service] = [null, null, null]
let visit: Visit = null

const notices = () => visit.page.locator('.notice').allInnerTexts()
const brokersUp = () =>
  visit.page.locator('.figures > div', { hasText: 'Brokers up' }).locator('dd').allInnerTexts()

beforeAll(async () => {
  const launching = launchBrowser()
  cluster = await BrokerCluster.start({})
  service = await startConsole(
    serviceContext({ clientOptions: () => ({ brokers: cluster.bootstrap.split(',') }) }),
  )
  const api = await consoleClient(service.url)
  await api.post('topic/create', { topic: 'single', partitions: 3, replicationFactor: 1, configs: {} })
  const offsets = [0, 1, 2].map((partition) => ({ topic: 'single', partition, offset: 0 }))
  await api.post('group/reset', { group: 'readers', offsets })
  browser = await launching
  visit = await Visit.open(browser, service.url)
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await cluster?.close()
  await service?.close()
})

it('says which brokers are safe to restart', OPTIONS, async () => {
  await visit.see('3 of 3')
  expect(
    await visit.page.getByRole('region', { name: 'Safe to restart' }).getByRole('listitem').count(),
  ).toBe(3)
})

it('shows offline partitions, on the overview and among the records', OPTIONS, async () => {
  await cluster.kill(3)
  await visit.see(/Node 3 is down\..* 1 partition is offline\./)
  await visit.see('Offline: 1 of 3 partitions.')
  await visit.see('The lag of 1 group could not be checked.')
  await expect.poll(brokersUp, { timeout: 20_000 }).toEqual(['2 of 3'])
  await visit.click('single')
  await visit.see('1 offline')
  await visit.see(/partitions are offline/)
})

it('shows a lost quorum, also if the broker that it asks is frozen', OPTIONS, async () => {
  await visit.goTo('/')
  cluster.signal(1, 'SIGSTOP')
  await expect
    .poll(notices, { timeout: 60_000 })
    .toContainEqual(expect.stringMatching(/^Unhealthy\s*No controller quorum/))
  await visit.see('The cluster is unavailable')
  await expect.poll(brokersUp, { timeout: 60_000 }).toEqual(['1 of 3'])
})

it('has no verdict and no count while no broker responds', OPTIONS, async () => {
  cluster.signal(2, 'SIGSTOP')
  await visit.see('Health unknown')
  await visit.see(/No broker responds: .*[^.]\. Leaders/)
  await visit.see(/Shown as of .* ago/)
  expect(await brokersUp()).toEqual(['Could not be read'])
  expect(await visit.heading('Safe to restart').count()).toBe(0)
})
