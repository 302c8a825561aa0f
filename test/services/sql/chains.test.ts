/** A chain of queries has the result of one, and says what it waits for. In virtual time. */
import { afterAll, expect, it } from 'vitest'
import { partitionOfKey } from '../../../src/client/internal.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { EARLIEST } from './api.ts'
import { run } from './sandbox.ts'
import { startSqlCluster } from './servers.ts'

const own = await startSqlCluster({ configs: { 'group.initial.rebalance.delay.ms': 0 } })
const { virtual, client, send } = own
const api = await own.start()
afterAll(() => own[Symbol.asyncDispose]())

const MINUTE_MS = 60_000
const START_MS = Math.floor(virtual.clock.wallMs() / MINUTE_MS - 240) * MINUTE_MS
const BY_MINUTE = 'WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS)'

const on = (topic, partitions = 3) => `WITH (KAFKA_TOPIC='${topic}', PARTITIONS=${partitions}, FORMAT='JSON')`
const generate = (length, make) => Array.from({ length }, (_, index) => make(index))
const at = (partition, seconds, value) => ({
  partition,
  timestampMs: START_MS + seconds * 1_000,
  value: JSON.stringify(value),
})
const create = async (sql) =>
  (await api.execute(sql, EARLIEST)).map(({ commandStatus }) => commandStatus.queryId)
const explain = async (id) => (await api.execute(`EXPLAIN ${id};`))[0].queryDescription

/** Returns a list that follows the values of a topic. */
function watch(topic) {
  const rows = []
  void (async () => {
    for await (const { value } of client.consumer({ topics: [topic] })) rows.push(JSON.parse(value))
  })().catch(() => {
    // The cluster has stopped.
  })
  return rows
}
const totalOf = (rows) => rows.reduce((sum, { N }) => sum + N, 0)

async function until(condition) {
  for (let waitedMs = 0; !(await condition()); waitedMs += 250) {
    if (waitedMs > 30_000) throw new Error(`Timed out: ${condition}`)
    await virtual.pass(250)
  }
}

it('joins a table that the same script builds, and counts the whole backlog two queries on', async () => {
  await api.execute(`CREATE STREAM customer_rows (id INT, country STRING) ${on('customer_rows')};
    CREATE STREAM orders (customer INT) ${on('orders')};`)
  await send(
    'customer_rows',
    generate(3_000, (id) => at(id % 3, -3_600, { id, country: `c${id % 7}` })),
  )
  // Two busy partitions and a quiet one. The last order closes the windows of the others.
  await send(
    'orders',
    generate(3_000, (n) => at(n % 50 === 0 ? 2 : n % 2, n, { customer: 2_999 - n })),
  )
  await send('orders', [at(0, 4_000, { customer: 0 })])
  const ids = await create(`
    CREATE TABLE customers AS SELECT id, LATEST_BY_OFFSET(country) AS country FROM customer_rows GROUP BY id;
    CREATE STREAM enriched AS SELECT o.customer, c.country FROM orders o JOIN customers c ON o.customer = c.id;
    CREATE STREAM by_country AS SELECT * FROM enriched PARTITION BY country;
    CREATE TABLE totals AS SELECT country, COUNT(*) AS n FROM by_country ${BY_MINUTE} GROUP BY country EMIT FINAL;`)

  const totals = watch('TOTALS')
  await until(() => totalOf(totals) === 3_000)
  expect(await explain(ids.at(-1))).toMatchObject({ state: 'RUNNING', warnings: [] })
  await api.execute('TERMINATE ALL;')
})

it('joins a history with a later snapshot, wherever the stream gets its key', async () => {
  await api.execute(`CREATE TABLE buyers (id INT PRIMARY KEY, n INT) ${on('buyers')};
    CREATE STREAM purchases (buyer INT, cents INT) ${on('purchases')};`)
  await send(
    'buyers',
    generate(10, (id) => ({ ...at(id % 3, 3_600, { n: 1 }), key: String(id) })),
  )
  await send(
    'purchases',
    generate(10, (buyer) => at(buyer % 3, buyer, { buyer, cents: 5 })),
  )
  const joining = (stream) => `SELECT buyer, n FROM ${stream} LEFT JOIN buyers ON buyer = id`
  await create(`CREATE STREAM at_once AS ${joining('purchases')};
    CREATE STREAM by_buyer AS SELECT * FROM purchases PARTITION BY buyer;
    CREATE STREAM paid AS SELECT * FROM by_buyer WHERE cents > 0;
    CREATE STREAM in_steps AS ${joining('paid')};`)

  const [atOnce, inSteps] = ['AT_ONCE', 'IN_STEPS'].map(watch)
  await until(() => atOnce.length === 10 && inSteps.length === 10)
  expect({ atOnce: totalOf(atOnce), inSteps: totalOf(inSteps) }).toEqual({ atOnce: 10, inSteps: 10 })
  await api.execute('TERMINATE ALL;')
})

const ALERT = `CREATE STREAM errors AS SELECT * FROM requests WHERE status = 500;
  CREATE TABLE alerts AS SELECT status, COUNT(*) AS n FROM errors ${BY_MINUTE} GROUP BY status EMIT FINAL;`

it('holds a reader for a paused writer, names that, and goes on when it is terminated', async () => {
  const [, writer, reader] = await create(`CREATE STREAM requests (status INT) ${on('requests')}; ${ALERT}`)
  const alerts = watch('ALERTS')
  await send('requests', [at(0, 1, { status: 500 }), at(1, 2, { status: 500 }), at(2, 70, { status: 200 })])
  await until(() => alerts.length > 0)

  await api.execute(`PAUSE ${writer};`)
  await virtual.pass(1_000)
  await send('requests', [at(0, 71, { status: 500 })])
  await send('ERRORS', [at(0, 72, { status: 500 }), at(0, 130, { status: 500 })])
  await until(async () => (await explain(reader)).state === 'ERROR')
  expect((await explain(reader)).problems).toMatchObject([
    {
      kind: 'stalled',
      message: `Event time stands still: it waits for the paused query ${writer} to read requests-0 from offset 1`,
    },
  ])
  expect(alerts).toEqual([{ N: 2 }])

  await api.execute(`TERMINATE ${writer};`)
  await until(async () => alerts.length === 2 && (await explain(reader)).state === 'RUNNING')
  expect(alerts).toEqual([{ N: 2 }, { N: 1 }])
  await api.execute('TERMINATE ALL;')
})

it('warns the client of a push query that waits for a paused writer', async () => {
  const [, , writer] = await create(`CREATE STREAM offers (id INT, cents INT) ${on('offers', 1)};
    CREATE STREAM sales (item INT) ${on('sales', 1)};
    CREATE TABLE prices AS SELECT id, LATEST_BY_OFFSET(cents) AS cents FROM offers GROUP BY id;`)
  const prices = watch('PRICES')
  await send('offers', [at(0, 1, { id: 1, cents: 100 })])
  await until(() => prices.length > 0)
  await api.execute(`PAUSE ${writer};`)
  await virtual.pass(1_000)
  await send('offers', [at(0, 2, { id: 1, cents: 250 })])
  await send('sales', [at(0, 3, { item: 1 })])

  const push = await api.open('/query?warnings=true', {
    ksql: 'SELECT cents FROM sales JOIN prices ON item = id EMIT CHANGES LIMIT 1;',
    streamsProperties: EARLIEST,
  })
  await until(() => push.text.includes('"warning"'))
  expect(push.text).toContain(`it waits for the paused query ${writer} to read offers-0 from offset 1`)

  await api.execute(`RESUME ${writer};`)
  await until(() => push.hasEnded)
  expect(push.text).toContain('"columns":[250]')
  await api.execute('TERMINATE ALL;')
})

it('follows writers that are added later, also in a cycle', async () => {
  await api.execute(`CREATE STREAM seeds (hops INT) ${on('seeds')}; CREATE STREAM ping (hops INT) ${on('ping')};
    CREATE STREAM pong (hops INT) ${on('pong')};`)
  await send(
    'seeds',
    generate(300, (n) => at(n % 30 === 0 ? 0 : 1, n, { hops: 0 })),
  )
  await send('seeds', [at(2, 400, { hops: 9 })])
  const [reader] = await create(`
    CREATE TABLE laps AS SELECT hops, COUNT(*) AS n FROM ping ${BY_MINUTE} GROUP BY hops EMIT FINAL;
    INSERT INTO pong SELECT * FROM ping WHERE hops = 0;
    INSERT INTO ping SELECT hops + 1 AS hops FROM pong;
    INSERT INTO ping SELECT * FROM seeds;`)

  const laps = watch('LAPS')
  await until(() => totalOf(laps) === 600)
  expect((await explain(reader)).warnings).toEqual([])
  await api.execute('TERMINATE ALL;')
})

it('counts the whole backlog of a stream whose last writer has been terminated', async () => {
  await api.execute(`CREATE STREAM east (k INT) ${on('east', 1)}; CREATE STREAM west (k INT) ${on('west', 1)};
    CREATE STREAM merged (k INT) ${on('merged', 1)};`)
  const merged = watch('merged')
  for (const [index, topic] of ['east', 'west'].entries()) {
    await send(
      topic,
      generate(100, (n) => at(0, n * 10, { k: 1 })),
    )
    await create(`INSERT INTO merged SELECT * FROM ${topic};`)
    await until(() => merged.length === 100 * (index + 1))
  }
  await api.execute('TERMINATE ALL;')
  await send('merged', [at(0, 2_000, { k: 1 })])

  const [reader] = await create(
    `CREATE TABLE both_sides AS SELECT k, COUNT(*) AS n FROM merged ${BY_MINUTE} GROUP BY k EMIT FINAL;`,
  )
  const counts = watch('BOTH_SIDES')
  await until(() => counts.length === 17)
  expect([totalOf(counts), (await explain(reader)).warnings]).toEqual([200, []])
  await api.execute('TERMINATE ALL;')
})

const finals = (stream) => `SELECT k, COUNT(*) AS n FROM ${stream} ${BY_MINUTE} GROUP BY k EMIT FINAL`
const keyIn = (partition, count) =>
  generate(20, String).find((key) => partitionOfKey(Buffer.from(key), count) === partition)

it.each([
  ['keeps its partitions', 'KEPT', 2, [0, 1]],
  ['hashes in another way than the producers', 'SWAPPED', 2, [1, 0]],
  ['has more partitions', 'GROWN', 4, [2, 3]],
])('keeps the times of producers apart behind a writer that %s', async (_, name, count, targets) => {
  const ids = await create(`CREATE STREAM ${name} (k INT KEY, v INT) ${on(name, 2)};
    CREATE TABLE ${name}_direct AS ${finals(name)};
    CREATE STREAM ${name}_valid WITH (PARTITIONS=${count}) AS SELECT * FROM ${name} WHERE v > 0;
    CREATE STREAM ${name}_copied AS SELECT * FROM ${name}_valid;
    CREATE TABLE ${name}_chained AS ${finals(`${name}_copied`)};`)
  const [direct, chained] = [`${name}_DIRECT`, `${name}_CHAINED`].map(watch)
  // The producer of partition 1 is an hour behind.
  const produce = (partition, minute, v) =>
    send(name, [
      { ...at(partition, (minute - partition * 60) * 60, { v }), key: keyIn(targets[partition], count) },
    ])
  for (const partition of [0, 1])
    for (const minute of [0, 1, 2]) {
      await produce(partition, minute, 1)
      await virtual.pass(1_500)
    }
  await until(() => direct.length === 4 && chained.length === 4)

  // A record that the filter drops closes the window of its own producer, also after the writer has started again.
  await api.execute(
    `CREATE OR REPLACE STREAM ${name}_valid WITH (PARTITIONS=${count}) AS SELECT * FROM ${name} WHERE v >= 1;`,
  )
  await produce(0, 3, 0)
  await until(() => chained.length >= 5)
  await virtual.pass(1_500)
  await produce(1, 2, 1)
  await produce(1, 3, 0)
  await until(() => chained.length === 6)
  expect({ last: chained.slice(4), warnings: (await explain(ids.at(-1))).warnings }).toEqual({
    last: [{ N: 1 }, { N: 2 }],
    warnings: [],
  })
  await api.execute('TERMINATE ALL;')
})

it('closes the windows of all partitions behind a writer that changes the key, as one query does', async () => {
  await create(`CREATE STREAM visits (k INT, v INT) ${on('visits', 2)};
    CREATE TABLE visits_direct AS ${finals('visits')};
    CREATE STREAM keyed AS SELECT * FROM visits PARTITION BY k;
    CREATE TABLE visits_chained AS ${finals('keyed')};`)
  const [direct, chained] = ['VISITS_DIRECT', 'VISITS_CHAINED'].map(watch)
  await send(
    'visits',
    [0, 1].map((partition) => at(partition, partition * 70, { k: Number(keyIn(partition, 2)) })),
  )
  await until(() => direct.length > 0 && chained.length > 0)
  expect(chained).toEqual(direct)
  await api.execute('TERMINATE ALL;')
})

it('takes no time from a writer that gives its records other timestamps', async () => {
  const [, , reader] = await create(`CREATE STREAM uploads (t BIGINT, k INT) ${on('uploads')};
    CREATE STREAM readings WITH (TIMESTAMP='t') AS SELECT * FROM uploads;
    CREATE TABLE minutes AS SELECT k, COUNT(*) AS n FROM readings ${BY_MINUTE} GROUP BY k EMIT FINAL;`)
  const minutes = watch('MINUTES')
  for (const seconds of [1, 2, 61]) {
    await send('uploads', [{ value: JSON.stringify({ t: START_MS + seconds * 1_000, k: 1 }) }])
    await virtual.pass(2_000)
  }
  await until(() => minutes.length > 0)
  expect([minutes, (await explain(reader)).warnings]).toEqual([[{ N: 2 }], []])
})

it('passes time between the queries of a test too', async () => {
  const sandbox = await run(
    `CREATE STREAM requests (status INT) ${on('requests')}; ${ALERT}
    INSERT INTO requests (ROWTIME, status) VALUES (1, 500); INSERT INTO requests (ROWTIME, status) VALUES (60000, 200);`,
    new Sandbox(),
  )
  expect(sandbox.recordsOf('ALERTS').map(({ value }) => String(value))).toEqual(['{"N":1}'])
})

it('joins each payment with the running count of its time, although they alternate between partitions', async () => {
  await virtual.run(client.admin.createTopics([{ name: 'payments', partitions: 2 }]))
  const numbers = Array.from({ length: 200 }, (_, index) => index + 1)
  await send(
    'payments',
    numbers.map((n) => ({ value: `{"account":"a","seq":${n}}`, partition: n % 2, timestampMs: 1_000 * n })),
  )
  await api.execute(
    `CREATE STREAM payments (account STRING, seq INT) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='JSON');
    CREATE TABLE running AS SELECT account, COUNT(*) AS n FROM payments WHERE seq > 2 GROUP BY account;`,
    EARLIEST,
  )
  // The first pull query waits for the records that the aggregate holds.
  expect(await api.rows('SELECT n FROM running;')).toEqual([[198]])

  await api.execute(
    'CREATE STREAM checked AS SELECT p.account, seq, n FROM payments p LEFT JOIN running t ON p.account = t.account;',
    EARLIEST,
  )
  const found = async () => (await api.rows('SELECT seq, n FROM checked;')).sort(([a], [b]) => a - b)
  await virtual.until(async () => (await found()).length === numbers.length)
  expect(await found()).toEqual(numbers.map((n) => [n, n > 2 ? n - 2 : null]))
})
