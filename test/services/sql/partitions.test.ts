/** A result does not depend on its input's partitions, and says what it lacks. In virtual time. */
import { readFileSync } from 'node:fs'
import { afterAll, describe, expect, it } from 'vitest'
import { stepsOf } from '../../../src/services/sql/planner/plan.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { EARLIEST } from './api.ts'
import { LENIENT, run } from './sandbox.ts'
import { startSqlCluster } from './servers.ts'
import { sluiceSql } from './shell-support.ts'

const own = await startSqlCluster({ configs: { 'group.initial.rebalance.delay.ms': 0 } })
const { virtual, client, send } = own
const api = await own.start()
afterAll(() => own[Symbol.asyncDispose]())

const HOUR_MS = 3_600_000
const on = (topic, partitions) => `WITH (KAFKA_TOPIC='${topic}', PARTITIONS=${partitions}, FORMAT='JSON')`
const create = async (sql, server = api) => (await server.execute(sql, EARLIEST)).at(-1).commandStatus.queryId
const explain = async (id, server = api) => (await server.execute(`EXPLAIN ${id};`))[0].queryDescription
const warningsOf = async (ksql, server = api) =>
  (await server.call('POST /query?warnings=true', { ksql, streamsProperties: EARLIEST })).body.flatMap(
    ({ warning }) => warning ?? [],
  )
const generate = (length, make) => Array.from({ length }, (_, index) => make(index))

it('counts six days of history in uneven partitions', async () => {
  await api.execute(`CREATE STREAM views (page STRING) ${on('views', 2)};`)
  const startMs = virtual.clock.wallMs() - 144 * HOUR_MS
  await send(
    'views',
    generate(600, (n) => ({
      value: `{"page":"p${n % 5}"}`,
      partition: Number(n % 20 === 0),
      timestampMs: startMs + n * 864_000,
    })),
  )
  const id = await create(`CREATE TABLE hourly AS SELECT page, COUNT(*) AS n FROM views
    WINDOW TUMBLING (SIZE 1 HOUR, RETENTION 10 DAYS, GRACE PERIOD 23 HOURS) GROUP BY page;`)

  const counts = await api.rows('SELECT n FROM hourly;')
  expect([counts.reduce((sum, [n]) => sum + n, 0), (await explain(id)).warnings]).toEqual([600, []])
  await api.execute(`TERMINATE ${id};`)
})

describe('a join with a table whose keys another client has spelled', async () => {
  const DECLARATIONS = `CREATE TABLE customers (k STRUCT<id INT> PRIMARY KEY, name STRING) ${on('customers', 4)};
    CREATE STREAM orders (customer INT) ${on('orders', 1)};`
  await api.execute(DECLARATIONS)
  // The table is a snapshot that is later than the orders.
  await send(
    'orders',
    generate(40, (id) => ({ value: `{"customer":${id}}` })),
  )
  await send(
    'customers',
    generate(40, (id) => ({ key: `{"id":${id}}`, value: '{"name":"x"}' })),
  )

  it('finds every row', async () => {
    const sql =
      'SELECT c.name FROM orders o LEFT JOIN customers c ON STRUCT(id := o.customer) = c.k EMIT CHANGES LIMIT 40;'
    expect(await api.rows(sql, EARLIEST)).toEqual(generate(40, () => ['x']))
  })

  it('warns if release 0.4.0 has planned it, and keeps that plan with OR REPLACE', async () => {
    const commands = readFileSync(new URL('commands-v1-join.jsonl', import.meta.url), 'utf8')
      .trim()
      .split('\n')
    const topic = '_sluice-sql-old--commands'
    await virtual.run(
      client.admin.createTopics([
        { name: 'NAMED' },
        { name: topic, partitions: 1, configs: { 'cleanup.policy': 'compact' } },
      ]),
    )
    await send(
      topic,
      commands.map((value, index) => ({ key: String(index), value })),
    )
    await using old = await own.start({ 'ksql.service.id': 'old' })

    const id = 'CTAS_NAMED_2'
    expect(await warningsOf('SELECT * FROM named;', old)).toMatchObject([{ kind: 'misplaced-key' }])
    const { warnings, topology, statementText } = await explain(id, old)
    expect(warnings).toMatchObject([{ message: expect.stringMatching(/of customers-\d .* create it again/) }])
    await old.execute(statementText.replace('CREATE', 'CREATE OR REPLACE'))
    expect((await explain(id, old)).topology).toBe(topology)
  })
})

it.each([
  ['both sides of declared topics', 4, 's JOIN t ON s.k = t.k', ['s', 't'], 'exact'],
  ['nothing on one partition', 1, 's JOIN t ON s.k = t.k', [], 'exact'],
  ['only the stream on one partition, if its key changes', 1, 's JOIN t ON s.n = t.k', ['s'], 'or-first'],
  ['nothing that queries have written', 4, 's2 JOIN t2 ON s2.k = t2.k', [], 'exact'],
  ['only a declared table', 4, 's2 JOIN t ON s2.k = t.k', ['t'], 'exact'],
  ['only the right table of a foreign key', 4, 't2 JOIN t ON t2.n = t.k', ['t'], undefined],
])('repartitions %s', async (_, partitions, join, topics, asOf) => {
  const sandbox = await run(
    `CREATE STREAM s (k INT KEY, n INT) ${on('s', partitions)}; CREATE STREAM s2 AS SELECT * FROM s;
    CREATE TABLE t (k INT PRIMARY KEY, n INT) ${on('t', partitions)}; CREATE TABLE t2 AS SELECT * FROM t;
    CREATE ${join.startsWith('s') ? 'STREAM' : 'TABLE'} j AS SELECT * FROM ${join};`,
    new Sandbox(),
  )
  const steps = stepsOf([...sandbox.catalog.queries.values()].at(-1).plan.root)
  expect({
    topics: steps.filter(({ kind }) => kind === 'repartition').map((step) => stepsOf(step)[0].source.topic),
    asOf: steps.find(({ kind }) => kind.endsWith('join')).asOf,
  }).toEqual({ topics, asOf })
})

it('keeps the partitions of a stream whose keys are in their place', async () => {
  const sandbox = await run(`CREATE STREAM s (k INT KEY, n INT) ${on('s', 4)};
    CREATE TABLE t (k INT PRIMARY KEY, n INT) ${on('t', 4)}; CREATE STREAM j AS SELECT * FROM s JOIN t ON s.k = t.k;`)
  const { root, sink } = [...sandbox.catalog.queries.values()].at(-1).plan
  const formats = stepsOf(root).flatMap(({ kind, format }) => (kind === 'repartition' ? format?.name : []))
  expect(formats).toEqual([sink.keyFormat.name, sink.keyFormat.name])
})

it('joins a backlog with the rows of its time, and then stops polling', async () => {
  await api.execute(`CREATE TABLE prices (k INT PRIMARY KEY, price INT) ${on('prices', 2)};
    CREATE STREAM sales (k INT KEY, n INT) ${on('sales', 3)};`)
  const startMs = virtual.clock.wallMs() - HOUR_MS
  const record = (value, partition, timeMs) => ({ key: '7', value, partition, timestampMs: startMs + timeMs })
  await send('prices', [record('{"price":1}', 1, 10), record('{"price":2}', 1, 20), record(null, 1, 30)])
  await send('sales', [record('{"n":25}', 0, 25), record('{"n":5}', 1, 5), record('{"n":15}', 2, 15)])
  const id = await create(
    'CREATE STREAM priced AS SELECT s.k, n, price FROM sales s LEFT JOIN prices p ON s.k = p.k;',
  )

  const rows = await api.rows('SELECT n, price FROM priced EMIT CHANGES LIMIT 3;', EARLIEST)
  expect(rows.toSorted(([a], [b]) => a - b)).toEqual([
    [5, null],
    [15, 1],
    [25, 2],
  ])

  await virtual.pass(1_000)
  const requests = virtual.cluster.delay('OffsetFetch', { ms: 1 })
  await virtual.pass(1_000)
  requests.end()
  expect(requests.count).toBe(0)
  await api.execute(`TERMINATE ${id};`)
})

it.each([
  ['their keys', 'a', 2, 'l.k', 8],
  ['a foreign key', 'b', 1, 'l.n', 7],
])('joins a stream with two tables that a subquery joins on %s', async (_, name, partitions, key, later) => {
  const [stream, left, right] = ['events', 'left', 'right'].map((part) => `${name}_${part}`)
  await api.execute(`CREATE STREAM ${stream} (k INT KEY, n INT) ${on(stream, partitions)};
    CREATE TABLE ${left} (k INT PRIMARY KEY, n INT) ${on(left, partitions)};
    CREATE TABLE ${right} (k INT PRIMARY KEY, n INT) ${on(right, 2)};`)
  const startMs = virtual.clock.wallMs() - HOUR_MS
  for (const [index, topic] of [left, right, stream].entries())
    await send(topic, [{ key: '7', value: '{"n":7}', timestampMs: startMs + index }])
  await send(right, [{ key: '7', value: `{"n":${later}}`, timestampMs: startMs + 10 }])

  const sql = `SELECT x.n FROM ${stream} s
    LEFT JOIN (SELECT l.k AS k, r.n AS n FROM ${left} l JOIN ${right} r ON ${key} = r.k) x ON s.k = x.k EMIT CHANGES LIMIT 1;`
  expect(await api.rows(sql, EARLIEST)).toEqual([[7]])
})

describe('records without a key', async () => {
  await virtual.run(client.admin.createTopics([{ name: 'keyless', partitions: 2 }]))
  const id = await create(
    `CREATE SOURCE TABLE keyless (id INT PRIMARY KEY, name STRING) ${on('keyless', 2)};`,
  )
  await send(
    'keyless',
    generate(10, (n) => ({ value: '{"id":1,"name":"x"}', partition: n % 2 })),
  )
  const message = expect.stringMatching(/10 records were dropped for a null key .* offset 4 of keyless-\d/)

  it.each(['', 'EMIT CHANGES LIMIT 1', "WHERE name = 'y' EMIT CHANGES LIMIT 1"])(
    'are counted under SELECT * FROM keyless %s',
    async (rest) => {
      const response = await api.open('/query?warnings=true', { ksql: `SELECT * FROM keyless ${rest};` })
      await virtual.until(() => response.text.includes('"count":10'))
      response.leave()
      const items = JSON.parse(response.hasEnded ? response.text : `${response.text}]`)
      expect(items.findLast(({ warning }) => warning).warning).toEqual({
        kind: 'null-key',
        count: 10,
        message,
      })
    },
  )

  it('are still reported while the coordinator is slow, which pull queries do not wait for long', async () => {
    await virtual.pass(70_000)
    const requests = virtual.cluster.delay('OffsetFetch', { ms: 2_000 })
    const startMs = virtual.clock.monotonicMs()
    const warnings = [await warningsOf('SELECT * FROM keyless;'), await warningsOf('SELECT * FROM keyless;')]
    requests.end()
    expect(warnings).toMatchObject(Array(2).fill([{ kind: 'behind' }, { message }]))
    expect(requests.count).toBeLessThanOrEqual(3)
    expect(virtual.clock.monotonicMs() - startMs).toBeLessThan(1_100)
  })

  it('are shown by EXPLAIN and the shell on every server, also after a restart', async () => {
    await api.execute(`PAUSE ${id}; RESUME ${id};`)
    await using other = await own.start()
    expect((await explain(id, other)).warnings).toMatchObject([{ kind: 'records-dropped', message }])

    const options = { environment: { SLUICE_SQL: other.url }, shellHost: virtual.world }
    expect((await virtual.run(sluiceSql(['-e', 'SELECT * FROM keyless;'], options))).errors).toEqual(message)
    expect(api.logs.filter((line) => line.includes('dropped')).length).toBeLessThanOrEqual(2)
  })
})

it.each([
  [
    'late',
    'STREAM',
    'SELECT n, COUNT(*) FROM @ WINDOW HOPPING (SIZE 2 SECONDS, ADVANCE BY 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY n',
    '{"n":1}',
  ],
  ['null-key', 'TABLE', 'SELECT n, COUNT(*) FROM @ GROUP BY n', '{}'],
  ['null-value', 'STREAM', 'SELECT n, COUNT(*) FROM @ GROUP BY n', null],
  ['unprocessable', 'TABLE', "WITH (TIMESTAMP='n') AS SELECT * FROM @", '{"n":-1}'],
])('warns of one record that is dropped as %s', async (kind, type, select, value) => {
  const name = kind.replace('-', '_')
  const query = select.includes(' AS ') ? select : `AS ${select}`
  const key = type === 'TABLE' ? 'PRIMARY KEY' : 'KEY'
  await api.execute(`CREATE ${type} ${name} (k INT ${key}, n BIGINT) ${on(name, 1)};`)
  await send(name, [
    { key: '1', value: '{"n":1}' },
    { key: '2', value, timestampMs: virtual.clock.wallMs() - HOUR_MS },
  ])

  const id = await create(`${LENIENT} CREATE TABLE ${name}_result ${query.replace('@', name)};`)
  expect(await warningsOf(`SELECT * FROM ${name}_result;`)).toMatchObject([{ kind, count: 1 }])
  await api.execute(`TERMINATE ${id};`)
})
