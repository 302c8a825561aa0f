/** A persistent query emits no wrong value: it halts, says why, and goes on after SKIP. In virtual time. */
import { randomBytes } from 'node:crypto'
import { afterAll, describe, expect, it } from 'vitest'
import { sectionsOf } from '../../../src/services/sql/client/sections.ts'
import { readRecords } from '../connect/virtual.ts'
import { EARLIEST } from './api.ts'
import { startSqlCluster, stream } from './servers.ts'

const own = await startSqlCluster()
const { virtual, send } = own
const api = await own.start()
afterAll(() => own[Symbol.asyncDispose]())

const BIGINT_MAX = '9223372036854775807'
const containing = (text) => expect.stringContaining(text)
const rowsWith = (values, key = 'a') => values.map((value) => ({ key, value: `{"n":${value}}` }))
const pull = async (ksql) =>
  (await api.call('POST /query?warnings=true', { ksql, streamsProperties: EARLIEST })).body
const warningsOf = async (ksql) => (await pull(ksql)).flatMap(({ warning }) => warning ?? [])
const untilRows = (sql, rows) => virtual.until(async () => expect(await api.rows(sql)).toEqual(rows))

async function startQuery(sql: string) {
  const id = (await api.execute(sql, EARLIEST)).at(-1).commandStatus.queryId
  const explain = async () => (await api.execute(`EXPLAIN ${id};`))[0]
  return {
    id,
    /** The problems, and the statements that EXPLAIN advises. */
    async halted(count = 1) {
      await virtual.until(async () => (await explain()).queryDescription.problems.length === count)
      const entity = await explain()
      const advice = sectionsOf(entity).find(({ title }) => title === 'To go on').lines
      return { ...entity.queryDescription, advice }
    },
    [Symbol.asyncDispose]: () => api.execute(`TERMINATE ${id};`),
  }
}

it.each([
  ['fraction', 'INT', 'SUM(n)', '9.99', 'N: Cannot read "9.99" as INTEGER', 'undecodable'],
  ['places', 'DECIMAL(10, 2)', 'SUM(n)', '100.125', 'N: A number has more decimal places', 'undecodable'],
  ['overflow', 'BIGINT', 'SUM(n)', BIGINT_MAX, 'SUM(OVERFLOW.N) for the key a: Overflow', 'unprocessable'],
  ['division', 'INT', 'SUM(n * n / n)', '0', 'Division by zero', 'unprocessable'],
])(
  'halts at a record with a %s, and has the total of the others after SKIP',
  async (name, type, sum, bad, cause, reason) => {
    await using query = await startQuery(
      `${stream(name, `k STRING KEY, n ${type}`)} CREATE TABLE ${name}_sum AS SELECT k, ${sum}, COUNT(*) FROM ${name} GROUP BY k;`,
    )
    await send(name, rowsWith([1, bad, 2]))
    const { state, problems, advice, consumerGroupId } = await query.halted()
    expect({ state, problems }).toMatchObject({
      state: 'ERROR',
      problems: [
        { kind: 'halted', topic: name, offset: 1, message: containing(cause), skip: { of: 'record' } },
      ],
    })
    await untilRows(`SELECT * FROM ${name}_sum;`, [['a', 1, 1]])

    await api.execute(advice[0])
    await untilRows(`SELECT * FROM ${name}_sum;`, [['a', 3, 2]])
    const dropped = await readRecords(virtual, own.client, `${consumerGroupId}-dropped-records`)
    expect(dropped.map(({ value }) => String(value))).toEqual([`{"n":${bad}}`])
    expect(dropped[0].headers.map(({ value }) => String(value))).toContain(reason)
    await expect(api.execute(advice[0])).rejects.toThrow('has not halted at this failure')
  },
)

it('skips a record that has been repartitioned, and has waited for its turn in event time', async () => {
  await using query = await startQuery(`${stream('moved', 'k STRING KEY, n BIGINT').replace('=1', '=2')}
    CREATE TABLE moved_sum AS SELECT UCASE(k), SUM(n), COUNT(*) FROM moved GROUP BY UCASE(k);`)
  await send('moved', rowsWith([1, BIGINT_MAX, 2]))
  const { problems, advice } = await query.halted()
  expect(problems).toMatchObject([{ message: containing('for the key A: Overflow') }])
  await api.execute(advice[0])
  await untilRows('SELECT * FROM moved_sum;', [['A', 3, 2]])
})

it('skips each of several held records once, also if the server restarts in between', async () => {
  const config = { 'ksql.service.id': 'restarted' }
  let server = await own.start(config)
  const created = await server.execute(
    `${stream('held', 'k STRING KEY, n BIGINT').replace('=1', '=2')}
    CREATE TABLE held_sum AS SELECT UCASE(k), SUM(n), COUNT(*) FROM held GROUP BY UCASE(k);`,
    EARLIEST,
  )
  const id = created.at(-1).commandStatus.queryId
  await send('held', rowsWith([1, BIGINT_MAX, 2, BIGINT_MAX, 4]))
  for (let skips = 0; skips < 2; skips++) {
    await virtual.until(() => server.execute(`SKIP ${id};`))
    await server.close()
    server = await own.start(config)
  }
  await virtual.until(async () => expect(await server.rows('SELECT * FROM held_sum;')).toEqual([['A', 7, 3]]))
  const [{ queryDescription }] = await server.execute(`EXPLAIN ${id};`)
  const topic = `${queryDescription.consumerGroupId}-dropped-records`
  expect(await readRecords(virtual, own.client, topic)).toHaveLength(2)

  await server.execute(`TERMINATE ${id};`)
  await virtual.until(async () => expect(await own.topicsWith(topic)).toEqual([]))
  await server.close()
})

it('names the column, halts only the partition, and skips one record at a time', async () => {
  await using query = await startQuery(`${stream('pairs', 'k STRING KEY, n INT').replace('=1', '=3')}
    CREATE STREAM doubled AS SELECT k, 2 * n AS twice FROM pairs;`)
  const records = [0, 1, 2].flatMap((partition) =>
    rowsWith(partition === 2 ? [7] : [2e9, partition + 1]).map((row) => ({ ...row, partition })),
  )
  await send('pairs', records)
  const { problems, advice } = await query.halted(2)
  expect(problems[0].message).toContain(
    '(2 * PAIRS.N) for column TWICE: Overflow: 4000000000 does not fit INTEGER',
  )
  await untilRows('SELECT twice FROM doubled;', [[14]])
  await expect(api.execute(`SKIP ${query.id};`)).rejects.toThrow('has halted at 2 failures')

  await api.execute(advice.find((line) => line.includes('pairs-0')))
  await query.halted(1)
  await api.execute(`SKIP ${query.id};`)
  await virtual.until(async () =>
    expect((await api.rows('SELECT twice FROM doubled;')).flat().sort()).toEqual([14, 2, 4]),
  )
})

describe('a value that no single record is to blame for becomes null after SKIP', () => {
  it('in the final result of a window, whose closing record still counts', async () => {
    await using query = await startQuery(`${stream('timed', 'k STRING KEY, n INT')}
      CREATE TABLE shares AS SELECT k, 6 / SUM(n) AS share FROM timed WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL;`)
    const startMs = virtual.clock.wallMs() - 60_000
    await send(
      'timed',
      rowsWith([0, 2, 1]).map((row, index) => ({ ...row, timestampMs: startMs + 2_000 * index })),
    )
    const { problems, advice } = await query.halted()
    expect(problems).toMatchObject([
      { message: containing('(6 / SUM(TIMED.N)) for column SHARE'), skip: { of: 'value' } },
    ])

    await api.execute(advice[0])
    expect(await api.rows('SELECT share FROM shares EMIT CHANGES LIMIT 2;')).toEqual([[null], [3]])
  })

  it('in a pair of a join, whose later record still finds its other matches', async () => {
    await using query =
      await startQuery(`${stream('bids', 'k STRING KEY, n INT')} ${stream('asks', 'k STRING KEY, n INT')}
      CREATE STREAM quotes AS SELECT a.k, a.n / b.n AS ratio FROM asks a JOIN bids b WITHIN 1 HOUR ON a.k = b.k;`)
    await send('bids', rowsWith([2, 0, 3]))
    await virtual.pass(3_000)
    await send('asks', rowsWith([6]))
    await api.execute((await query.halted()).advice[0])
    await untilRows('SELECT ratio FROM quotes;', [[3], [null], [2]])
  })

  it("in the sum of a table, which is right again after the row's next change", async () => {
    await using query =
      await startQuery(`${stream('stock', 'k STRING PRIMARY KEY, n BIGINT').replace('STREAM', 'TABLE')}
      CREATE TABLE stock_sum AS SELECT 1 AS one, SUM(n) AS total FROM stock GROUP BY 1;`)
    await send('stock', [...rowsWith([1], 'b'), ...rowsWith([BIGINT_MAX])])
    await api.execute((await query.halted()).advice[0])
    await untilRows('SELECT total FROM stock_sum;', [[null]])
    expect(await warningsOf('SELECT total FROM stock_sum;')).toMatchObject([{ kind: 'failed', count: 1 }])

    await send('stock', rowsWith([5]))
    await untilRows('SELECT total FROM stock_sum;', [[6]])
  })
})

it('leaves out a final result without an event time, and not the records that close its window', async () => {
  await using query = await startQuery(`${stream('visits', 'k STRING KEY, n BIGINT')}
    CREATE TABLE last_visits WITH (TIMESTAMP='t') AS SELECT k, MAX(n) AS t FROM visits
    WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL;`)
  const startMs = virtual.clock.wallMs() - 60_000
  await send(
    'visits',
    rowsWith([null, startMs, startMs + 1]).map((row, index) => ({
      ...row,
      timestampMs: startMs + 2_000 * index,
    })),
  )
  await api.execute((await query.halted()).advice[0])
  await virtual.pass(5_000)
  const results = await readRecords(virtual, own.client, 'LAST_VISITS')
  expect(results.map(({ value }) => String(value))).toEqual([`{"T":${startMs}}`])
})

it("keeps a table's change in its aggregate when SKIP leaves out the result that a topic has refused", async () => {
  await virtual.run(
    own.client.admin.createTopics([{ name: 'small', partitions: 1, configs: { 'max.message.bytes': 500 } }]),
  )
  await using query =
    await startQuery(`${stream('notes', 'k STRING PRIMARY KEY, n INT, s STRING').replace('STREAM', 'TABLE')}
    CREATE TABLE note_sum WITH (KAFKA_TOPIC='small') AS SELECT 1 AS one, SUM(n) AS total, COLLECT_LIST(s) FROM notes GROUP BY 1;`)
  await send('notes', rowsWith([1], 'b'))
  await send('notes', [{ key: 'a', value: JSON.stringify({ n: 5, s: randomBytes(1_000).toString('hex') }) }])
  await api.execute((await query.halted()).advice[0])
  await send('notes', rowsWith([7]))
  await untilRows('SELECT total FROM note_sum;', [[8]])
})

it('goes on without a skip once OR REPLACE has fixed the query', async () => {
  const select = (value) => `CREATE OR REPLACE STREAM ratios AS SELECT k, ${value} AS ratio FROM terms;`
  await using query = await startQuery(stream('terms', 'k STRING KEY, n INT') + select('6 / n'))
  await send('terms', rowsWith([2, 0, 3]))
  await query.halted()
  await api.execute(select('TRY(6 / n)'))
  await untilRows('SELECT ratio FROM ratios;', [[3], [null], [2]])
})

it('says that a table is behind while a query before it has halted', async () => {
  await using first = await startQuery(
    `${stream('parts', 'k STRING KEY, n INT')} CREATE STREAM sixths AS SELECT k, 6 / n AS n FROM parts;`,
  )
  await using _ = await startQuery(
    'CREATE TABLE newest AS SELECT k, LATEST_BY_OFFSET(n) FROM sixths GROUP BY k;',
  )
  await send('parts', rowsWith([2, 0, 3]))
  const { advice } = await first.halted()
  expect(await warningsOf('SELECT * FROM newest;')).toMatchObject([
    { kind: 'behind', message: containing('a query before') },
  ])

  await api.execute(advice[0])
  await untilRows('SELECT * FROM newest;', [['a', 2]])
  expect(await warningsOf('SELECT * FROM newest;')).toEqual([])
})

it('gives null and a warning in a push query whose aggregate fails', async () => {
  await api.execute(stream('large', 'k STRING KEY, n BIGINT'))
  await send('large', rowsWith([1, BIGINT_MAX, 1.5, -2]))
  const items = await pull('SELECT COUNT(*), SUM(n) IS NULL FROM large EMIT CHANGES LIMIT 3;')
  expect(items.flatMap(({ row }) => (row ? [row.columns] : []))).toEqual([
    [1, false],
    [2, true],
    [3, false],
  ])
  expect(
    items
      .at(-1)
      .warnings.map(({ kind }) => kind)
      .sort(),
  ).toEqual(['failed', 'unreadable'])
})

describe('a terminated query', async () => {
  const COPY = 'CREATE OR REPLACE STREAM paid AS SELECT * FROM payments;'
  const TOTALS = 'CREATE OR REPLACE TABLE paid_sum AS SELECT k, SUM(n) AS total FROM paid GROUP BY k;'

  it('is replaced only where that gives the right rows', async () => {
    const copy = await startQuery(stream('payments', 'k STRING KEY, n INT') + COPY)
    const totals = await startQuery(TOTALS)
    await send('payments', rowsWith([2e9, 2e9]))
    await untilRows('SELECT total FROM paid_sum;', [[4e9]])

    await api.execute(`TERMINATE ${copy.id}; TERMINATE ${totals.id};`)
    await expect(api.execute(COPY, EARLIEST)).rejects.toThrow('would get rows twice')
    await expect(api.execute(TOTALS)).rejects.toThrow('would start again from nothing')

    await api.execute('INSERT INTO paid SELECT * FROM payments;')
    await api.execute(TOTALS, EARLIEST)
    await send('payments', rowsWith([1]))
    await untilRows('SELECT total FROM paid_sum;', [[4e9 + 1]])
  })
})

it('says that a table is behind again after it had caught up, and waits for one that is nearly there', async () => {
  await using _ = await startQuery(`${stream('votes', 'k STRING KEY, n INT')}
    CREATE TABLE tally AS SELECT n, COUNT(*) AS c FROM votes GROUP BY n;`)
  expect(await warningsOf('SELECT * FROM tally;')).toEqual([])
  await virtual.pass(70_000)
  await send('votes', rowsWith([1, 1]))
  expect(await api.rows('SELECT * FROM tally;')).toEqual([[1, 2]])

  const commits = virtual.cluster.delay('EndTxn', { ms: 12_000 })
  await send('votes', rowsWith([1]))
  await virtual.pass(3_000)
  expect(await warningsOf('SELECT * FROM tally;')).toMatchObject([{ kind: 'behind' }])
  commits.end()
  await virtual.until(async () => expect(await warningsOf('SELECT * FROM tally;')).toEqual([]))
  expect(await api.rows('SELECT * FROM tally;')).toEqual([[1, 3]])
})
