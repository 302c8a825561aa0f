/** Follows docs/start/pipeline-tutorial.md with a real PostgreSQL, and then runs that pipeline from the console. The tests run in order. */
import { symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { read } from '../../docs/pages.ts'
import { execute } from '../../support/processes.ts'
import { PROGRAM, spawnSluice } from '../../support/sluice.ts'
import { PASSWORD, startPostgres } from '../connectors/servers.ts'
import { launchBrowser, Visit } from './browser.ts'

const LISTENERS = ['SCHEMA_REGISTRY', 'KAFKA_REST', 'CONNECT', 'KSQL', 'CONSOLE']
const WAIT = { timeout: 60_000, interval: 200 }

const directory = temporaryDirectory('sluice-pipeline-')
let [postgres, sluice, env, browser] = [null, null, null, null]
let visit: Visit = null

const shell = (script: string) => execute(['sh', '-ec', script], { env })

/** The `sh` blocks, each with the output in the `text` block that follows it. The first starts Sluice. */
const [start, ...steps] = [
  ...read('docs/start/pipeline-tutorial.md').matchAll(/```sh\n([^`]*)```(?:\s*```text\n([^`]*)```)?/g),
].map(([, script, output]) => ({ script, output }))

async function follow(some: typeof steps): Promise<void> {
  for (const { script, output } of some) {
    const local = script
      .replaceAll('localhost', '127.0.0.1')
      .replaceAll('5432', String(postgres.port))
      .replaceAll('=secret', `=${PASSWORD}`)
    const printed = async () => (await shell(local)).replace(/ +$/gm, '').trimEnd()
    if (output === undefined) await shell(local)
    else await expect.poll(printed, WAIT).toBe(output.trimEnd())
  }
}

async function expectOwnTotals(table: string, hour: string): Promise<void> {
  const select = (query: string) => shell(`psql -Atc "${query} ORDER BY 1, 2"`)
  const expected = await select(
    "SELECT shop, date_trunc('hour', placed), count(*), round(sum(amount), 2) FROM orders GROUP BY 1, 2",
  )
  expect(expected.split('\n').length).toBeGreaterThan(100)
  await expect.poll(() => select(`SELECT shop, ${hour}, orders, total FROM ${table}`), WAIT).toBe(expected)
}

/** Three days of orders, with microseconds and with amounts of several scales. */
const addOrders = () =>
  shell(`psql -c "INSERT INTO orders (shop, amount, placed)
    SELECT 'shop ' || n % 3, round(n * 0.37, n % 3), timestamp '2024-03-02' + n * interval '129.600007 seconds'
    FROM generate_series(1, 2000) AS n"`)

beforeAll(async () => {
  const bootstrap = `127.0.0.1:${await freePortWith([0])}`
  sluice = spawnSluice(
    [
      ...start.script.trim().split(' ').slice(1),
      '--listen',
      bootstrap,
      '--data-dir',
      `${directory.path}/data`,
    ],
    {
      ...Object.fromEntries(LISTENERS.map((prefix) => [`${prefix}_LISTENERS`, '127.0.0.1:0'])),
      KSQL_KSQL_STREAMS_STATE_DIR: `${directory.path}/sql`,
    },
  )
  postgres = await startPostgres()
  await postgres.sql('CREATE DATABASE shop')

  const urlOf = async (name: string) =>
    `http://${(await sluice.line(new RegExp(`^${name} listening on (.+)`)))[1]}`
  symlinkSync(PROGRAM, join(directory.path, 'sluice'))
  env = {
    ...process.env,
    PATH: [
      directory.path,
      dirname(process.execPath),
      process.env.PATH,
      `${process.env.CONNECTOR_SERVERS}/bin`,
    ].join(':'),
    PGHOST: '127.0.0.1',
    PGPORT: String(postgres.port),
    PGUSER: 'app',
    PGPASSWORD: PASSWORD,
    PGDATABASE: 'shop',
    SLUICE_BOOTSTRAP: bootstrap,
    SLUICE_CONNECT: await urlOf('connect'),
    SLUICE_SQL: await urlOf('sql'),
  }
  browser = await launchBrowser()
  visit = await Visit.open(browser, await urlOf('console'))
}, 180_000)

afterEach(() => expect(visit.takeProblems()).toEqual([]))

afterAll(async () => {
  await Promise.all([browser?.close(), sluice?.[Symbol.asyncDispose](), postgres?.close()])
  directory.remove()
})

it("shows what the commands print, and its totals equal PostgreSQL's own", { timeout: 240_000 }, async () => {
  const updates = steps.findIndex(({ script }) => script.includes('hourly_now'))
  await follow(steps.slice(0, updates))
  await addOrders()
  await expectOwnTotals('hourly', 'windowstart')

  // The page goes on with its own orders.
  await shell("psql -c 'DELETE FROM orders WHERE id > 5'")
  await follow(steps.slice(updates))
  await addOrders()
  await shell(
    `psql -c "UPDATE orders SET amount = amount + 1, placed = placed - interval '90 minutes' WHERE id % 7 = 0"`,
  )
  await shell("psql -c 'DELETE FROM orders WHERE id % 11 = 0'")
  await expectOwnTotals('hourly_now', 'hour')
})

/** The text of each figure of the page, by its label. */
const figures = async () =>
  Object.fromEntries(
    await visit.page
      .locator('.figures > div')
      .evaluateAll((all) => all.map((one) => [...one.children].map(({ textContent }) => textContent))),
  )
const rowOf = async (table: string, name: RegExp) =>
  (await visit.cells(table)).find((cells) => cells.some((cell) => name.test(cell)))
const RATE = expect.stringMatching(/^[\d.,]+K?\/s$/)
const SOME = expect.stringMatching(/^[1-9][\d,]*$/)
const LATE = /records were dropped for arriving after the grace period/

it('draws one graph from the capture to the sink, and shows the query that has dropped records', {
  timeout: 120_000,
}, async () => {
  // The second batch of orders has started three days before the end of the first.
  await visit.click('Pipelines')
  const steps = () =>
    visit.page
      .getByRole('list', { name: 'Graph' })
      .getByRole('listitem')
      .evaluateAll((items) =>
        items.map((item) =>
          `${item.querySelector('a').textContent} ${item.querySelector('.hidden-label')?.textContent ?? ''}`
            .replace(/_\d+/g, '')
            .trim(),
        ),
      )
  await expect
    .poll(async () => (await steps()).sort(), WAIT)
    .toEqual([
      'CSAS_NEW_ORDERS from topic shop.public.orders',
      'CTAS_HOURLY from topic NEW_ORDERS',
      'CTAS_HOURLY_NOW from topic shop.public.orders',
      'HOURLY from query CTAS_HOURLY',
      'HOURLY_NOW from query CTAS_HOURLY_NOW',
      'NEW_ORDERS from query CSAS_NEW_ORDERS',
      'capture',
      'shop.public.orders from connector capture',
      'store from topic HOURLY, topic HOURLY_NOW',
    ])
  await visit.page
    .getByRole('listitem')
    .filter({ hasText: /^CTAS_HOURLY_\d+Warning.*Rate[\d.,]+K?\/sLag\d+Dropped[1-9]/ })
    .waitFor()
  await visit.checkAccessibility()

  await visit.click('Overview')
  await visit.see(LATE)
  await visit.see('1 problem')
  await visit.goTo('/sql/queries')
  await expect
    .poll(() => rowOf('Queries', /^CTAS_HOURLY_\d/), WAIT)
    .toEqual(expect.arrayContaining(['Warning', RATE, SOME, expect.stringMatching(LATE)]))
  expect(await rowOf('Queries', /^CTAS_HOURLY_NOW/)).toContain('Running')
})

it("shows a query's warnings in full, and pauses, resumes and terminates it", {
  timeout: 120_000,
}, async () => {
  await visit.page.getByRole('link', { name: /^CTAS_HOURLY_\d/ }).click()
  const warning = visit.page.getByRole('region', { name: 'Warnings' }).getByText(LATE)
  await warning.waitFor()
  await expect
    .poll(async () => (await visit.cells('Topics')).map((cells) => cells.slice(0, 2)), WAIT)
    .toEqual([
      ['Reads', 'NEW_ORDERS'],
      ['Writes', 'HOURLY'],
    ])
  await visit.checkAccessibility()
  expect(await warning.evaluate(({ scrollWidth, clientWidth }) => scrollWidth <= clientWidth)).toBe(true)

  const path = new URL(visit.page.url()).pathname
  await visit.click('Pause')
  await visit.submit('Pause', 'Paused query')
  await addOrders()
  await visit.click('Overview')
  await expect
    .poll(() => rowOf('Groups', /^CTAS_HOURLY_\d/), WAIT)
    .toEqual(expect.arrayContaining(['query', expect.stringMatching(/^2,0\d\d$/)]))
  const lags = async () => {
    const numberIn = (text: string) => Number(text.replace(/\D/g, ''))
    const { lag } = await visit.page.evaluate(
      "fetch('/api/cluster/charts').then((response) => response.json())",
    )
    const listed = (await visit.cells('Groups')).reduce((sum, cells) => sum + numberIn(cells.at(-2)), 0)
    const total = numberIn(await visit.page.getByText(/ in all$/).textContent())
    return new Set([lag.series[0].values.at(-1), listed, total]).size
  }
  await expect.poll(lags, WAIT).toBe(1)

  await visit.goTo(path)
  await visit.click('Resume')
  await visit.submit('Resume', 'Resumed query')
  await expect.poll(figures, WAIT).toMatchObject({ Lag: expect.stringMatching(/^\d$/) })
  await visit.click('Terminate')
  await visit.fill({ 'Type its name to confirm': path.split('/').at(-1) })
  await visit.submit('Terminate', 'Terminated query')
  await expect.poll(async () => (await visit.cells('Queries')).length, WAIT).toBe(2)
})

it("shows a connector's rate, lag, topics, snapshot and retained WAL", { timeout: 120_000 }, async () => {
  await visit.goTo('/connectors/capture')
  await expect.poll(figures, WAIT).toMatchObject({
    Rate: RATE,
    Lag: expect.stringMatching(/ m?s( as of .* ago)?$/),
    Dropped: '0',
    Snapshot: '4 rows, done',
    'Retained WAL': expect.stringMatching(/B$/),
  })
  expect(await visit.cells('Topics')).toEqual([
    ['Writes', 'shop.public.orders', 'stream CHANGES, table ORDERS', RATE],
  ])
  await visit.checkAccessibility()

  await visit.click('Connectors')
  await expect
    .poll(async () => (await rowOf('Connectors', /^store$/))?.slice(-3, -1), WAIT)
    .toEqual([RATE, expect.stringMatching(/^[\d,]+$/)])
})

it("lists each topic's rate and retention, and shows the window of a key", { timeout: 120_000 }, async () => {
  await shell(`sluice sql -e "SET 'auto.offset.reset' = 'earliest';
    CREATE TABLE yearly WITH (KEY_FORMAT = 'KAFKA', RETENTION_MS = -1) AS
    SELECT shop, COUNT(*) AS n FROM new_orders WINDOW TUMBLING (SIZE 365 DAYS) WHERE shop = 'oslo' GROUP BY shop;"`)
  await expect.poll(() => shell('sluice sql -e "SELECT n FROM yearly"'), WAIT).toContain('(1 row)')
  await visit.click('Topics')
  await expect
    .poll(() => rowOf('Topics', /^HOURLY_NOW$/), WAIT)
    .toEqual(expect.arrayContaining(['Compacted', RATE]))

  await visit.goTo('/topics/YEARLY?from=oldest')
  await visit.see('oslo 2023-12-19 00:00:00')
  await visit.checkAccessibility()
})

it('dates the lag of a capture that stands still, and names the slot that its deletion leaves', {
  timeout: 120_000,
}, async () => {
  await visit.goTo('/connectors/capture')
  await expect
    .poll(figures, WAIT)
    .toMatchObject({ Lag: expect.stringMatching(/ m?s as of [\d.]+ (s|min) ago$/) })

  await visit.click('Delete connector')
  const [statement] = (await visit.dialog.getByText(/replication slot/).innerText()).match(/SELECT .*\)/)
  expect(await shell('sluice connector delete capture --dry-run 2>&1')).toContain(statement)
  await visit.fill({ 'Type its name to confirm': 'capture' })
  await visit.submit('Delete', 'Deleted connector capture')
  // The slot is in use until the task has stopped.
  await expect
    .poll(() => shell(`psql -Atc "${statement}" -c 'SELECT count(*) FROM pg_replication_slots'`), WAIT)
    .toMatch(/^\s*0\s*$/)
})
