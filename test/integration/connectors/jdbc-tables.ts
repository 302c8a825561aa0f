/** The JDBC connectors on tables that are odd, or that change under them, in real databases. */

import { expect, it, onTestFinished } from 'vitest'
import { Decimal, schemas, Timestamp, testSink, testSource } from '../../../src/services/connect/api/index.ts'
import { jdbcSink } from '../../../src/services/connect/connectors/jdbc/sink/connector.ts'
import { jdbcSource } from '../../../src/services/connect/connectors/jdbc/source/connector.ts'
import { TestClock } from '../../services/connect/test-clock.ts'
import { struct } from '../../services/connect/values.ts'
import { PASSWORD } from './servers.ts'

const TOLERANT = { toleratesErrors: true }
const UPSERT = { 'auto.create': 'true', 'insert.mode': 'upsert' }

/** Each record's id, or the key that its error names. */
const outcomes = (records) =>
  records.map(({ value, error }) =>
    error ? error.message.match(/column \w+|id=\d+/g).join(' ') : Number(value.id),
  )

function toolsFor(server) {
  const defaults = {
    'poll.interval.ms': '0',
    'timestamp.delay.interval.ms': '0',
    'incrementing.column.name': 'id',
  }
  return {
    sql: (text) => server().sql(text),
    rows: async (text) => (await server().print(text)).map((row) => row.join(' ')),
    source: (tables, configs, options?) =>
      testSource(
        jdbcSource,
        { ...server().config, ...defaults, 'table.whitelist': tables, ...configs },
        options,
      ),
    sink: (configs, options?) => testSink(jdbcSink, { ...server().config, ...configs }, options),
    recordsOf(topic, fields, ...values) {
      const valueSchema = struct(fields)
      return values.map((value) => ({ topic, valueSchema, value }))
    },
  }
}

export function tableCases(server) {
  const { sql, rows, source, sink, recordsOf } = toolsFor(server)

  it('puts the constant defaults of required columns into the schema, from which the sink creates them', async () => {
    await sql('CREATE TABLE presets (id INT NOT NULL); INSERT INTO presets VALUES (1)')
    await using reader = await source('presets', { mode: 'bulk' })
    await reader.poll()
    const columns = {
      flag: 'BOOLEAN NOT NULL DEFAULT false',
      low: 'BIGINT NOT NULL DEFAULT -9223372036854775807',
      price: 'DECIMAL(5,2) NOT NULL DEFAULT 1.5',
      quoted: "VARCHAR(9) NOT NULL DEFAULT 'it''s'",
      blank: "VARCHAR(9) NOT NULL DEFAULT ''",
      word: "VARCHAR(9) NOT NULL DEFAULT 'NULL'",
      born: "DATE NOT NULL DEFAULT '2020-01-02'",
      at: 'TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP',
      total: 'INT NOT NULL DEFAULT (1 + 1)',
      maybe: 'INT DEFAULT 5',
    }
    await sql(`ALTER TABLE presets ${Object.entries(columns).map((column) => `ADD ${column.join(' ')}`)}`)
    const [{ value, valueSchema }] = await reader.take(1)
    const preset = valueSchema.fields.filter(({ schema }) => 'defaultValue' in schema)
    expect(preset.map(({ name }) => name)).toEqual(Object.keys(columns).slice(0, -3))
    for (const { name, schema } of preset)
      expect(name === 'price' ? schema.defaultValue.withScale(2) : schema.defaultValue).toEqual(value[name])

    await using writer = await sink({ 'auto.create': 'true' })
    await writer.put([{ topic: 'presets_copy', value, valueSchema }])
    await sql('INSERT INTO presets_copy (id, at, total) VALUES (2, CURRENT_TIMESTAMP, 2)')
    const copied = await rows('SELECT flag, low, price + 0.00, quoted, blank, word, born FROM presets_copy')
    expect(copied).toEqual([copied[0], copied[0]])
  })

  it('halts a table that it cannot track, and one without a counter at the second row after a TRUNCATE', async () => {
    await sql(`CREATE TABLE emptied (id INT PRIMARY KEY); INSERT INTO emptied VALUES (1), (2), (3);
      CREATE TABLE aimless (n INT)`)
    await using reader = await source('aimless,emptied', { mode: 'incrementing' })
    expect(outcomes(await reader.take(3))).toEqual([1, 2, 3])
    await sql('TRUNCATE emptied; INSERT INTO emptied VALUES (1)')
    expect(await reader.poll()).toEqual([])
    expect([...reader.warnings.values()]).toEqual([expect.stringContaining('is 1, below the offset 3')])
    expect(reader.halts).toMatchObject([{ partition: { table: expect.stringContaining('aimless') } }])
    await sql('INSERT INTO emptied VALUES (2)')
    expect(await reader.poll()).toEqual([])
    expect(reader.halts[1].error.message).toContain('a row with id 2 has appeared')
  })

  it('does not let the database guess the unit of a number in a column of dates', async () => {
    await sql('CREATE TABLE unitless (born DATE)')
    await using writer = await sink({})
    await writer.put(recordsOf('unitless', { born: schemas.int32() }, { born: 20_101 }))
    expect(await rows('SELECT * FROM unitless')).toEqual([])
    expect(writer.halts[0].error.message).toContain('a number without a unit to column born')
  })

  it("converts Debezium's times by the type of the column", async () => {
    await sql(`CREATE TABLE as_numbers (born INT, created BIGINT, updated BIGINT);
      CREATE TABLE as_times (born DATE, created TIMESTAMP(3) NULL, updated TIMESTAMP(6) NULL)`)
    const fields = {
      born: schemas.int32({ name: 'io.debezium.time.Date' }),
      created: schemas.int64({ name: 'io.debezium.time.Timestamp' }),
      updated: schemas.timestamp('micros'),
    }
    const value = {
      born: 18_263,
      created: 1_577_934_245_123n,
      updated: Timestamp.from('2020-01-02T03:04:05.123456Z'),
    }
    await using writer = await sink({})
    await writer.put(['as_numbers', 'as_times'].flatMap((topic) => recordsOf(topic, fields, value)))
    expect(await rows('SELECT * FROM as_numbers')).toEqual(['18263 1577934245123 1577934245123456'])
    await using reader = await source('as_times', { mode: 'bulk' })
    expect(Object.values((await reader.take(1))[0].value).map(String)).toEqual([
      '2020-01-02T00:00:00.000Z',
      '2020-01-02T03:04:05.123Z',
      '2020-01-02T03:04:05.123456Z',
    ])
  })

  it('halts before a decimal that its column would round, and continues once that is wider', async () => {
    await sql('CREATE TABLE prices (n DECIMAL(9,2))')
    const records = recordsOf(
      'prices',
      { n: schemas.decimal(4) },
      ...['1.5000', '2.5678'].map((n) => ({ n: Decimal.from(n) })),
    )
    await using strict = await sink({}, TOLERANT)
    await strict.put(records)
    expect([await rows('SELECT n FROM prices'), strict.halts[0].record.original.offset]).toEqual([
      ['1.50'],
      1,
    ])
    await sql('DROP TABLE prices; CREATE TABLE prices (n DECIMAL(9,4))')
    await using restarted = await sink({})
    await restarted.put(records.slice(1))
    expect(await rows('SELECT n FROM prices')).toEqual(['2.5678'])
  })

  it('keeps keys apart that differ in case or trailing spaces, and creates a dropped table again', async () => {
    const records = recordsOf('spaced', { k: schemas.string() }, { k: 'a' }, { k: 'a ' }, { k: 'A' })
    await using writer = await sink({ ...UPSERT, 'pk.mode': 'record_value' })
    await writer.put(records.slice(0, 1))
    await sql('DROP TABLE spaced')
    await writer.put(records)
    expect([(await rows('SELECT k FROM spaced')).sort(), writer.warnings.size]).toEqual([['A', 'a', 'a '], 0])
  })

  it('keeps the rows of a recreated topic and of its predecessor, while two tasks race', async () => {
    const configs = { ...UPSERT, 'pk.mode': 'kafka' }
    const client = { admin: { listOffsets: async () => [{ partition: 0, offset: 1 }] } }
    const [record] = recordsOf('events', { n: schemas.int32() }, { n: 1 })
    await using one = await sink(configs, { client })
    await using other = await sink(configs, { client })
    for (const topicId of ['first', 'second'])
      await Promise.all([one, other].map((writer) => writer.put([{ ...record, offset: 0, topicId }])))
    expect(await rows('SELECT __connect_topic FROM events ORDER BY 1')).toEqual(['events', 'events@second'])
    expect([...one.halts, ...other.halts, ...one.warnings, ...other.warnings]).toEqual([])
  })

  it('halts instead of skipping when the table has a required column that the schema lacks', async () => {
    await sql('CREATE TABLE demanding (id INT NOT NULL, more INT NOT NULL)')
    await using writer = await sink({}, TOLERANT)
    await writer.put(recordsOf('demanding', { id: schemas.int32() }, { id: 1 }))
    expect([writer.errors, writer.halts.length]).toEqual([[], 1])
  })
}

export function mysqlCases(server, authority: string) {
  const { sql, rows, source, sink, recordsOf } = toolsFor(server)
  const urlWith = (parameters) => ({ 'connection.url': `${server().config['connection.url']}?${parameters}` })

  it('reads a geometry as the bytes that the sink writes back, and JSON as text', async () => {
    await sql(`CREATE TABLE places (id INT, spot GEOMETRY, note JSON, yes BIT(1) NOT NULL DEFAULT 1);
      CREATE TABLE places_copy LIKE places;
      INSERT INTO places VALUES (1, ST_GeomFromText('POINT(1 2)', 4326), '["é"]', 1), (2, NULL, NULL, 0)`)
    await using reader = await source('places', { mode: 'bulk' })
    const records = await reader.take(2)
    expect(records[0].value).toMatchObject({ spot: expect.any(Buffer), note: '["é"]' })
    expect(records[0].valueSchema.fields.map(({ schema }) => schema.defaultValue ?? schema.type)).toEqual([
      'int32',
      'bytes',
      'string',
      true,
    ])
    await using writer = await sink({ 'table.name.format': 'places_copy' })
    await writer.put(records)
    const select = 'SELECT id, HEX(spot), note, yes + 0 FROM'
    expect(await rows(`${select} places_copy`)).toEqual(await rows(`${select} places`))
  })

  it.each([
    ['timestamp', 'DATETIME', 'exception'],
    ['timestamp+incrementing', 'DATETIME', 'convertToNull'],
    ['timestamp+incrementing', 'TIMESTAMP', 'convertToNull'],
  ])('in %s mode passes the zero dates of a %s once, with %s', async (mode, type, behavior) => {
    const table = `zeros_${type}_${behavior}`
    const insert = (values) =>
      sql(`SET sql_mode = 'ALLOW_INVALID_DATES'; INSERT INTO ${table} VALUES ${values}`)
    await sql(`CREATE TABLE ${table} (id INT PRIMARY KEY, at ${type} NOT NULL, day DATE)`)
    await insert('(1, 0, NULL), (2, 0, NULL)')
    const configs = {
      ...urlWith(`zeroDateTimeBehavior=${behavior}`),
      mode,
      'timestamp.column.name': 'at',
      'batch.max.rows': '1',
    }
    await using first = await source(table, configs)
    const zeros = await first.take(mode === 'timestamp' ? 2 : 1)
    await using second = await source(table, configs, { offsets: first.offsets })
    zeros.push(...(await second.poll()), ...(await second.poll()))
    expect(outcomes(zeros).sort()).toEqual(
      behavior === 'exception' ? ['column at id=1', 'column at id=2'] : [1, 2],
    )

    await insert("(3, '2020-01-01', '2026-02-30'), (4, '2020-01-02', '2026-02-28')")
    expect(outcomes([...(await second.take(2)), ...(await second.poll())])).toEqual(['column day id=3', 4])
    expect(second.halts).toEqual([])
  })

  it('needs PROCESS to see open transactions, or else an explicit timeout', async () => {
    await sql('CREATE TABLE blind (id INT PRIMARY KEY); INSERT INTO blind VALUES (1)')
    await server().asRoot(
      `CREATE USER blind IDENTIFIED BY '${PASSWORD}'; GRANT SELECT ON shop.blind TO blind`,
    )
    const configs = { mode: 'incrementing', 'connection.user': 'blind' }
    await using unsafe = await source('blind', configs)
    expect(await unsafe.poll()).toEqual([])
    expect(unsafe.halts[0].error.message).toMatch(/PROCESS.*or set incrementing.gap.timeout.ms/)
    await using explicit = await source('blind', { ...configs, 'incrementing.gap.timeout.ms': '60000' })
    expect(outcomes(await explicit.poll())).toEqual([1])
  })

  it('copies a row whose statement waited for a table lock, and which commits after a later one', async () => {
    await sql(`CREATE TABLE locked (id INT PRIMARY KEY, at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6));
      INSERT INTO locked (id) VALUES (1)`)
    const [backup, slow, quick] = await Promise.all([1, 2, 3].map(() => server().connect()))
    onTestFinished(() => Promise.all([backup.end(), slow.end(), quick.end()]))
    const configs = {
      'timestamp.column.name': 'at',
      'timestamp.delay.interval.ms': '0',
      'poll.interval.ms': '200',
    }
    await using reader = await source('locked', { mode: 'timestamp', ...configs })
    await reader.take(1)

    await backup.sql('LOCK TABLES locked READ')
    const first = slow.sql('BEGIN; INSERT INTO locked (id) VALUES (2)')
    await reader.poll()
    const second = quick.sql('INSERT INTO locked (id) VALUES (3)')
    await reader.poll()
    await reader.poll()
    await backup.sql('UNLOCK TABLES')
    await Promise.all([first, second])
    const early = await reader.poll()
    await slow.sql('COMMIT')
    expect(outcomes([...early, ...(await reader.take(2 - early.length))]).sort()).toEqual([2, 3])
  })

  it('goes on after another client has run a statement with an emoji', async () => {
    await sql('CREATE TABLE smiling (id INT PRIMARY KEY); INSERT INTO smiling VALUES (1), (3)')
    const other = await server().connect()
    onTestFinished(() => other.end())
    await other.sql('BEGIN; SELECT * FROM smiling')
    const running = other.sql("SELECT '😀', SLEEP(2)")
    await using reader = await source('smiling', { mode: 'incrementing', 'incrementing.gap.timeout.ms': '0' })
    const early = await reader.poll()
    await running
    expect(reader.halts).toEqual([])
    expect(outcomes([...early, ...(await reader.take(2 - early.length))])).toEqual([1, 3])
  })

  it('passes ids above 2^63 once', async () => {
    await sql(
      `CREATE TABLE huge (id BIGINT UNSIGNED PRIMARY KEY); INSERT INTO huge VALUES (1), (${2n ** 64n - 1n})`,
    )
    await using reader = await source('huge', { mode: 'incrementing', 'incrementing.gap.timeout.ms': '0' })
    expect([(await reader.poll()).length, await reader.poll()]).toEqual([2, []])
  })

  it('warns of a key whose collation ignores trailing spaces', async () => {
    await sql('CREATE TABLE padded (k VARCHAR(255) COLLATE utf8mb4_bin PRIMARY KEY)')
    await using writer = await sink({ ...UPSERT, 'pk.mode': 'record_value' })
    await writer.put(recordsOf('padded', { k: schemas.string() }, { k: 'a' }))
    expect([...writer.warnings.values()]).toEqual([
      expect.stringContaining('column k of table padded has the collation'),
    ])
  })

  it.each([
    ['plain', ''],
    ['keyed', 'PRIMARY KEY'],
  ])('writes each good row once to a %s table that cannot roll back', async (name, key) => {
    await sql(`CREATE TABLE ${name}_myisam (id INT ${key}, v VARCHAR(3)) ENGINE=MyISAM`)
    await using writer = await sink({}, TOLERANT)
    const values = ['a', 'b', 'c', 'd', 'too long', 'f'].map((v, id) => ({ id, v }))
    await writer.put(recordsOf(`${name}_myisam`, { id: schemas.int32(), v: schemas.string() }, ...values))
    expect(writer.errors.map(({ record }) => record.offset)).toEqual([4])
    expect(await rows(`SELECT id FROM ${name}_myisam ORDER BY id`)).toEqual(['0', '1', '2', '3', '5'])
  })

  it('takes a row above max_allowed_packet as a bad record, not as an outage', async () => {
    const limit = Number(await rows('SELECT @@max_allowed_packet'))
    const sizes = [1, limit, limit - 100]
    await using writer = await sink({ 'auto.create': 'true' }, TOLERANT)
    await writer.put(
      recordsOf('blobs', { v: schemas.bytes() }, ...sizes.map((size) => ({ v: Buffer.alloc(size) }))),
    )
    expect(writer.errors.map(({ record, error }) => [record.offset, error.message])).toEqual([
      [1, expect.stringContaining('max_allowed_packet')],
    ])
    expect(await rows('SELECT LENGTH(v) FROM blobs')).toEqual(['1', String(limit - 100)])
  })

  it("checks the certificate and the host name under MariaDB's scheme", async () => {
    const login = async (host, parameters) => {
      const url = `jdbc:mariadb://${host}:${server().port}/shop?useSsl=true&${parameters}`
      await using _ = await source('', { 'connection.url': url, mode: 'bulk' })
    }
    await expect(login('127.0.0.1', '')).rejects.toThrow(/certificate/)
    await expect(login('localhost', `serverSslCert=${authority}`)).rejects.toThrow(/Hostname/)
    await login('127.0.0.1', `serverSslCert=${authority}`)
    await login('localhost', `serverSslCert=${authority}&disableSslHostnameVerification=true`)
    await login('localhost', 'trustServerCertificate=true')
  })
}

export function postgresCases(server) {
  const { sql, rows, source, sink, recordsOf } = toolsFor(server)

  it('halts after a reload whose ids have passed the offset again, without a right on the sequence', async () => {
    await sql(`CREATE TABLE reloaded (id INT GENERATED ALWAYS AS IDENTITY, n INT); INSERT INTO reloaded (n) VALUES (0);
      CREATE USER reloader PASSWORD '${PASSWORD}'; GRANT SELECT ON reloaded TO reloader`)
    const configs = { mode: 'incrementing', 'connection.user': 'reloader' }
    await using first = await source('reloaded', configs)
    await first.take(1)
    await sql('TRUNCATE reloaded RESTART IDENTITY; INSERT INTO reloaded (n) VALUES (1), (1)')
    await using second = await source('reloaded', configs, { offsets: first.offsets })
    expect(await second.poll()).toEqual([])
    expect(second.halts[0].error.message).toContain('the table and its sequence were both truncated')
  })

  it.each([
    ['a partition', 'parted', 'INSERT INTO parted_all VALUES (2)'],
    ['a shared sequence', 'sequenced', "SELECT nextval('shared')"],
  ])('holds a gap for a transaction that has only used %s', async (_, table, statement) => {
    await sql(`CREATE TABLE ${table} (id INT NOT NULL) PARTITION BY HASH (id); CREATE SEQUENCE IF NOT EXISTS shared;
      CREATE TABLE ${table}_all PARTITION OF ${table} FOR VALUES WITH (MODULUS 1, REMAINDER 0); INSERT INTO ${table} VALUES (1), (3)`)
    const slow = await server().connect()
    await slow.sql(`BEGIN; ${statement}`)
    await using reader = await source(table, { mode: 'incrementing', 'incrementing.gap.timeout.ms': '0' })
    expect(outcomes([...(await reader.poll()), ...(await reader.poll())])).toEqual([1])
    await slow.sql('ROLLBACK')
    await slow.end()
    expect(outcomes(await reader.take(1))).toEqual([3])
  })

  it('reports infinities and NaN as bad rows, and reads their neighbours', async () => {
    await sql(`CREATE TABLE endless (id INT PRIMARY KEY, at TIMESTAMP NOT NULL, till DATE, n NUMERIC(5,2), f REAL);
      INSERT INTO endless VALUES (1, '-infinity', NULL, 1, 0), (2, '0044-03-15 BC', NULL, 1, 0),
        (3, '2020-01-01', 'infinity', 1, 0), (4, '2020-01-01', NULL, 'NaN', 0), (5, '2020-01-01', NULL, 1, 'NaN')`)
    const configs = { mode: 'timestamp+incrementing', 'timestamp.column.name': 'at', 'batch.max.rows': '2' }
    await using first = await source('endless', configs)
    const records = await first.poll()
    await using second = await source('endless', configs, { offsets: first.offsets })
    expect(outcomes([...records, ...(await second.take(3)), ...(await second.poll())])).toEqual([
      ...['column at id=1', 'column at id=2', 'column till id=3', 'column n id=4'],
      5,
    ])
  })

  it('skips an oversized index row, but halts for a missing partition or a trigger', async () => {
    await sql(`CREATE TABLE indexed (v TEXT PRIMARY KEY); CREATE TABLE sharded (v TEXT) PARTITION BY LIST (v);
      CREATE TABLE guarded (v TEXT);
      CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''maintenance''; END';
      CREATE TRIGGER guard BEFORE INSERT ON guarded EXECUTE FUNCTION refuse()`)
    const [noise] = await rows("SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1000) n")
    const values = [{ v: noise.slice(0, 4000) }, { v: noise }]
    await using writer = await sink({}, TOLERANT)
    await writer.put(
      ['indexed', 'sharded', 'guarded'].flatMap((topic) =>
        recordsOf(topic, { v: schemas.string() }, ...values),
      ),
    )
    const topicsOf = (failures) => failures.map(({ record }) => record.original.topic)
    expect([topicsOf(writer.errors), topicsOf(writer.halts)]).toEqual([
      ['indexed', 'indexed'],
      ['sharded', 'guarded'],
    ])
  })

  it('gives up a connection whose server process is stopped, and continues on a new one', async () => {
    await sql('CREATE TABLE frozen (id INT PRIMARY KEY)')
    const clock = new TestClock()
    await using reader = await source('frozen', { mode: 'incrementing' }, { clock })
    const poll = async () => {
      const polled = reader.poll()
      await clock.pass(0)
      return polled
    }
    await poll()
    const [pid] = await rows(
      `SELECT pid FROM pg_stat_activity WHERE query LIKE 'SELECT * FROM "public"."frozen"%'`,
    )
    process.kill(Number(pid), 'SIGSTOP')
    onTestFinished(() => void process.kill(Number(pid), 'SIGCONT'))
    await sql('INSERT INTO frozen VALUES (1)')
    await expect(clock.run(reader.poll())).rejects.toMatchObject({
      name: 'RetriableError',
      message: expect.stringContaining('no response within 60000 ms'),
    })
    expect(outcomes(await poll())).toEqual([1])
  })
}
