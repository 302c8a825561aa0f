/** The SQL page in Chromium. The tests share a stream and a table, and run in order. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Route } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { STALE_CSRF_TOKEN } from '../../../src/services/console/api/constants.ts'
import { sluiceSql, startSqlServer } from '../../services/sql/shell-support.ts'
import { spawnService } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const KEY = '<img src=x onerror=alert(1)>'
let [browser, cluster, server, service] = [null, null, null, null]
let visit: Visit = null

const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 50 })
const editor = () => visit.page.getByRole('textbox', { name: 'Statements' })
const sql = async (text: string) => (await sluiceSql(['--server', server.url, '-e', text])).out

async function enter(text: string): Promise<void> {
  await editor().press('ControlOrMeta+a')
  await visit.page.keyboard.insertText(text)
}

async function run(text: string): Promise<void> {
  await enter(text)
  await visit.page.keyboard.press('ControlOrMeta+Enter')
}

beforeAll(async () => {
  const launching = launchBrowser()
  cluster = await startCluster()
  server = await startSqlServer(cluster)
  service = await spawnService('console', cluster.bootstrap, '--sql', server.url)
  browser = await launching
  visit = await Visit.open(browser, service.url)
})

afterEach(() => expect(visit.takeProblems()).toEqual([]))

afterAll(async () => {
  await Promise.all([browser?.close(), service?.[Symbol.asyncDispose](), server?.close()])
  await cluster?.close()
})

it("updates a table's rows in place, and ends the query when the user leaves", async () => {
  await visit.click('SQL')
  await run(`CREATE STREAM clicks (k STRING KEY, n BIGINT) WITH (KAFKA_TOPIC='clicks', PARTITIONS=1, VALUE_FORMAT='JSON');
CREATE TABLE totals AS SELECT k, SUM(n) AS n FROM clicks GROUP BY k;
INSERT INTO clicks VALUES ('${KEY}', 9007199254740992);
SELECT * FROM totals EMIT CHANGES;`)
  await eventually(() => visit.cells('Rows')).toEqual([[KEY, '9007199254740992']])
  await sql(`INSERT INTO clicks VALUES ('${KEY}', 1)`)
  await eventually(() => visit.cells('Rows')).toEqual([[KEY, '9007199254740993']])
  await visit.checkAccessibility()
  expect(await sql('SHOW QUERIES')).toContain('PUSH')
  await visit.click('Graph')
  await eventually(() => sql('SHOW QUERIES')).not.toContain('PUSH')
})

it('draws the graph, and describes a query', async () => {
  await visit.see('topic: table TOTALS')
  await visit.checkAccessibility()
  await visit.page.getByRole('link', { name: /^CTAS_TOTALS/ }).click()
  await visit.heading('Plan').waitFor()
})

it('shows the record at which a query has halted, and skips it', async () => {
  await sql(`CREATE STREAM terms (n INT) WITH (KAFKA_TOPIC='terms', PARTITIONS=1, VALUE_FORMAT='JSON');
    CREATE STREAM shares AS SELECT 6 / n AS share FROM terms; INSERT INTO terms VALUES (0); INSERT INTO terms VALUES (2);`)
  await visit.click('SQL')
  await visit.click('Queries')
  await visit.page
    .getByRole('link', { name: /^CSAS_SHARES/ })
    .first()
    .click()
  await visit.page.getByRole('alert').getByText('for column SHARE: Division by zero').waitFor()
  await visit.checkAccessibility()
  await visit.click('Skip the record')
  await visit.submit('Skip', 'goes on')
  await eventually(() => sql('SELECT share FROM shares')).toMatch(/^ +3$/m)
  // The page would go on polling the query that this drops.
  await visit.goTo('/sql')
  await sql('DROP STREAM shares; DROP STREAM terms;')
})

it('completes names, stops a query, shows errors and asks before a DROP', async () => {
  await visit.click('SQL')
  await enter('SELECT * FROM ')
  await editor().pressSequentially('cl')
  await visit.page.getByRole('option', { name: 'CLICKS' }).waitFor()
  await run('SELECT n FROM clicks EMIT CHANGES')
  await eventually(() => visit.cells('Rows')).toEqual([['1'], ['9007199254740992']])
  await visit.click('Stop')
  await visit.see('Stopped')
  await run('SHOW TABLES;\nSHOW nothing;')
  await visit.see('Syntax error at line 2:6')
  await run('DROP TABLE totals;')
  await visit.dialog.getByText('DROP TABLE totals;').waitFor()
  expect(await sql('SHOW TABLES')).toContain('TOTALS')
  await visit.submit('Run anyway', 'Sent the statements')
  await visit.see('was dropped')
  await visit.click('Streams and tables')
  await eventually(async () => (await visit.cells('Streams and tables')).map(([name]) => name)).toEqual([
    'CLICKS',
  ])
})

describe('a change', () => {
  const insert = (key: string) => `INSERT INTO clicks VALUES ('${key}', 1);`
  const countOf = async (key: string) =>
    (await sql(`SELECT k FROM clicks WHERE k = '${key}'`)).split(key).length - 1
  const outcome = () => visit.page.locator('.sql-controls [role=status]').innerText()

  it('runs to the end of its script while other pages are shown, and is not replaced meanwhile', async () => {
    await visit.click('Editor')
    await run(`SELECT * FROM clicks WHERE k = 'gate' EMIT CHANGES LIMIT 1;\n${insert('late')}`)
    await visit.heading('Rows').waitFor()
    await run('SHOW STREAMS;')
    await visit.see('A script is still running')
    await visit.click('Queries')
    await visit.click('Topics')
    await sql(insert('gate'))
    await visit.see('SQL: Executed 2 statements')
    expect(await countOf('late')).toBe(1)
    await visit.click('SQL')
    await eventually(() => visit.cells('Rows')).toEqual([['gate', '1']])
  })

  it('runs once while Ctrl-Enter is held', async () => {
    const { keyboard } = visit.page
    await enter(insert('held'))
    await keyboard.down('Control')
    for (let count = 0; count < 3; count++) {
      await keyboard.down('Enter')
      await eventually(outcome).toBe('Executed 1 statement')
    }
    await keyboard.up('Enter')
    await keyboard.up('Control')
    expect(await countOf('held')).toBe(1)
  })

  it.each([
    ['reset', (route: Route) => route.abort()],
    ['proxy', (route: Route) => route.fulfill({ status: 504, body: 'Gateway Timeout' })],
    ['truncated', (route: Route) => route.fulfill({ body: '' })],
    // A restarted console responds so to the browser's own repetition of the request.
    [
      'restarted',
      (route: Route) =>
        route.fulfill({ status: 403, json: { error_code: STALE_CSRF_TOKEN, message: 'Stale' } }),
    ],
  ])('is unknown if its response is lost (%s), and runs again only after a question', async (key, lose) => {
    await visit.page.route('**/sql/run', (route) => route.fetch().then(() => lose(route)), { times: 1 })
    await run(insert(key))
    await visit.see('It is not known whether the statement in line 1 was executed')
    expect(await outcome()).toBe('Unknown')

    await visit.click('Run')
    await visit.heading('Run it again?').waitFor()
    expect(await countOf(key)).toBe(1)
    await visit.submit('Run anyway', 'Sent the statements')
    await eventually(() => countOf(key)).toBe(2)
    for (const problem of visit.takeProblems()) expect(problem).toContain('/sql/run')
  })

  it('runs once although Chromium repeats a request whose connection closes without a response', async () => {
    let runCount = 0
    const proxy = createServer((near) => {
      const far = connect(Number(new URL(service.url).port), '127.0.0.1')
      let losesResponse = false
      near.on('data', (data) => {
        if (/^POST \S*\/sql\/run /.test(String(data))) losesResponse = ++runCount === 1
        far.write(data)
      })
      far.on('data', (data) => (losesResponse ? near.destroy() : near.write(data)))
      near.on('close', () => far.destroy()).on('error', () => near.destroy())
      far.on('close', () => near.destroy()).on('error', () => far.destroy())
    }).listen(0, '127.0.0.1')
    onTestFinished(() => void proxy.close())
    await once(proxy, 'listening')

    await using proxied = await Visit.open(browser, `http://127.0.0.1:${proxy.address().port}`)
    await proxied.click('SQL')
    await proxied.page.getByRole('textbox', { name: 'Statements' }).press('ControlOrMeta+a')
    await proxied.page.keyboard.insertText(insert('resent'))
    await proxied.click('Run')
    const status = proxied.page.locator('.sql-controls [role=status]')
    await status.getByText(/Executed|Unknown|Failed/).waitFor()
    expect({ runCount, rowCount: await countOf('resent'), outcome: await status.innerText() }).toEqual({
      runCount: 2,
      rowCount: 1,
      outcome: 'Unknown',
    })
    await proxied.click('Run')
    await proxied.heading('Run it again?').waitFor()
  })

  it('has failed if the server refuses it, and says how far its script came', async () => {
    await run(`${insert('first')}\nINSERT INTO missing VALUES (1);`)
    await eventually(outcome).toBe('Failed after 1 statement')
  })
})

it('keeps the choice of where queries start', async () => {
  const choice = visit.page.getByLabel('Start queries at the oldest record')
  await choice.uncheck()
  await visit.click('Queries')
  await visit.click('Editor')
  expect(await choice.isChecked()).toBe(false)
})

it("shows a query's whole id at 1,280 pixels", async () => {
  await sql('CREATE TABLE clicks_per_customer_and_hour AS SELECT k, COUNT(*) AS n FROM clicks GROUP BY k')
  await visit.page.setViewportSize({ width: 1280, height: 800 })
  await visit.click('Queries')
  await visit.see('CTAS_CLICKS_PER_CUSTOMER_AND_HOUR')
  expect((await visit.clipped('Queries')).filter((text) => text.startsWith('CTAS'))).toEqual([])
})
