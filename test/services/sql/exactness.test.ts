/** A value is ksqlDB's, or the statement or the row says why not. */

import { describe, expect, it } from 'vitest'
import { writeFrame } from '../../../src/serde/framing.ts'
import { Decimal } from '../../../src/serde/values.ts'
import { compilePattern } from '../../../src/services/connect/config/patterns.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { printField } from '../../../src/services/sql/types/sql-types.ts'
import { LENIENT, on, rowsOf, run } from './sandbox.ts'

const SOURCE = `CREATE STREAM s (k INT KEY, n INT, t STRING) ${on('s')};`
const containing = (text) => expect.stringContaining(text)
const columnsOf = (sandbox, name) =>
  sandbox.catalog.sources.get(name).columns.map(printField).join(', ').replaceAll('`', '')

/** The values for each row, and the processing log. */
async function evaluate(expression: string, ...rows: string[]) {
  const inserts = rows.map((row) => `INSERT INTO s VALUES (1, ${row});`).join('')
  const sandbox = await run(
    `${LENIENT} ${SOURCE} CREATE STREAM r AS SELECT k, ${expression} FROM s; ${inserts}`,
  )
  return [(await rowsOf(sandbox, 'R')).map((row) => row.slice(3)), sandbox.processingLog]
}

const tableOf = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => line.trim().split(' ==> '))
const JULY = 'FROM_UNIXTIME(1720000000000)'

it.each(
  tableOf(String.raw`
  REGEXP_REPLACE('pin 1234', '[\d&&[^0]]', '*') ==> pin ****
  REGEXP_REPLACE('a1', '\p{Alpha}', '_') ==> _1
  REGEXP_REPLACE('añb', '\u00f1', '_') ==> a_b
  REGEXP_REPLACE('ab', '(?<x>a)(b)', '$2$10\$') ==> ba0$
  REGEXP_SPLIT_TO_ARRAY('a,b,,', ',*') ==> [a, , b]
  REGEXP_SPLIT_TO_ARRAY('a,b,,', ',') ==> [a, b, , ]
  FORMAT_TIMESTAMP(${JULY}, 'YYYY-MM-dd') ==> 2024-07-03
  FORMAT_TIMESTAMP(${JULY}, 'HH:mm z', 'Europe/Berlin') ==> 11:46 CEST
  FORMAT_TIMESTAMP(${JULY}, 'z', 'Asia/Tokyo') ==> JST
  FORMAT_TIMESTAMP(${JULY}, 'z') ==> GMT
  PARSE_TIMESTAMP('2024-07-03 12:00 +0530 IST', 'yyyy-MM-dd HH:mm Z z') ==> 2024-07-03T06:30:00.000
  PARSE_TIMESTAMP('2024-07-03 12:00 EAT', 'yyyy-MM-dd HH:mm z') ==> 2024-07-03T09:00:00.000
  PARSE_TIMESTAMP('2024-10-27 02:30+01:00 Europe/Paris', 'yyyy-MM-dd HH:mmXXX VV') ==> 2024-10-27T01:30:00.000
  IS_JSON_STRING('404 Not Found') ==> false
  PARSE_DATE('2024-7-3T10:00', 'yyyy-MM-dd') ==> 2024-07-03
  PARSE_DATE('2024-185', 'uuuu-DDD') ==> 2024-07-03
  JSON_RECORDS('{"city":"Porto","at":["a"]}') ==> {city=Porto, at=["a"]}
  EXTRACTJSONFIELD('{"a":1,"b":"}\""} trailing', '$.a') ==> 1
  JSON_ARRAY_LENGTH('[1, 2] [3]') ==> 2
  ROUND(GEO_DISTANCE(48.1, 11.6, 52.5, 13.4, t)) ==> 506
  GEO_DISTANCE(n, 11.6, 52.5, 13.4) ==> null`),
)('gives %s as %s', async (expression, value) => {
  expect(await evaluate(expression, 'NULL, NULL')).toEqual([[value], []])
})

it.each(
  tableOf(String.raw`
  REGEXP_REPLACE(t, '\d(?=\d{4})', '*') ==> REGEXP_REPLACE: Cannot use the regular expression
  REGEXP_REPLACE(t, CONCAT('(', 'a'), '*') ==> a group is not closed
  REGEXP_REPLACE(t, '[[:digit:]]', '*') ==> In Java, [:digit:] is a list of characters
  REGEXP_REPLACE(t, '(a)', '$2') ==> there is no such group
  REGEXP_EXTRACT('(a)', t, 2) ==> has no group 2
  TRANSFORM(ARRAY[t], x => REGEXP_EXTRACT('(', x)) ==> a group is not closed
  FORMAT_TIMESTAMP(${JULY}, 'yyyy-bb') ==> letters bb are not supported
  FORMAT_TIMESTAMP(${JULY}, 'HHH') ==> Java's time patterns have no HHH
  FORMAT_TIMESTAMP(${JULY}, t, 'Berlin') ==> Unknown time zone
  FORMAT_TIMESTAMP(${JULY}, 'z', 'Pacific/Gambier') ==> name for Pacific/Gambier is not known
  CONVERT_TZ(${JULY}, t, 'BST') ==> BST is ambiguous
  PARSE_TIMESTAMP(t, 'YYYY-MM-dd') ==> For the year, use yyyy
  FORMAT_DATE(FROM_DAYS(n), 'HH') ==> must not have fields of a time
  EXTRACTJSONFIELD(t, 'a') ==> is not a JSON path
  ENCODE(t, 'hex', 'latin') ==> The encoding is hex
  ARRAY_SORT(ARRAY[n], 'UP') ==> The direction is ASC or DESC
  GEO_DISTANCE(n, n, n, n, 'feet') ==> The unit is KM or MILES`),
)('refuses a statement with %s', async (expression, reason) => {
  await expect(evaluate(expression)).rejects.toThrow(reason)
})

it.each(
  tableOf(`
  REGEXP_REPLACE('a', t, '*') ==> (?=a) ==> lookahead
  PARSE_DATE(t, 'yyyy-MM-dd') ==> 2023-02-31 ==> does not match
  PARSE_TIMESTAMP(t, 'EEE yyyy-MM-dd') ==> Mon 2024-07-03 ==> does not match`),
)('logs the row for which %s has no answer', async (expression, text, reason) => {
  expect(await evaluate(expression, `0, '${text}'`)).toEqual([['null'], [containing(reason)]])
})

describe('a decimal', () => {
  const IMPORT = 'syntax = "proto3"; import "confluent/type/decimal.proto";'
  const OPTION =
    '[(confluent.field_meta) = {params: [{key: "precision", value: "9"}, {key: "scale", value: "3"}]}]'
  const fee = (option) => `${IMPORT} message Fee { confluent.type.Decimal amount = 1 ${option}; }`

  async function copy(schema: string, value, dependencies = [], columns = '') {
    const sandbox = new Sandbox()
    const id = await sandbox.schemas.register('fees-value', 'PROTOBUF', schema, { dependencies })
    await run(
      `${LENIENT} CREATE STREAM fees ${columns} ${on('fees', "VALUE_FORMAT='PROTOBUF'")}; CREATE STREAM r AS SELECT * FROM fees;`,
      sandbox,
    )
    const payload = (await sandbox.schemas.byId(id)).parsed.codec().encode(value)
    await sandbox.produce('fees', { key: null, value: writeFrame(id, payload), timestampMs: 0, headers: [] })
    return [columnsOf(sandbox, 'FEES'), await rowsOf(sandbox, 'R'), sandbox.processingLog]
  }
  const amount = Decimal.from('1.125')

  it("has the scale of Confluent's option, whose file need not be imported", async () => {
    expect(await copy(fee(OPTION), { amount })).toEqual(['AMOUNT DECIMAL(9, 3)', [': 1.125'], []])
  })

  it('has it in an imported message too', async () => {
    const schema = 'syntax = "proto3"; import "fee.proto"; message Bill { Fee fee = 1; }'
    expect(await copy(schema, { fee: { amount } }, [{ name: 'fee.proto', schema: fee(OPTION) }])).toEqual([
      'FEE STRUCT<AMOUNT DECIMAL(9, 3)>',
      [': Struct{AMOUNT=1.125}'],
      [],
    ])
  })

  it('holds an unsigned integer beyond BIGINT, which does not wrap around', async () => {
    const unsigned = ['syntax = "proto3"; message Fee { uint64 n = 1; }', { n: 2n ** 63n }, []]
    expect(await copy(...unsigned)).toEqual(['N BIGINT', [], [containing('N: Overflow')]])
    expect(await copy(...unsigned, '(n DECIMAL(20, 0))')).toEqual([
      'N DECIMAL(20, 0)',
      [`: ${2n ** 63n}`],
      [],
    ])
  })

  it('is not rounded to an inferred column', async () => {
    expect(await copy(fee(''), { amount })).toEqual([
      'AMOUNT DECIMAL(64, 0)',
      [],
      [containing('would be rounded')],
    ])
  })

  it('is not rounded from the text of JSON, or inside an inserted value', async () => {
    const sandbox = await run(
      `${LENIENT} CREATE STREAM d (a ARRAY<DECIMAL(3, 1)>) ${on('d')}; CREATE STREAM r AS SELECT * FROM d;`,
    )
    for (const text of ['{"a":["1.25"]}', '{"a":["1.20"]}'])
      await sandbox.produce('d', { key: null, value: Buffer.from(text), timestampMs: 0, headers: [] })
    expect([await rowsOf(sandbox, 'R'), sandbox.processingLog]).toEqual([
      [': [1.2]'],
      [containing('would be rounded')],
    ])
    await expect(run('INSERT INTO d VALUES (ARRAY[1.25]);', sandbox)).rejects.toThrow('would be rounded')
  })
})

it('converts values on their way into a column', async () => {
  const sandbox = await run(`${SOURCE}
    CREATE STREAM pets (p STRUCT<name STRING, age INT>, b BYTES) ${on('pets')};
    INSERT INTO pets VALUES (STRUCT(name := 'Rex'), 'aGk=');
    CREATE STREAM totals (k INT KEY, n DECIMAL(4, 2)) ${on('totals')};
    INSERT INTO totals SELECT k, 7 AS n FROM s;
    INSERT INTO s VALUES (1, 1, 'a');`)
  expect([await rowsOf(sandbox, 'PETS'), await rowsOf(sandbox, 'TOTALS')]).toEqual([
    [': Struct{NAME=Rex} aGk='],
    ['1: 7.00'],
  ])
  await expect(run("INSERT INTO pets (p) VALUES (STRUCT(nmae := 'Rex'));", sandbox)).rejects.toThrow(
    'Column `P`',
  )
  for (const literal of ['700', '0.125'])
    await expect(run(`INSERT INTO totals SELECT k, ${literal} AS n FROM s;`, sandbox)).rejects.toThrow(
      'The query returns',
    )
})

it('names columns with the lowest free numbers, and has no key format without a key', async () => {
  const sandbox = await run(`SET 'ksql.create.or.replace.enabled' = 'true';
    CREATE STREAM a (ksql_col_1 INT) ${on('a')};
    CREATE STREAM b AS SELECT ksql_col_1 + 1, ksql_col_1 * 2 FROM a PARTITION BY NULL;`)
  expect(columnsOf(sandbox, 'B')).toBe('KSQL_COL_0 INTEGER, KSQL_COL_2 INTEGER')
  expect(sandbox.catalog.sources.get('B').keyFormat.name).toBe('NONE')
})

it('reads a key that PARTITION BY has made of a pseudo-column', async () => {
  const sandbox = await run(`${SOURCE}
    CREATE STREAM a AS SELECT * FROM s PARTITION BY ROWOFFSET;
    CREATE STREAM b AS SELECT * FROM a WHERE ROWOFFSET = 1;
    INSERT INTO s VALUES (7, 1, 'a'); INSERT INTO s VALUES (8, 2, 'b');`)
  expect(columnsOf(sandbox, 'B')).toBe('ROWOFFSET BIGINT, N INTEGER, T STRING, K INTEGER')
  expect(await rowsOf(sandbox, 'B')).toEqual(['1: 2 b 8'])
})

it.each(
  tableOf(`
  CREATE TABLE r AS SELECT k, COUNT(*) FROM s GROUP BY k HAVING MAX(n) > 'x' ==> Cannot compare MAX(S.N) (INTEGER)
  CREATE TABLE r AS SELECT COUNT(*) FROM s ==> COUNT needs a GROUP BY
  CREATE STREAM r AS SELECT * FROM shop.orders ==> first declare it with CREATE STREAM
  CREATE STREAM r AS SELECT * FROM orders ==> first declare it with CREATE STREAM
  CREATE STREAM r (v INT) ${on('r', "VALUE_FORMAT='JSON', WINDOW_TYPE='SESSION'")} ==> WINDOW_TYPE needs a key column
  CREATE STREAM r (v INT, a BYTES HEADER('x'), b BYTES HEADER('x')) ${on('r')} ==> Two columns have the header "x"
  SET 'ksql.lambdas.enabled' = 'false' ==> can only be true`),
)('refuses %s', async (statement, reason) => {
  await expect(run(`${SOURCE} ${statement};`)).rejects.toThrow(reason)
})

describe("a row's budget", () => {
  const SERIES = 'GENERATE_SERIES(1, n)'
  const LONG = "LPAD('', n, 'a')"

  it.each([
    `ARRAY_LENGTH(TRANSFORM(${SERIES}, x => GENERATE_SERIES(1, n)))`,
    `LEN(REDUCE(${SERIES}, t, (text, x) => text + text))`,
    `LEN(REPLACE(${LONG}, 'a', ${LONG}))`,
    `LEN(ARRAY_JOIN(${SERIES}, ${LONG}))`,
    `LEN(REGEXP_REPLACE(${LONG}, 'a', ${LONG}))`,
    `REGEXP_EXTRACT('(?:a?){900}b', ${LONG})`,
    `INSTR(${LONG} + ${LONG}, ${LONG} + 'b')`,
    `COALESCE(LEN(REPLACE(${LONG}, 'a', ${LONG})), 0)`,
  ])('ends %s, and is whole again for the next row', async (expression) => {
    const [values, log] = await evaluate(expression, "100000, 'a'", "2, 'a'")
    expect(values[0]).toBe('null')
    expect(values).toEqual([values[0], ...(await evaluate(expression, "2, 'a'"))[0]])
    expect(log).toEqual([containing('The row takes more work than its budget')])
  })

  it.each([
    [Array(8).fill(`${LONG} LIKE '%NullPointerException%'`).join(' OR '), 'false'],
    [
      `LEN(REGEXP_REPLACE(LPAD('', n, 'to a@b.org '), '[a-z.]{1,64}@[a-z.]{1,255}[.][a-z]{2,6}', '*')) < n`,
      'true',
    ],
  ])('covers a large ordinary row in %s', async (expression, value) => {
    expect(await evaluate(expression, "300000, ''")).toEqual([[value], []])
  })

  it('covers a lambda that searches a large column', async () => {
    const sandbox =
      await run(`${SOURCE} CREATE STREAM r AS SELECT k, ARRAY_LENGTH(FILTER(a, x => ARRAY_CONTAINS(a, x)))
      FROM (SELECT k, TRANSFORM(${SERIES}, i => LPAD(CAST(i AS STRING), 36, '0')) AS a FROM s); INSERT INTO s VALUES (1, 1200, '');`)
    expect(await rowsOf(sandbox, 'R')).toEqual(['1: 1200'])
  })

  it('has the size that the query was created with', async () => {
    const sandbox = await run(`${LENIENT} ${SOURCE} SET 'ksql.query.row.budget'='100';
      CREATE STREAM r AS SELECT k, LEN(${LONG}) FROM s; INSERT INTO s VALUES (1, 50, ''); INSERT INTO s VALUES (1, 200, '');`)
    expect(await rowsOf(sandbox, 'R')).toEqual(['1: 50', '1: null'])
  })

  it('charges a subscript in a lambda only for its item', async () => {
    const sandbox = await run(`${SOURCE} CREATE STREAM r AS
      SELECT k, ARRAY_LENGTH(TRANSFORM(a, i => a[i])) FROM (SELECT k, ${SERIES} AS a FROM s); INSERT INTO s VALUES (1, 20000, '');`)
    expect(await rowsOf(sandbox, 'R')).toEqual(['1: 20000'])
  })

  it('is shared by the rows that table functions make of a row', async () => {
    const [values, log] = await evaluate(`EXPLODE(${SERIES}), LEN(${LONG})`, "100000, ''", "2, ''")
    expect(values.length).toBeLessThan(500)
    expect(values.slice(-3)).toEqual([`${values.length - 2} 100000`, '1 2', '2 2'])
    expect(log.at(-1)).toContain('Dropped the remaining rows of a table function')
  })
})

it.each([
  [String.raw`[()[\]{}]`, 'x(1)[2]', 'x12'],
  [String.raw`\[[^[\]]*\]`, 'a[b]c', 'ac'],
  ['[][]', 'a[b]', 'ab'],
  ['[&&|]', 'a&b|c', 'abc'],
  [String.raw`\41|\p{Any}$`, 'a!bc', 'ab'],
])(
  'keeps the meaning of %s, which only RE2 accepts, outside a new constant',
  async (pattern, text, replaced) => {
    expect(await evaluate(`REGEXP_REPLACE('${text}', t, '')`, `1, '${pattern}'`)).toEqual([[replaced], []])
    await expect(evaluate(`REGEXP_REPLACE(t, '${pattern}', '')`)).rejects.toThrow(
      'Cannot use the regular expression',
    )
    expect(compilePattern(pattern).replace(text, '', Infinity)).toBe(replaced)
  },
)

it.each([
  ['AVRO', '{"type":"record","name":"P","fields":[{"name":"price","type":"float"}]}', 9.99],
  ['PROTOBUF', 'syntax = "proto3"; message P { float price = 1; }', 9.99],
  [
    'PROTOBUF',
    `syntax = "proto3"; import "confluent/type/decimal.proto";
    message P { confluent.type.Decimal price = 1 [(confluent.field_meta) = {params: [{key: "scale", value: 2}]}]; }`,
    Decimal.from('9.99'),
  ],
])('reads 9.99 into a DECIMAL from %s %s', async (format, schema, price) => {
  const sandbox = new Sandbox()
  const id = await sandbox.schemas.register('p-value', format, schema)
  await run(
    `CREATE STREAM p (price DECIMAL(10, 2)) WITH (KAFKA_TOPIC='p', PARTITIONS=1, VALUE_FORMAT='${format}');
    CREATE STREAM r WITH (VALUE_FORMAT='JSON') AS SELECT * FROM p;`,
    sandbox,
  )
  const codec = (await sandbox.schemas.byId(id)).parsed.codec()
  await sandbox.produce('p', {
    key: null,
    value: writeFrame(id, codec.encode({ price })),
    timestampMs: 0,
    headers: [],
  })
  expect([await rowsOf(sandbox, 'R'), sandbox.processingLog]).toEqual([[containing('9.99')], []])
})
