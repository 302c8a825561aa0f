import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { Admin } from '../../../src/client/admin/admin.ts'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { connectService } from '../../../src/services/connect/connect.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { basic, serviceContext } from '../support.ts'
import { sqlClient } from './api.ts'

const PATIENTLY = { timeout: 20_000 }
const EARLIEST = { 'auto.offset.reset': 'earliest' }
const directory = mkdtempSync(join(tmpdir(), 'sluice-sql-'))
let [cluster, client, servers, first, second] = []

function start(configs = {}) {
  const defaults = {
    'ksql.schema.registry.url': cluster.registryUrl,
    'ksql.streams.state.dir': mkdtempSync(join(directory, 'state-')),
    'ksql.streams.commit.interval.ms': 20,
  }
  return sqlService.start(serviceContext(cluster, { ...defaults, ...configs }))
}

/** Opens an HTTP/2 request without TLS, and returns it with its lines. */
function http2(url: string, path: string) {
  const session = connect(url)
  const request = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/json' })
  const lines = createInterface({ input: request })[Symbol.asyncIterator]()
  return {
    request,
    next: async () => JSON.parse((await lines.next()).value ?? 'null'),
    [Symbol.dispose]: () => session.destroy(),
  }
}

const internalTopics = async (part: string) =>
  (await client.admin.listTopics({ includeInternal: true })).filter((name) => name.includes(part))

beforeAll(async () => {
  writeFileSync(
    join(directory, 'functions.mjs'),
    `export default [
    { name: 'twice', signature: '(x BIGINT) BIGINT', run: (x) => 2n * x },
    { name: 'wrong', signature: '() INT', run: () => 'text' },
    { name: 'letters', kind: 'table', signature: '(text STRING) STRING', run: (text) => text },
    { name: 'longest', kind: 'aggregate', signature: '(text STRING) INT', initial: () => 0, add: (n, text) => Math.max(n, text.length), merge: Math.max, result: (n) => n },
  ]`,
  )
  cluster = await startCluster({ registry: true })
  client = new Client({ bootstrap: cluster.clientOptions().brokers })
  servers = [
    await start({ 'ksql.extension.dir': directory }),
    await start({ 'ksql.extension.dir': directory }),
  ]
  ;[first, second] = servers.map(({ url }) => sqlClient(url))
  await first.execute(`
    CREATE STREAM sales (shop STRING KEY, item STRING, amount BIGINT) WITH (KAFKA_TOPIC='sales', PARTITIONS=4, VALUE_FORMAT='AVRO');
    CREATE TABLE totals AS SELECT item, SUM(amount) AS total FROM sales GROUP BY item;
    CREATE TABLE hourly AS SELECT shop, COUNT(*) AS n FROM sales WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY shop;
    ${Array.from({ length: 12 }, (_, n) => `INSERT INTO sales (ROWTIME, shop, item, amount) VALUES (${n * 600_000}, 's${n % 2}', 'i${n % 6}', ${n});`).join('')}`)
}, 30_000)

afterAll(async () => {
  for (const part of [...servers, client]) await part.close()
  await cluster[Symbol.asyncDispose]()
  rmSync(directory, { recursive: true })
}, 30_000)

describe('two SQL servers', { timeout: 30_000 }, () => {
  it('divide a query, and each answers pull queries for all keys', async () => {
    const tasksOf = async (api) =>
      (await api.execute('EXPLAIN CTAS_TOTALS_1;'))[0].queryDescription.tasks.length
    await expect.poll(() => Promise.all([first, second].map(tasksOf)), PATIENTLY).toEqual([4, 4])
    for (const api of [first, second]) {
      await expect
        .poll(() => api.rows('SELECT * FROM totals;'), PATIENTLY)
        .toEqual([0, 1, 2, 3, 4, 5].map((n) => [`i${n}`, 2 * n + 6]))
      expect(await api.rows("SELECT TWICE(total) FROM totals WHERE item IN ('i1', 'none', 'i4');")).toEqual([
        [16],
        [28],
      ])
      expect(await api.rows("SELECT item FROM totals WHERE item > 'i1' AND item <= 'i3';")).toEqual([
        ['i2'],
        ['i3'],
      ])
      expect(
        await api.rows(
          'SELECT item FROM (SELECT item, total % 4 AS r FROM totals) ORDER BY r DESC, 1 DESC LIMIT 2;',
        ),
      ).toEqual([['i4'], ['i2']])
      await expect
        .poll(
          () => api.rows("SELECT * FROM hourly WHERE shop = 's1' AND WINDOWSTART >= '1970-01-01T01';"),
          PATIENTLY,
        )
        .toEqual([['s1', 3_600_000, 7_200_000, 3]])
    }
    expect(Object.keys((await first.call('GET /clusterStatus')).body.clusterStatus).sort()).toEqual(
      servers.map(({ addresses }) => addresses[0]).sort(),
    )
    expect((await first.call('GET /metrics')).text).toMatch(
      /^sluice_sql_query_failed\{query="CTAS_TOTALS_1"\} 0$/m,
    )
  })

  it('let one of two racing statements win', async () => {
    const outcomes = await Promise.allSettled(
      [first, second].map((api, index) => api.execute(`CREATE TYPE raced AS ${['INT', 'STRING'][index]};`)),
    )
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
    expect(await first.execute('SHOW TYPES;')).toEqual(await second.execute('SHOW TYPES;'))
  })

  it('find a key that its producer put in another partition, and page through a large table', async () => {
    await first.execute(
      "CREATE SOURCE TABLE names (id STRING PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='names', PARTITIONS=3, VALUE_FORMAT='KAFKA');",
    )
    await client.producer().send(
      'names',
      Array.from({ length: 2_500 }, (_, id) => ({ key: `k${id}`, value: `n${id}`, partition: id % 3 })),
    )
    await expect
      .poll(async () => new Set((await second.rows('SELECT id FROM names;')).flat()).size, PATIENTLY)
      .toBe(2_500)
    expect(await second.rows('SELECT id FROM names;')).toHaveLength(2_500)
    expect(
      (await second.rows("SELECT name FROM names WHERE id IN ('k0', 'k1', 'k2', 'k3');")).flat(),
    ).toEqual(['n0', 'n1', 'n2', 'n3'])
  })

  it('push rows and take inserts over HTTP/2, with exact numbers', async () => {
    await first.execute(
      "CREATE STREAM live (n BIGINT, m DECIMAL(3, 2)) WITH (KAFKA_TOPIC='live', PARTITIONS=1, VALUE_FORMAT='JSON');",
    )
    using push = http2(servers[1].url, '/query-stream')
    push.request.end(JSON.stringify({ sql: 'SELECT CAST(n AS STRING), m FROM live EMIT CHANGES;' }))
    const { queryId, columnTypes } = await push.next()
    using inserts = http2(servers[0].url, '/inserts-stream')
    inserts.request.write('{"target": "live"}\n{"n": 9007199254740993, "m": 1.5}\n')
    expect([columnTypes, await inserts.next(), await push.next()]).toEqual([
      ['STRING', 'DECIMAL(3, 2)'],
      { status: 'ok', seq: 0 },
      ['9007199254740993', 1.5],
    ])
    inserts.request.write('{"nope": 1}\n{"n": 2}\n')
    expect([await inserts.next(), await inserts.next()]).toEqual([
      expect.objectContaining({ status: 'error', seq: 1, error_code: 40_001 }),
      null,
    ])
    expect((await second.call('POST /close-query', { queryId })).status).toBe(200)
    expect(await push.next()).toBeNull()
    expect((await first.call('POST /query', { ksql: 'SELECT * FROM live;' })).text).toContain(
      '[9007199254740993,1.50]}},\n{"finalMessage":"Query Completed"}]',
    )
  })

  it('remove the topics of a push query with state when its client leaves', async () => {
    expect(
      await first.rows(
        "SELECT shop, LONGEST(item) FROM sales WHERE shop = 's0' GROUP BY shop HAVING COUNT(*) = 1 EMIT CHANGES LIMIT 2;",
        EARLIEST,
      ),
    ).toEqual([
      ['s0', 2],
      ['s0', null, 'deleted'],
    ])
    {
      using push = http2(servers[0].url, '/query-stream')
      push.request.end(
        JSON.stringify({
          sql: 'SELECT item, COUNT(*) FROM sales GROUP BY item EMIT CHANGES;',
          properties: EARLIEST,
        }),
      )
      expect([await push.next(), await push.next()]).toHaveLength(2)
      expect(await internalTopics('--transient.')).not.toEqual([])
    }
    await expect.poll(() => internalTopics('--transient.'), PATIENTLY).toEqual([])
  })

  it('pause, resume, replace and drop a query, and leave nothing behind', async () => {
    const insert = (n: number) => second.execute(`INSERT INTO events VALUES ('a', ${n});`)
    const create = (where: string) =>
      `CREATE OR REPLACE TABLE sums AS SELECT k, SUM(n) AS total FROM events ${where} GROUP BY k;`
    await first.execute(
      "CREATE STREAM events (k STRING KEY, n INT) WITH (KAFKA_TOPIC='events', PARTITIONS=2, FORMAT='PROTOBUF'); INSERT INTO events VALUES ('a', 1000);",
    )
    const [
      {
        commandStatus: { queryId },
      },
    ] = await first.execute(create(''))
    await insert(1)
    await expect.poll(() => first.rows("SELECT total FROM sums WHERE k = 'a';"), PATIENTLY).toEqual([[1]])
    await first.execute(`PAUSE ${queryId};`)
    await insert(2)
    await expect(second.rows('SELECT * FROM sums;')).rejects.toThrow('is paused')
    await first.execute(`RESUME ${queryId}; ${create('WHERE n < 10')}`)
    await second.execute('SHOW QUERIES;')
    await Promise.all([insert(10), insert(4)])
    await expect.poll(() => second.rows('SELECT total FROM sums;'), PATIENTLY).toEqual([[7]])
    await first.execute(
      'DROP TABLE sums DELETE TOPIC; ASSERT NOT EXISTS TOPIC SUMS; ASSERT NOT EXISTS SCHEMA SUBJECT `SUMS-value`;',
    )
    await expect.poll(() => internalTopics(queryId), PATIENTLY).toEqual([])
  })

  it('run user-defined functions, and refuse a result of the wrong type', async () => {
    expect(
      await first.rows(
        'SELECT LETTERS(item), WRONG() FROM sales WHERE amount = 0 EMIT CHANGES LIMIT 2;',
        EARLIEST,
      ),
    ).toEqual([
      ['i', null],
      ['0', null],
    ])
    expect((await first.execute('DESCRIBE FUNCTION twice;'))[0].functions).toMatchObject([
      { arguments: [{ name: 'x', type: 'BIGINT' }], returnType: 'BIGINT' },
    ])
  })

  it('print a topic as text', async () => {
    await client.admin.createTopics([{ name: 'raw.data-1', partitions: 1 }])
    await client
      .producer()
      .send('raw.data-1', { key: Buffer.of(0, 0, 0, 7), value: 'a\x1b[2J\nb', timestampMs: 0 })
    const { text } = await first.call('POST /query', { ksql: 'PRINT raw.data-1 FROM BEGINNING LIMIT 1;' })
    expect(text).toMatch(/^rowtime: 1970\/01\/01 00:00:00.000 Z, key: 7, value: a\P{Cc}+b, partition: 0\n$/u)
    await expect(first.rows("PRINT '_sluice-sql-default_--commands' FROM BEGINNING;")).rejects.toThrow(
      'no topic',
    )
  })

  it('list topics while a topic and a group are deleted', async () => {
    using _topics = vi.spyOn(Admin.prototype, 'listTopics').mockResolvedValue(['deleted', 'sales'])
    using _groups = vi.spyOn(Admin.prototype, 'listGroups').mockResolvedValue([{ groupId: 'deleted' }])
    expect(await second.execute('SHOW TOPICS EXTENDED;')).toMatchObject([{ topics: [{ name: 'sales' }] }])
  })

  it('describe what exists, and report which statement failed', async () => {
    const entities = await second.execute(
      'SHOW STREAMS; SHOW TOPICS EXTENDED; DESCRIBE totals EXTENDED; SHOW FUNCTIONS; SHOW PROPERTIES; EXPLAIN SELECT shop FROM sales EMIT CHANGES;',
    )
    expect(entities.map((entity) => entity['@type'])).toEqual([
      'streams',
      'kafka_topics_extended',
      'sourceDescription',
      'function_names',
      'properties',
      'queryDescription',
    ])
    expect(entities[2].sourceDescription).toMatchObject({
      partitions: 4,
      fields: [{ name: 'ITEM', type: 'KEY' }, { name: 'TOTAL' }],
      writeQueries: [{ id: 'CTAS_TOTALS_1' }],
    })
    expect(
      await second.call('POST /ksql', { ksql: 'SHOW TYPES; DROP STREAM nope; SHOW TYPES;' }),
    ).toMatchObject({
      status: 400,
      body: { error_code: 40_001, statementText: 'DROP STREAM nope;', entities: [{}] },
    })
    for (const path of ['/info', '/healthcheck', '/v1/metadata', '/status/table/TOTALS/create'])
      expect((await second.call(`GET ${path}`)).status).toBe(200)
  })
})

describe('a SQL server', { timeout: 30_000 }, () => {
  it('demands a login on both protocols, and the secret from other servers', async () => {
    writeFileSync(join(directory, 'passwords'), 'ada: pw\n')
    await using server = await start({
      'ksql.service.id': 'locked',
      'authentication.method': 'BASIC',
      'authentication.password.file': join(directory, 'passwords'),
    })
    using anonymous = http2(server.url, '/ksql')
    const [headers] = await once(anonymous.request.end('{"ksql": "SHOW TYPES;"}'), 'response')
    const user = sqlClient(server.url, basic('ada', 'pw'))
    expect([
      headers[':status'],
      (await user.execute('SHOW TYPES;')).length,
      (await user.call('POST /internal/store-query', {})).status,
    ]).toEqual([401, 1, 401])
  })

  it('refuses push queries past its limit', async () => {
    await using server = await start({ 'ksql.service.id': 'small', 'ksql.max.concurrent.push.queries': 1 })
    using running = http2(server.url, '/query-stream')
    running.request.end(JSON.stringify({ sql: 'PRINT sales;' }))
    await running.next()
    await expect(sqlClient(server.url).rows('PRINT sales;')).rejects.toThrow(
      'ksql.max.concurrent.push.queries',
    )
  })

  it('runs a file headless, once however often it starts', async () => {
    const file = join(directory, 'queries.sql')
    const sql =
      "SET 'auto.offset.reset'='earliest';\r\nCREATE STREAM s (amount BIGINT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='AVRO');\r\nCREATE STREAM large WITH (VALUE_FORMAT='DELIMITED') AS SELECT * FROM s WHERE amount > 9;"
    const configs = { 'ksql.service.id': 'headless', 'ksql.queries.file': file }
    for (const encoding of ['utf16le', 'utf8']) {
      writeFileSync(file, `\ufeff${sql}`, encoding)
      await using server = await start(configs)
      expect((await sqlClient(server.url).call('POST /ksql', { ksql: 'SHOW TYPES;' })).status).toBe(404)
      await first.execute(
        "CREATE STREAM IF NOT EXISTS seen (amount BIGINT) WITH (KAFKA_TOPIC='LARGE', VALUE_FORMAT='DELIMITED');",
      )
      await expect
        .poll(async () => (await first.rows('SELECT * FROM seen;')).flat().sort(), PATIENTLY)
        .toEqual([10, 11])
    }
    writeFileSync(file, sql.replace('> 9', '> 8'))
    await expect(start(configs)).rejects.toThrow(
      /queries.sql, in the statement at line 3:1: A stream with the name `LARGE` already exists/,
    )
  })

  it('manages connectors through Connect, and hides their properties', async () => {
    await using worker = await connectService.start(
      serviceContext(cluster, { 'allowed.directories': directory }),
    )
    await using server = await start({ 'ksql.service.id': 'connecting', 'ksql.connect.url': worker.url })
    const api = sqlClient(server.url)
    const create = (type: string) =>
      api.execute(
        `CREATE ${type} CONNECTOR copy WITH ('connector.class'='FileStreamSinkConnector', 'topics'='names', 'file'='${join(directory, 'out.txt')}', 'value.converter'='org.apache.kafka.connect.storage.StringConverter', 'key.converter'='org.apache.kafka.connect.storage.StringConverter');`,
      )
    await expect(create('SOURCE')).rejects.toThrow('is a sink connector')
    expect((await create('SINK'))[0].statementText).not.toContain('out.txt')
    await expect
      .poll(async () => (await api.execute('SHOW SINK CONNECTORS;'))[0].connectors, PATIENTLY)
      .toMatchObject([{ name: 'COPY', state: 'RUNNING (1/1 tasks RUNNING)' }])
    const entities = await api.execute(
      'DESCRIBE CONNECTOR copy; DROP CONNECTOR copy; DROP CONNECTOR IF EXISTS copy;',
    )
    expect(entities.map((entity) => entity['@type'])).toEqual([
      'connector_description',
      'drop_connector',
      'warning_entity',
    ])
  })

  it('runs the stored plans of version 1 under their names, and refuses a later version', async () => {
    const commands = readFileSync(join(import.meta.dirname, 'commands-v1.jsonl'), 'utf8')
      .trim()
      .split('\n')
    const topic = '_sluice-sql-stored--commands'
    await client.admin.createTopics(
      [topic, 'v1-clicks', 'v1-users', 'V1_COUNTS'].map((name) => ({
        name,
        partitions: 1,
        configs: { 'cleanup.policy': name === topic ? 'compact' : 'delete' },
      })),
    )
    await client.producer().send(
      topic,
      commands.map((value, index) => ({ key: String(index), value })),
    )
    await using server = await start({ 'ksql.service.id': 'stored' })
    const api = sqlClient(server.url)
    await api.execute(
      "INSERT INTO users (ROWTIME, id, region) VALUES (0, 1, 'eu'); INSERT INTO clicks (ROWTIME, user_id, pages) VALUES (1, 1, ARRAY['a', 'bb']);",
    )
    await expect.poll(() => api.rows('SELECT * FROM v1_counts;'), PATIENTLY).toEqual([['eu', 0, 60_000, 3]])
    expect((await internalTopics('stored--query.')).map((name) => name.split('.2-')[1]).sort()).toEqual([
      'aggregate-1-changelog',
      'aggregate-1-repartition',
      'repartition-1-repartition',
      'source-2-changelog',
      'topology',
    ])
    await client.producer().send(topic, { key: 'next', value: '{"version": 2}' })
    await expect(server.failure).rejects.toThrow('Upgrade it')
  })
})
