/** The JDBC sink on a database in memory, and the connection that it shares with the source. */
import { describe, expect, it } from 'vitest'
import {
  Decimal,
  parseConfig,
  schemas,
  Timestamp,
  testSink,
} from '../../../../src/services/connect/api/index.ts'
import { jdbcSink } from '../../../../src/services/connect/connectors/jdbc/sink/connector.ts'
import { struct } from '../values.ts'
import { FakePostgres, LOGIN, serverError } from './fake-postgres.ts'

const TABLE = "CREATE TABLE t (id BIGINT PRIMARY KEY, name TEXT CHECK (name <> 'bad'))"
const KEYED = { 'pk.mode': 'record_key', 'pk.fields': 'id' }
const KEY = schemas.int64()
const NAMED = struct({ id: KEY, name: schemas.string({ optional: true }) })
const named = (id, name, more = {}) => ({
  topic: 't',
  key: BigInt(id),
  keySchema: KEY,
  value: name === null ? null : { id: BigInt(id), name },
  valueSchema: NAMED,
  ...more,
})
const of = (fields, value, more = {}) => ({ topic: 't', valueSchema: struct(fields), value, ...more })
const start = ({ clock, log }, configs = {}, options = {}) =>
  testSink(jdbcSink, { ...LOGIN, ...configs }, { clock, log, ...options })
const haltsOf = ({ halts }) =>
  halts.map(
    ({ record: { original }, error }) =>
      `${original.topic}-${original.partition}@${original.offset} ${error.message}`,
  )
const verbsOf = ({ statements }) =>
  statements
    .splice(0)
    .map((sql) => /^\w+/.exec(sql)[0])
    .join(' ')

describe('writes', () => {
  it('upserts, deletes and updates in order, each batch in one transaction', async () => {
    const database = new FakePostgres(TABLE)
    const sink = await start(database, { ...KEYED, 'insert.mode': 'upsert', 'delete.enabled': 'true' })
    await sink.put([])
    expect(database.sessions.size).toBe(0)
    await sink.put(
      [
        [1, 'a'],
        [2, 'b'],
        [1, 'c'],
        [3, 'd'],
        [2, null],
        [3, null],
        [3, 'e'],
      ].map(([id, name]) => named(id, name)),
    )
    expect(database.statements.splice(0)).toEqual([
      'BEGIN',
      'INSERT INTO "t" ("id", "name") VALUES ($1, $2), ($3, $4), ($5, $6) ON CONFLICT ("id") DO UPDATE SET "name" = EXCLUDED."name"',
      'DELETE FROM "t" WHERE "id" = $1 OR "id" = $2',
      'INSERT INTO "t" ("id", "name") VALUES ($1, $2) ON CONFLICT ("id") DO UPDATE SET "name" = EXCLUDED."name"',
      'COMMIT',
    ])
    await (await start(database, { ...KEYED, 'insert.mode': 'update' })).put([
      named(2, 'absent'),
      named(3, 'f'),
    ])
    await sink.put([of({ id: KEY }, { id: 1n }, { key: 1n, keySchema: KEY })])
    expect(database.sql('SELECT * FROM t')).toEqual(['1 c', '3 f'])
  })

  it.each([
    [{ 'batch.size': '2' }, 5, 1, [2, 2, 1]],
    [{ 'batch.size': '0' }, 2, 1, [1, 1]],
    [{}, 501, 1, [500, 1]],
    [{}, 5, 2 ** 19 - 1, [2, 2, 1]],
    [{}, 2, 2 ** 19, [1, 1]],
  ])(
    'with %j divides %i rows of %i characters into statements of %j',
    async (configs, count, length, sizes) => {
      const database = new FakePostgres(TABLE)
      await (await start(database, configs)).put(
        Array.from({ length: count }, (_, id) => named(id, 'x'.repeat(length))),
      )
      expect(database.statements.slice(1, -1).map((sql) => sql.split('($').length - 1)).toEqual(sizes)
    },
  )

  it('starts a new statement for another topic, schema or kind of key', async () => {
    const database = new FakePostgres(
      'CREATE TABLE t (id BIGINT, name TEXT); CREATE TABLE u (id BIGINT, name TEXT)',
    )
    const changes = [
      {},
      { topic: 'u' },
      {},
      { valueSchema: struct({ id: KEY }) },
      {},
      { keySchema: schemas.int64() },
      {},
      { key: null },
    ]
    await (await start(database)).put(changes.map((more, id) => named(id, 'x', more)))
    expect([database.statements.length, database.sql('SELECT id FROM u')]).toEqual([10, ['1']])
  })

  it.each([
    [
      { 'pk.mode': 'kafka', 'fields.whitelist': 'name' },
      '"__connect_topic" TEXT NOT NULL, "__connect_partition" INTEGER NOT NULL, "__connect_offset" BIGINT NOT NULL, "name" TEXT, PRIMARY KEY ("__connect_topic", "__connect_partition", "__connect_offset")',
      't 2 7 x',
    ],
    [
      { 'pk.mode': 'kafka', 'pk.fields': 'a,b,c', 'fields.whitelist': 'none' },
      '"a" TEXT NOT NULL, "b" INTEGER NOT NULL, "c" BIGINT NOT NULL, PRIMARY KEY ("a", "b", "c")',
      't 2 7',
    ],
    [
      { 'pk.mode': 'record_value', 'pk.fields': 'name' },
      '"name" TEXT NOT NULL, "id" BIGINT NOT NULL, PRIMARY KEY ("name")',
      'x 1',
    ],
    [
      {
        'pk.mode': 'record_key',
        'quote.sql.identifiers': 'never',
        'table.name.format': `shop."main".\${topic}`,
      },
      '"id" SMALLINT NOT NULL, "name" TEXT, PRIMARY KEY ("id")',
      '5 x',
    ],
    [{}, '"id" BIGINT NOT NULL, "name" TEXT', '1 x'],
  ])('creates the table for %j', async (configs, columns, row) => {
    const database = new FakePostgres()
    const sink = await start(database, { 'auto.create': 'true', ...configs })
    await sink.put([
      named(1, 'x', { partition: 2, offset: 7, key: { ID: 5 }, keySchema: struct({ ID: schemas.int8() }) }),
    ])
    expect([database.statements[0].replace('"main".', ''), ...database.sql('SELECT * FROM t')]).toEqual([
      `CREATE TABLE "t" (${columns})`,
      row,
    ])
  })

  it('sends exact values as text, and applies db.timezone only to columns without a zone', async () => {
    const database = new FakePostgres(
      'CREATE TABLE t (big TEXT, price TEXT, wall TIMESTAMP, utc TIMESTAMPTZ, day TEXT, time TEXT, tags TEXT, blobs TEXT, preset TEXT)',
    )
    const at = Timestamp.from('2024-06-30T23:00:00.123456Z')
    const columns = {
      big: [KEY, 2n ** 63n - 1n],
      price: [schemas.decimal(2), Decimal.from('0.10')],
      wall: [schemas.timestamp('micros'), at],
      utc: [schemas.timestamp('micros'), at],
      day: [schemas.date(), Timestamp.from('0999-02-28T00:00:00Z')],
      time: [schemas.time('nanos'), new Timestamp(-3_723_000_000_001n)],
      tags: [schemas.array(schemas.string()), ['a"\\', null]],
      blobs: [schemas.array(schemas.bytes()), [Buffer.of(255)]],
      preset: [schemas.string({ optional: true, defaultValue: 'd' }), null],
    }
    const part = (index) =>
      Object.fromEntries(Object.entries(columns).map(([name, pair]) => [name, pair[index]]))
    await (await start(database, { 'db.timezone': 'America/Lima', 'replace.null.with.default': 'true' })).put(
      [of(part(0), part(1))],
    )
    await (await start(database, {})).put([of(part(0), part(1))])
    expect(database.sql('SELECT * FROM t')[0]).toBe(
      String.raw`9223372036854775807 0.10 2024-06-30 18:00:00.123456 2024-06-30 23:00:00.123456 0999-02-28 -01:02:03.000000001 {"a\"\\",NULL} {"\\xff"} d`,
    )
    expect(database.sql('SELECT preset FROM t')).toEqual(['d', 'null'])
  })
})

describe('tables', () => {
  const wider = of(
    { id: KEY, note: schemas.string({ defaultValue: "it's" }), n: schemas.int32() },
    { id: 2n, note: 'new', n: 1 },
  )

  it('gain columns that allow NULL, only with auto.evolve', async () => {
    const database = new FakePostgres(`${TABLE}; INSERT INTO t VALUES (1, 'old')`)
    const strict = await start(database, {}, { toleratesErrors: true })
    await strict.put([wider])
    expect(haltsOf(strict)).toEqual(['t-0@0 Table t has no column note; add it or set auto.evolve=true'])
    database.statements.length = 0
    await (await start(database, { 'auto.evolve': 'true' })).put([wider])
    expect(database.statements[0]).toBe(`ALTER TABLE "t" ADD "note" TEXT DEFAULT E'it''s', ADD "n" INTEGER`)
    expect(database.sql('SELECT * FROM t')).toEqual(["1 old it's null", '2 null new 1'])
  })

  it('may be created by another task first', async () => {
    const database = new FakePostgres()
    database.intercept = (sql) => sql.startsWith('CREATE') && database.sql(TABLE)
    await (await start(database, { 'auto.create': 'true', 'auto.evolve': 'true' })).put([wider])
    expect(verbsOf(database)).toBe('CREATE ALTER BEGIN INSERT COMMIT')
  })

  it.each([
    [{}, 'Table t does not exist; create it or set auto.create=true'],
    [{ 'auto.create': 'true' }, 'Cannot create table t: PostgreSQL at db:5432: no (SQLSTATE 42501)'],
  ])(
    'that cannot be created halt only their partitions, even if errors are tolerated: %j',
    async (configs, message) => {
      const database = new FakePostgres('CREATE TABLE u (id BIGINT, name TEXT)')
      database.intercept = (sql) => sql.startsWith('CREATE') && Promise.reject(serverError('42501', 'no'))
      const sink = await start(database, configs, { toleratesErrors: true })
      await sink.put([
        named(1, 'a'),
        named(2, 'b', { topic: 'u' }),
        named(3, 'c'),
        named(4, 'd', { partition: 1 }),
      ])
      expect(haltsOf(sink)).toEqual([`t-0@0 ${message}`, `t-1@0 ${message}`])
      expect([sink.errors, database.sql('SELECT * FROM u')]).toEqual([[], ['2 b']])
    },
  )

  it('are created by a retry after a lock timeout', async () => {
    const database = new FakePostgres()
    database.intercept = (sql) => sql.startsWith('CREATE') && Promise.reject(serverError('55P03', 'no'))
    const sink = await start(database, { 'auto.create': 'true' }, { toleratesErrors: true })
    await expect(sink.put([named(1, 'a')])).rejects.toMatchObject({ name: 'RetriableError' })
    database.intercept = () => {}
    await sink.put([named(1, 'a')])
    expect(database.sql('SELECT * FROM t')).toEqual(['1 a'])
  })

  it('are not created for a tombstone, and are created again after they were dropped', async () => {
    const database = new FakePostgres()
    const sink = await start(database, { ...KEYED, 'delete.enabled': 'true', 'auto.create': 'true' })
    await sink.put([named(1, null)])
    expect(verbsOf(database)).toBe('BEGIN COMMIT')
    await sink.put([named(1, 'a')])
    database.sql('DROP TABLE t')
    await sink.put([named(2, 'b')])
    expect([database.sql('SELECT * FROM t'), sink.halts]).toEqual([['2 b'], []])
    expect(database.log.lines).toContainEqual(expect.stringContaining('warn: Table t was dropped'))
  })
})

describe('bad records', () => {
  const batch = [named(1, 'a'), named(2, 'bad'), named(3, 'c'), named(1, 'again'), named(5, 'e')]

  it('are isolated and reported, and the others written', async () => {
    const database = new FakePostgres(TABLE)
    const sink = await start(database, {}, { toleratesErrors: true })
    await sink.put(batch)
    expect(database.sql('SELECT id FROM t ORDER BY 1')).toEqual(['1', '3', '5'])
    expect(
      sink.errors.map(({ record, error }) => `${record.offset} ${error.message.replace(/: .*\(/, ' (')}`),
    ).toEqual(['1 Cannot write to table t (SQLSTATE 23514)', '3 Cannot write to table t (SQLSTATE 23505)'])
    const verbs = verbsOf(database)
    expect(verbs).toMatch(/^BEGIN INSERT ROLLBACK BEGIN SET SAVEPOINT INSERT ROLLBACK RELEASE .* COMMIT$/)
    expect(verbs.match(/RELEASE/g)).toHaveLength(verbs.match(/SAVEPOINT/g).length)
  })

  it('halt their partition unless they are tolerated, and only the records before them are written', async () => {
    const database = new FakePostgres(TABLE)
    const sink = await start(database)
    await sink.put([...batch, named(6, null), named(7, 'g', { partition: 1 })])
    expect(database.sql('SELECT id FROM t ORDER BY 1')).toEqual(['1', '7'])
    expect(haltsOf(sink)).toEqual([expect.stringMatching(/^t-0@1 Cannot write to table t: .*23514/)])
  })

  it('are not reported beyond a halt, because they will be delivered again', async () => {
    const database = new FakePostgres(TABLE)
    database.intercept = (sql) =>
      sql.startsWith('INSERT') && Promise.reject(serverError('P0001', 'maintenance'))
    const sink = await start(database, {}, { toleratesErrors: true })
    await sink.put([named(1, null), named(2, 'b'), named(3, null)])
    expect(sink.errors.map(({ record }) => record.offset)).toEqual([0])
    expect(haltsOf(sink)).toEqual([expect.stringMatching(/^t-0@1 .*maintenance/)])
  })

  it('include a NULL in a required column, but not a required column that the schema lacks', async () => {
    const database = new FakePostgres('CREATE TABLE t (id BIGINT, name TEXT NOT NULL)')
    const sink = await start(database, {}, { toleratesErrors: true })
    await sink.put([named(1, undefined), named(2, 'b'), of({ id: KEY }, { id: 3n }), named(4, 'd')])
    expect([sink.errors.length, database.sql('SELECT id FROM t')]).toEqual([1, ['2']])
    expect(haltsOf(sink)).toEqual([
      expect.stringMatching(/^t-0@2 .*column "name".*give the column a default/),
    ])
  })

  it.each(['COMMIT', 'INSERT'])(
    'are reported once if the batch is retried after a deadlock in its last %s',
    async (verb) => {
      const database = new FakePostgres(TABLE)
      const sink = await start(database, {}, { toleratesErrors: true })
      database.intercept = (sql) =>
        sql.startsWith(verb) &&
        database.statements.length > 12 &&
        Promise.reject(serverError('40P01', 'deadlock'))
      await expect(sink.put(batch)).rejects.toMatchObject({ name: 'RetriableError' })
      expect([sink.errors, database.sql('SELECT id FROM t')]).toEqual([[], []])
      database.intercept = () => {}
      await sink.put(batch)
      expect(sink.errors).toHaveLength(2)
    },
  )

  it.each([
    [{}, named(1, null), 'is a tombstone'],
    [{}, { topic: 't', value: { id: 1 } }, 'not a struct with a schema'],
    [{}, named(1, '\ud800'), 'column name of table t: the text has half of a surrogate pair'],
    [{}, of({ id: KEY }, { id: [1] }), 'does not match its schema, int64'],
    [{}, of({ id: schemas.array(KEY) }, { id: {} }), 'does not match its schema, array'],
    [
      {},
      of({ name: schemas.timestamp() }, { name: new Timestamp(10n ** 22n) }),
      'not a date within 270,000 years',
    ],
    [KEYED, named(1, 'a', { key: null }), 'The key is null'],
    [KEYED, named(1, 'a', { keySchema: null }), 'The key has no schema'],
    [{ 'pk.mode': 'record_value', 'pk.fields': 'name' }, named(1, undefined), 'The key column name is null'],
  ])('with %j include one of which it says: $2', async (configs, record, message) => {
    const database = new FakePostgres(TABLE)
    const sink = await start(database, configs, { toleratesErrors: true })
    await sink.put([record, record])
    expect(sink.errors.map(({ error }) => error.message)).toEqual(
      Array(2).fill(expect.stringContaining(message)),
    )
    expect(database.sql('SELECT * FROM t')).toEqual([])
  })
})

it.each([
  [{}, of({ id: struct({}) }, { id: {} }), 'nested struct; use the Flatten transform'],
  [{}, of({ id: schemas.array(schemas.array(KEY)) }, { id: [] }), 'nested array; leave it out'],
  [
    {},
    of({ id: struct({}, { name: 'io.debezium.data.geometry.Geometry' }) }, { id: {} }),
    'column.exclude.list',
  ],
  [{}, named(1, 'a', { topic: 'a.b.c' }), 'neither TABLE nor SCHEMA.TABLE'],
  [{}, named(1, 'a', { topic: '.t' }), 'neither TABLE nor SCHEMA.TABLE'],
  [{}, named(1, 'a', { topic: 'é'.repeat(32) }), 'a name of 1 to 63 bytes'],
  [{ 'fields.whitelist': 'none' }, named(1, 'a'), 'no field to write'],
  [{ ...KEYED, 'insert.mode': 'update', 'fields.whitelist': 'id' }, named(1, 'a'), 'no field to write'],
  [{ 'quote.sql.identifiers': 'never' }, of({ id: KEY, ID: KEY }, {}), 'differ only in case'],
  [{ 'pk.mode': 'record_key' }, named(1, 'a'), 'pk.fields must name one column'],
  [{ ...KEYED, 'pk.fields': 'other', 'auto.evolve': 'true' }, named(1, 'a'), 'part of the primary key'],
  [{ 'pk.mode': 'record_value', 'pk.fields': 'none' }, named(1, 'a'), 'The value has no field none'],
])('with %j halts at a schema of which it says: $2', async (configs, record, message) => {
  const database = new FakePostgres(TABLE)
  const sink = await start(database, configs, { toleratesErrors: true })
  await sink.put([record, record])
  expect([haltsOf(sink), sink.errors]).toEqual([[expect.stringContaining(message)], []])
  expect(database.sql('SELECT * FROM t')).toEqual([])
})

describe('the connection', () => {
  const hang = (sql) => sql === 'COMMIT' && new Promise(() => {})

  it('ends a statement after socketTimeout, but not an idle session', async () => {
    const database = new FakePostgres(TABLE)
    const sink = await start(database, { 'connection.socketTimeout': '2' })
    await sink.put([named(1, 'a')])
    await database.clock.pass(10_000)
    expect(database.sessions.size).toBe(1)
    database.intercept = hang
    await expect(database.clock.run(sink.put([named(2, 'a')]))).rejects.toMatchObject({
      name: 'RetriableError',
      message: expect.stringContaining('no response within 2000 ms'),
    })
    expect([database.clock.nowMs, database.sessions.size]).toEqual([12_000, 0])
  })

  it('ends a silent call after a minute, and gives a slow one twice the time until it succeeds', async () => {
    const database = new FakePostgres(TABLE)
    const { clock } = database
    const sink = await start(database)
    const attempt = () =>
      clock.run(sink.put([named(clock.nowMs, 'a')])).then(
        () => 'written',
        ({ message }) => /\d+ ms/.exec(message)[0],
      )
    database.intercept = (sql) => sql === 'CONNECT' && new Promise(() => {})
    expect(await attempt()).toBe('60000 ms')
    database.intercept = (sql) => sql === 'CONNECT' && new Promise((done) => clock.schedule(200_000, done))
    expect([await attempt(), await attempt()]).toEqual(['120000 ms', 'written'])

    await clock.pass(24 * 3_600_000)
    database.intercept = hang
    expect(await attempt()).toBe('60000 ms')
  })

  it('is replaced without a failure if the database has closed it between two batches', async () => {
    const database = new FakePostgres(TABLE)
    const sink = await start(database)
    await sink.put([named(1, 'a')])
    for (const onLost of database.sessions) onLost(serverError('57P05', 'idle-session timeout'))
    await sink.put([named(2, 'b')])
    expect([database.sql('SELECT * FROM t'), database.sessions.size]).toEqual([['1 a', '2 b'], 1])
  })

  it('ends a statement when the connection breaks, but not for the loss of an earlier one', async () => {
    const database = new FakePostgres(TABLE)
    const sink = await start(database)
    database.intercept = hang
    const losses = []
    for (const reason of ['first', 'second']) {
      const failure = sink.put([named(1, 'a')]).catch((error) => error.message)
      await database.clock.pass(50_000)
      losses.push(...database.sessions)
      for (const onLost of losses) onLost(new Error(onLost === losses.at(-1) ? reason : 'stale'))
      expect(await failure).toBe(`PostgreSQL at db:5432: ${reason}`)
    }
  })

  it('gives a statement three seconds once its task is stopping', async () => {
    const database = new FakePostgres(TABLE)
    const stop = new AbortController()
    const task = jdbcSink.startTask(parseConfig(jdbcSink.config, LOGIN), {
      clock: database.clock,
      signal: stop.signal,
      properties: {},
    })
    database.intercept = hang
    stop.abort()
    await expect(database.clock.run(task.put([named(1, 'a')]))).rejects.toThrow('the connection was closed')
    expect(database.clock.nowMs).toBe(3_000)
  })

  it.each(['sslrootcert=ca.pem', 'sslcert=c.pem&sslkey=k.pem'])(
    'reads %s only from the allowed directories',
    async (parameters) => {
      const database = new FakePostgres()
      const config = parseConfig(jdbcSink.config, {
        ...LOGIN,
        'connection.url': `jdbc:postgresql://db/?${parameters}`,
      })
      const context = {
        properties: {},
        signal: new AbortController().signal,
        resolvePath: () => Promise.reject(new Error('outside')),
      }
      expect([await jdbcSink.validate(config, context), database.login]).toEqual([
        { 'connection.url': 'outside' },
        undefined,
      ])
    },
  )

  it("validates a config by logging in, with the URL's user before the config's", async () => {
    const database = new FakePostgres()
    const properties = {
      ...LOGIN,
      'connection.url': 'jdbc:postgresql://db/shop?user=own',
      'connection.sslmode': 'require',
      'connection.backoff.ms': '1',
    }
    const validate = () =>
      jdbcSink.validate(parseConfig(jdbcSink.config, properties), {
        properties,
        clock: database.clock,
        signal: new AbortController().signal,
      })
    expect([await validate(), database.sessions.size]).toEqual([{}, 0])
    expect(database.login).toMatchObject({ user: 'own', password: 'hunter22', tls: { mode: 'required' } })
    database.intercept = () => Promise.reject(Object.assign(new AggregateError([]), { code: 'ECONNREFUSED' }))
    expect(await validate()).toEqual({ 'connection.url': 'PostgreSQL at db:5432: ECONNREFUSED' })
  })
})
