/** What Connect's converters write, read by SQL, and what SQL writes for them. */

import { describe, expect, it } from 'vitest'
import { Decimal, Timestamp } from '../../../src/serde/values.ts'
import { schemas } from '../../../src/services/connect/api/index.ts'
import { protobufWriter } from '../../../src/services/connect/converters/registry/protobuf.ts'
import { readableTopic } from '../../../src/services/sql/execution/topics.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { converter, ENCODERS, registered } from './converters.ts'
import { on, rowsOf, run } from './sandbox.ts'

const struct = (fields, options = {}) =>
  schemas.struct(
    Object.entries(fields).map(([name, schema]) => ({ name, schema })),
    options,
  )
const named = (schema, name: string) => ({ ...schema, name: `io.debezium.${name}` })

const KEY = struct({ id: schemas.int32() }, { name: 'shop.Key' })
const ROW = struct(
  {
    at: schemas.timestamp('micros'),
    zoned: named(schemas.string(), 'time.ZonedTimestamp'),
    day: named(schemas.int32(), 'time.Date'),
    opens: schemas.time('micros'),
    price: schemas.decimal(2, { precision: 10 }),
    weight: struct(
      { scale: schemas.int32(), value: schemas.bytes() },
      { name: 'io.debezium.data.VariableScaleDecimal' },
    ),
    prices: schemas.array(schemas.decimal(2, { precision: 10 })),
  },
  { name: 'shop.Value' },
)
const AT_MS = Date.UTC(2027, 0, 4, 10, 20, 30, 123)
const VALUE = {
  at: new Timestamp(BigInt(AT_MS) * 1_000_000n + 456_000n),
  zoned: '2027-01-04T11:00:00.654321Z',
  day: 20_822,
  opens: new Timestamp(3_723_004_005_000n),
  price: Decimal.from('9.90'),
  weight: { scale: 3, value: Decimal.from('1.125').toBytes() },
  prices: [Decimal.from('-0.50')],
}
const COLUMNS =
  'at TIMESTAMP, zoned TIMESTAMP, day DATE, opens TIME, price DECIMAL(10, 2), weight DECIMAL(9, 3), prices ARRAY<DOUBLE>'
const PRINTED = '2027-01-04T10:20:30.123 2027-01-04T11:00:00.654 2027-01-04 01:02:03.004 9.90 1.125 [-0.5]'

/** Runs the statements over a captured row with the id 7. */
async function captured(format: string, sql: string, schema = ROW, value = VALUE): Promise<Sandbox> {
  const sandbox = new Sandbox()
  const record = {
    key: await ENCODERS[format](sandbox, 't-key', KEY, { id: 7 }),
    value: await ENCODERS[format](sandbox, 't-value', schema, value),
  }
  await run(sql, sandbox)
  await sandbox.produce('t', { ...record, timestampMs: 1, headers: [] })
  return sandbox
}
const produce = (sandbox: Sandbox, value: string, topic = 't') =>
  sandbox.produce(topic, { key: null, value: Buffer.from(value), timestampMs: 1, headers: [] })

describe.each(Object.keys(ENCODERS))('a capture in %s', (format) => {
  const declare = (columns: string, more = '') =>
    `CREATE STREAM t (id INT KEY, ${columns}) ${on('t', `FORMAT='${format}'${more}`)};`
  const copy = (columns = '*') => `CREATE STREAM r WITH (FORMAT='JSON') AS SELECT ${columns} FROM t;`

  it("is read in the units of its schema, with the key's only field as the key", async () => {
    const sandbox = await captured(format, declare(COLUMNS) + copy())
    expect({ rows: await rowsOf(sandbox, 'R'), log: sandbox.processingLog }).toEqual({
      rows: [`7: ${PRINTED}`],
      log: [],
    })
  })

  it('is read inside the envelope of a change event', async () => {
    const envelope = struct({ after: ROW, op: schemas.string() }, { name: 'shop.Envelope' })
    const sql = declare(`after STRUCT<${COLUMNS}>, op STRING`) + copy('id, after->*')
    const sandbox = await captured(format, sql, envelope, { after: VALUE, op: 'c' })
    expect(await rowsOf(sandbox, 'R')).toEqual([`7: ${PRINTED}`])
  })

  it.each([
    ['at BIGINT', AT_MS, `${AT_MS}456`],
    ['at TIMESTAMP', AT_MS, '2027-01-04T10:20:30.123'],
    ['zoned STRING', Date.UTC(2027, 0, 4, 11, 0, 0, 654), VALUE.zoned],
  ])('takes event time from %s', async (column, timeMs, text) => {
    const [name] = column.split(' ')
    const sql = declare(`${column}, day DATE`, `, TIMESTAMP='${name}'`) + copy(`id, ROWTIME AS ms, ${name}`)
    expect(await rowsOf(await captured(format, sql), 'R')).toEqual([`7: ${timeMs} ${text}`])
  })
})

it.each([...Object.keys(ENCODERS), 'PROTOBUF'])(
  'cannot read a truncate in %s as a row of a table',
  async (format) => {
    const after = struct({ n: schemas.int32() }, { name: 'shop.Value', optional: true })
    const source = struct({ connector: schemas.string() }, { name: 'shop.Source' })
    const envelope = struct({ after, source, op: schemas.string() }, { name: 'shop.Envelope' })
    const encode = ENCODERS[format] ?? registered('PROTOBUF', protobufWriter)
    const clause = on('t', `KEY_FORMAT='KAFKA', VALUE_FORMAT='${format}'`)
    const sandbox = await run(`CREATE TABLE t (id INT PRIMARY KEY, after STRUCT<n INT>) ${clause};
    CREATE STREAM s (id INT KEY, after STRUCT<n INT>) ${clause};`)
    const read = async (name: string, op: string) => {
      const bytes = await encode(sandbox, 't-value', envelope, {
        after: null,
        source: { connector: 'mysql' },
        op,
      })
      return readableTopic(sandbox.catalog.sources.get(name), sandbox.schemas).value.deserialize(bytes, {})
    }
    await expect(read('T', 't')).rejects.toThrow('The captured table was truncated')
    expect({ deletion: await read('T', 'd'), inStream: await read('S', 't') }).toEqual({
      deletion: [null],
      inStream: [null],
    })
  },
)

it('takes event time from an inferred column of microseconds, which stays exact', async () => {
  const sql = `CREATE STREAM t ${on('t', "FORMAT='AVRO', TIMESTAMP='at'")};
    CREATE STREAM r WITH (FORMAT='JSON') AS SELECT ROWKEY, ROWTIME AS ms, at FROM t;`
  expect(await rowsOf(await captured('AVRO', sql), 'R')).toEqual([`Struct{ID=7}: ${AT_MS} ${AT_MS}456`])
})

it("inserts in the units of a topic's Avro schema, and refuses that in JSON_SR", async () => {
  const schema = struct({ at: schemas.timestamp('micros', { optional: true }), zoned: ROW.fields[1].schema })
  const insert = (format: string) =>
    captured(
      format,
      `CREATE STREAM t (at TIMESTAMP, zoned TIMESTAMP) ${on('t', `VALUE_FORMAT='${format}'`)};
      CREATE STREAM stored ${on('t', `VALUE_FORMAT='${format}'`)};
      INSERT INTO t VALUES ('1970-01-01T00:00:01', '1970-01-01T00:00:02');`,
      schema,
    )
  expect((await rowsOf(await insert('AVRO'), 'STORED'))[0]).toBe(': 1000000 1970-01-01T00:00:02.000Z')
  await expect(insert('JSON_SR')).rejects.toThrow('have other units than the columns')
})

describe('an envelope', () => {
  const copy = (columns: string) =>
    `CREATE STREAM t (${columns}) ${on('t')}; CREATE STREAM r AS SELECT * FROM t;`
  const decimal =
    '{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"0"},"field":"n"}'

  it('is opened however it is spaced, also when its schema changes, and next to plain records', async () => {
    const sandbox = await run(copy('n BIGINT'))
    for (const text of [
      `{"schema":{"type":"struct","fields":[${decimal}]},"payload":{"n":"1234"}}`,
      `{"schema":{"type":"struct","fields":[${decimal}]},"payload":{"n":5}}`,
      '{ "payload": { "n": 1 }, "schema": null }',
      '{"schema":"mine","n":2}',
      '{"n":3}',
    ])
      await produce(sandbox, text)
    // The base64 text 1234 is the bytes d7 6d f8.
    expect((await rowsOf(sandbox, 'R')).map((row) => row.slice(2))).toEqual(['-2658824', '5', '1', '2', '3'])
  })

  it('stays closed for columns that name its parts, and in the sources of release 0.5.0', async () => {
    const text = '{"schema":null,"payload":{"n":1}}'
    const parts = await run(copy('payload STRUCT<n INT>'))
    await produce(parts, text)
    expect(await rowsOf(parts, 'R')).toEqual([': Struct{N=1}'])

    const old = await run(`CREATE STREAM t (n INT) ${on('t')};`)
    delete old.catalog.sources.get('T').usesRecordSchemas
    await run('CREATE STREAM r AS SELECT * FROM t;', old)
    await produce(old, text)
    expect({ rows: await rowsOf(old, 'R'), log: old.processingLog }).toEqual({
      rows: [': null'],
      log: [expect.stringContaining('none of its fields ("schema", "payload") matches a column (`N`)')],
    })
  })
})

describe('a record that is probably misread', () => {
  it.each(Object.keys(ENCODERS))('is reported in %s if it matches no column', async (format) => {
    const sql = `CREATE STREAM t (other INT) ${on('t', `VALUE_FORMAT='${format}'`)};
      CREATE STREAM r WITH (VALUE_FORMAT='JSON') AS SELECT * FROM t;`
    expect((await captured(format, sql)).processingLog).toEqual([
      expect.stringMatching(/^The record at t-0 offset 0: none of its fields \("at", .*…\) matches a column/),
    ])
  })

  it('is not one whose columns are null or absent', async () => {
    const sandbox = await run(`CREATE STREAM t (n INT) ${on('t')}; CREATE STREAM r AS SELECT * FROM t;`)
    for (const text of ['{"n":null,"m":1}', '{}']) await produce(sandbox, text)
    expect(sandbox.processingLog).toEqual([])
  })

  it('is reported if its event time has a finer unit that no schema names', async () => {
    const sandbox = await run(`CREATE STREAM t (at BIGINT) ${on('t', "VALUE_FORMAT='JSON', TIMESTAMP='at'")};
      CREATE STREAM r AS SELECT * FROM t;`)
    await produce(sandbox, `{"at":${AT_MS}456}`)
    expect(sandbox.processingLog).toEqual([expect.stringContaining('is after the year 9999')])
  })
})

describe('the format JSON_CONNECT', () => {
  const SOURCE = `CREATE STREAM t (k STRING KEY, n DECIMAL(5, 2)) ${on('t')};`
  const insert = (timeMs: number, n: string) => `INSERT INTO t (ROWTIME, k, n) VALUES (${timeMs}, 'a', ${n});`
  const read = (bytes) => converter.deserialize('r', bytes).value

  it("gives Connect's default converter a key with its window, and SQL reads it back", async () => {
    const sandbox = await run(`${SOURCE}
      CREATE TABLE r WITH (FORMAT='JSON_CONNECT') AS SELECT k, SUM(n) AS total FROM t WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY k;
      ${insert(1_500, '1.10')} ${insert(2_500, '2.20')}`)
    const time = (ms: number) => new Timestamp(BigInt(ms) * 1_000_000n)
    expect(sandbox.recordsOf('R').map(({ key, value }) => ({ ...read(key), ...read(value) }))).toEqual([
      { K: 'a', WINDOWSTART: time(1_000), WINDOWEND: time(2_000), TOTAL: Decimal.from('1.10') },
      { K: 'a', WINDOWSTART: time(2_000), WINDOWEND: time(3_000), TOTAL: Decimal.from('2.20') },
    ])
    expect(await rowsOf(sandbox, 'R')).toEqual(['a@1000-2000: 1.10', 'a@2000-3000: 2.20'])
  })

  it('holds every type', async () => {
    const columns =
      'b BOOLEAN, i INT, l BIGINT, d DOUBLE, y BYTES, day DATE, tm TIME, s STRUCT<m MAP<STRING, ARRAY<INT>>>'
    const sandbox = await run(`CREATE STREAM t (${columns}) ${on('t', "VALUE_FORMAT='JSON_CONNECT'")};
      INSERT INTO t VALUES (true, 1, 9007199254740993, 1.5, 'AQ==', '1970-01-02', '00:00:01', STRUCT(m := MAP('a' := ARRAY[1])));`)
    expect(read(sandbox.recordsOf('t')[0].value)).toEqual({
      B: true,
      I: 1,
      L: 9_007_199_254_740_993n,
      D: 1.5,
      Y: Buffer.of(1),
      DAY: new Timestamp(86_400_000_000_000n),
      TM: new Timestamp(1_000_000_000n),
      S: { M: new Map([['a', [1]]]) },
    })
  })
})

describe('a new column of a captured table', () => {
  const customers = (columns: string) =>
    `CREATE OR REPLACE TABLE customers (id INT PRIMARY KEY, ${columns}) ${on('customers')};`
  const ORDERS = `CREATE STREAM orders (customer INT KEY, n INT) ${on('orders')};`
  const joining = (columns: string) =>
    `CREATE OR REPLACE STREAM r AS SELECT customer, ${columns} FROM orders JOIN customers ON customer = id;`

  it.each([1, 3])('is adopted anywhere, and a join over %i partitions keeps its rows', async (partitions) => {
    const sandbox = new Sandbox()
    sandbox.defaultPartitions = partitions
    await run(
      `${customers('after STRUCT<name STRING, city STRING>, op STRING')} ${ORDERS} ${joining('after->city, op')}
      INSERT INTO customers VALUES (1, STRUCT(name := 'a', city := 'Oslo'), 'c');
      ${customers('first INT, after STRUCT<name STRING, tier INT, city STRING>, op STRING')}
      ${joining('after->city, after->tier, first, op')}
      INSERT INTO customers VALUES (2, 5, STRUCT(name := 'b', tier := 9, city := 'Rome'), 'u');
      INSERT INTO orders VALUES (1, 0); INSERT INTO orders VALUES (2, 0);`,
      sandbox,
    )
    expect(await rowsOf(sandbox, 'R')).toEqual(['1: Oslo null null c', '2: Rome 9 5 u'])
  })

  it("is adopted by an aggregate's struct", async () => {
    const changes = (
      fields: string,
    ) => `CREATE OR REPLACE STREAM t (id INT KEY, after STRUCT<${fields}>) ${on('t')};
      CREATE OR REPLACE TABLE r AS SELECT id, LATEST_BY_OFFSET(after) AS latest, COUNT(*) AS n FROM t GROUP BY id;`
    const sandbox = await run(`${changes('b INT')} INSERT INTO t VALUES (1, STRUCT(b := 1));
      ${changes('a INT, b INT')} INSERT INTO t VALUES (1, NULL); INSERT INTO t VALUES (1, STRUCT(a := 2, b := 3));`)
    expect(await rowsOf(sandbox, 'R')).toEqual([
      '1: Struct{B=1} 1',
      '1: Struct{B=1} 2',
      '1: Struct{A=2,B=3} 3',
    ])
  })

  it.each([
    ['JSON', 'a INT, s STRUCT<x INT>', 'a INT, s STRUCT<y INT>', '`S` STRUCT<`X` INTEGER> would change'],
    ['JSON', 'a INT, b INT', 'b INT', '`A` INTEGER would change'],
    [
      'JSON',
      'k STRUCT<x INT> KEY, a INT',
      'k STRUCT<x INT, y INT> KEY, a INT',
      '`K` STRUCT<`X` INTEGER> would',
    ],
    ['JSON', 'k INT KEY, l INT KEY, a INT', 'k INT KEY, l INT KEY, m INT KEY, a INT', 'its key would change'],
    ['DELIMITED', 'a INT, b INT', 'a INT, c INT, b INT', 'only be added, at the end'],
    ['PROTOBUF_NOSR', 's STRUCT<x INT>', 's STRUCT<y INT, x INT>', 'only be added, at the end'],
  ])('is refused in %s from (%s) to (%s)', async (format, before, after, message) => {
    const declare = (columns) => `CREATE OR REPLACE STREAM t (${columns}) ${on('t', `FORMAT='${format}'`)};`
    await expect(run(declare(before) + declare(after))).rejects.toThrow(message)
  })
})
