/** Searching, decoding, producing from a schema, trouble, masks and clusters in Chromium. The tests run in order. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { RegistryClient } from '../../../src/serde/registry/client.ts'
import { spawnService } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const NAMES = ['Grace Hopper', 'Ada Lovelace', 'Alan Turing']
const QUERY_GROUP = '_sluice-sql-default_--query.Q.1'
const PAYMENT = {
  type: 'record',
  name: 'Payment',
  fields: [
    { name: 'amount', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } },
    { name: 'coupon', type: ['null', 'string'] },
  ],
}
let [browser, cluster, second, client, service] = [null, null, null, null, null]
let visit: Visit = null

const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 50 })
const column = async (table: string, index: number) => (await visit.cells(table)).map((cells) => cells[index])
const check = (label: string) => visit.page.getByLabel(label, { exact: true }).click()
const editorText = (label: string) =>
  visit.page.getByRole('textbox', { name: label, exact: true }).last().innerText()

beforeAll(async () => {
  browser = await launchBrowser()
  cluster = await startCluster({ registry: true, topics: ['payments', 'connect-configs'] })
  second = await startCluster({ records: { customers: ['{"city":"Lima","email":"ada@example.com"}'] } })
  client = new Client({ bootstrap: cluster.bootstrap })
  await client.admin.createTopics([
    { name: 'people', partitions: 1, configs: { 'retention.ms': '86400000' } },
  ])
  await client.producer().send(
    'people',
    Array.from({ length: 300 }, (_, id) => ({
      key: Buffer.from([0, 0, id >> 8, id]),
      value: JSON.stringify({ id, who: { name: id < 3 ? NAMES[id] : 'Someone' } }),
    })),
  )
  for (const [group, offset] of [
    ['billing', 40],
    [QUERY_GROUP, 0],
  ])
    await client.admin.alterGroupOffsets(group, [{ topic: 'people', partition: 0, offset }])
  await new RegistryClient({ url: cluster.registryUrl }).register('payments-value', {
    schema: JSON.stringify(PAYMENT),
  })

  const configs = {
    'schema.registry.url': cluster.registryUrl,
    'additional.clusters': 'crm',
    'cluster.crm.kafka.bootstrap.servers': second.bootstrap,
    'cluster.crm.mask.mail.topics': 'customers',
    'cluster.crm.mask.mail.fields': 'email',
  }
  const flags = Object.entries(configs).flatMap(([key, value]) => ['--set', `${key}=${value}`])
  service = await spawnService('console', cluster.bootstrap, ...flags)
  visit = await Visit.open(browser, service.url)
})

afterEach(async () => {
  expect(await visit.violations()).toEqual([])
  expect(visit.takeProblems()).toEqual([])
})

afterAll(async () => {
  await Promise.all([browser?.close(), service?.[Symbol.asyncDispose](), client?.close()])
  await Promise.all([cluster?.close(), second?.close()])
})

it("shows the groups that lag most, also a query's", async () => {
  await visit.heading('Groups that lag most').waitFor()
  expect(await visit.cells('Groups')).toMatchObject([
    { 0: '_sluice-sql-default_--query.Q.1', 5: '300' },
    { 0: 'billing', 5: '260' },
  ])
  await visit.see('560 in all')
})

it('finds a word, decodes keys, and shows fields as columns', async () => {
  await visit.goTo('/topics/people')
  await visit.fill({ 'Text to find': 'hopper' })
  await visit.click('Search')
  await visit.see('1 record · 300 scanned')

  await visit.fill({ 'Text to find': 'a', 'Keys as': 'int32' })
  await check('Fields as columns')
  await visit.fill({ 'Text to find': 'ACE' })
  await visit.click('Search')
  await eventually(async () => (await visit.cells('Records')).map((cells) => cells.slice(4, -1))).toEqual([
    ['1', '1', 'Ada Lovelace'],
    ['0', '0', 'Grace Hopper'],
  ])
  await check('id')
  await visit.page.reload()
  await eventually(() => column('Records', 5)).toEqual(['Ada Lovelace', 'Grace Hopper'])
})

it('colours JSON records, and wraps them between their tokens', async () => {
  await visit.goTo('/topics/people?keys=int32')
  const value = visit.rows('Records').first().locator('.two-lines').last()
  await value.locator('.tok-string').waitFor()
  const tokens = await value.evaluate((cell) => {
    cell.style.width = '16ch'
    return [...cell.querySelectorAll('[class^=tok-]')].map((token) => ({
      text: token.textContent,
      colour: getComputedStyle(token).color,
      lineCount: token.getClientRects().length,
    }))
  })
  expect(tokens).toMatchObject(
    ['"id"', '299', '"who"', '"name"', '"Someone"'].map((text) => ({ text, lineCount: 1 })),
  )
  expect(new Set(tokens.map(({ colour }) => colour)).size).toBe(3)
})

it('expands records in a long list, and resends their bytes whatever the decoder', async () => {
  await visit.goTo('/topics/people?keys=int32')
  await visit.click('Load older records')
  await visit.see('200 records')
  const height = () => visit.page.evaluate('document.body.scrollHeight')
  await visit.page.evaluate('scrollTo(0, 0)')
  await visit.click('Expand offset 298 of partition 0')
  expect(await editorText('Value')).toContain('"id": 298')
  const expandedHeight = await height()
  await visit.page.evaluate('scrollTo(0, document.body.scrollHeight)')
  await eventually(async () => (await column('Records', 3)).at(-1)).toBe('100')
  expect(await height()).toBe(expandedHeight)

  await visit.page.evaluate('scrollTo(0, 0)')
  await visit.click('Edit and resend')
  await visit.heading('Produce to people').waitFor()
  await visit.submit('Produce', 'Produced offset 300')
  await eventually(async () => (await visit.cells('Records'))[0]?.slice(3, 5)).toEqual(['300', '298'])
})

it("shows a topic's retention, finds nothing wrong with it, and empties it", async () => {
  await visit.page.locator('.figures').getByText('1 d').waitFor()
  await visit.click('Diagnosis')
  await visit.see('Nothing is wrong')
  await visit.click('Records')
  await visit.click('Empty topic')
  await visit.fill({ 'Type its name to confirm': 'people' })
  await visit.submit('Empty', 'Emptied topic people')
  await visit.see('No records')
})

it("produces a sample of the topic's schema, and links the record to that schema", async () => {
  await visit.goTo('/topics/payments')
  await visit.click('Produce')
  expect(await editorText('Value')).toContain('"amount": 0.00')
  await visit.submit('Produce', 'Produced offset 0')
  await eventually(() => column('Records', 5)).toEqual(['Avro {"amount":0.00,"coupon":"text"}'])
  await visit.rows('Records').click()
  await visit.click('Schema 1')
  expect(await editorText('Value schema')).toContain('"name": "Payment"')
})

it("hides the services' topics and groups, and deletes one only by its name", async () => {
  await visit.goTo('/topics')
  await eventually(() => column('Topics', 0)).toEqual(['payments', 'people'])
  await check('Show internal topics')
  await visit.click('connect-configs')
  await visit.click('Delete topic')
  await visit.see('It holds the state of Connect')

  await visit.goTo('/replicas')
  await eventually(() => visit.page.getByRole('rowheader').allInnerTexts()).toEqual(['payments', 'people'])
  await visit.click('Groups')
  await eventually(() => column('Groups', 0)).toEqual(['billing'])
  await check('Show internal groups')
  await visit.click(QUERY_GROUP)
  await visit.click('Delete group')
  await visit.fill({ 'Type its name to confirm': QUERY_GROUP })
  await visit.submit('Delete', 'Deleted group')
})

it('switches to another cluster, stays in it, and masks its fields', async () => {
  await visit.fill({ Cluster: 'crm' })
  await visit.page.waitForURL('**/clusters/crm/')
  await visit.click('Topics')
  await visit.click('customers')
  await eventually(() => column('Records', 5)).toEqual(['{"city":"Lima","email":"[masked]"}'])
  await visit.click('Offset 0 of partition 0')
  expect(await editorText('Value')).toContain('[masked]')
  expect(visit.page.url()).toBe(`${service.url}/clusters/crm/topics/customers?record=0-0`)
  expect(await visit.dialog.getByRole('button', { name: 'Edit and resend' }).count()).toBe(0)
})
