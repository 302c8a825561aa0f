/** An aggregate that takes its input in the order of time still counts the last record of a quiet stream. In virtual time. */
import { afterAll, expect, it } from 'vitest'
import { EARLIEST } from './api.ts'
import { startSqlCluster, stream } from './servers.ts'

const own = await startSqlCluster()
const { virtual, send } = own
const api = await own.start()
afterAll(() => own[Symbol.asyncDispose]())

const YEAR_MS = 365 * 86_400_000
const source = (name, more = '') => stream(name, 'k STRING KEY, n INT, t BIGINT', more).replace('=1', '=3')
const counting = (from) => `CREATE TABLE $_count AS SELECT 1 AS one, COUNT(*) AS c FROM ${from} GROUP BY 1;`
const OUTER_JOIN = '$ a LEFT JOIN $_b b WITHIN 1 HOUR GRACE PERIOD 1 MINUTE ON a.k = b.k'

const QUERIES = {
  plain: source('$') + counting('$'),
  stamped: source('$', ", TIMESTAMP='t'") + counting('$'),
  chained: `${source('$')} CREATE STREAM $_copy AS SELECT * FROM $ PARTITION BY n; ${counting('$_copy')}`,
  restamped: `${source('$')} CREATE STREAM $_copy WITH (TIMESTAMP='t') AS SELECT * FROM $; ${counting('$_copy')}`,
  grouped: `${source('$')} CREATE TABLE $_t AS SELECT t, COUNT(*) AS c FROM $ GROUP BY t; ${counting('$_t')}`,
  enriched: `${source('$')} ${source('$_b').replace('STREAM', 'TABLE').replace('KEY', 'PRIMARY KEY')} ${counting('$ a LEFT JOIN $_b b ON a.k = b.k')}`,
  matched: source('$') + source('$_b') + counting(OUTER_JOIN),
  matched_before: `${source('$')} ${source('$_b')} CREATE STREAM $_j AS SELECT a.k, b.n FROM ${OUTER_JOIN}; ${counting('$_j')}`,
}

it.each(Object.keys(QUERIES))('counts each lone record of the query "%s"', async (name) => {
  await api.execute(QUERIES[name].replaceAll('$', name), EARLIEST)
  const nowMs = virtual.clock.wallMs()
  const aheadMs = name.startsWith('matched') ? [0, 1_000] : [0, 1_800_000, -YEAR_MS, 1_000, 3_000_000, 2_000]
  for (const [index, ms] of aheadMs.entries()) {
    const record = { key: `k${index}`, value: `{"n":${index},"t":${nowMs + ms}}`, timestampMs: nowMs + ms }
    if (name.startsWith('matched')) await send(`${name}_b`, [record])
    await send(name, [record])
    await virtual.pass(5_000)
    expect(await api.rows(`SELECT c FROM ${name}_count;`)).toEqual([[index + 1]])
  }
  await api.execute('TERMINATE ALL;')
})
