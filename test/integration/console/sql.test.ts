/** The SQL page in Chromium. The tests share a stream and a table, and run in order. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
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
