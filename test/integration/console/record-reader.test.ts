/** What the list, the live view, a search and an export have of a topic, and what they say they lack. In Chromium, on three nodes. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const OPTIONS = { timeout: 90_000 }
/** Nothing listens on a privileged port of the tests' own host. */
const NO_REGISTRY = 'http://127.0.0.1:1'
const AVRO = Buffer.from([0, 0, 0, 0, 1, 14])
const MINUTE_MS = 60_000

let [browser, cluster, client, producer, service] = [null, null, null, null, null]
let visit: Visit = null

const eventually = (read) => expect.poll(read, { timeout: 30_000 })
const status = () => visit.page.locator('.scan-status [role=status]').innerText()
const values = async () => (await visit.cells('Records')).map((cells) => cells[5])
const sortedValues = async () => (await values()).sort()
const names = (prefix: string, length: number) => Array.from({ length }, (_, index) => `${prefix}${index}`)
const send = (topic: string, texts: string[], partition = 0) =>
  producer.send(
    topic,
    texts.map((value) => ({ value, partition })),
  )
const create = (name: string, layout = {}) => client.admin.createTopics([{ name, partitions: 1, ...layout }])

async function openLive(topic: string): Promise<void> {
  await visit.goTo(`/topics/${topic}?from=live`)
  await visit.page.locator('.badge', { hasText: 'Live' }).waitFor()
}

async function download(): Promise<string> {
  const downloading = visit.page.waitForEvent('download')
  await visit.click('Download')
  return readFileSync(await (await downloading).path(), 'utf8')
}

beforeAll(async () => {
  const launching = launchBrowser()
  cluster = await startCluster({ nodes: 3 })
  client = new Client({ bootstrap: cluster.bootstrap })
  producer = client.producer()
  service = await startConsole(serviceContext(cluster, { 'schema.registry.url': NO_REGISTRY }))
  browser = await launching
  visit = await Visit.open(browser, service.url)
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await service?.close()
  await client?.close()
  await cluster?.close()
})

describe("a topic's account", OPTIONS, () => {
  it('has the records that are not due, and when the next one is, on every page and in an export', async () => {
    await create('delayed', { configs: { 'delivery.delay.ms': String(10 * MINUTE_MS) } })
    const sentMs = Date.now()
    // The delay counts from the arrival, whatever the timestamp.
    await producer.send(
      'delayed',
      names('d', 3).map((value) => ({ value, timestampMs: sentMs - 60 * MINUTE_MS })),
    )
    const storedMs = Date.now()

    await visit.goTo('/topics?search=delayed')
    await visit.see('+ 3 not due')
    await visit.click('delayed')
    await visit.page.locator('.figures').getByText('+ 3 not due yet, the next at').waitFor()
    await visit.see('No record can be read yet')
    const [, time] = /^0 records · 3 not due yet, the next at (.*)$/.exec(await status())
    const arrivalMs = Date.parse(`${time}Z`) - 10 * MINUTE_MS
    expect(arrivalMs).toBeGreaterThan(sentMs - 2_000)
    expect(arrivalMs).toBeLessThan(storedMs + 2_000)

    await visit.click('Export')
    await visit.see('Not in the file: 3 not due yet')
    expect(await download()).toBe('')
    await visit.see('Exported 0 records')
    await visit.see('Not in the file: 3 not due yet')

    await client.admin.alterConfigs([{ type: 'topic', name: 'delayed', set: { 'delivery.delay.ms': '0' } }])
    await eventually(status).toBe('3 records')
  })

  it('has the records that an open transaction holds back', async () => {
    await create('held')
    await using writer = client.producer({ transactionalId: 'holder' })
    const transaction = await writer.beginTransaction()
    await transaction.send('held', { value: 'open' })
    await send('held', ['behind'])

    await visit.goTo('/topics/held?text=behind')
    await visit.see('No readable record matches')
    await visit.page.locator('.figures').getByText('+ 2 held back by an open transaction').waitFor()
    expect(await status()).toContain('2 held back by an open transaction')
    await visit.page.getByLabel('Include uncommitted records').check()
    await eventually(status).toBe('1 record · 2 scanned')
    await transaction.abort()
  })
})

describe('the list', OPTIONS, () => {
  it("tests each record's own time, also in an export", async () => {
    await create('times')
    const startMs = Math.floor(Date.now() / MINUTE_MS - 60) * MINUTE_MS
    await producer.send(
      'times',
      [30, 0, 10, 40].map((minute) => ({ value: `m${minute}`, timestampMs: startMs + minute * MINUTE_MS })),
    )

    await visit.goTo(`/topics/times?from=time&at=${startMs + 10 * MINUTE_MS}`)
    await eventually(values).toEqual(['m30', 'm10', 'm40'])
    await visit.goTo(`/topics/times?text=m&until=${startMs + 30 * MINUTE_MS}`)
    await eventually(values).toEqual(['m10', 'm0'])
    await visit.click('Export')
    expect((await download()).match(/m\d+/g)).toEqual(['m0', 'm10'])
  })

  it('names the field of a time before 1970', async () => {
    await create('early')
    await visit.goTo('/topics/early')
    await visit.fill({ Until: '1969-07-20T20:17' })
    await visit.click('Search')
    await visit.see('Until: expected a time from 1970 on.')
    await visit.fill({ Until: '', Start: 'time', Time: '1969-07-20T20:17' })
    await visit.click('Search')
    await visit.see('Time: expected a time from 1970 on.')
  })

  it('keeps its rows when a view option changes, and ends at 10,000 with its first row', async () => {
    await create('long')
    await send('long', names('n', 10_600))
    await visit.goTo('/topics/long?from=oldest')
    await visit.click('Load newer records')
    await visit.see('The first 200 records')
    await visit.fill({ 'Values as': 'binary' })
    await eventually(async () => (await values())[0]).toBe('Binary 6e30')
    await eventually(status).toBe('The first 200 records')

    // Larger pages save clicks.
    await visit.page.route('**/records/scan', (route) =>
      route.continue({ postData: { ...route.request().postDataJSON(), limit: 500 } }),
    )
    onTestFinished(() => visit.page.unrouteAll())
    await visit.goTo('/topics/long?from=oldest')
    for (let count = 500; count < 10_000; count += 500) {
      await visit.see(`The first ${count.toLocaleString('en-US')} records`)
      await visit.page.getByText('Load newer records').dispatchEvent('click')
    }
    await visit.see('A list holds 10,000 records')
    expect({ status: await status(), first: (await values())[0] }).toEqual({
      status: 'The first 10,000 records',
      first: 'n0',
    })
  })

  it('says that the registry is down, and so does an export that fails for it', async () => {
    await create('typed')
    await producer.send('typed', { value: AVRO })
    await visit.goTo('/topics/typed')
    await visit.see(/Shown as bytes: 1 record that could not be decoded\. Cannot load schema 1/)

    await visit.click('Export')
    await visit.fill({ Format: 'csv' })
    await visit.click('Download')
    await visit.dialog.getByText(/The export failed.*Cannot load schema 1/).waitFor()
  })
})

describe('the live view', OPTIONS, () => {
  it('follows partitions that are added, also during a pause', async () => {
    await create('growing')
    await openLive('growing')
    await client.admin.createPartitions([{ topic: 'growing', count: 2 }])
    await using second = client.producer()
    await second.send('growing', { value: 'a', partition: 1 })
    await eventually(values).toEqual(['a'])

    await visit.click('Stop')
    await client.admin.createPartitions([{ topic: 'growing', count: 3 }])
    await using third = client.producer()
    await third.send('growing', { value: 'b', partition: 2 })
    await visit.click('Resume')
    await eventually(sortedValues).toEqual(['a', 'b'])
  })

  it('keeps its place when a view option changes during a pause', async () => {
    await create('paused')
    await send('paused', ['0'])
    await openLive('paused')
    await send('paused', ['a'])
    await eventually(values).toEqual(['a'])
    await visit.click('Stop')
    await send('paused', ['b'])
    await visit.fill({ 'Values as': 'binary' })
    await eventually(values).toEqual(['Binary 62', 'Binary 61'])
  })

  it('shows only the chosen partition, and keeps its place in the others', async () => {
    await create('chosen', { partitions: 2 })
    await send('chosen', ['old'], 0)
    await visit.goTo('/topics/chosen?from=live&partition=1')
    await visit.page.locator('.badge', { hasText: 'Live' }).waitFor()
    await send('chosen', ['a'], 0)
    await send('chosen', ['b'], 1)
    await eventually(values).toEqual(['b'])
    await visit.fill({ Partition: '0' })
    await eventually(values).toEqual(['a'])
  })

  it('counts the records that were deleted during a pause', async () => {
    await create('trimmed')
    await openLive('trimmed')
    await visit.click('Stop')
    await send('trimmed', ['a', 'b', 'c'])
    await client.admin.deleteRecords([{ topic: 'trimmed', partition: 0, offset: 2 }])
    await visit.click('Resume')
    await visit.see('Left out: 2 records that the topic has deleted meanwhile.')
    await eventually(values).toEqual(['c'])
  })

  it('follows a topic that is created again, also during a pause', async () => {
    const createWith = async (texts: string[]) => {
      await create('again')
      await using fresh = client.producer()
      await fresh.send(
        'again',
        texts.map((value) => ({ value })),
      )
    }
    await createWith(['old'])
    await openLive('again')
    await client.admin.deleteTopics(['again'])
    await visit.see('The live view continues if it is created again.')
    await createWith(names('a', 2))
    await visit.see('The topic was deleted and created again.')
    await eventually(values).toEqual(['a1', 'a0'])

    await visit.click('Stop')
    await client.admin.deleteTopics(['again'])
    await createWith(names('b', 3))
    await visit.click('Resume')
    await eventually(values).toEqual(['b2', 'b1', 'b0'])
  })

  it('misses and repeats nothing when the leader changes', async () => {
    await create('moving', { replicationFactor: 3 })
    const leader = async () => (await client.admin.describeTopics(['moving']))[0].partitions[0].leader
    const first = await leader()
    await openLive('moving')
    const texts = names('r', 60)
    await send('moving', texts.slice(0, 10))
    await eventually(status).toBe('10 records')

    const sending = (async () => {
      for (const text of texts.slice(10, 50)) await send('moving', [text])
    })()
    await Promise.all([sending, cluster.kill(first)])
    await send('moving', texts.slice(50))
    await eventually(values).toEqual(texts.toReversed())
    expect({ status: await status(), isMoved: (await leader()) !== first }).toEqual({
      status: '60 records',
      isMoved: true,
    })
  })
})
