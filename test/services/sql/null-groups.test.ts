/** NULL is a group, in the result's topic and in the queries that read it. */
import { expect, it } from 'vitest'
import { LENIENT, on, rowsOf, run } from './sandbox.ts'

const SALES = `CREATE STREAM sales (shop STRING KEY, country STRING, n INT, cents INT) ${on('sales')};`
const sell = (...rows) =>
  rows.map((row) => `INSERT INTO sales (ROWTIME, shop, country, n, cents) VALUES (1, ${row});`).join('')
const ROWS = sell("'a', '', 0, 1", "'a', NULL, NULL, 100", "'b', NULL, NULL, 10")
const totals = (keys, clauses = '', window = '') =>
  `CREATE TABLE totals ${clauses} AS SELECT ${keys}, SUM(cents) AS total FROM sales ${window} GROUP BY ${keys};`

it.each(['KAFKA', 'JSON', 'JSON_SR', 'JSON_CONNECT'])(
  'keeps NULL apart from an empty text and a zero, in a key of the format %s',
  async (format) => {
    for (const [key, empty] of [
      ['country', ''],
      ['n', '0'],
    ]) {
      const sandbox = await run(`${SALES} ${totals(key, `WITH (KEY_FORMAT='${format}')`)}
        CREATE TABLE doubled AS SELECT ${key}, total * 2 AS total FROM totals; ${ROWS}`)
      expect(await rowsOf(sandbox, 'DOUBLED')).toEqual([`${empty}: 2`, 'null: 200', 'null: 220'])
      expect(sandbox.recordsOf('TOTALS').map(({ key }) => key)).not.toContain(null)
    }
  },
)

it.each(['AVRO', 'PROTOBUF', 'DELIMITED'])('halts where the key format %s has no NULL', async (format) => {
  await expect(run(`${SALES} ${totals('country', `WITH (KEY_FORMAT='${format}')`)} ${ROWS}`)).rejects.toThrow(
    `is NULL, which a key in the format ${format} cannot hold`,
  )
})

it('groups by several columns, and in windows', async () => {
  const several = await run(`${SALES} ${totals('shop, country', "WITH (KEY_FORMAT='JSON')")} ${ROWS}`)
  expect(await rowsOf(several, 'TOTALS')).toEqual(['a : 1', 'a null: 100', 'b null: 10'])
  const windowed = await run(`${SALES} ${totals('country', '', 'WINDOW TUMBLING (SIZE 1 SECOND)')} ${ROWS}`)
  expect(await rowsOf(windowed, 'TOTALS')).toEqual(['@0-1000: 1', 'null@0-1000: 100', 'null@0-1000: 110'])
})

it("moves a table's row into and out of the NULL group", async () => {
  const sandbox =
    await run(`${SALES.replace('STREAM', 'TABLE').replace('KEY', 'PRIMARY KEY')} ${totals('country')}
    ${sell("'a', NULL, 0, 1", "'b', NULL, 0, 10", "'a', 'DE', 0, 1")}`)
  expect(await rowsOf(sandbox, 'TOTALS')).toEqual(['null: 1', 'null: 11', 'null: 10', 'DE: 1'])
})

it.each([
  ['INNER', []],
  ['LEFT', ['null: 110 null']],
  ['RIGHT', ['null: null 2']],
])('does not match two NULL groups in a %s join', async (type, last) => {
  const sandbox = await run(`${SALES} ${totals('country')}
    CREATE TABLE counts AS SELECT country, COUNT(*) AS c FROM sales GROUP BY country;
    CREATE TABLE both_ AS SELECT t.country, total, c FROM totals t ${type} JOIN counts c ON t.country = c.country; ${ROWS}`)
  const rows = (await rowsOf(sandbox, 'BOTH_')).filter((row) => /^null: (?!deleted)/.test(row))
  expect(rows.slice(-1)).toEqual(last)
})

it('halts at a record without a key in a GROUP BY of the key, and names a query that works', async () => {
  const keyless = sell("NULL, 'DE', 0, 1")
  await expect(run(`${SALES} ${totals('shop')} ${keyless}`)).rejects.toThrow(/has no key.*COALESCE/)
  const sandbox = await run(`${SALES} ${totals('COALESCE(shop, NULL)')} ${keyless}`)
  expect(await rowsOf(sandbox, 'TOTALS')).toEqual(['null: 1'])
})

it("drops such rows with ksqlDB's setting, also once the query is replaced without it", async () => {
  const sandbox = await run(`${LENIENT} ${SALES} ${totals('country')} ${ROWS}
    UNSET 'ksql.fail.on.error'; ${totals('country').replace('CREATE', 'CREATE OR REPLACE')} ${ROWS}`)
  expect(await rowsOf(sandbox, 'TOTALS')).toEqual([': 1', ': 2'])
})

it.each([
  ['c.country', ['DE: 5', 'null: 1', 'null: 101', 'null: 111']],
  ['s.country', ['DE: 5', ': 1', 'null: 100', 'null: 110']],
])('has the NULL group of %s after a LEFT JOIN on it', async (key, expected) => {
  const sandbox = await run(`${SALES} CREATE TABLE c (country STRING PRIMARY KEY, name STRING) ${on('c')};
    CREATE TABLE totals AS SELECT ${key}, SUM(cents) AS total FROM sales s LEFT JOIN c ON s.country = c.country GROUP BY ${key};
    INSERT INTO c (ROWTIME, country, name) VALUES (0, 'DE', 'Germany'); ${sell("'a', 'DE', 0, 5")} ${ROWS}`)
  expect(await rowsOf(sandbox, 'TOTALS')).toEqual(expected)
})

it('does not take the empty text in a DELIMITED key of another query for a NULL group', async () => {
  const sandbox = await run(`${SALES} ${totals('shop, country', "WITH (KEY_FORMAT='DELIMITED')")}
    CREATE TABLE copied AS SELECT * FROM totals; ${sell("'a', '', 0, 1")}`)
  expect(await rowsOf(sandbox, 'COPIED')).toHaveLength(1)
})
