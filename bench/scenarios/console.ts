/**
 * Measures the console on one broker: the first view, a filter, memory during a busy live tail, and a list of 10,000 topics.
 *
 *   npm run bench -- console
 *
 * It needs Linux and Chromium. Times are the median of three.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../src/client/index.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { launchBrowser } from '../../test/integration/console/browser.ts'
import { consoleClient } from '../../test/services/console/support.ts'
import { spawnService } from '../../test/services/support.ts'
import { memoryMiB } from '../../test/support/process-usage.ts'

const RECORD_COUNT = 2_000_000
const TOPIC_COUNT = 10_000
const TAIL_MS = 15_000

const times = <T>(count: number, make: (index: number) => T) =>
  Array.from({ length: count }, (_, index) => make(index))
const order = (n: number) => ({
  value: JSON.stringify({ n, status: 'paid', total: n % 997, city: 'Lisbon', note: 'x'.repeat(35) }),
})

async function median(measure: () => Promise<number>): Promise<number> {
  return Math.round([await measure(), await measure(), await measure()].sort((a, b) => a - b)[1])
}

const broker = await startBroker()
const client = new Client({ bootstrap: broker.bootstrap, requestTimeoutMs: 120_000 })
const service = await spawnService('console', [broker.bootstrap])
const { pid } = service.child
const api = await consoleClient(service.url)
const producer = client.producer({ acks: 1 })

/** In a new context, so with an empty cache. */
async function openPage(browser, path: string, text: string) {
  const page = await browser.newPage()
  await page.goto(service.url + path, { waitUntil: 'commit' })
  const shownMs = await page.waitForFunction(
    (wanted) => document.body?.textContent.includes(wanted) && performance.now(),
    text,
  )
  return { page, ms: await shownMs.jsonValue() }
}

async function measureFirstView(): Promise<void> {
  await using browser = await launchBrowser()
  let scriptBytes = 0
  const ms = await median(async () => {
    const { page, ms } = await openPage(browser, '/', 'Healthy')
    const entries = await page.evaluate(() =>
      performance.getEntriesByType('resource').map((entry) => entry.toJSON()),
    )
    scriptBytes = entries
      .filter(({ name }) => name.endsWith('.js'))
      .reduce((sum, entry) => sum + entry.encodedBodySize, 0)
    await page.close()
    return ms
  })
  console.log(`first view: ${ms} ms, with ${Math.round(scriptBytes / 1000)} KB of compressed script`)
}

async function measureFilter(): Promise<void> {
  await client.admin.createTopics([{ name: 'orders', partitions: 6 }])
  for (let sent = 0; sent < RECORD_COUNT; sent += 20_000)
    await producer.send(
      'orders',
      times(20_000, (n) => order(sent + n)),
    )
  for (const filter of ['value.total > 996 && value.status == "paid"', 'text.contains("Osaka")']) {
    const rate = await median(async () => {
      const startMs = performance.now()
      const { progress } = await api.scan({ topic: 'orders', from: 'newest', filter })
      return (progress.scannedCount / (performance.now() - startMs)) * 1000
    })
    console.log(`${filter}: ${rate} records/s`)
  }
}

async function measureTail(filter?: string): Promise<void> {
  using tail = await api.stream({ topic: 'orders', from: 'live', filter })
  const [child] = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ')
  const endMs = performance.now() + TAIL_MS
  const batch = times(10_000, order)
  const peak = { console: 0, filter: 0 }
  let sentCount = 0
  const producing = (async () => {
    for (; performance.now() < endMs; sentCount += batch.length)
      await Promise.all([producer.send('orders', batch), sleep(50)])
  })()
  while (performance.now() < endMs) {
    await tail.next()
    peak.console = Math.max(peak.console, memoryMiB(pid))
    peak.filter = Math.max(peak.filter, child ? memoryMiB(child) : 0)
  }
  await producing
  console.log(
    `tail at ${Math.round((sentCount / TAIL_MS) * 1000)} records/s, ${filter ?? 'unfiltered'}: peak MiB`,
    peak,
  )
}

async function measureTopicList(): Promise<void> {
  for (let made = 0; made < TOPIC_COUNT; made += 500)
    await client.admin.createTopics(times(500, (n) => ({ name: `team-${n % 50}.events-${made + n}` })))
  await using browser = await launchBrowser()
  const { page, ms } = await openPage(browser, '/topics', '10,001 topics')
  const frames = await page.evaluate(async () => {
    const timed = async (act: () => void) => {
      const startMs = performance.now()
      act()
      await new Promise((done) => requestAnimationFrame(() => setTimeout(done)))
      return Math.round(performance.now() - startMs)
    }
    const scrolls = []
    for (let step = 0; step < 300; step++) scrolls.push(await timed(() => scrollBy(0, 200)))
    scrolls.sort((a, b) => a - b)
    const sortMs = await timed(() => document.querySelector('th button').click())
    document.querySelector('[type=search]').focus()
    const keysMs = []
    for (const key of 'team-7') keysMs.push(await timed(() => document.execCommand('insertText', false, key)))
    return { scrollMedianMs: scrolls[150], scrollP95Ms: scrolls[285], sortMs, keysMs }
  })
  console.log(
    `${TOPIC_COUNT} topics: shown in ${Math.round(ms)} ms; console at ${memoryMiB(pid)} MiB;`,
    frames,
  )
}

try {
  console.log(`idle: ${memoryMiB(pid)} MiB`)
  await measureFirstView()
  await measureFilter()
  await measureTail()
  await measureTail('value.total > 900')
  await measureTopicList()
} finally {
  await service[Symbol.asyncDispose]()
  await client.close()
  await broker.close()
}
