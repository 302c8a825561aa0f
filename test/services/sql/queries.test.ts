import { describe, expect, it } from 'vitest'
import { printField } from '../../../src/services/sql/types/sql-types.ts'
import { LENIENT, on, rowsOf, run } from './sandbox.ts'

const SOURCES = `
  CREATE STREAM orders (id INT KEY, shop STRING, amount INT, tags ARRAY<STRING>) ${on('orders')};
  CREATE STREAM payments (order_id INT KEY, amount INT) ${on('payments')};
  CREATE TABLE shops (name STRING PRIMARY KEY, city STRING) ${on('shops')};
  CREATE TABLE cities (name STRING PRIMARY KEY, country STRING) ${on('cities', "FORMAT='AVRO'")};`

const order = (id: number, shop: string, amount, timeMs = 0) =>
  `INSERT INTO orders (ROWTIME, id, shop, amount) VALUES (${timeMs}, ${id}, '${shop}', ${amount});`
const payment = (id: number, timeMs: number) =>
  `INSERT INTO payments (ROWTIME, order_id, amount) VALUES (${timeMs}, ${id}, 1);`
const shop = (name: string, city: string) => `INSERT INTO shops VALUES ('${name}', '${city}');`
const results = async (...sql: string[]) => rowsOf(await run(SOURCES + sql.join('')), 'RESULT')

describe('persistent queries', () => {
  it('filters, projects and changes the key', async () => {
    const sql =
      'CREATE STREAM result AS SELECT shop, id, amount * 2 FROM orders WHERE amount > 1 PARTITION BY shop;'
    const sandbox = await run(SOURCES + sql + order(1, 'a', 1) + order(2, 'b', 2) + order(3, 'c', null))
    expect(await rowsOf(sandbox, 'RESULT')).toEqual(['b: 2 4'])
    expect(sandbox.catalog.sources.get('RESULT').columns.map(printField)).toEqual([
      '`SHOP` STRING',
      '`ID` INTEGER',
      '`KSQL_COL_0` INTEGER',
    ])
  })

  it('gives null for an expression that fails, skips an unreadable record, and logs both, if asked to', async () => {
    const sandbox = await run(
      `${LENIENT} ${SOURCES} CREATE STREAM result AS SELECT id, 6 / amount, shop FROM orders; ${order(1, 'a', 0)}`,
    )
    await sandbox.produce('orders', { key: null, value: Buffer.from('{'), timestampMs: 0, headers: [] })
    await run(order(2, 'b', 3), sandbox)
    expect(await rowsOf(sandbox, 'RESULT')).toEqual(['1: null a', '2: 2 b'])
    expect(sandbox.processingLog).toEqual([
      expect.stringContaining('Division by zero'),
      expect.stringContaining('offset 1 of orders-0'),
    ])
  })

  it('stops at an unreadable record if asked to', async () => {
    const sandbox = await run(
      `${SOURCES} SET 'ksql.fail.on.deserialization.error'='true'; CREATE STREAM result AS SELECT * FROM orders;`,
    )
    await expect(
      sandbox.produce('orders', { key: null, value: Buffer.from('{'), timestampMs: 0, headers: [] }),
    ).rejects.toThrow('offset 0 of orders-0')
  })

  it('zips table functions', async () => {
    const sql =
      'CREATE STREAM result AS SELECT id, UCASE(EXPLODE(tags)), CUBE_EXPLODE(ARRAY[amount]) FROM orders;'
    expect(await results(sql, "INSERT INTO orders VALUES (1, 'a', 5, ARRAY['x', 'y', 'z']);")).toEqual([
      '1: X [null]',
      '1: Y [5]',
      '1: Z null',
    ])
  })

  it.each([
    [
      'COUNT(*), COUNT(amount), COUNT_DISTINCT(amount), SUM(amount), AVG(amount), MIN(amount), MAX(amount)',
      '4 3 2 7 2.3333333333333335 1 3',
    ],
    [
      'COLLECT_LIST(amount), COLLECT_SET(amount), TOPK(amount, 2), TOPKDISTINCT(amount, 2)',
      '[3, 1, 3, null] [3, 1, null] [3, 3] [3, 1]',
    ],
    [
      'EARLIEST_BY_OFFSET(amount, 2), LATEST_BY_OFFSET(amount), LATEST_BY_OFFSET(amount, false)',
      '[3, 1] 3 null',
    ],
    ['HISTOGRAM(shop), ATTR(shop), ATTR(amount), SUM_LIST(ARRAY[amount, 1])', '{a=4} a null 11'],
    [
      'ROUND(STDDEV_SAMP(amount), 3), ROUND(STDDEV_SAMPLE(amount), 3), CORRELATION(amount, -amount), TOPK(amount, id, 1)[1]->`col0`',
      '1.155 1.155 -1.0 0',
    ],
  ])('aggregates %s', async (calls, last) => {
    const rows = await results(
      `CREATE TABLE result AS SELECT shop, ${calls} FROM orders GROUP BY shop;`,
      ...[3, 1, 3, null].map((amount, id) => order(id, 'a', amount)),
    )
    expect(rows.at(-1)).toBe(`a: ${last}`)
  })

  it('estimates many distinct values within 7 %', async () => {
    const sql = `CREATE TABLE result AS SELECT shop, COUNT_DISTINCT(n) FROM (SELECT shop, EXPLODE(GENERATE_SERIES(1, amount)) AS n FROM orders) GROUP BY shop;`
    const rows = await results(sql, order(1, 'a', 4_000))
    expect(rows[1_999]).toBe('a: 2000')
    expect(Math.abs(Number(rows.at(-1).slice(3)) / 4_000 - 1)).toBeLessThan(0.07)
  })

  it('takes back the old row when it aggregates a table, and deletes what HAVING no longer admits', async () => {
    const sql =
      'CREATE TABLE result AS SELECT city, COLLECT_LIST(name) FROM shops GROUP BY city HAVING COUNT(*) > 0;'
    expect(await results(sql, shop('a', 'x'), shop('a', 'y'))).toEqual(['x: [a]', 'x: deleted', 'y: [a]'])
  })

  it.each([
    [
      'TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 0 SECONDS) GROUP BY shop',
      ['a@0-10: 1', 'a@10-20: 1', 'a@30-40: 1'],
    ],
    [
      'TUMBLING (SIZE 10 MILLISECONDS, GRACE PERIOD 5 MILLISECONDS) GROUP BY shop EMIT FINAL',
      ['a@0-10: 2', 'a@10-20: 1'],
    ],
    [
      'HOPPING (SIZE 20 MILLISECONDS, ADVANCE BY 10 MILLISECONDS, GRACE PERIOD 0 SECONDS) GROUP BY shop EMIT FINAL',
      ['a@0-20: 3', 'a@10-30: 1'],
    ],
    [
      'SESSION (6 MILLISECONDS) GROUP BY shop',
      ['a@1-1: 1', 'a@12-12: 1', 'a@1-1: deleted', 'a@12-12: deleted', 'a@1-12: 3', 'a@30-30: 1'],
    ],
  ])('counts in WINDOW %s', async (window, expected) => {
    expect(
      await results(
        `CREATE TABLE result AS SELECT shop, COUNT(*) FROM orders WINDOW ${window};`,
        ...[1, 12, 7, 30].map((ms) => order(ms, 'a', 1, ms)),
      ),
    ).toEqual(expected)
  })

  it.each([
    ['JOIN payments p WITHIN 5 MILLISECONDS', ['1: 1 1']],
    ['LEFT JOIN payments p WITHIN 5 MILLISECONDS GRACE PERIOD 0 SECONDS', ['1: 1 1', '2: 2 null']],
    [
      'RIGHT JOIN payments p WITHIN (0 SECONDS, 5 MILLISECONDS) GRACE PERIOD 0 SECONDS',
      ['1: 1 1', '3: null 3'],
    ],
  ])('joins streams with %s', async (join, expected) => {
    const sql = `CREATE STREAM result AS SELECT id, AS_VALUE(id), order_id FROM orders o ${join} ON id = order_id;`
    expect(
      await results(
        sql,
        order(1, 'a', 1, 0),
        payment(1, 5),
        order(2, 'a', 1, 6),
        payment(3, 50),
        order(4, 'a', 1, 99),
      ),
    ).toEqual(expected)
  })

  it('joins three sources with different keys and key formats', async () => {
    const sql =
      'CREATE STREAM result AS SELECT c.name, id, country FROM orders JOIN shops s ON shop = s.name LEFT JOIN cities c ON city = c.name;'
    expect(
      await results(
        sql,
        shop('a', 'x'),
        "INSERT INTO cities VALUES ('x', 'X');",
        order(1, 'a', 1),
        order(2, 'none', 1),
      ),
    ).toEqual(['x: 1 X'])
  })

  it('joins tables on a foreign key', async () => {
    const sql = 'CREATE TABLE result AS SELECT s.name, country FROM shops s JOIN cities c ON city = c.name;'
    expect(
      await results(sql, shop('a', 'x'), "INSERT INTO cities VALUES ('x', 'X');", shop('a', 'y')),
    ).toEqual(['a: X', 'a: deleted'])
  })

  it('aggregates a subquery that aggregates', async () => {
    const sql =
      'CREATE TABLE result AS SELECT n, COUNT(*) FROM (SELECT shop, COUNT(*) AS n FROM orders GROUP BY shop) GROUP BY n;'
    expect(await results(sql, order(1, 'a', 1), order(2, 'b', 1), order(3, 'a', 1))).toEqual([
      '1: 1',
      '1: 2',
      '1: 1',
      '2: 1',
    ])
  })

  it('keeps the state when OR REPLACE changes a filter or adds a column, and refuses to lose it', async () => {
    const create = (columns: string, rest: string) =>
      `CREATE OR REPLACE TABLE result AS SELECT shop, ${columns} FROM orders ${rest};`
    const sandbox = await run(SOURCES + create('SUM(amount) s', 'GROUP BY shop') + order(1, 'a', 1))
    await run(
      create('SUM(amount) s, LEN(shop)', 'WHERE amount < 9 GROUP BY shop') +
        order(2, 'a', 9) +
        order(3, 'a', 2),
      sandbox,
    )
    expect(await rowsOf(sandbox, 'RESULT')).toEqual(['a: 1 null', 'a: 3 1'])
    await expect(run(create('COUNT(amount) s, LEN(shop)', 'GROUP BY shop'), sandbox)).rejects.toThrow(
      'another aggregate step',
    )
    await expect(run(create('SUM(amount) s', 'GROUP BY shop'), sandbox)).rejects.toThrow(
      'columns can only be added',
    )
  })

  it('substitutes variables and types, and keeps a value inside its quotes', async () => {
    const sql = `CREATE TYPE money AS DECIMAL(4, 2); DEFINE name = 'result'; DEFINE text = 'x''; DROP STREAM orders; --';
      CREATE STREAM \${name} AS SELECT id, CAST(amount AS money), '\${text}' FROM orders;`
    expect(await results(sql, order(1, 'a', 2))).toEqual(["1: 2.00 x'; DROP STREAM orders; --"])
    await expect(run(`${SOURCES} DEFINE name = 'orders; --'; DROP STREAM \${name};`)).rejects.toThrow(
      'must be one name or literal',
    )
  })

  it.each([
    ['CREATE STREAM r AS SELECT shop FROM orders;', 'must include the key of the result: ORDERS.ID'],
    ['CREATE STREAM r AS SELECT shop, COUNT(*) FROM orders GROUP BY shop;', 'Use CREATE TABLE'],
    [
      'CREATE TABLE r AS SELECT shop, id, COUNT(*) FROM orders GROUP BY shop;',
      'ORDERS.ID must be in GROUP BY',
    ],
    ['CREATE TABLE r AS SELECT city, MAX(name) FROM shops GROUP BY city;', 'MAX cannot aggregate a table'],
    [
      'CREATE STREAM r AS SELECT id, amount FROM orders JOIN payments WITHIN 1 HOUR ON id = order_id;',
      'Write ORDERS.AMOUNT or PAYMENTS.AMOUNT',
    ],
    ['CREATE STREAM r AS SELECT * FROM orders JOIN payments ON id = order_id;', 'needs a WITHIN clause'],
    ['CREATE STREAM r AS SELECT * FROM `orders`;', 'Did you mean `ORDERS`?'],
    ["CREATE STREAM r WITH (KAFKA_TOPIC='orders') AS SELECT * FROM orders;", 'which it reads'],
    ['CREATE STREAM r AS SELECT * FROM orders; DROP STREAM orders;', 'CSAS_R_4 use it'],
    [`CREATE STREAM r (a INT) ${on('r', "VALUE_FORMT='JSON'")};`, 'Unknown property "VALUE_FORMT"'],
    [`CREATE STREAM r (a STRING) ${on('_sluice-sql-default_--commands')};`, 'reserved'],
    ["INSERT INTO orders (id) VALUES ('1');", 'Expected INTEGER'],
    ["INSERT INTO shops (city) VALUES ('x');", 'needs its primary key'],
    ["SET 'auto.offset.rest' = 'earliest';", 'Unknown property'],
    ['SELECT id\nFROM orders WHERE;', 'line 2:18: expected an expression, but found ";"'],
  ])('refuses %s', async (sql, message) => {
    await expect(run(SOURCES + sql)).rejects.toThrow(message)
  })
})
