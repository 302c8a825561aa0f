/** Two servers of one service, and single servers with other configs, in virtual time. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { Admin } from '../../../src/client/admin/admin.ts'
import { startConnect } from '../../../src/services/connect/connect.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { EARLIEST } from './api.ts'
import { startSqlCluster } from './servers.ts'

const cluster = await startSqlCluster()
const { virtual, client, directory, send, topicsWith: internalTopics } = cluster
const registry = await virtual.start(startRegistry)
const start = (configs = {}) => cluster.start({ 'ksql.schema.registry.url': registry.url, ...configs })

writeFileSync(
  join(directory, 'functions.mjs'),
  `export default [
    { name: 'twice', signature: '(x BIGINT) BIGINT', run: (x) => 2n * x },
    { name: 'wrong', signature: '() INT', run: () => 'text' },
    { name: 'letters', kind: 'table', signature: '(text STRING) STRING', run: (text) => text },
    { name: 'longest', kind: 'aggregate', signature: '(text STRING) INT', initial: () => 0, add: (n, text) => Math.max(n, text.length), merge: Math.max, result: (n) => n },
  ]`,
)
const configs = { 'ksql.extension.dir': directory, 'ksql.streams.default.dsl.store': 'rocksdb' }
const first = await start(configs)
const second = await start(configs)
await first.execute(`
    CREATE STREAM sales (shop STRING KEY, item STRING, amount BIGINT) WITH (KAFKA_TOPIC='sales', PARTITIONS=4, VALUE_FORMAT='AVRO');
    CREATE TABLE totals AS SELECT item, SUM(amount) AS total FROM sales GROUP BY item;
    CREATE TABLE hourly AS SELECT shop, COUNT(*) AS n FROM sales WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY shop;
    ${Array.from({ length: 12 }, (_, n) => `INSERT INTO sales (ROWTIME, shop, item, amount) VALUES (${n * 600_000}, 's${n % 2}', 'i${n % 6}', ${n});`).join('')}`)

afterAll(async () => {
  for (const server of [first, second]) await server.close()
  await cluster[Symbol.asyncDispose]()
})

describe('two SQL servers', () => {
  it('divide a query, and each answers pull queries for all keys', async () => {
    const tasksOf = async (api) =>
      (await api.execute('EXPLAIN CTAS_TOTALS_1;'))[0].queryDescription.tasks.length
    await virtual.until(async () => expect(await Promise.all([first, second].map(tasksOf))).toEqual([4, 4]))
    for (const api of [first, second]) {
      await virtual.until(async () =>
        expect(await api.rows('SELECT * FROM totals;')).toEqual(
          [0, 1, 2, 3, 4, 5].map((n) => [`i${n}`, 2 * n + 6]),
        ),
      )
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
      await virtual.until(async () =>
        expect(
          await api.rows("SELECT * FROM hourly WHERE shop = 's1' AND WINDOWSTART >= '1970-01-01T01';"),
        ).toEqual([['s1', 3_600_000, 7_200_000, 3]]),
      )
    }
    expect(Object.keys((await first.call('GET /clusterStatus')).body.clusterStatus).sort()).toEqual(
      [first, second].map(({ url }) => new URL(url).host).sort(),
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
    await send(
      'names',
      Array.from({ length: 2_500 }, (_, id) => ({ key: `k${id}`, value: `n${id}`, partition: id % 3 })),
    )
    await virtual.until(async () =>
      expect(new Set((await second.rows('SELECT id FROM names;')).flat()).size).toBe(2_500),
    )
    expect(await second.rows('SELECT id FROM names;')).toHaveLength(2_500)
    expect(
      (await second.rows("SELECT name FROM names WHERE id IN ('k0', 'k1', 'k2', 'k3');")).flat(),
    ).toEqual(['n0', 'n1', 'n2', 'n3'])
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
    const push = await first.open('/query-stream', {
      sql: 'SELECT item, COUNT(*) FROM sales GROUP BY item EMIT CHANGES;',
      properties: EARLIEST,
    })
    await virtual.until(() => push.text.includes('["i0",1]'))
    expect(await internalTopics('--transient.')).not.toEqual([])
    push.leave()
    await virtual.until(async () => expect(await internalTopics('--transient.')).toEqual([]))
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
    await virtual.until(async () =>
      expect(await first.rows("SELECT total FROM sums WHERE k = 'a';")).toEqual([[1]]),
    )
    await first.execute(`PAUSE ${queryId};`)
    await insert(2)
    await expect(second.rows('SELECT * FROM sums;')).rejects.toThrow('is paused')
    const [replaced] = await first.execute(create('WHERE n < 10'))
    expect(replaced.commandStatus.message).toContain(`It stays paused until RESUME ${queryId}`)
    await second.execute('SHOW QUERIES;')
    await expect(second.rows('SELECT * FROM sums;')).rejects.toThrow('is paused')
    await first.execute(`RESUME ${queryId};`)
    await second.execute('SHOW QUERIES;')
    await Promise.all([insert(10), insert(4)])
    await virtual.until(async () => expect(await second.rows('SELECT total FROM sums;')).toEqual([[7]]))
    await first.execute(
      'DROP TABLE sums DELETE TOPIC; ASSERT NOT EXISTS TOPIC SUMS; ASSERT NOT EXISTS SCHEMA SUBJECT `SUMS-value`;',
    )
    await virtual.until(async () => expect(await internalTopics(queryId)).toEqual([]))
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
    await virtual.run(client.admin.createTopics([{ name: 'raw.data-1', partitions: 1 }]))
    await send('raw.data-1', { key: Buffer.of(0, 0, 0, 7), value: 'a\x1b[2J\nb', timestampMs: 0 })
    const { text } = await first.call('POST /query', { ksql: 'PRINT raw.data-1 FROM BEGINNING LIMIT 1;' })
    expect(text).toMatch(/^rowtime: 1970\/01\/01 00:00:00.000 Z, key: 7, value: a\P{Cc}+b, partition: 0\n$/u)
    await expect(first.rows("PRINT '_sluice-sql-default_--commands' FROM BEGINNING;")).rejects.toThrow(
      'no topic',
    )
  })

  it('print a record with a schema in the readable form', async () => {
    const { text } = await first.call('POST /query', { ksql: 'PRINT sales FROM BEGINNING LIMIT 1;' })
    expect(text).toMatch(/value: {"ITEM":"i\d","AMOUNT":\d+},/)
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

describe('a SQL server', () => {
  it('refuses push queries past its limit', async () => {
    await using server = await start({ 'ksql.service.id': 'small', 'ksql.max.concurrent.push.queries': 1 })
    await server.open('/query-stream', { sql: 'PRINT sales;' })
    await expect(server.rows('PRINT sales;')).rejects.toThrow('ksql.max.concurrent.push.queries')
  })

  it('runs a file headless, once however often it starts', async () => {
    const file = join(directory, 'queries.sql')
    const sql =
      "SET 'auto.offset.reset'='earliest';\r\nCREATE STREAM s (amount BIGINT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='AVRO');\r\nCREATE STREAM large WITH (VALUE_FORMAT='DELIMITED') AS SELECT * FROM s WHERE amount > 9;"
    const configs = { 'ksql.service.id': 'headless', 'ksql.queries.file': file }
    for (const encoding of ['utf16le', 'utf8']) {
      writeFileSync(file, `\ufeff${sql}`, encoding)
      await using server = await start(configs)
      expect((await server.call('POST /ksql', { ksql: 'SHOW TYPES;' })).status).toBe(404)
      await first.execute(
        "CREATE STREAM IF NOT EXISTS seen (amount BIGINT) WITH (KAFKA_TOPIC='LARGE', VALUE_FORMAT='DELIMITED');",
      )
      await virtual.until(async () =>
        expect((await first.rows('SELECT * FROM seen;')).flat().sort()).toEqual([10, 11]),
      )
    }
    writeFileSync(file, sql.replace('> 9', '> 8'))
    await expect(start(configs)).rejects.toThrow(
      /queries.sql, in the statement at line 3:1: A stream with the name `LARGE` already exists/,
    )
  })

  it('manages connectors through Connect, and hides their properties', async () => {
    await using worker = await virtual.start(startConnect, { 'allowed.directories': directory })
    await using api = await start({ 'ksql.service.id': 'connecting', 'ksql.connect.url': worker.url })
    const create = (type: string) =>
      api.execute(
        `CREATE ${type} CONNECTOR copy WITH ('connector.class'='FileStreamSinkConnector', 'topics'='names', 'file'='${join(directory, 'out.txt')}', 'value.converter'='org.apache.kafka.connect.storage.StringConverter', 'key.converter'='org.apache.kafka.connect.storage.StringConverter');`,
      )
    await expect(create('SOURCE')).rejects.toThrow('is a sink connector')
    expect((await create('SINK'))[0].statementText).not.toContain('out.txt')
    await virtual.until(async () =>
      expect((await api.execute('SHOW SINK CONNECTORS;'))[0].connectors).toMatchObject([
        { name: 'COPY', state: 'RUNNING (1/1 tasks RUNNING)' },
      ]),
    )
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
    await virtual.run(
      client.admin.createTopics(
        [topic, 'v1-clicks', 'v1-users', 'V1_COUNTS'].map((name) => ({
          name,
          partitions: 1,
          configs: { 'cleanup.policy': name === topic ? 'compact' : 'delete' },
        })),
      ),
    )
    await send(
      topic,
      commands.map((value, index) => ({ key: String(index), value })),
    )
    await using api = await start({ 'ksql.service.id': 'stored' })
    await api.execute(
      "INSERT INTO users (ROWTIME, id, region) VALUES (0, 1, 'eu'); INSERT INTO clicks (ROWTIME, user_id, pages) VALUES (1, 1, ARRAY['a', 'bb']);",
    )
    await virtual.until(async () =>
      expect(await api.rows('SELECT * FROM v1_counts;')).toEqual([['eu', 0, 60_000, 3]]),
    )
    expect((await internalTopics('stored--query.')).map((name) => name.split('.2-')[1]).sort()).toEqual([
      'aggregate-1-changelog',
      'aggregate-1-repartition',
      'dropped-records',
      'repartition-1-repartition',
      'source-2-changelog',
      'topology',
    ])
    await send(topic, { key: 'next', value: '{"version": 5}' })
    await expect(virtual.run(api.failure)).rejects.toThrow('Upgrade it')
  })
})
