/** Every flow of the console in Chromium, on three broker processes. The tests share the cluster, and run in order. */
import { readFileSync } from 'node:fs'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { callBalancer } from '../../../src/client/admin/reassignment/balancer.ts'
import { launchBrowser, Visit } from './browser.ts'
import { CURRENCY, FIRST_ORDER_MS, ORDER_COUNT, order, paymentSchema, startShop } from './shop.ts'

const MARKUP = '<img src=x onerror=alert(1)><script>alert(2)</script>'

let shop = null
let browser = null
let visit: Visit = null

const eventually = (read) => expect.poll(read, { timeout: 30_000, interval: 100 })
const column = async (table: string, index: number) => (await visit.cells(table)).map((cells) => cells[index])
const orderNumbers = async () =>
  (await column('Records', 5)).map((text) => Number(/"number":(\d+)/.exec(text)[1]))
const editorText = (label: string) =>
  visit.page.getByRole('textbox', { name: label, exact: true }).last().innerText()
const failedResponses = (...statuses: number[]) => expect.stringMatching(`status of (${statuses.join('|')})`)

async function download(button: string): Promise<string> {
  const [file] = await Promise.all([visit.page.waitForEvent('download'), visit.click(button)])
  return file.path()
}

async function scanCount(): Promise<string> {
  return /^sluice_console_scans (\d+)/m.exec(await (await fetch(`${shop.url}/metrics`)).text())[1]
}

beforeAll(async () => {
  browser = await launchBrowser()
  shop = await startShop()
  await shop.client.admin.alterGroupOffsets(
    'reports',
    [0, 1].map((partition) => ({ topic: 'orders', partition, offset: 40 })),
  )
  visit = await Visit.open(browser, shop.url, 'admin')
}, 120_000)

afterEach(() => expect(visit.takeProblems()).toEqual([]))

afterAll(async () => {
  await browser?.close()
  await shop?.close()
})

describe('the cluster', () => {
  it('shows its health, brokers, quorum and charts', async () => {
    await visit.see('Every broker is up')
    expect(await column('Brokers', 1)).toEqual(['Up', 'Up', 'Up'])
    await eventually(async () => (await column('Quorum members', 1)).sort()).toEqual([
      'follower',
      'follower',
      'leader',
    ])
    await eventually(() => visit.page.getByRole('img', { name: /^Chart/ }).count()).toBe(3)
    // Two partitions have 60 unread records each, and four without a commit have 100.
    await visit.see('Lag 520')
  })

  it('shows the replicas, and runs the plan of the balancer', async () => {
    await shop.client.admin.createTopics([{ name: 'skewed', replicas: Array(6).fill([1]) }])
    await callBalancer(shop.connection, 'release', ['skewed'])
    await visit.goTo('/replicas?search=skewed')
    const onFirstBroker = visit.page.getByRole('img', { name: /on broker 1: leader/ })
    await eventually(() => onFirstBroker.count()).toBe(6)
    await visit.rows('Moves').filter({ hasText: 'skewed' }).first().waitFor()
    await visit.click('Balance now')
    await visit.submit('Balance', 'The balancer is running')
    await eventually(() => onFirstBroker.count()).toBeLessThan(6)
    await visit.see('No moves are planned')
  })
})

describe('topics', () => {
  it('are created, configured, grown, found and deleted, starting by keyboard', async () => {
    const { keyboard } = visit.page
    await visit.goTo('/topics')
    await visit.rows('Topics').first().waitFor()
    for (const key of ['Tab', 'Enter', 'Tab', 'Enter']) await keyboard.press(key)
    await visit.heading('Create a topic').waitFor()
    await keyboard.press('Escape')
    await keyboard.press('Enter')
    await keyboard.type('returns')
    await visit.fill({ Partitions: '2', Configs: 'retention.ms=60000' })
    await visit.submit('Create', 'Created topic returns')
    await visit.see('No records')
    await visit.click('Configs')
    await visit.see('60000 (1 min)')
    await visit.click('Change segment.ms')
    await visit.fill({ Value: '7200000' })
    await visit.submit('Save', 'Changed segment.ms')
    await visit.click('Reset retention.ms')
    await visit.submit('Reset', 'Reset retention.ms')
    const [{ configs }] = await shop.client.admin.describeConfigs([{ type: 'topic', name: 'returns' }])
    expect(configs).toMatchObject({
      'segment.ms': { value: '7200000' },
      'retention.ms': { source: 'default' },
    })
    await visit.click('Partitions')
    await visit.click('Add partitions')
    await visit.submit('Add', 'has 3 partitions')
    await eventually(() => column('Partitions', 4)).toEqual(['0 B', '0 B', '0 B'])
    await visit.click('Topics')
    await visit.fill({ 'Search topics': 'RET' })
    await eventually(() => column('Topics', 0)).toEqual(['returns'])
    await visit.click('returns')
    await visit.click('Delete topic')
    await visit.heading('Delete topic returns?').waitFor()
    expect(await visit.dialog.getByRole('button', { name: 'Delete' }).isDisabled()).toBe(true)
    await visit.fill({ 'Type its name to confirm': 'returns' })
    await visit.submit('Delete', 'Deleted topic returns')
    expect(await shop.client.admin.listTopics()).not.toContain('returns')
  })
})

describe('records', () => {
  it('are browsed from the end, an offset or a time, and filtered, each at its own URL', async () => {
    await visit.goTo('/topics/orders')
    await eventually(async () => (await orderNumbers()).slice(0, 2)).toEqual([599, 598])
    await visit.click('Load older records')
    await visit.see('200 records')
    await visit.page.evaluate('scrollTo(0, document.body.scrollHeight)')
    await eventually(async () => (await orderNumbers()).at(-1)).toBe(400)
    expect(await visit.rows('Records').count()).toBeLessThan(100)
    await visit.fill({
      Start: 'time',
      Time: new Date(FIRST_ORDER_MS + 597_000).toISOString().slice(0, 19).replace(/:00$/, ''),
    })
    await visit.click('Search')
    await eventually(orderNumbers).toEqual([597, 598, 599])
    await visit.fill({ Start: 'offset', Offset: '98', Partition: '2' })
    await eventually(orderNumbers).toEqual([590, 596])
    await visit.fill({
      Start: 'oldest',
      Partition: '',
      'Search by': 'filter',
      'Filter (CEL)': 'value.id == 9007199254741077',
    })
    await visit.page.keyboard.press('Enter')
    await visit.see(`1 record · ${ORDER_COUNT} scanned`)
    await visit.click('Offset 12 of partition 5')
    await visit.page.reload()
    expect(await editorText('Value')).toContain('"id": 9007199254741077')
    await eventually(orderNumbers).toEqual([77])
  })

  it('show progress in a slow scan, which can be stopped', async () => {
    await shop.client.producer().send(
      'page-views',
      Array.from({ length: 100_000 }, () => ({ value: 'x'.repeat(20), partition: 0 })),
    )
    const filter = 'text.split("").exists(a, text.split("").exists(b, a + b == "no"))'
    await visit.goTo(`/topics/page-views?${new URLSearchParams({ filter })}`)
    await eventually(() =>
      visit.page.getByRole('progressbar').evaluate((bar) => bar.position),
    ).toBeGreaterThan(0)
    await visit.click('Stop')
    await visit.see(/Stopped · 0 records · [\d,]+ scanned/)
    await eventually(scanCount).toBe('0')
  })

  it.each([
    ['payments', 'Avro {"orderId":9007199254741001,"amount":19.5,"currency":"EUR"}'],
    ['shipments', 'Protobuf {"order_id":9007199254741001,"city":"Lima"}'],
    ['thumbnails', 'Binary 89504e470d0a1a0a0000000d49484452'],
  ])('of %s are decoded', async (topic, text) => {
    await visit.goTo(`/topics/${topic}`)
    await eventually(() => column('Records', 5)).toContain(text)
  })

  it('are edited and resent with their schema', async () => {
    await visit.goTo('/topics/payments?record=0-0')
    await visit.click('Edit and resend')
    await visit.fill({ Value: '{"orderId":9223372036854775807,"amount":1,"currency":"JPY"}' })
    await visit.submit('Produce', /Produced offset \d+ of payments-0/)
    await eventually(async () => (await column('Records', 5))[0]).toMatch(
      /^Avro {"orderId":9223372036854775807,.*JPY/,
    )
  })

  it('arrive live with their markup as text, until the page is left', async () => {
    await visit.goTo('/topics/thumbnails?from=live')
    await visit.page.locator('.badge', { hasText: 'Live' }).waitFor()
    await visit.click('Produce')
    await visit.click('Add a header')
    await visit.fill({
      'Key encoding': 'text',
      Key: MARKUP,
      Value: MARKUP,
      'Header 1': MARKUP,
      'Value of header 1': MARKUP,
    })
    await visit.submit('Produce', 'Produced offset')
    await eventually(async () => (await visit.cells('Records')).map((cells) => cells.slice(4, 6))).toEqual([
      [MARKUP, MARKUP],
    ])
    await visit.rows('Records').getByRole('link').click()
    expect([await editorText('Key'), await editorText('Value')]).toEqual([MARKUP, MARKUP])
    expect(await visit.dialog.locator('dt, dd').allInnerTexts()).toEqual([MARKUP, MARKUP])
    expect(await visit.page.locator('main :is(img, script)').count()).toBe(0)
    await visit.goTo('/quotas')
    await eventually(scanCount).toBe('0')
  })

  it('are exported and imported', async () => {
    await shop.client.admin.createTopics([{ name: 'copy' }])
    await visit.goTo(`/topics/orders?${new URLSearchParams({ filter: 'value.number < 150' })}`)
    await visit.click('Export')
    const file = await download('Download')
    await visit.goTo('/topics/copy?filter=value.number==3')
    await visit.click('Import')
    await visit.dialog.getByLabel('File').setInputFiles(file)
    await visit.submit('Import', 'Imported 150 records')
    await eventually(() => column('Records', 5)).toEqual([order(3).value])
  })

  it('go back from a dead letter topic to their source', async () => {
    const stop = new AbortController()
    const received = []
    const processing = shop.client.process(
      { groupId: 'packing', topics: ['copy'], deadLetter: 'orders.dead-letters', signal: stop.signal },
      ({ value, headers }) => {
        if (String(value) === order(3).value && received.push(headers.map(({ key }) => key)) === 1)
          throw new Error('out of stock')
      },
    )
    await eventually(
      async () => (await shop.client.admin.listOffsets(['orders.dead-letters'], 'latest'))[0].offset,
    ).toBe(1)
    await visit.goTo('/topics/orders.dead-letters')
    await visit.click('Send all of the topic')
    await visit.see('1 dead letter to topic copy')
    await visit.submit('Send 1 letter', 'Sent 1 dead letter again')
    await eventually(() => received).toEqual([
      ['source', 'trace-id'],
      ['source', 'trace-id'],
    ])
    stop.abort()
    await processing
  })
})

describe('groups', () => {
  it('show members, lag and rebalances, are reset after a preview and deleted, whatever their names', async () => {
    const groupId = `${MARKUP}/%25?#`
    const consumer = shop.client.consumer({ groupId, topics: ['copy'], maxPollRecords: 50 })
    await consumer.poll()
    await consumer.commit()
    await visit.goTo('/groups')
    await visit.click(groupId)
    await visit.heading(groupId).waitFor()
    await eventually(() => visit.cells('Offsets')).toEqual([
      ['copy', '0', 'shop', '50', '152', '102', expect.any(String)],
    ])
    await visit.click('Members')
    await eventually(() => column('Members', 3)).toEqual(['copy: 0'])
    await visit.click('Reset offsets')
    await visit.see('is running, and reads on')
    await consumer.close()
    await visit.fill({ 'Move to': 'shift', Records: '-20' })
    await eventually(() => visit.cells('Preview')).toEqual([['copy', '0', '50', '30', 'Repeats 20']])
    await visit.submit('Reset offsets', 'Reset 1 offset')
    expect(await shop.client.admin.listGroupOffsets(groupId)).toMatchObject([{ offset: 30 }])
    await visit.click('Rebalances')
    await visit.page.reload()
    await visit.see('member-left')
    await visit.click('Lag')
    await visit.see('Start the application')
    await visit.click('Delete group')
    await visit.heading(`Delete group ${groupId}?`).waitFor()
    await visit.submit('Delete', 'Deleted group')
    await shop.client.admin.alterGroupOffsets('..', [{ topic: 'copy', partition: 0, offset: 1 }])
    await visit.click('..')
    await visit.heading('..').waitFor()
    await visit.see('Lag over time')
  })
})

describe('schemas', () => {
  it('are checked, registered, compared and deleted', async () => {
    await visit.click('Schemas')
    await eventually(() => visit.cells('Subjects')).toContainEqual([
      'payments-value',
      'Avro',
      'BACKWARD',
      '2',
    ])
    await visit.click('payments-value')
    await visit.click('New version')
    await visit.fill({ Schema: paymentSchema(CURRENCY, { name: 'fee', type: 'int' }) })
    await visit.click('Check compatibility')
    await visit.see(/fee has no default/)
    await visit.fill({ Schema: paymentSchema(CURRENCY, { name: 'fee', type: 'int', default: 0 }) })
    await visit.click('Check compatibility')
    await visit.see(/^Compatible$/)
    await visit.submit('Register', 'Registered schema')
    await visit.see('Schema id 4')
    await visit.fill({ 'Compare with': '2' })
    expect(await visit.page.locator('ins').innerText()).toContain('"name": "fee"')
    await visit.click('Schemas')
    await visit.click('Register a schema')
    await visit.fill({ Subject: 'notes', Format: 'JSON', Schema: '{"type":"string"}' })
    await visit.submit('Register', 'under notes')
    await visit.click('Set compatibility')
    await visit.fill({ Level: 'FULL' })
    await visit.submit('Save', 'requires FULL')
    expect(await shop.registry.getConfig('notes')).toMatchObject({ compatibilityLevel: 'FULL' })
    await visit.click('Delete subject')
    await visit.submit('Delete', 'Deleted subject notes')
    expect(await shop.registry.listSubjects()).not.toContain('notes')
  })
})

describe('administration', () => {
  it('manages users and ACLs', async () => {
    await visit.click('Users')
    await visit.click('Create user')
    await visit.fill({ Name: 'mia', Password: 'mia' })
    await visit.submit('Create', 'Created user mia')
    await visit.click('ACLs')
    await visit.click('Create ACLs')
    await visit.fill({ Principal: 'User:mia', Pattern: 'prefixed', 'Resource name': 'ship' })
    for (const operation of ['READ', 'WRITE']) await visit.dialog.getByLabel(operation).check()
    await visit.submit('Create', 'Created 2 ACLs')
    await visit.click('Delete: allow User:mia WRITE on prefixed topic ship')
    await visit.submit('Delete', 'Deleted the ACL')
    await eventually(() => shop.client.admin.describeAcls({ principal: 'User:mia' })).toMatchObject([
      { operation: 'READ' },
    ])
    await visit.click('Create ACLs')
    await visit.fill({ Principal: 'User:app', Preset: 'consumer', Topic: 'orders', Group: 'app' })
    expect(await visit.violations()).toEqual([])
    await visit.submit('Create', 'Created 3 ACLs')
    const granted = await shop.client.admin.describeAcls({ principal: 'User:app' })
    expect(granted.map((acl) => `${acl.operation} ${acl.resourceType} ${acl.resourceName}`).sort()).toEqual([
      'DESCRIBE topic orders',
      'READ group app',
      'READ topic orders',
    ])
    await visit.click('Users')
    await visit.click('Delete mia')
    await visit.submit('Delete', 'Deleted user mia')
    await eventually(() => column('Users', 0)).toEqual(['admin', 'analyst', 'guest'])
  })

  it('sets and removes quotas', async () => {
    await visit.click('Quotas')
    await visit.click('Set a quota')
    await visit.fill({ User: 'analyst', Fetch: '5MiB' })
    await visit.submit('Save', 'Set the quotas of user analyst')
    await eventually(() => column('Quotas', 2)).toEqual(['5 MiB/s'])
    await visit.click('Remove the quotas of user analyst')
    await visit.submit('Remove', 'Removed the quotas')
    await visit.see('No quotas')
  })

  it('aborts an open transaction', async () => {
    const transaction = await shop.client.producer({ transactionalId: 'checkout' }).beginTransaction()
    await transaction.send('copy', { value: 'pending' })
    await visit.click('Transactions')
    await eventually(() => column('Open transactions', 2)).toEqual(['copy-0'])
    await visit.click('Abort checkout')
    await visit.submit('Abort', 'Aborted the transaction of checkout')
    await visit.see('No open transactions')
    await expect(transaction.commit()).rejects.toMatchObject({ name: 'ProducerFencedError' })
  })

  it('reports usage and cost', async () => {
    await visit.goTo('/usage?from=2020-01-01')
    await visit.fill({ 'Group by': 'principal' })
    await visit.see('User:admin')
    const row = readFileSync(await download('Export CSV'), 'utf8')
      .split('\n')
      .find((line) => line.includes('User:admin'))
    const [bytesIn, bytesOut, , cost] = row.split(',').slice(2).map(Number)
    expect(bytesIn).toBeGreaterThan(2_000_000)
    expect(cost).toBeCloseTo((bytesIn * 50 + bytesOut * 90) / 2 ** 30, 3)
    expect(Number((await visit.cells('Usage')).find(([name]) => name === 'User:admin')[4])).toBeCloseTo(
      cost,
      2,
    )
  })
})

describe('access', () => {
  it('follows the ACLs of whoever has logged in', async () => {
    await using other = await Visit.open(browser, shop.url)
    await other.logIn('analyst', 'wrong')
    await other.see('refused these credentials')
    expect(await other.violations()).toEqual([])
    await other.logIn('analyst', 'analyst')
    await other.click('Topics')
    await eventually(async () => (await other.cells('Topics')).map(([name]) => name)).toEqual([
      'orders',
      'payments',
    ])
    await other.click('orders')
    await other.see('100 records')
    await other.page.getByRole('button', { name: 'Produce', disabled: true }).waitFor()
    await other.click('Topics')
    await other.click('Create topic')
    await other.fill({ Name: 'refused' })
    await other.dialog.getByRole('button', { name: 'Create' }).click()
    await other.dialog
      .getByRole('alert')
      .getByText(/authoriz/i)
      .waitFor()
    await other.click('Cancel')
    await other.click('orders')
    await other.click('Log out')
    await other.logIn('guest', 'guest')
    await other.see('You are not authorized to see this')
    expect(await other.rows('Records').count()).toBe(0)
    await other.click('Topics')
    await other.see('No topics')
    await other.click('ACLs')
    await other.see('You are not authorized to see this')
    for (const problem of other.takeProblems()) expect(problem).toEqual(failedResponses(401, 403))
  })

  it('offers no change in read-only mode', async () => {
    await using other = await Visit.open(browser, await shop.startConsole({ 'read.only': true }), 'admin')
    await other.goTo('/topics/orders?record=0-0')
    await other.see('trace-id')
    await other.see('Read-only')
    expect(await other.page.locator('button', { hasText: /Produce|Delete|Import|resend/ }).count()).toBe(0)
    expect(other.takeProblems()).toEqual([])
  })
})

describe('every page', () => {
  it.each([
    ['/'],
    ['/brokers'],
    ['/brokers/1?search=listener'],
    ['/replicas'],
    ['/topics', 'Create topic'],
    ['/topics/orders.dead-letters', 'Offset 0 of partition 0'],
    ['/topics/thumbnails', 'Produce'],
    ['/topics/orders?fields=true&filter=true'],
    ['/topics/payments/schema', 'Empty topic'],
    ['/topics/orders/partitions'],
    ['/topics/orders/diagnosis'],
    ['/groups'],
    ['/groups/reports', 'Reset offsets'],
    ['/groups/packing/rebalances'],
    ['/schemas'],
    ['/schemas/payments-value?compare=1', 'New version'],
    ['/users'],
    ['/acls', 'Create ACLs'],
    ['/quotas'],
    ['/transactions'],
    ['/usage'],
  ])('%s passes axe in light and, in a narrow window, in dark', async (path, opener) => {
    const { page } = visit
    await visit.goTo(path)
    await page.locator('h1').waitFor()
    for (const [colorScheme, width] of [
      ['dark', 380],
      ['light', 1440],
    ]) {
      await page.emulateMedia({ colorScheme })
      await page.setViewportSize({ width, height: 900 })
      expect(await visit.violations()).toEqual([])
      await eventually(() => page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width)
    }
    if (opener === undefined) return
    await visit.click(opener)
    await visit.dialog.waitFor()
    expect(await visit.violations()).toEqual([])
  })
})

it('has a menu in a narrow window, and remembers the chosen theme', async () => {
  await using other = await Visit.open(browser, shop.url, 'analyst')
  await other.page.setViewportSize({ width: 380, height: 800 })
  for (const name of ['Menu', 'Use the dark theme', 'Groups']) await other.click(name)
  await other.page.reload()
  await other.see('reports')
  expect(await other.page.evaluate('document.documentElement.style.colorScheme')).toBe('dark')
  expect(other.takeProblems()).toEqual([])
})

describe('when a broker is killed', () => {
  it('the open overview reports it and its return, and an open live tail continues', async () => {
    await using tail = await Visit.open(browser, shop.url, 'analyst')
    await tail.goTo('/topics/orders?from=live&partition=0')
    await tail.page.locator('.badge', { hasText: 'Live' }).waitFor()
    await visit.goTo('/')
    await visit.see('Every broker is up')
    const [{ partitions }] = await shop.client.admin.describeTopics(['orders'])
    const victim = partitions[0].leader
    await shop.cluster.kill(victim)
    await visit.see(new RegExp(`Node ${victim} is down.*under-replicated`))
    await eventually(async () => (await column('Brokers', 1))[victim - 1]).toBe('Down')
    await shop.client.producer().send('orders', { value: 'after the failover', partition: 0 })
    await tail.see('after the failover')
    await shop.cluster.startNode(victim)
    await vi.waitFor(() => visit.see('Every broker is up'), 40_000)
    for (const problem of [...visit.takeProblems(), ...tail.takeProblems()])
      expect(problem).toEqual(failedResponses(503))
  })

  it('and a second one, every page says that there is no quorum', async () => {
    await visit.goTo('/topics')
    await visit.see('In sync')
    await Promise.all([shop.cluster.kill(2), shop.cluster.kill(3)])
    await visit.page
      .getByRole('alert')
      .filter({ hasText: /The cluster is unavailable.*quorum/ })
      .waitFor()
    await visit
      .rows('Topics')
      .filter({ hasText: /page-views\d+ (unavailable|offline)/ })
      .waitFor()
    await visit.click('Quotas')
    await visit.see('The cluster is unavailable')
    for (const problem of visit.takeProblems()) expect(problem).toEqual(failedResponses(503))
  })
})
