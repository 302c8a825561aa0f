/** The routes of one server, and the life of its queries, in virtual time. Every response is checked against the OpenAPI document. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { EARLIEST } from './api.ts'
import { startSqlCluster, stream } from './servers.ts'

const DELIMITED = 'application/vnd.ksqlapi.delimited.v1'
const VERSION_1 = 'application/vnd.ksql.v1+json'
const cluster = await startSqlCluster({
  topics: ['_schemas', 'connect-status', 'connect-status2', '_confluent-x'],
})
const { virtual, send } = cluster
const server = await cluster.start({ 'ksql.streams.num.standby.replicas': 1 })
const { call, execute, rows } = server
await execute(`${stream('s', "k STRING KEY, n INT, h BYTES HEADER('h')", ', RETENTION_MS=-1')}
  CREATE TABLE t AS SELECT k, SUM(n) AS total FROM s GROUP BY k HAVING SUM(n) <> 0;
  INSERT INTO s (ROWTIME, k, n) VALUES (1, 'a', 1); INSERT INTO s (ROWTIME, k, n) VALUES (2, 'b', 5); INSERT INTO s (ROWTIME, k, n) VALUES (3, 'c', NULL);
  INSERT INTO s (ROWTIME, k, n) VALUES (4, 'd', 2); INSERT INTO s (ROWTIME, k, n) VALUES (5, 'd', -2);`)
await virtual.pass(3_000)

afterAll(() => cluster[Symbol.asyncDispose]())

const withoutIds = (text) =>
  text
    .replace(/(QUERY|PRINT|TRANSIENT)_\d{6,}/g, '$1_ID')
    .replace(/"(cluster|kafkaClusterId|kafka-cluster)":"[^"]*"/g, '"$1":"ID"')

describe('the responses', () => {
  it('to statements that describe are those of ksqlDB', async () => {
    const entities =
      await execute(`SET 'ksql.streams.consumer.auto.offset.reset'='EARLIEST'; SET 'num.stream.threads'='4'; SET 'ksql.query.push.v2.enabled'='true';
      DEFINE v = 'x'; CREATE TYPE nested AS MAP<STRING, ARRAY<STRUCT<d DECIMAL(2, 1)>>>;
      SHOW STREAMS; SHOW TABLES; SHOW QUERIES; SHOW TOPICS; SHOW TOPICS EXTENDED; SHOW TYPES; SHOW VARIABLES; SHOW PROPERTIES;
      DESCRIBE STREAMS; SHOW TABLES EXTENDED; SHOW QUERIES EXTENDED; DESCRIBE FUNCTION concat_ws; DESCRIBE FUNCTION count;
      EXPLAIN SELECT * FROM t WHERE k = 'a'; ASSERT TOPIC s WITH (PARTITIONS=1, REPLICAS=1); DROP TYPE IF EXISTS nope;`)
    await expect(`${entities.map((entity) => JSON.stringify(entity)).join('\n')}\n`).toMatchFileSnapshot(
      'entities.snapshot.jsonl',
    )
    const [{ topics }, { functions }] = await execute('SHOW ALL TOPICS; SHOW FUNCTIONS;')
    expect(topics.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['_schemas', '_sluice-sql-default_--commands']),
    )
    expect([functions[0], functions.find(({ name }) => name === 'SUM').category]).toEqual([
      { name: 'ABS', type: 'SCALAR', category: 'Numbers' },
      'Aggregates',
    ])
  })

  it.each([
    [
      'CREATE TABLE r AS SELECT x, MAX(total) FROM (SELECT EXPLODE(ARRAY[n]) AS x, total FROM s LEFT JOIN t ON UCASE(s.k) = t.k WHERE n > 0) WINDOW SESSION (1 SECOND) GROUP BY x;',
      [
        ' > [ PROJECT ] | `KSQL_COL_0` BIGINT',
        '   > [ AGGREGATE ] | MAX(SUBQUERY.TOTAL) by SUBQUERY.X, SESSION 1000 ms with a grace of 86400000 ms',
        '     > [ PROJECT ] | `X` INTEGER, `TOTAL` BIGINT',
        '       > [ FLATTEN ] | EXPLODE(ARRAY[S.N])',
        '         > [ FILTER ] | (S.N > 0)',
        '           > [ JOIN ] | LEFT, join-1',
        '             > [ REPARTITION ] | repartition-1',
        '               > [ REKEY ] | UCASE(S.K)',
        '                 > [ SOURCE ] | S',
        '             > [ SOURCE ] | T',
      ],
    ],
    [
      'SELECT n FROM s PARTITION BY NULL EMIT CHANGES;',
      [' > [ PROJECT ] | `N` INTEGER', '   > [ REKEY ] | NULL', '     > [ SOURCE ] | S'],
    ],
  ])('to EXPLAIN %s have its steps, and create nothing', async (sql, lines) => {
    const [{ queryDescription }, { tables }] = await execute(`EXPLAIN ${sql} SHOW TABLES;`)
    expect([queryDescription.statementText, queryDescription.executionPlan, tables.length]).toEqual([
      sql,
      `${lines.join('\n')}\n`,
      1,
    ])
  })

  it('of the routes that describe the server are those of ksqlDB', async () => {
    const paths = [
      '/info',
      '/v1/metadata',
      '/v1/metadata/id',
      '/healthcheck',
      '/status/stream/`S`/create',
      '/status/table/S/create',
      '/is_valid_property/ksql.streams.commit.interval.ms',
      '/is_valid_property/listeners',
    ]
    const lines = []
    for (const path of paths)
      lines.push(
        await server
          .unchecked(`GET ${path}`)
          .then(({ status, text }) => `${status} ${withoutIds(text).slice(0, 170)}`),
      )
    expect(lines).toMatchInlineSnapshot(`
      [
        "200 {"KsqlServerInfo":{"version":"8.0.0","kafkaClusterId":"ID","ksqlServiceId":"default_","serverStatus":"RUNNING"}}",
        "200 {"version":"8.0.0","clusterId":{"scope":{"path":[],"clusters":{"kafka-cluster":"ID","ksql-cluster":"default_"}}}}",
        "200 {"scope":{"path":[],"clusters":{"kafka-cluster":"ID","ksql-cluster":"default_"}}}",
        "200 {"isHealthy":true,"details":{"metastore":{"isHealthy":true},"commandRunner":{"isHealthy":true},"kafka":{"isHealthy":true}},"serverState":"READY"}",
        "200 {"status":"SUCCESS","message":"CREATE STREAM s (k STRING KEY, n INT, h BYTES HEADER('h')) WITH (KAFKA_TOPIC='s', PARTITIONS=1, VALUE_FORMAT='JSON', RETENTION_MS=-1);"}",
        "404 {"error_code":40400,"message":"Command not found"}",
        "200 true",
        "400 {"error_code":40000,"message":"A session cannot set this property."}",
      ]
    `)
    expect((await call('GET /status')).body.commandStatuses).toMatchObject({
      'stream/`S`/create': 'SUCCESS',
      'table/`T`/create': 'SUCCESS',
    })
    const { status, headers } = await call('GET /')
    expect([status, headers.get('location')]).toEqual([307, '/info'])
  })

  it.each([
    ['/query', 'application/json', 'SELECT * FROM t LIMIT 2;'],
    ['/query', VERSION_1, 'SELECT n FROM s LIMIT 1;'],
    ['/query', '*/*', 'SELECT n FROM s WHERE n > 9;'],
    ['/query', '*/*', 'SELECT n FROM s EMIT CHANGES LIMIT 0;'],
    ['/query', '*/*', 'SELECT total, k FROM t EMIT CHANGES LIMIT 4;'],
    ['/query-stream', '*/*', 'SELECT total, k FROM t EMIT CHANGES LIMIT 4;'],
    ['/query-stream', `application/json, ${DELIMITED}`, "SELECT total FROM t WHERE k = 'b';"],
    ['/query-stream', 'application/json', 'SELECT n FROM s LIMIT 2;'],
    ['/query-stream', VERSION_1, 'SELECT n FROM s EMIT CHANGES LIMIT 1;'],
  ])('of %s for %s to %s have their form', async (path, accept, sql) => {
    const { headers, text } = await call(`POST ${path}`, { sql, properties: EARLIEST }, { accept })
    expect(`${headers.get('content-type')}\n${withoutIds(text)}`).toMatchSnapshot()
  })
})

it.each([
  ['/ksql', [], 40_000, 'must be a JSON object'],
  ['/ksql', { ksql: 1 }, 40_000, 'with the statement in "ksql" or "sql"'],
  ['/ksql', { ksql: '', properties: [] }, 40_000, 'properties must be a JSON object'],
  ['/ksql', { ksql: '', sessionVariables: { a: {} } }, 40_000, 'sessionVariables.a must be a string'],
  ['/ksql', { ksql: '', streamsProperties: { nope: 1 } }, 40_001, 'Unknown property'],
  ['/ksql', { ksql: 'SELECT * FROM s;' }, 40_002, 'Send SELECT and PRINT to /query'],
  ['/ksql', { ksql: "ALTER SYSTEM 'a'='b';" }, 40_001, 'ALTER SYSTEM is not supported'],
  ['/ksql', { ksql: 'ASSERT VALUES s VALUES (1);' }, 40_001, 'works only in `sluice sql test`'],
  ['/ksql', { ksql: 'EXPLAIN nope;' }, 40_001, 'There is no persistent query NOPE'],
  ['/ksql', { ksql: 'EXPLAIN DROP STREAM s;' }, 40_001, 'EXPLAIN needs a statement with a query'],
  ['/ksql', { ksql: 'ASSERT TOPIC s WITH (PARTITIONS=2);' }, 41_700, 'Topic s has 1 partitions'],
  ['/ksql', { ksql: 'ASSERT NOT EXISTS TOPIC s TIMEOUT 0 SECONDS;' }, 41_700, 'Topic s exists'],
  ['/ksql', { ksql: 'ASSERT TOPIC s TIMEOUT 601 SECONDS;' }, 40_001, 'TIMEOUT is at most 10 minutes'],
  ['/ksql', { ksql: 'ASSERT SCHEMA ID 1;' }, 40_001, 'need a Schema Registry'],
  ['/ksql', { ksql: stream('x', 'a INT', ', REPLICAS=2') }, 40_001, 'eplication factor'],
  [
    '/ksql',
    { ksql: `CREATE STREAM big AS SELECT k, '${'x'.repeat(400_000)}' FROM s;` },
    40_001,
    'larger than 1000000 bytes',
  ],
  ['/query', { ksql: '' }, 40_001, 'Send exactly one statement'],
  ['/query', { ksql: 'PRINT s; PRINT s;' }, 40_001, 'Send exactly one statement'],
  ['/query', { ksql: 'SHOW TABLES;' }, 40_001, 'Send other statements to /ksql'],
  ['/query-stream', { sql: 'PRINT S;' }, 40_001, 'There is no topic "S"'],
  ['/query-stream', {}, 40_000, 'with the statement in'],
  ['/close-query', { queryId: 'nope' }, 40_000, 'No push query'],
  ['/close-query', {}, 40_000, 'queryId is required'],
  ['/inserts-stream', '\n', 40_000, 'The body is empty'],
  ['/inserts-stream', '{"target": 1}', 40_000, 'with a "target"'],
  ['/inserts-stream', '[]', 40_000, 'with a "target"'],
  ['/inserts-stream', '{"target": "nope"}', 40_001, 'does not exist'],
  ['/inserts-stream', 'x'.repeat(2 ** 20 + 1), 41_300, 'A line is longer than'],
])('refuses a request to %s (case %#)', async (path, request, code, message) => {
  const { status, body } = await call(`POST ${path}`, request)
  expect([status, body.error_code, body.message]).toEqual([
    Math.floor(code / 100),
    code,
    expect.stringContaining(message),
  ])
})

it('names the statement of a failed query, and takes variables', async () => {
  const ksql = `SELECT \${column} FROM s LIMIT 1;`
  expect((await call('POST /query', { ksql })).body).toMatchObject({
    '@type': 'statement_error',
    statementText: ksql,
    entities: [],
  })
  expect(
    (await call('POST /query', { ksql, sessionVariables: { column: 7 }, commandSequenceNumber: '99' }))
      .body[1],
  ).toEqual({ row: { columns: [7] } })
})

it('sends rows in Protobuf', async () => {
  const { text } = await call(
    'POST /query-stream',
    { sql: "SELECT 7 AS n, 'a' AS t FROM s LIMIT 1;" },
    { accept: 'application/vnd.ksql.v1+protobuf' },
  )
  const [{ header }, { row }] = JSON.parse(text)
  expect(header.protobufSchema).toContain('message ConnectDefault1 {\n  int32 N = 1;\n  string T = 2;\n}')
  expect(Buffer.from(row.protobufBytes, 'base64').toString('hex')).toBe('0807120161')
})

it('acknowledges inserted rows in order, and stops at the first invalid one', async () => {
  await execute(stream('ins', '`lower` INT, upper INT, `a b` INT'))
  const insert = (accept, ...lines) =>
    call('POST /inserts-stream', ['', '{"target":"ins"}', ...lines].join('\n'), { accept })
  expect((await insert('*/*', '{"lower":1,"upper":2,"`a b`":3}', ' ', '{"UPPER":4}')).text).toBe(
    '{"status":"ok","seq":0}\n{"status":"ok","seq":1}\n',
  )
  expect(
    (await insert('application/json', '{"upper":5}', '[]', '{"upper":6}', '{"upper":7}')).body,
  ).toMatchObject([{ status: 'ok' }, { status: 'error', seq: 1, message: 'A row must be a JSON object' }])
  expect((await insert('application/json')).text).toBe('[]')
  expect((await insert('application/json', '{"upper":8}', 'x'.repeat(2 ** 20 + 1))).body).toMatchObject([
    { status: 'ok' },
    { seq: 1, error_code: 41_300 },
  ])
  virtual.cluster.fail('Produce', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'ins', times: 1 })
  expect((await insert('application/json', '{"upper":9}')).body).toMatchObject([
    { status: 'error', seq: 0, error_code: 40_301 },
  ])
  expect(await rows('SELECT * FROM ins;')).toEqual([
    [1, 2, 3],
    [null, 4, null],
    [null, 5, null],
    [null, 8, null],
  ])
})

it('waits for an assertion until its timeout', async () => {
  const asserted = execute('ASSERT TOPIC later TIMEOUT 10 MINUTES;')
  await virtual.pass(2_000)
  await virtual.run(cluster.client.admin.createTopics([{ name: 'later' }]))
  expect(await asserted).toMatchObject([{ topicName: 'later', exists: true }])
  const startMs = virtual.clock.monotonicMs()
  await expect(execute('ASSERT TOPIC never;')).rejects.toThrow('417: Topic never does not exist')
  expect(Math.round((virtual.clock.monotonicMs() - startMs) / 1_000)).toBe(1)
})

describe('a pull query', () => {
  it('sorts with nulls last, in either direction', async () => {
    expect((await rows('SELECT n FROM s ORDER BY n LIMIT 5;')).flat()).toEqual([-2, 1, 2, 5, null])
    expect((await rows('SELECT n FROM s ORDER BY n DESC LIMIT 2;')).flat()).toEqual([5, 2])
    expect(await rows('SELECT k, n AS m FROM s ORDER BY k DESC, m LIMIT 3;')).toEqual([
      ['d', -2],
      ['d', 2],
      ['c', null],
    ])
  })

  it('reads the rows that HAVING admits, with their time, and those of joins and windows', async () => {
    await execute(
      `CREATE TABLE other AS SELECT k, COUNT(*) AS c FROM s GROUP BY k; CREATE TABLE pairs AS SELECT t.k AS k, total, c FROM t JOIN other ON t.k = other.k;
       CREATE TABLE windows AS SELECT k, COUNT(*) AS c FROM s WINDOW TUMBLING (SIZE 5 MILLISECONDS) GROUP BY k;`,
      EARLIEST,
    )
    await virtual.until(async () =>
      expect(await rows('SELECT * FROM pairs;')).toEqual([
        ['a', 1, 1],
        ['b', 5, 1],
      ]),
    )
    expect(await rows("SELECT k, ROWTIME FROM t WHERE k IN ('d', 'b', 'z');")).toEqual([['b', 2]])
    expect(
      await rows(
        "SELECT k, WINDOWSTART FROM windows WHERE WINDOWSTART BETWEEN -1 AND 9000000000000000000 AND k > 'b';",
      ),
    ).toEqual([
      ['c', 0],
      ['d', 0],
      ['d', 5],
    ])
    expect(await rows("SELECT WINDOWEND FROM windows WHERE k = 'd' AND WINDOWSTART < 5;")).toEqual([[5]])
    await execute('DROP TABLE pairs; DROP TABLE other; DROP TABLE windows;')
  })

  it('on a stream ends at the records that had committed, skips unreadable ones, and fails on them if asked to', async () => {
    await execute(stream('mixed', 'n INT'))
    await send('mixed', [{ value: '{"n":1}' }, { value: '{' }, { value: null }, { value: '{"n":2}' }])
    const transaction = await virtual.run(
      cluster.client.producer({ transactionalId: 'open' }).beginTransaction(),
    )
    await virtual.run(transaction.send('mixed', { value: '{"n":3}' }))
    expect(await rows('SELECT * FROM mixed;')).toEqual([[1], [2]])
    await virtual.run(transaction.commit())
    await virtual.until(async () => expect(await rows('SELECT * FROM mixed;')).toEqual([[1], [2], [3]]))
    await expect(
      rows('SELECT * FROM mixed;', { 'ksql.fail.on.deserialization.error': true }),
    ).rejects.toThrow('400: Failed to decode the record at offset 1')
    await expect(
      rows('SELECT * FROM mixed EMIT CHANGES;', { ...EARLIEST, 'ksql.fail.on.deserialization.error': true }),
    ).rejects.toThrow('200: Failed to decode')
  })

  it('that is terminated does not look complete', async () => {
    const fault = virtual.cluster.delay('Fetch', { topic: 's', ms: 2_000 })
    const scan = rows('SELECT * FROM s;').catch(({ message }) => message)
    const { id } = await virtual.until(
      async () =>
        (await execute('SHOW QUERIES;'))[0].queries.find(({ queryType }) => queryType === 'PUSH') ?? false,
    )
    expect(await execute(`TERMINATE ${id};`)).toMatchObject([{ '@type': 'terminate_query', queryId: id }])
    fault.end()
    expect(await scan).toBe('200: The query was terminated.')
  })
})

describe('a push query', () => {
  const pushed = async () =>
    (await execute('SHOW QUERIES;'))[0].queries.filter(({ queryType }) => queryType === 'PUSH')

  it.each([
    ['SELECT n FROM live EMIT CHANGES;', 'SCALABLE_PUSH_QUERY', '[2]'],
    ['SELECT SUM(n) FROM live GROUP BY 1 EMIT CHANGES;', 'TRANSIENT', '[2]'],
  ])('%s starts at the end, is listed, and ends when it is closed', async (sql, prefix, row) => {
    await execute(
      `${stream('live', 'n INT').replace('STREAM', 'STREAM IF NOT EXISTS')} INSERT INTO live VALUES (100);`,
    )
    const push = await server.open('/query-stream', { sql })
    await execute('INSERT INTO live VALUES (2);')
    await virtual.until(() => push.text.split('\n').length > 2)
    const { queryId } = JSON.parse(push.text.split('\n')[0])
    expect([queryId.replace(/_\d+$/, ''), push.text.split('\n')[1]]).toEqual([prefix, row])
    expect(await pushed()).toMatchObject([{ id: queryId, queryString: sql, sources: ['LIVE'] }])
    expect((await call('GET /metrics')).text).toMatch(/^sluice_sql_transient_queries 1$/m)
    expect((await call('POST /close-query', { queryId: queryId.toLowerCase() })).status).toBe(200)
    await virtual.until(() => push.hasEnded)
    expect(await pushed()).toEqual([])
  })

  it('is kept alive while it is quiet, but only as an array', async () => {
    const sql = 'SELECT n FROM s EMIT CHANGES;'
    const pushes = [await server.open('/query', { sql }), await server.open('/query-stream', { sql })]
    await virtual.pass(21_000)
    expect(pushes.map(({ text }) => text.split('\n').length - 1)).toEqual([1, 1])
    for (const push of pushes) push.leave()
    await virtual.until(async () => (await pushed()).length === 0)
  })

  it('on a table sends a tombstone only for a row that it has sent, and ignores records without a key', async () => {
    await virtual.run(cluster.client.admin.createTopics([{ name: 'users' }]))
    await execute(
      "CREATE TABLE users (id STRING PRIMARY KEY, age INT) WITH (KAFKA_TOPIC='users', PARTITIONS=1, VALUE_FORMAT='JSON');",
    )
    await send(
      'users',
      [
        [null, '{"age":50}'],
        ['young', '{"age":1}'],
        ['young', null],
        ['old', '{"age":99}'],
        ['old', null],
      ].map(([key, value]) => ({ key, value })),
    )
    expect(await rows('SELECT * FROM users EMIT CHANGES LIMIT 2;')).toEqual([
      ['young', 1],
      ['young', null, 'deleted'],
    ])
    expect(await rows('SELECT * FROM users WHERE age > 9 EMIT CHANGES LIMIT 2;')).toEqual([
      ['old', 99],
      ['old', null, 'deleted'],
    ])
    const sessions =
      "SELECT WINDOWEND, WINDOWSTART, k, COUNT(*) FROM s WINDOW SESSION (1 SECOND) WHERE k = 'd' GROUP BY k EMIT CHANGES LIMIT 3;"
    expect(await rows(sessions, EARLIEST)).toEqual([
      [4, 4, 'd', 1],
      [4, 4, 'd', null, 'deleted'],
      [5, 4, 'd', 2],
    ])
  })

  it('with state delivers more rows than it buffers, and reports its failure', async () => {
    const many =
      "SELECT COUNT(*) FROM (SELECT EXPLODE(GENERATE_SERIES(1, 1200)) AS x, k FROM s WHERE k = 'a') GROUP BY k EMIT CHANGES LIMIT 1200;"
    expect((await rows(many, EARLIEST)).at(-1)).toEqual([1_200])
    await execute(stream('broken', 'n INT'))
    await send('broken', { value: '{' })
    await expect(
      rows('SELECT COUNT(*) FROM broken GROUP BY n EMIT CHANGES;', {
        ...EARLIEST,
        'ksql.fail.on.deserialization.error': true,
      }),
    ).rejects.toThrow('200: Failed to decode')
  })
})

it('prints every nth record, in the form that its bytes suggest', async () => {
  await using registry = await virtual.start(startRegistry, { 'kafkastore.topic': 'registry' })
  await using printer = await cluster.start({
    'ksql.service.id': 'printer',
    'ksql.schema.registry.url': registry.url,
  })
  await printer.execute(
    `${stream('framed', 'n INT').replace('JSON', 'JSON_SR')} INSERT INTO framed VALUES (1); ASSERT SCHEMA SUBJECT framed-value ID 1;`,
  )
  for (const sql of [
    'SCHEMA SUBJECT framed-value ID 2',
    'SCHEMA SUBJECT nope ID 1',
    'NOT EXISTS SCHEMA ID 1',
  ])
    await expect(printer.execute(`ASSERT ${sql} TIMEOUT 0 SECONDS;`)).rejects.toThrow('417: The schema')
  const values = [null, '0000000000000102', 'ff00000000000102', '000000006301', 'ff', '00000001'].map(
    (hex) => hex && Buffer.from(hex, 'hex'),
  )
  await send(
    'framed',
    values.map((value) => ({ value })),
  )
  const printed = async (rest) =>
    (await printer.call('POST /query', { ksql: `PRINT framed FROM BEGINNING ${rest};` })).text.match(
      /(?<=value: ).*(?=, part)/g,
    )
  expect(await printed('LIMIT 7')).toEqual([
    '{"N":1}',
    '<null>',
    '258',
    '0xff00000000000102',
    '0x000000006301',
    '0xff',
    '1',
  ])
  expect(await printed('INTERVAL 2 LIMIT 2')).toEqual(['{"N":1}', '258'])

  await printer.execute("CREATE STREAM copy WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM framed;")
  await expect(
    printer.execute(
      "CREATE STREAM clash WITH (KAFKA_TOPIC='COPY', VALUE_FORMAT='AVRO') AS SELECT 'x' AS n FROM framed;",
    ),
  ).rejects.toThrow('400: Cannot register the schema of subject COPY-value')
  await printer.execute("CREATE STREAM avro (n INT) WITH (KAFKA_TOPIC='framed', VALUE_FORMAT='AVRO');")
  registry.cutOff(printer.host)
  await expect(printer.rows('SELECT * FROM avro;')).rejects.toThrow('Failed to decode')
  virtual.heal()

  await printer.execute('DROP STREAM copy DELETE TOPIC;')
  expect((await registry.call('GET /subjects')).body).toEqual(['framed-value'])
})

it.each([
  [{ 'ksql.service.id': 'a b' }, 'ksql.service.id: expected'],
  [{ 'ksql.service.id': 'a--b' }, 'ksql.service.id: expected'],
  [{ 'ksql.service.id': 'a-' }, 'ksql.service.id: expected'],
  [{ 'ksql.connect.url': 'ftp://connect' }, 'ksql.connect.url'],
  [{ 'ksql.connect.url': 'http://' }, 'ksql.connect.url'],
  [{ 'ksql.streams.auto.offset.reset': 'none' }, 'is not a valid value for auto.offset.reset'],
  [{ 'ksql.queries.file': '-- nothing' }, 'it has no statements'],
  [{ 'ksql.queries.file': 'SHOW TABLES;' }, 'a headless server runs only'],
])('refuses to start with %j', async (configs, message) => {
  const file = join(cluster.directory, 'queries.sql')
  writeFileSync(file, configs['ksql.queries.file'] ?? '')
  await expect(
    cluster.start({
      'ksql.service.id': 'refused',
      ...configs,
      ...(configs['ksql.queries.file'] && { 'ksql.queries.file': file }),
    }),
  ).rejects.toThrow(message)
})
