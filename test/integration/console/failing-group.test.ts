/** A failing group, its dead letters and an incomplete search, in Chromium. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { stockClient } from '../../embedded/stock-client.ts'
import { serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const SOON = { timeout: 30_000 }
let [browser, cluster, service, client] = [null, null, null, null]
let visit: Visit = null

beforeAll(async () => {
  cluster = await startCluster({ topics: [{ name: 'orders', partitions: 2 }, 'typed'] })
  client = new Client({ bootstrap: cluster.bootstrap })
  // Nothing listens on that port.
  service = await startConsole(serviceContext(cluster, { 'schema.registry.url': 'http://127.0.0.1:1' }))
  browser = await launchBrowser()
  visit = await Visit.open(browser, service.url)
  await visit.page.setViewportSize({ width: 1280, height: 800 })
  const orders = Array.from({ length: 200 }, (_, n) => ({
    key: `${131_300 + n}`,
    value: `order ${n}`,
    partition: 0,
  }))
  await client.producer().send('orders', orders)
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await service?.close()
  await client?.close()
  await cluster?.close()
})

it('skips 150 records of a running group, and sends each again once', async () => {
  const handled = []
  let isFixed = false
  const consumer = stockClient(cluster).consumer({ groupId: 'billing' })
  onTestFinished(() => consumer.disconnect())
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    async eachMessage({ message }) {
      if (message.offset === '37' && !isFixed) throw new Error('no such customer')
      handled.push(String(message.value))
    },
  })

  await visit.goTo('/')
  await visit.see('It keeps failing at or after offset 37 of orders-0')
  // The other problem is the registry.
  expect(await visit.page.locator('.notice').innerText()).toMatch(/^2 problems/)
  await visit.goTo('/groups/billing')
  await visit.page.getByText('Failing', { exact: true }).waitFor()
  await using inTokyo = await Visit.open(browser, service.url, undefined, 'Asia/Tokyo')
  await inTokyo.goTo('/groups/billing')
  const [, since] = /advanced since (\S+ [\d:]+)/.exec(
    await inTokyo.page.getByText('has not advanced since').first().innerText(),
  )
  expect(Math.round((Date.now() - Date.parse(`${since}+09:00`)) / 3_600_000)).toBeCloseTo(0)
  await visit.click('Find the record')
  await visit.dialog.getByRole('button', { name: 'Find it' }).click()
  await visit.page.getByText('The record has the key "131337"').waitFor({ timeout: 90_000 })
  await visit.click('Skip offset 37')
  await visit.dialog.getByLabel('Up to and including offset').fill('186')
  await visit.see('and 149 earlier records that it has not committed')
  await visit.submit('Skip', 'Skipped 150 records, kept in dlq.billing')
  await expect.poll(() => handled.length, SOON).toBe(50)

  isFixed = true
  await visit.goTo('/topics/dlq.billing')
  await visit.see('Skipped: An operator skipped the record')
  await visit.page.getByRole('columnheader', { name: 'Time' }).waitFor()
  await visit.click('Send all of the topic')
  await visit.see('150 dead letters to topic orders; these groups will get them: billing')
  await visit.submit('Send 150 letters', 'Sent 150 dead letters again')
  await visit.click('Send all of the topic')
  await visit.see('Every letter has been sent.')
  await expect.poll(() => handled.length, SOON).toBe(200)
  expect(new Set(handled).size).toBe(200)

  await visit.goTo('/groups/billing')
  await visit.click('Pause')
  await visit.submit('Pause', 'billing stops once')
  await visit.see('paused all topics on')
  await visit.click('Reset offsets')
  await visit.fill({ 'Move to': 'shift', Records: '-5' })
  await visit.see('gets 5 records')
  await visit.submit('Reset offsets', 'Reset 1 offset')
  await visit.click('Resume')
  await visit.submit('Resume', 'Resumed billing')
  await expect.poll(() => handled.length, SOON).toBe(205)
}, 240_000)

it('counts a partition without a commit, and resets it too', async () => {
  await client.admin.alterGroupOffsets('audit', [{ topic: 'orders', partition: 1, offset: 0 }])
  await visit.goTo('/groups/audit')
  await expect
    .poll(() => visit.page.getByRole('table', { name: 'Offsets' }).innerText(), SOON)
    .toMatch(/orders\t0\t–\t–\t(\d{3})\t\1/)
  await visit.click('Reset offsets')
  await visit.see('First offset')
  await visit.submit('Reset offsets', 'Reset 2 offsets')
}, 60_000)

it('finds a numeric key, and does not pass off a page or an unreadable topic as the whole result', async () => {
  await visit.goTo(`/topics/orders?from=oldest&filter=${encodeURIComponent('key == "131301"')}`)
  await visit.see('order 1')
  await visit.goTo('/topics/orders?text=order')
  await visit.see('The first 100 records')
  await visit.page.getByLabel('Until').fill('2020-01-01T00:00')
  await visit.click('Search')
  await visit.see('No record contains the text')

  await client.producer().send('typed', { value: Buffer.from([0, 0, 0, 0, 1, 14]) })
  await visit.goTo('/topics/typed?text=total')
  await visit.see('The search is incomplete')
}, 60_000)
