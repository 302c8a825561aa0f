/** What a result and a query say when rows are missing, and the plans that release 0.1.0 stored. In virtual time. */
import { readFileSync } from 'node:fs'
import { afterAll, describe, expect, it } from 'vitest'
import { writeFrame } from '../../../src/serde/framing.ts'
import { EARLIEST, SKIPPING } from './api.ts'
import { LENIENT } from './sandbox.ts'
import { startSqlCluster, stream } from './servers.ts'
import { sluiceSql } from './shell-support.ts'

const own = await startSqlCluster()
const { virtual, client, send } = own
const api = await own.start()
afterAll(() => own[Symbol.asyncDispose]())

const containing = (text) => expect.stringContaining(text)
const query = async (ksql, path = '/query?warnings=true') => (await api.call(`POST ${path}`, { ksql })).body
const warningsOf = async (ksql) => (await query(ksql)).flatMap(({ warning }) => warning ?? [])
const create = async (sql, server = api) => (await server.execute(sql, EARLIEST)).at(-1).commandStatus.queryId
const shell = (sql, options = {}) =>
  sluiceSql(['-e', sql], { environment: { SLUICE_SQL: api.url }, shellHost: virtual.world, ...options })

describe('records that cannot be read', async () => {
  await api.execute(stream('clicks', 'url INT, ms INT'))
  await send('clicks', [...Array(3).fill({ value: '{"url":"/a","ms":1}' }), { value: '{"url":1,"ms":0}' }])
  const message = `3 records could not be read; the first: Failed to decode the record at offset 0 of clicks-0: URL: "/a" is not an INTEGER`
  const unreadable = { kind: 'unreadable', count: 3, message }

  it('are counted under a pull query, as are failed expressions', async () => {
    expect(await warningsOf('SELECT 1 / ms FROM clicks;')).toEqual([
      unreadable,
      { kind: 'failed', count: 1, message: containing('1 expression failed: Failed to evaluate') },
    ])
  })

  it("add no item that ksqlDB's clients do not know", async () => {
    expect((await query('SELECT * FROM clicks;', '/query')).slice(1)).toEqual([
      { row: { columns: [1, 0] } },
      { finalMessage: 'Query Completed', warnings: [unreadable] },
    ])
    const lines = await api.open('/query-stream', {
      sql: 'SELECT * FROM clicks EMIT CHANGES;',
      properties: EARLIEST,
    })
    await virtual.pass(3_000)
    lines.leave()
    expect(lines.text.split('\n').slice(1)).toEqual(['[1,0]', ''])
  })

  it.each(['* FROM clicks WHERE ms > 5', 'COUNT(*) FROM clicks'])(
    'are reported during SELECT %s EMIT CHANGES',
    async (select) => {
      const push = await api.open('/query?warnings=true', {
        ksql: `SELECT ${select} EMIT CHANGES;`,
        streamsProperties: EARLIEST,
      })
      await virtual.pass(8_000)
      push.leave()
      expect(JSON.parse(`${push.text}]`).filter(({ warning }) => warning)).toEqual([{ warning: unreadable }])
    },
  )

  it('are shown by the shell, after a result and during a push query', async () => {
    expect(await virtual.run(shell('SELECT * FROM clicks;'))).toEqual({
      out: containing('(1 row)'),
      errors: `Warning: ${message}\n`,
      code: 0,
    })

    const result = { out: '', errors: '', code: 0 }
    const ended = shell("SET 'auto.offset.reset'='earliest'; SELECT * FROM clicks EMIT CHANGES LIMIT 2;", {
      result,
    })
    await virtual.until(() => expect(result.errors).toBe(`Warning: ${message}\n`))
    await send('clicks', [{ value: '{' }, { value: '{}' }])
    expect((await virtual.run(ended)).errors).toContain('\nWarning: 4 records could not be read')
  })

  it('are mentioned by a pull query on the table that lacks them', async () => {
    const id = await create(
      `${LENIENT} CREATE TABLE by_url AS SELECT url, COUNT(*) FROM clicks GROUP BY url;`,
    )
    expect(await warningsOf('SELECT * FROM by_url;')).toEqual([
      { kind: 'incomplete', count: 4, message: containing(`EXPLAIN ${id} says why`) },
      { kind: 'null-key', count: 1, message: containing('at offset 5 of clicks-0') },
    ])
  })

  it('name the likely format of a record with a schema id', async () => {
    await api.execute(stream('framed', 'n INT'))
    await send('framed', { value: writeFrame(1, Buffer.of(2)) })
    expect((await warningsOf('SELECT * FROM framed;'))[0].message).toContain(
      'Its format may be AVRO or PROTOBUF',
    )
  })
})

describe('a query on a table', async () => {
  await api.execute(
    `${stream('orders', 'n INT')} INSERT INTO orders VALUES (1); INSERT INTO orders VALUES (2);`,
  )

  it('waits until a new table has caught up, through its repartitioning', async () => {
    await api.execute('CREATE TABLE counts AS SELECT n, COUNT(*) AS c FROM orders GROUP BY n;', {
      ...EARLIEST,
      'commit.interval.ms': 1_200,
    })
    expect((await query('SELECT * FROM counts;')).slice(1)).toEqual([
      { row: { columns: [1, 1] } },
      { row: { columns: [2, 1] } },
    ])
  })

  it('does not wait for the markers of transactions', async () => {
    await create('CREATE TABLE copied AS SELECT * FROM counts;')
    expect(await warningsOf('SELECT * FROM copied;')).toEqual([])
  })

  it('says that the table is behind if that takes long', async () => {
    await api.execute('CREATE TABLE slow AS SELECT n, COUNT(*) FROM orders GROUP BY n;', {
      ...EARLIEST,
      'commit.interval.ms': 8_000,
    })
    expect(await warningsOf('SELECT * FROM slow;')).toEqual([
      { kind: 'behind', count: 1, message: containing('has not caught up') },
    ])
    await virtual.until(async () => expect(await warningsOf('SELECT * FROM slow;')).toEqual([]))
  })

  it('finds the keys of IN among numbers of other types', async () => {
    expect(
      await api.rows('SELECT n FROM counts WHERE n IN (2.0, 1.5, 5000000000, CAST(NULL AS INT));'),
    ).toEqual([[2]])

    await create(`CREATE TABLE prices WITH (KEY_FORMAT='JSON') AS
      SELECT CAST(n AS DECIMAL(3, 1)) AS p, COUNT(*) AS c FROM orders GROUP BY CAST(n AS DECIMAL(3, 1));`)
    expect(await api.rows('SELECT p FROM prices WHERE p IN (2, 1.00);')).toEqual([[2], [1]])
    expect(await api.rows('SELECT p FROM prices WHERE p IN (1, 1.96, 5000);')).toEqual([[1]])
  })

  it('refuses NULL, and text for a number, among the keys, as ksqlDB does', async () => {
    await expect(api.rows('SELECT * FROM counts WHERE n IN (1, NULL);')).rejects.toThrow('NULL is never true')
    await expect(api.rows("SELECT * FROM counts WHERE n IN ('1');")).rejects.toThrow(
      "(INTEGER) and '1' (STRING)",
    )
  })

  it('aggregates all rows only with EMIT CHANGES', async () => {
    expect(await api.rows('SELECT COUNT(*) FROM orders EMIT CHANGES LIMIT 2;', EARLIEST)).toEqual([[1], [2]])
    await expect(api.rows('SELECT COUNT(*) FROM orders;')).rejects.toThrow(
      'Add EMIT CHANGES for a running total',
    )
  })
})

it('warns once of rows beyond their budget', async () => {
  await api.execute(stream('sizes', 'n INT'))
  const [{ commandStatus }] = await api.execute(
    "CREATE STREAM padded AS SELECT LPAD('', n, 'a') FROM sizes;",
    {
      ...SKIPPING,
      'ksql.query.row.budget': 100,
    },
  )
  await send('sizes', Array(2).fill({ value: '{"n":200}' }))
  await virtual.pass(8_000)
  const [{ queryDescription }] = await api.execute(`EXPLAIN ${commandStatus.queryId};`)
  expect(queryDescription.warnings).toMatchObject([{ kind: 'row-budget' }])
})

it('warns of records that match no column, under a result and in a persistent query', async () => {
  await api.execute(stream('renamed', 'n INT'))
  await send('renamed', Array(2).fill({ value: '{"m":1}' }))
  const reason =
    'The record at renamed-0 offset 0: none of its fields ("m") matches a column (`N`), so all are null.'
  expect(await warningsOf('SELECT * FROM renamed;')).toEqual([
    { kind: 'misread', count: 2, message: `2 records may have been misread; the first: ${reason}` },
  ])

  const id = await create('CREATE STREAM renamed_copy AS SELECT * FROM renamed;')
  await virtual.until(async () =>
    expect((await api.execute(`EXPLAIN ${id};`))[0].queryDescription.warnings).toMatchObject([
      { kind: 'misread', message: reason },
    ]),
  )
})

it('warns once of records that have expired when they are written', async () => {
  await api.execute(stream('history', 'n INT'))
  const ids = [
    await create('CREATE STREAM hourly WITH (RETENTION_MS=3600000) AS SELECT * FROM history;'),
    await create('CREATE STREAM daily WITH (RETENTION_MS=86400000) AS SELECT * FROM history;'),
    await create('CREATE STREAM arriving WITH (RETENTION_MS=3600000) AS SELECT * FROM history;'),
  ]
  const set = { 'retention.basis': 'timestamp' }
  await virtual.run(
    client.admin.alterConfigs(['HOURLY', 'DAILY'].map((name) => ({ type: 'topic', name, set }))),
  )
  for (const hours of [2, 3]) {
    await send('history', { value: '{}', timestampMs: virtual.world.clock.wallMs() - hours * 3_600_000 })
    await virtual.pass(8_000)
  }

  const explained = await api.execute(ids.map((id) => `EXPLAIN ${id};`).join(''))
  expect(explained.map(({ queryDescription }) => queryDescription.warnings)).toMatchObject([
    [{ kind: 'output-expired', message: containing('to topic HOURLY, whose retention.ms is 3600000') }],
    [],
    [],
  ])
})

it('runs the plans that release 0.1.0 stored for statements that are now refused or named differently', async () => {
  const commands = readFileSync(new URL('commands-v1-lenient.jsonl', import.meta.url), 'utf8')
    .trim()
    .split('\n')
  const topic = '_sluice-sql-old--commands'
  const topics = ['notes', 'odd', 'KEYLESS', 'NUMBERED', 'BY_TIME'].map((name) => ({ name, partitions: 1 }))
  await virtual.run(
    client.admin.createTopics([
      ...topics,
      { name: topic, partitions: 1, configs: { 'cleanup.policy': 'compact' } },
    ]),
  )
  await send(
    topic,
    commands.map((value, index) => ({ key: String(index), value })),
  )
  await using old = await own.start({ ...SKIPPING, 'ksql.service.id': 'old' })
  const describe = async (name) => {
    const [{ sourceDescription }] = await old.execute(`DESCRIBE ${name};`)
    return [sourceDescription.keyFormat, ...sourceDescription.fields.map((field) => field.name)].join(' ')
  }

  await virtual.pass(5_000)
  await old.execute("INSERT INTO notes VALUES ('k', 1, 'pin 12', '2020-01-001');")
  await virtual.until(async () =>
    expect(await old.rows('SELECT * FROM keyless;')).toEqual([[2, 10, 'pin **', null, '000#']]),
  )
  await old.execute('ALTER STREAM odd ADD COLUMN w INT;')

  for (const { statement } of commands.slice(2, 4).map((command) => JSON.parse(command)))
    await old.execute(statement.replace('CREATE', 'CREATE OR REPLACE'))
  expect([await describe('numbered'), await describe('by_time')]).toEqual([
    'KAFKA KSQL_COL_2',
    'KAFKA KSQL_COL_2 KSQL_COL_1 TEXT DAY K',
  ])
})
