/** What an admin and a user with one topic see in Chromium, while two of three brokers die. The tests run in order. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { launchBrowser, Visit } from './browser.ts'
import { startShop } from './shop.ts'

const OPTIONS = { timeout: 90_000 }
let [browser, shop] = [null, null]
let admin: Visit = null
let guest: Visit = null

const eventually = (read) => expect.poll(read, { timeout: 30_000 })
const states = (visit: Visit) => async () => (await visit.cells('Brokers')).map(([, state]) => state)

beforeAll(async () => {
  ;[browser, shop] = await Promise.all([launchBrowser(), startShop()])
  // Its topic stays readable on the survivor, so nothing in its metadata shows the outage.
  await shop.client.admin.createTopics([{ name: 'notes', replicas: [[1]] }])
  await shop.client.admin.createAcls([
    { principal: 'User:guest', operation: 'READ', resourceType: 'topic', resourceName: 'notes' },
  ])
  admin = await Visit.open(browser, shop.url, 'admin')
  guest = await Visit.open(browser, shop.url, 'guest')
  await guest.see('Every broker is up')
}, 180_000)

afterAll(async () => {
  await browser?.close()
  await shop?.close()
})

it("counts a dead broker that has none of the user's topics", OPTIONS, async () => {
  await shop.cluster.kill(3)
  await guest.see('Node 3 is down.')
  await guest.see('2 of 3')
  await eventually(states(guest)).toEqual(['Up', 'Up', 'Down'])
})

it('tells a user with one topic that the quorum is lost', OPTIONS, async () => {
  await shop.cluster.kill(2)
  await guest.see('1 of 3')
  await guest.page.getByRole('alert').getByText('The cluster is unavailable').waitFor()
  await eventually(states(guest)).toEqual(['Up', 'Down', 'Down'])
  await guest.click('Topics')
  await guest.see('Leaders and replicas are shown as they last were.')
})

it('lists the brokers for an admin, and marks both dead ones among the replicas', OPTIONS, async () => {
  await admin.goTo('/brokers')
  await eventually(states(admin)).toEqual(['Up', 'Down', 'Down'])
  await admin.page
    .getByRole('region', { name: 'Metadata quorum' })
    .getByText('No controller quorum')
    .waitFor()

  await admin.goTo('/replicas')
  await eventually(() => admin.page.getByRole('columnheader').getByText('Down').count()).toBe(2)
  expect(await admin.page.getByRole('img', { name: /on broker [23]: (leader|in sync)/ }).count()).toBe(0)
})
