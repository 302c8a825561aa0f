/**
 * An earlier release starts a Streams application and SQL queries with state. This checkout joins them, takes over their files, and at
 * last restores from the changelogs alone. Each result must appear once, and in order.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startCluster } from '../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import * as current from '../../src/streams/index.ts'
import { sqlClient } from '../services/sql/api.ts'
import {
  buildRelease,
  EIGHTH_RELEASE,
  isBefore,
  releasesOfSuite,
  releasesSince,
  SECOND_RELEASE,
  SEVENTH_RELEASE,
} from '../support/releases.ts'
import { spawnSluice } from '../support/sluice.ts'

const RELEASES = releasesSince(SECOND_RELEASE)
const SHOPS = ['a', 'b', 'c', 'd', 'e', 'f']
const ROUND_ORDERS = 10 * SHOPS.length
const HOUR_MS = 3_600_000
/** All records fall into one window, which stays open across the upgrade. */
const START_MS = (Math.floor(Date.now() / HOUR_MS) - 2) * HOUR_MS
const WAIT = { timeout: 60_000, interval: 100 }
const TEST = { timeout: 240_000 }

const directory = temporaryDirectory('sluice-upgrade-')

beforeAll(() => {
  for (const commit of RELEASES) buildRelease(commit, directory.path)
}, TEST.timeout)
afterAll(directory.remove)

/** Each round pays the orders of the round before, so every match of the join needs state that another process wrote. */
async function startShop() {
  const cluster = await startCluster({
    topics: ['orders', 'payments', 'finals'].map((name) => ({ name, partitions: 3 })),
  })
  const client = new Client({ bootstrap: cluster.bootstrap })
  onTestFinished(() => client.close().then(() => cluster.close()))
  const producer = client.producer()
  const results = { counts: [], hourly: [], paid: [], finals: [] }
  let count = 0

  const recordsFrom = (first: number) =>
    Array.from({ length: ROUND_ORDERS }, (_, index) => first + index).map((n) => ({
      key: `o${n}`,
      value: JSON.stringify({ shop: SHOPS[n % SHOPS.length] }),
      timestampMs: START_MS + n,
    }))
  const expected = () => {
    const counts = SHOPS.flatMap((shop) =>
      Array.from({ length: count / SHOPS.length }, (_, n) => `${shop} ${n + 1}`),
    )
    const paid = Array.from({ length: count - ROUND_ORDERS }, (_, n) => `o${n}`).sort()
    return { counts, hourly: counts, paid }
  }
  const found = () => {
    const byShop = (records) =>
      records
        .map(({ key, value }) => `${String(key)[0]} ${JSON.parse(value).N}`)
        .sort((a, b) => a.charCodeAt(0) - b.charCodeAt(0))
    const paid = results.paid.map(({ key }) => String(key)).sort()
    return { counts: byShop(results.counts), hourly: byShop(results.hourly), paid }
  }

  void (async () => {
    const topics = Object.keys(results)
    for await (const record of client.consumer({ topics, waitForTopics: true, fetchMaxWaitMs: 50 }))
      results[record.topic].push(record)
  })()
  return {
    bootstrap: cluster.bootstrap,
    members: async (groupId) => (await client.admin.describeGroups([groupId]))[0].members,
    async send() {
      if (count > 0) await producer.send('payments', recordsFrom(count - ROUND_ORDERS))
      await producer.send('orders', recordsFrom(count))
      count += ROUND_ORDERS
    },
    settle: () => expect.poll(found, WAIT).toEqual(expected()),
    /** An order that the first query of a chain drops closes the window of the second. */
    async closeWindow() {
      await producer.send('orders', {
        key: 'last',
        value: '{"shop":"none"}',
        timestampMs: START_MS + HOUR_MS,
      })
      await expect
        .poll(() => results.finals.map(({ value }) => JSON.parse(value).N), WAIT)
        .toEqual(SHOPS.map(() => count / SHOPS.length))
    },
  }
}

/** `start` takes a version and the name of a state directory. Records are in flight at each change. */
async function upgrade(shop, start, groupIds: () => Promise<string[]>) {
  const old = await start('old', 'first')
  await shop.send()
  await shop.settle()

  await shop.send()
  const joined = await start('new', 'second')
  for (const groupId of await groupIds())
    await expect
      .poll(
        async () => (await shop.members(groupId)).filter(({ assignment }) => assignment.length > 0).length,
        WAIT,
      )
      .toBe(2)
  await shop.send()
  await shop.settle()

  await shop.send()
  await Promise.all([old.stop(), joined.stop()])
  for (const state of ['first', 'empty']) {
    await shop.send()
    const successor = await start('new', state)
    await shop.send()
    await shop.settle()
    expect(await successor.complaints()).toEqual([])
    await successor.stop()
  }
}

function topologyOf({ defineTopic, serializers, StreamsBuilder, windows }) {
  const topic = (name) => defineTopic(name, { key: serializers.string, value: serializers.json() })
  const builder = new StreamsBuilder()
  const orders = builder.stream(topic('orders'))
  const byShop = orders
    .selectKey((_id, { shop }) => shop)
    .repartition({ name: 'shops' })
    .groupByKey()

  byShop
    .count({ name: 'counts' })
    .toStream()
    .mapValues((N) => ({ N }))
    .to(topic('counts'))
  byShop
    .windowedBy(windows.tumbling({ sizeMs: HOUR_MS }))
    .count({ name: 'hourly' })
    .toStream()
    .map(({ key }, N) => [key, { N }])
    .to(topic('hourly'))
  orders.join(builder.stream(topic('payments')), (order) => order, { withinMs: HOUR_MS }).to(topic('paid'))
  return builder.build()
}

it.each(RELEASES)('continues a Streams application of %s', TEST, async (commit) => {
  const release = join(directory.path, commit)
  const shop = await startShop()
  const libraries = {
    old: await import(pathToFileURL(join(release, 'src/streams/index.ts')).href),
    new: current,
  }
  const start = (version, state) => {
    const complaints = []
    const streams = new libraries[version].Streams(topologyOf(libraries[version]), {
      applicationId: 'shop',
      client: { bootstrap: shop.bootstrap },
      stateDir: join(directory.path, 'streams', commit, state),
      onEvent: (event) =>
        ['state-discarded', 'problem', 'warning'].includes(event.type) && complaints.push(event),
    })
    const running = streams.run()
    onTestFinished(() => streams.close())
    return { complaints: () => complaints, stop: () => streams.close().then(() => running) }
  }
  await upgrade(shop, start, async () => ['shop'])
})

it.each(RELEASES)('keeps the closed windows and the joined aggregates of %s', TEST, async (commit) => {
  await using cluster = await startCluster({ topics: [{ name: 'orders', partitions: 2 }] })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const results = { windows: [], joined: [] }
  const run = async (library, times: number[], isDone: () => boolean) => {
    const { defineTopic, serializers, Streams, StreamsBuilder, windows } = library
    const builder = new StreamsBuilder()
    const orders = builder.stream(
      defineTopic('orders', { key: serializers.string, value: serializers.json() }),
    )
    orders
      .groupByKey()
      .windowedBy(windows.tumbling({ sizeMs: HOUR_MS }))
      .count({ name: 'hourly' })
      .toStream()
      .forEach(({ startMs }, count) => void results.windows.push(`${startMs / HOUR_MS}h: ${count}`))
    const all = orders.selectKey(() => 'all').repartition({ name: 'all' })
    all
      .join(all.groupByKey().count({ name: 'total' }), (_order, count) => count)
      .forEach((_key, count) => void results.joined.push(count))

    await client.producer().send(
      'orders',
      times.map((timestampMs) => ({ key: 'k', value: '1', timestampMs })),
    )
    await using streams = new Streams(builder.build(), {
      applicationId: 'totals',
      client: { bootstrap: cluster.bootstrap },
      storage: 'memory',
      onEvent() {},
    })
    const running = streams.run()
    await Promise.race([running, expect.poll(isDone, WAIT).toBe(true)])
  }

  const old = await import(pathToFileURL(join(directory.path, commit, 'src/streams/index.ts')).href)
  await run(old, [1, 2, 5 * HOUR_MS], () => results.joined.length === 3)
  // Up to 0.6.0, the first hour has closed without a grace period. The fifth now takes a record after its end.
  const late = isBefore(commit, EIGHTH_RELEASE) ? [] : ['0h: 3']
  await run(current, [3, 7 * HOUR_MS, 5 * HOUR_MS + 1], () => results.joined.length === 6)
  expect(results).toEqual({
    windows: ['0h: 1', '0h: 2', '5h: 1', ...late, '7h: 1', '5h: 2'],
    joined: [1, 2, 3, 4, 5, 6],
  })
})

const sqlWith = (grace: string): string => `
  CREATE STREAM orders (id STRING KEY, shop STRING) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
  CREATE STREAM payments (order_id STRING KEY, shop STRING) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='JSON');
  CREATE TABLE counts WITH (KAFKA_TOPIC='counts') AS SELECT shop, COUNT(*) AS n FROM orders GROUP BY shop;
  CREATE TABLE hourly WITH (KAFKA_TOPIC='hourly') AS SELECT shop, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY shop;
  CREATE STREAM paid WITH (KAFKA_TOPIC='paid') AS SELECT id, o.shop FROM orders o JOIN payments WITHIN 1 HOUR ON id = order_id;
  CREATE STREAM by_shop AS SELECT * FROM orders WHERE shop <> 'none' PARTITION BY shop;
  CREATE TABLE finals WITH (KAFKA_TOPIC='finals') AS SELECT shop, COUNT(*) AS n FROM by_shop WINDOW TUMBLING (SIZE 1 HOUR${grace}) GROUP BY shop EMIT FINAL;`

it.each(RELEASES)('continues the SQL queries of %s', TEST, async (commit) => {
  const release = join(directory.path, commit)
  const shop = await startShop()
  // Since 0.7.0, EMIT FINAL needs a grace period.
  const sql = sqlWith(isBefore(commit, EIGHTH_RELEASE) ? '' : ', GRACE PERIOD 0 SECONDS')
  let api: ReturnType<typeof sqlClient>
  const queries = async () => (await api.execute('SHOW QUERIES EXTENDED;'))[0].queryDescriptions
  const start = async (version, state) => {
    const stateDir = `ksql.streams.state.dir=${join(directory.path, 'sql', commit, state)}`
    const words = [
      'sql',
      'start',
      '--bootstrap',
      [shop.bootstrap].flat().join(),
      '--listen',
      '127.0.0.1:0',
      '--set',
      stateDir,
    ]
    const server = spawnSluice(words, {}, version === 'old' ? join(release, 'bin/sluice.js') : undefined)
    onTestFinished(() => server[Symbol.asyncDispose]())
    api = sqlClient(`http://${(await server.line(/^listening on (.+)/))[1]}`)
    if (version === 'old') await api.execute(sql)
    return {
      complaints: async () => (await queries()).flatMap((query) => [...query.queryErrors, ...query.warnings]),
      async stop() {
        server.child.kill('SIGTERM')
        expect((await server.exited).code).toBe(0)
      },
    }
  }
  await upgrade(shop, start, async () => (await queries()).map(({ consumerGroupId }) => consumerGroupId))

  await start('new', 'first')
  // The statements keep their grace periods, also those of a release with another default.
  const tables = sql.split('\n').filter((line) => line.includes('CREATE TABLE'))
  await api.execute(tables.join('\n').replaceAll('CREATE TABLE', 'CREATE OR REPLACE TABLE'))
  await shop.closeWindow()
})

it.each(releasesOfSuite(SEVENTH_RELEASE))(
  'keeps the types and the state of the aggregates of %s',
  TEST,
  async (commit) => {
    const { bootstrap } = await startShop()
    const start = async (program?: string) => {
      const stateDir = `ksql.streams.state.dir=${join(directory.path, 'aggregates')}`
      const words = ['sql', 'start', '--bootstrap', [bootstrap].flat().join(), '--listen', '127.0.0.1:0']
      const server = spawnSluice([...words, '--set', stateDir], {}, program)
      onTestFinished(() => server[Symbol.asyncDispose]())
      return { server, api: sqlClient(`http://${(await server.line(/^listening on (.+)/))[1]}`) }
    }
    const create = `CREATE OR REPLACE TABLE totals AS
    SELECT k, SUM(n) AS total, SUM(CAST(n AS BIGINT)) AS wide, COUNT_DISTINCT(n) AS kinds, COLLECT_SET(n) AS seen FROM amounts GROUP BY k;`
    const insert = (...values) => values.map((n) => `INSERT INTO amounts VALUES ('a', ${n});`).join('')
    const untilRow = (api, ...row) =>
      expect.poll(() => api.rows('SELECT * FROM totals;').catch(String), WAIT).toEqual([['a', ...row]])

    const old = await start(join(directory.path, commit, 'bin/sluice.js'))
    await old.api.execute(`CREATE STREAM amounts (k STRING KEY, n INT) WITH (KAFKA_TOPIC='amounts', PARTITIONS=1, VALUE_FORMAT='JSON');
    ${create} ${insert(2e9, 1)}`)
    await untilRow(old.api, 2e9 + 1, 2e9 + 1, 2, [2e9, 1])
    old.server.child.kill('SIGTERM')
    await old.server.exited

    const { api } = await start()
    await api.execute(create + insert(1, 2e9, 2))
    const problem = async () => (await api.execute('SHOW QUERIES;'))[0].queries[0].problem
    await expect.poll(problem, WAIT).toContain('4000000002 does not fit INTEGER')
    await api.execute('SKIP CTAS_TOTALS_1;')
    await untilRow(api, 2e9 + 4, 2e9 + 4, 3, [2e9, 1, 2])
  },
)
