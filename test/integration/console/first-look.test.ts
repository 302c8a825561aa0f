/** What a topic's page shows first on a laptop and on a phone, and what its dialogs say before they destroy. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { spawnService } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const KEY = '3f2b8c1e-9d4a-4e6f-b7a2-5c8d0e1f2a3b'
const VALUE = JSON.stringify({ id: 1, note: 'x'.repeat(92) })
let [browser, cluster, client, service] = [null, null, null, null]
let visit: Visit = null

beforeAll(async () => {
  browser = await launchBrowser()
  cluster = await startCluster({ topics: ['orders'] })
  client = new Client({ bootstrap: cluster.bootstrap })
  const values = ['\x1b[31mred\x1b[0m', ...Array(9).fill(VALUE)]
  await client.producer().send(
    'orders',
    values.map((value) => ({ key: KEY, value })),
  )
  await client.admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 4 }])
  service = await spawnService('console', cluster.bootstrap)
  visit = await Visit.open(browser, service.url)
})
afterEach(() => expect(visit.takeProblems()).toEqual([]))
afterAll(async () => {
  await browser?.close()
  await service?.kill()
  await client?.close()
  await cluster?.close()
})

async function openRecords(width: number, height: number): Promise<void> {
  await visit.page.setViewportSize({ width, height })
  await visit.goTo('/topics/orders')
  await expect.poll(() => visit.rows('Records').count(), { timeout: 20_000 }).toBe(10)
}

it('shows the time, a whole UUID and 110 characters of a value on a laptop, and a colour code as text', async () => {
  await openRecords(1366, 768)
  expect(await visit.rows('Records').locator('time').count()).toBe(10)
  const previews = visit.rows('Records').first().locator('.two-lines')
  expect(await previews.allInnerTexts()).toEqual([KEY, VALUE])
  expect(await previews.evaluateAll((all) => all.map((one) => one.scrollHeight <= one.clientHeight))).toEqual(
    [true, true],
  )
  expect((await visit.cells('Records')).at(-1)).toContain('\\u001b[31mred\\u001b[0m')
})

it('shows records on the first screen of a phone, and no destructive button first', async () => {
  await openRecords(390, 664)
  const { y, height } = await visit.rows('Records').nth(1).boundingBox()
  expect(y + height).toBeLessThan(664)
  expect((await visit.cells('Records'))[0]).toEqual(['', KEY, VALUE])
  expect(await visit.page.locator('.page-header button').allInnerTexts()).toEqual([
    'Produce',
    'Empty topic',
    'Delete topic',
  ])

  await visit.click('Search and options')
  await visit.page.getByLabel('Partition', { exact: true }).waitFor()
  await visit.checkAccessibility()
})

it('counts before it deletes a topic or a group', async () => {
  await visit.goTo('/topics/orders')
  await visit.click('Delete topic')
  await visit.see(/^From topic orders, this deletes 10 records .*; not read yet: 6 by group billing\.$/)
  await visit.goTo('/groups/billing')
  await visit.click('Delete group')
  await visit.see(/then skip 6 records .* or repeat 4 records/)
})

it('asks again before it lowers a retention', async () => {
  const retention = async () =>
    (await client.admin.describeConfigs([{ type: 'topic', name: 'orders' }]))[0].configs['retention.ms'].value
  await visit.goTo('/topics/orders/configs')
  await visit.click('Change retention.ms')
  await visit.fill({ Value: '7' })
  await visit.click('Save')
  await visit.see(/retention changes from 7 d to 7 ms; this deletes up to 10 records/)
  expect(await retention()).toBe('604800000')
  await visit.submit('Save anyway', 'Changed retention.ms')
  expect(await retention()).toBe('7')
})

it('does not count the records of a topic again after it has deleted it', async () => {
  await client.admin.createTopics([{ name: 'scratch' }])
  await visit.goTo('/topics/scratch')
  const counts = []
  visit.page.on('request', (request) => request.url().includes('/api/topic/losses') && counts.push(request))

  await visit.click('Delete topic')
  await visit.fill({ 'Type its name to confirm': 'scratch' })
  await visit.submit('Delete', 'Deleted topic scratch')
  await visit.rows('Topics').first().waitFor()
  expect(counts).toHaveLength(1)
})
