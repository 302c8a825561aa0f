/** How the JDBC sink fits values to the columns that a table has, and which keys it gives topics. */
import { describe, expect, it } from 'vitest'
import { blameOf } from '../../../../src/common/failures.ts'
import { UTC } from '../../../../src/services/common/java/time-zone.ts'
import {
  Decimal,
  parseConfig,
  schemas,
  Timestamp,
  testSink,
} from '../../../../src/services/connect/api/index.ts'
import { parseDeclaredType } from '../../../../src/services/connect/connectors/jdbc/database/declared-type.ts'
import { columnEncoder } from '../../../../src/services/connect/connectors/jdbc/sink/column-encoder.ts'
import { jdbcSink } from '../../../../src/services/connect/connectors/jdbc/sink/connector.ts'
import { struct } from '../values.ts'
import { FakePostgres, LOGIN, serverError } from './fake-postgres.ts'

describe('a value', () => {
  const debezium = (type, name) => schemas[type]({ name: `io.debezium.time.${name}` })
  const decimal = (text) => [schemas.decimal(Decimal.from(text).scale), Decimal.from(text)]
  const at = (text) => [schemas.timestamp('nanos'), Timestamp.from(`${text}Z`)]
  const text = (value) => [schemas.string(), value]
  const float = (value) => [schemas.float32(), Math.fround(value)]
  const double = (value) => [schemas.float64(), value]

  function encode(declaration, [schema, value], allowsRounding = false) {
    const column = { name: 'c', declaration, type: parseDeclaredType(declaration) }
    try {
      return columnEncoder(schema, column, { table: 't', zone: UTC, allowsRounding }).encode(value)
    } catch (error) {
      return `${blameOf(error)}: ${error.message}`
    }
  }

  it.each([
    ['bigint', [schemas.timestamp('micros'), new Timestamp(1_577_934_245_123_456_000n)], '1577934245123456'],
    ['int', [schemas.date(), Timestamp.from('1969-12-31T00:00:00Z')], -1],
    ['date', [debezium('int32', 'Date'), 18_263], '2020-01-02'],
    ['integer', [debezium('int32', 'Date'), 18_263], 18_263],
    ['text', [debezium('int32', 'Date'), 18_263], 18_263],
    ['time(3)', [debezium('int32', 'Time'), 3_723_004], '01:02:03.004000'],
    ['datetime(3)', [debezium('int64', 'Timestamp'), 1_577_934_245_123n], '2020-01-02 03:04:05.123000'],
    [
      'timestamp',
      [debezium('string', 'ZonedTimestamp'), '2020-01-02T03:04:05+01:00'],
      '2020-01-02 02:04:05.000000',
    ],
    ['timestamp with time zone', [debezium('string', 'ZonedTimestamp'), 'infinity'], 'infinity'],
    ['date[]', [schemas.array(debezium('int32', 'Date')), [0, null]], '{"1970-01-01",NULL}'],
    ['decimal(5,2) unsigned', decimal('2.5600'), '2.5600'],
    ['numeric', decimal('2.5678'), '2.5678'],
    ['numeric(2,-3)', decimal('12000'), '12000'],
    ['numeric(5,2)', float(0.1), 0.1],
    ['numeric(5,2)', text(' 1.234e1'), ' 1.234e1'],
    ['numeric(5,2)', text('NaN'), 'NaN'],
    ['real', double(0.1), 0.1],
    ['real', [schemas.float32(), 1e-45], Math.fround(1e-45)],
    ['float', double(Number.NaN), Number.NaN],
    ['double precision', decimal('0.10'), '0.10'],
    ['date', at('2020-01-02T00:00:00'), '2020-01-02 00:00:00.000000'],
    ['time', at('1970-01-01T01:02:03'), '1970-01-01 01:02:03.000000'],
    ['varchar(3)', text('😀😀 '), '😀😀 '],
  ])('for a column of %s is sent as $2', (declaration, field, expected) => {
    expect(encode(declaration, field)).toBe(expected)
  })

  it.each([
    ['decimal(65,2)', decimal('2.5678'), 'setup'],
    ['numeric(2,-3)', decimal('12500'), 'setup'],
    ['numeric(5,2)[]', [schemas.array(schemas.decimal(3)), [Decimal.from('0.001')]], 'setup'],
    ['int(11)', double(1.5), 'setup'],
    ['bigint', double(1e-7), 'setup'],
    ['float(7,2)', double(0.125), 'setup'],
    ['real', double(0.1 + 0.2), 'setup'],
    ['float', [schemas.int32(), 2 ** 24 + 1], 'setup'],
    ['double', [schemas.int64(), 2n ** 53n + 1n], 'setup'],
    ['datetime', at('2020-01-02T03:04:05.6'), 'setup'],
    ['timestamp(3) with time zone', at('2020-01-02T03:04:05.0001'), 'setup'],
    ['timestamp without time zone', at('2020-01-02T03:04:05.000000001'), 'setup'],
    ['date', at('2020-01-02T00:00:01'), 'setup'],
    ['time', at('2020-01-02T03:04:05'), 'setup'],
    ['int', text('1.5'), 'record'],
    ['date', text('2020-01-02T10:00'), 'record'],
    ['character varying(3)', text('ab  '), 'record'],
  ])('that a column of %s would round is refused, unless that is allowed', (declaration, field, blame) => {
    expect(encode(declaration, field)).toBe(
      `${blame}: Cannot write to column c of table t: ${declaration} would round the value; widen the column, or set rounding.allowed=true`,
    )
    expect(String(encode(declaration, field, true))).not.toContain('Cannot')
  })

  it('that is a time of day is no date', () => {
    expect(encode('date', [schemas.time(), new Timestamp(0n)], true)).toMatch(/^setup: .*make it a TIME/)
  })

  it('is judged by the present column, which may have become wider or narrower', async () => {
    const database = new FakePostgres('CREATE TABLE t (n NUMERIC(5,1))')
    const sink = await testSink(jdbcSink, LOGIN, { clock: database.clock })
    const valueSchema = struct({ n: schemas.decimal(2) })
    const put = (n) => sink.put([{ topic: 't', valueSchema, value: { n: Decimal.from(n) } }])
    const alter = (type) => ['DROP TABLE t', `CREATE TABLE t (n ${type})`].map((sql) => database.sql(sql))
    await put('1.50')
    alter('NUMERIC(5,2)')
    await put('1.25')
    expect([database.sql('SELECT n FROM t'), sink.halts]).toEqual([['1.25'], []])
    alter('NUMERIC(5,1)')
    await database.clock.pass(10_000)
    await put('1.75')
    expect([database.sql('SELECT n FROM t'), sink.halts.length]).toEqual([[], 1])
  })
})

describe('with pk.mode=kafka', () => {
  const CONFIGS = {
    ...LOGIN,
    'pk.mode': 'kafka',
    'pk.fields': 'k,p,o',
    'insert.mode': 'upsert',
    'auto.create': 'true',
  }
  const TABLE = 'CREATE TABLE t (k TEXT, p INT, o BIGINT, v TEXT, PRIMARY KEY (k, p, o))'
  const ROUTER = {
    'transforms.r.type': 'RegexRouter',
    'transforms.r.regex': '.*',
    'transforms.r.replacement': 't',
  }
  const valueSchema = struct({ v: schemas.string() })

  /** Each call of the result writes one record that is routed to `t`. `ends` has the end offset of each topic. */
  function start(database, ends = {}, topics = 'a,b') {
    const problems = []
    const task = jdbcSink.startTask(parseConfig(jdbcSink.config, CONFIGS), {
      clock: database.clock,
      log: database.log,
      signal: new AbortController().signal,
      properties: { topics, transforms: 'r', ...ROUTER },
      client: { admin: { listOffsets: async ([topic]) => [{ topic, partition: 0, offset: ends[topic] }] } },
      setWarning: (_, message) => message && problems.push(message),
      handleFailure: (_, error) => problems.push(error.message),
    })
    const put = (topic, topicId, offset, v) => {
      const place = { partition: 0, offset }
      return task.put([
        { ...place, topic: 't', topicId, original: { ...place, topic }, value: { v }, valueSchema },
      ])
    }
    return Object.assign(put, { problems })
  }
  const rowsOf = (database) => database.sql('SELECT k, o, v FROM t ORDER BY 1, 2')

  it('topics that a router merges keep their own names', async () => {
    const database = new FakePostgres()
    await start(database)('a', 'A', 0, 'one')
    await start(database)('b', 'B', 0, 'two')
    await start(database)('a', 'A', 0, 'replayed')
    expect(rowsOf(database)).toEqual(['a 0 replayed', 'b 0 two'])
  })

  it('a recreated topic gets its id, whether or not the task has restarted', async () => {
    const database = new FakePostgres()
    const put = start(database)
    await put('t', 'A', 0, 'first')
    await put('t', 'B', 0, 'second')
    await start(database)('t', 'C', 0, 'third')
    await start(database)('t', 'B', 1, 'more')
    await start(database)('t', undefined, 1, 'without an id')
    expect(rowsOf(database)).toEqual([
      't 0 first',
      't 1 without an id',
      't@B 0 second',
      't@B 1 more',
      't@C 0 third',
    ])
  })

  it.each([
    ['a', 2, ['b 1 other', 't 0 old', 't 1 new']],
    ['a', 1, ['a 1 new', 'b 1 other', 't 0 old', 't 1 old']],
    ['t', 2, ['b 1 other', 't 0 old', 't 1 new']],
    ['t', 1, ['b 1 other', 't 0 old', 't 1 old', 't@A 1 new']],
  ])(
    'topic %s, which ends at %i, continues the rows of an earlier release only if it can have written them',
    async (topic, end, rows) => {
      const database = new FakePostgres(
        `${TABLE}; INSERT INTO t VALUES ('t', 0, 0, 'old'), ('t', 0, 1, 'old')`,
      )
      await start(database, { [topic]: end }, topic)(topic, 'A', 1, 'first')
      const merging = start(database, {}, `${topic},b`)
      await merging('b', 'B', 1, 'other')
      await merging(topic, 'A', 1, 'new')
      expect(rowsOf(database)).toEqual(rows)
    },
  )

  it('topics that an earlier release merged leave its rows alone', async () => {
    const database = new FakePostgres(`${TABLE}; INSERT INTO t VALUES ('t', 0, 0, 'old')`)
    await start(database, { a: 9 })('a', 'A', 0, 'new')
    expect(rowsOf(database)).toEqual(['a 0 new', 't 0 old'])
  })

  it('a topic that loses the race for a key takes the next', async () => {
    const database = new FakePostgres()
    database.intercept = (sql) =>
      sql.startsWith('INSERT INTO "sluice') &&
      database.sql("INSERT OR IGNORE INTO sluice_topic_keys VALUES ('t', 't', 't', 'other')")
    await start(database)('t', 'A', 0, 'one')
    expect(rowsOf(database)).toEqual(['t@A 0 one'])
  })

  it('a user who may not create tables is warned, and a recreated topic halts', async () => {
    const database = new FakePostgres(TABLE)
    database.intercept = (sql) => sql.startsWith('CREATE') && Promise.reject(serverError('42501', 'denied'))
    const put = start(database)
    await put('a', 'A', 0, 'one')
    await put('b', 'B', 0, 'two')
    await put('b', 'C', 0, 'three')
    expect(rowsOf(database)).toEqual(['a 0 one', 'b 0 two'])
    expect([put.problems[0], put.problems.at(-1)]).toEqual([
      expect.stringContaining('Cannot create table sluice_topic_keys'),
      expect.stringContaining('Topic b would overwrite the rows of another or earlier topic in table t'),
    ])
  })
})
