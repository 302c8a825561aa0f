/** What the planner refuses, where it repartitions, which topics it creates, and which keys a pull query reads. */
import { describe, expect, it } from 'vitest'
import { planCommand, plannerInput } from '../../../src/services/sql/planner/commands.ts'
import { inputsOf } from '../../../src/services/sql/planner/plan.ts'
import { planPull } from '../../../src/services/sql/planner/pull.ts'
import { planSelect } from '../../../src/services/sql/planner/select.ts'
import { keyColumnsOf } from '../../../src/services/sql/server/push-query.ts'
import { splitStatements } from '../../../src/services/sql/syntax/lexer.ts'
import { on, run } from './sandbox.ts'

const windowed = (type, size = ", WINDOW_SIZE='1 SECOND'") =>
  `VALUE_FORMAT='JSON', WINDOW_TYPE='${type}'${size}`
const SOURCES = `
  CREATE STREAM s (k INT KEY, v STRING, n BIGINT) ${on('s')};
  CREATE STREAM s2 (k INT KEY, w STRING) ${on('s2')};
  CREATE STREAM wide (k INT KEY, w STRING) ${on('wide', "VALUE_FORMAT='JSON', PARTITIONS=3, REPLICAS=2")};
  CREATE STREAM json (k INT KEY, w STRING) ${on('json', "FORMAT='JSON'")};
  CREATE STREAM avro (k INT KEY, w STRING) ${on('avro', "FORMAT='AVRO'")};
  CREATE STREAM timed (k INT KEY, w STRING) ${on('timed', windowed('TUMBLING'))};
  CREATE STREAM hops (k INT KEY, w STRING) ${on('hops', windowed('HOPPING'))};
  CREATE STREAM sessions (k INT KEY, w STRING) ${on('sessions', windowed('SESSION', ''))};
  CREATE TABLE t (k INT PRIMARY KEY, ref INT) ${on('t')};
  CREATE TABLE ta (k INT PRIMARY KEY, w STRING) ${on('ta', "FORMAT='AVRO'")};
  CREATE SOURCE STREAM fixed (k INT KEY, v STRING, n BIGINT) ${on('fixed')};
  CREATE SOURCE TABLE u (k INT PRIMARY KEY, w STRING) ${on('u')};
  CREATE SOURCE TABLE names (name STRING PRIMARY KEY, w STRING) ${on('names')};
  CREATE SOURCE TABLE prices (p DECIMAL(3, 1) PRIMARY KEY, w STRING) ${on('prices', "FORMAT='JSON'")};
  CREATE SOURCE TABLE pairs (a INT PRIMARY KEY, b STRING PRIMARY KEY, w STRING) ${on('pairs', "FORMAT='JSON'")};
  CREATE TABLE counts AS SELECT k, COUNT(*) AS c FROM s2 WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY k;`
const base = await run(SOURCES)

/** Runs all statements but the last on a copy of the catalog, and plans that one. */
async function plan(sql) {
  const statements = splitStatements(sql).map(({ text }) => text)
  const sandbox = statements.length > 1 ? await run(SOURCES + statements.slice(0, -1).join('')) : base
  const { catalog, functions, config, schemas } = sandbox
  const topics = {
    describe: async (name) =>
      sandbox.topics.get(name) ?? (name === 'x' ? { partitions: 1, replicas: 1 } : null),
  }
  const { statement, text } = sandbox.session.parse(statements.at(-1), catalog)
  const input = { text, catalog, functions, config, schemas, topics }
  if (statement.kind === 'insert-values' || statement.kind === 'set') return await sandbox.execute(text)
  if (statement.kind !== 'query') return await planCommand(statement, input)
  const { query } = statement
  return query.emit
    ? planSelect(query, true, await plannerInput(query, input))
    : planPull(query, await plannerInput(query, input))
}

/** Each line is SQL, and what `describe` makes of its plan, or `!` and a part of its error. */
async function check(table, describePlan = () => 'ok') {
  const wrong = []
  for (const line of table.trim().split('\n')) {
    const [sql, expected] = line.split(' ==> ')
    const actual = await plan(`${sql};`).then(describePlan, ({ name, message }) =>
      name === 'TypeError' ? message : `! ${message}`,
    )
    const isRight = expected.startsWith('! ')
      ? actual.startsWith('! ') && actual.includes(expected.slice(2))
      : actual === expected
    if (!isRight) wrong.push(`${sql} ==> ${actual}`)
  }
  expect(wrong).toEqual([])
}

const x = (columns, more = '') =>
  `CREATE STREAM x (${columns}) WITH (KAFKA_TOPIC='x', VALUE_FORMAT='JSON'${more})`
const formatted = (columns, clause) => `CREATE STREAM x (${columns}) WITH (KAFKA_TOPIC='x', ${clause})`

it('checks the columns and properties of a declared source', () =>
  check(`
${x('a INT, a INT')} ==> ! Two columns have the name \`A\`
${x('ROWTIME BIGINT')} ==> ! ROWTIME is a reserved column name
${x('k INT PRIMARY KEY')} ==> ! the key of a stream is declared with KEY
CREATE TABLE x (k INT KEY) ${on('x')} ==> ! declared with PRIMARY KEY
CREATE TABLE x (a INT) ${on('x')} ==> ! A table needs a PRIMARY KEY
${formatted('k ARRAY<STRUCT<m MAP<STRING, INT>>> KEY', "FORMAT='JSON'")} ==> ! contains a MAP
${x("a INT, h STRING HEADER('h')")} ==> ! The HEADER column \`H\` must be BYTES
${x('a INT, h BYTES HEADERS')} ==> ! The HEADERS column \`H\` must be ARRAY<STRUCT<
CREATE STREAM \`a b\` (a INT) ${on('x')} ==> ! must have 1 to 200 letters
CREATE STREAM x (a INT) ${on('a b')} ==> ! is not a valid topic name
CREATE STREAM x (a INT) ==> ! needs KAFKA_TOPIC
CREATE STREAM x (a INT) WITH (KAFKA_TOPIC='x', VALUE_FORMAT=NULL) ==> ! needs a VALUE_FORMAT
CREATE STREAM x ${on('x')} ==> ! the format JSON has no schema to infer them from
CREATE STREAM x ${on('x', "VALUE_FORMAT='AVRO'")} ==> ! no subject x-value to infer the value columns from. Declare them.
${formatted('a INT', "FORMAT='AVRO'")} ==> ! Declare them, or set KEY_FORMAT='NONE'.
CREATE STREAM x ${on('x', "VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=99")} ==> ! no schema with the id 99
CREATE STREAM x ${on('x', "VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=1")} ==> ! is INTEGER, and not a record
CREATE STREAM x ${on('avro', "VALUE_FORMAT='PROTOBUF'")} ==> ! is of type AVRO, which the format PROTOBUF cannot use
${formatted('a INT', "VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=2")} ==> ! or set VALUE_SCHEMA_ID, but not both
${formatted('a INT', "FORMAT='XML'")} ==> ! Unknown format "XML"
${x('a INT', ", FORMAT='JSON'")} ==> ! Set either FORMAT
${x('a INT', ", VALUE_FORMAT='JSON'")} ==> ! the property VALUE_FORMAT is set twice
${x('a INT', ', PARTITIONS=0')} ==> ! PARTITIONS must be an integer from 1 to 2147483647
${x('a INT', ', PARTITIONS=2147483648')} ==> ! PARTITIONS must be an integer
${x('a INT', ', PARTITIONS=1.5')} ==> ! PARTITIONS must be an integer
${x('a INT', ', PARTITIONS=2147483647')} ==> ! Topic x exists with 1 partitions, not 2147483647
${x('a INT', ', REPLICAS=2')} ==> ! exists with 1 replicas, not 2
${x('a INT', ", CLEANUP_POLICY='compact'")} ==> ! is delete, and cannot be chosen
${x('a INT', ", CLEANUP_POLICY='DELETE', 'partitions'=1")} ==> ok
CREATE TABLE x (k INT PRIMARY KEY) ${on('x', "FORMAT='JSON', RETENTION_MS=1")} ==> ! RETENTION_MS applies only
CREATE STREAM x (a INT) ${on('absent')} ==> ! To create it, set PARTITIONS
${x('a INT', ", VALUE_DELIMITER=';'")} ==> ! VALUE_DELIMITER does not apply to the format JSON
${x('a INT', ", VALUE_SCHEMA_FULL_NAME='a'")} ==> ! does not apply to the format JSON
${x('a INT', ', VALUE_SCHEMA_ID=1')} ==> ! does not apply to the format JSON
${x('a INT', ", VALUE_PROTOBUF_NULLABLE_REPRESENTATION='OPTIONAL'")} ==> ! does not apply to the format JSON
${formatted('a INT', "VALUE_FORMAT='AVRO', VALUE_AVRO_SCHEMA_FULL_NAME='a..b'")} ==> ! is not the full name of a schema
${formatted('k INT KEY, a INT', "VALUE_FORMAT='AVRO', VALUE_AVRO_SCHEMA_FULL_NAME='a.b'")} ==> ok
${formatted('a INT', "VALUE_FORMAT='DELIMITED', VALUE_DELIMITER='ab'")} ==> ! must be one character
${formatted('a INT', "VALUE_FORMAT='DELIMITED', VALUE_DELIMITER=' '")} ==> ! must be one character
${formatted('a INT', `VALUE_FORMAT='DELIMITED', VALUE_DELIMITER='"'`)} ==> ! must be one character
${x('a INT', ", WRAP_SINGLE_VALUE='maybe'")} ==> ! WRAP_SINGLE_VALUE must be TRUE or FALSE
${x('a INT, b INT', ', WRAP_SINGLE_VALUE=TRUE')} ==> ! only if there is one value column
${formatted('a INT', "VALUE_FORMAT='PROTOBUF', WRAP_SINGLE_VALUE=FALSE")} ==> ! does not support WRAP_SINGLE_VALUE=FALSE
${formatted('a INT', "VALUE_FORMAT='KAFKA', WRAP_SINGLE_VALUE=TRUE")} ==> ! does not support WRAP_SINGLE_VALUE=TRUE
${x('a INT', ", WINDOW_TYPE='TUMBLING'")} ==> ! WINDOW_SIZE must be set
${x('a INT', ", WINDOW_TYPE='SESSION', WINDOW_SIZE='1 DAY'")} ==> ! and only for those
${x('a INT', ", WINDOW_TYPE='HOPPING', WINDOW_SIZE='0 DAYS'")} ==> ! must be a duration
${x('a INT', ", TIMESTAMP='b'")} ==> ! The TIMESTAMP column \`B\` does not exist
${x('a INT', ", TIMESTAMP='a'")} ==> ! must be a BIGINT, TIMESTAMP or STRING, not INTEGER
${x('a STRING', ", TIMESTAMP='a'")} ==> ok
${x('a BIGINT', ", TIMESTAMP='a', TIMESTAMP_FORMAT='yyyy'")} ==> ! TIMESTAMP_FORMAT applies only
${x('a STRING', ", TIMESTAMP='a', TIMESTAMP_FORMAT='YYYY'")} ==> ! TIMESTAMP_FORMAT: The pattern letters YYYY
${x('k BOOLEAN KEY')} ==> ! The format KAFKA does not support this type
${x('k INT KEY, l INT KEY')} ==> ! The format KAFKA holds one column
${x('k INT KEY', ", KEY_FORMAT='NONE'")} ==> ! The format NONE holds no columns
${x('a MAP<INT, INT>')} ==> ! maps whose keys are not STRING
${formatted('a MAP<INT, INT>', "VALUE_FORMAT='AVRO'")} ==> ! maps whose keys are not STRING
${formatted('`a b` INT', "VALUE_FORMAT='AVRO'")} ==> ! do not fit the format AVRO
${formatted('a ARRAY<INT>', "VALUE_FORMAT='DELIMITED'")} ==> ! does not support ARRAY, MAP and STRUCT
${formatted('a ARRAY<ARRAY<INT>>', "VALUE_FORMAT='PROTOBUF'")} ==> ! an ARRAY of ARRAY
${formatted('a ARRAY<MAP<STRING, INT>>', "VALUE_FORMAT='PROTOBUF'")} ==> ! an ARRAY of MAP
${formatted('`a b` INT', "VALUE_FORMAT='PROTOBUF_NOSR'")} ==> ! is not a valid name in Protobuf
CREATE SOURCE TABLE x (k INT PRIMARY KEY) ${on('x', windowed('TUMBLING'))} ==> ! does not support windowed tables`))

it('checks the clauses of a query', () =>
  check(`
SELECT * FROM s EMIT CHANGES ORDER BY k ==> ! ORDER BY applies only to pull queries
SELECT k FROM s HAVING k > 1 EMIT CHANGES ==> ! HAVING needs a GROUP BY
SELECT k FROM s WINDOW SESSION (1 SECOND) EMIT CHANGES ==> ! WINDOW needs a GROUP BY
SELECT COUNT(*) FROM s GROUP BY k PARTITION BY k EMIT CHANGES ==> ! cannot also have PARTITION BY
SELECT COUNT(*) FROM s GROUP BY k EMIT FINAL ==> ! EMIT FINAL applies only
SELECT COUNT(*) FROM s WINDOW SESSION (1 HOUR) GROUP BY k EMIT FINAL ==> ! as in WINDOW SESSION (…, GRACE PERIOD 1 MINUTE)
SELECT 1 FROM s LEFT JOIN s2 WITHIN 1 DAY ON s.k = s2.k EMIT CHANGES ==> ! as in WITHIN … GRACE PERIOD 1 MINUTE
SELECT k FROM s GROUP BY k EMIT CHANGES ==> ! needs an aggregate function
SELECT k FROM s GROUP BY k HAVING MAX(n) > 1 EMIT CHANGES ==> ok
SELECT COUNT(*) FROM s GROUP BY k, k EMIT CHANGES ==> ! GROUP BY has S.K twice
SELECT COUNT(*) FROM s GROUP BY NULL EMIT CHANGES ==> ! cannot have NULL among its keys
SELECT COUNT(*) FROM s GROUP BY MAP(k := 1) EMIT CHANGES ==> ! contains a MAP
SELECT COUNT(*) FROM s GROUP BY (k + 1) * 2, ARRAY[k, 1] EMIT CHANGES ==> ok
SELECT COUNT(*), WINDOWSTART FROM s GROUP BY k EMIT CHANGES ==> ! Column WINDOWSTART in SELECT does not exist
SELECT COUNT(*), WINDOWSTART FROM timed GROUP BY k EMIT CHANGES ==> ! must be in GROUP BY
SELECT COUNT(*), v FROM s WINDOW SESSION (1 SECOND) GROUP BY k EMIT CHANGES ==> ! S.V must be in GROUP BY
SELECT COUNT(*), s.WINDOWEND FROM s WINDOW SESSION (1 SECOND) GROUP BY k EMIT CHANGES ==> ok
SELECT MAX(COUNT(*)) FROM s GROUP BY k EMIT CHANGES ==> ! not inside another function of its kind
SELECT SUM(v) FROM s GROUP BY k EMIT CHANGES ==> ! does not accept (STRING)
SELECT TOPK(n, k) FROM s GROUP BY k EMIT CHANGES ==> ! Argument 2 of TOPK must be a constant
SELECT TOPK(n, 0) FROM s GROUP BY k EMIT CHANGES ==> ! k must be from 1 to 100000
SELECT TOPK(n, 100001) FROM s GROUP BY k EMIT CHANGES ==> ! k must be from 1 to 100000
SELECT TOPK(n, 100000), LATEST_BY_OFFSET(n, 1) FROM s GROUP BY k EMIT CHANGES ==> ok
SELECT COUNT(*) FROM t WINDOW SESSION (1 SECOND) GROUP BY k EMIT CHANGES ==> ! A table cannot be aggregated in windows
SELECT COUNT(*) FROM s WINDOW TUMBLING (SIZE 0 SECONDS) GROUP BY k EMIT CHANGES ==> ! needs a positive size
SELECT COUNT(*) FROM s WINDOW TUMBLING (SIZE 1 MILLISECOND) GROUP BY k EMIT CHANGES ==> ok
SELECT COUNT(*) FROM s WINDOW HOPPING (SIZE 1 SECOND, ADVANCE BY 2 SECONDS) GROUP BY k EMIT CHANGES ==> ! must advance by at most
SELECT COUNT(*) FROM s WINDOW HOPPING (SIZE 10 SECONDS, ADVANCE BY 1 MILLISECOND) GROUP BY k EMIT CHANGES ==> ok
SELECT COUNT(*) FROM s WINDOW HOPPING (SIZE 11 SECONDS, ADVANCE BY 1 MILLISECOND) GROUP BY k EMIT CHANGES ==> ! at least 1/10000
SELECT COUNT(*) FROM s WINDOW SESSION (1 DAY, RETENTION 1 DAY, GRACE PERIOD 1 SECOND) GROUP BY k EMIT CHANGES ==> ! RETENTION must be at least
SELECT COUNT(*) FROM s WINDOW SESSION (99999999999 DAYS) GROUP BY k EMIT CHANGES ==> ! the duration is too long
SELECT COUNT(*) FROM s WINDOW SESSION (1 WEEK) GROUP BY k EMIT CHANGES ==> ! expected MILLISECONDS, SECONDS
SELECT * FROM t PARTITION BY ref EMIT CHANGES ==> ! PARTITION BY applies only to streams
SELECT EXPLODE(ARRAY[k]) FROM t EMIT CHANGES ==> ! cannot be used on a table
SELECT k FROM s WHERE k EMIT CHANGES ==> ! Expected BOOLEAN
SELECT k, v k FROM s EMIT CHANGES ==> ! Two columns have the name
SELECT k AS ROWTIME FROM s EMIT CHANGES ==> ! cannot be an alias
SELECT ROWOFFSET AS ROWTIME FROM s EMIT CHANGES ==> ! cannot be an alias
SELECT ROWTIME FROM s WHERE ROWTIME > '2026' EMIT CHANGES ==> ok
SELECT k FROM s WHERE n > '2026' EMIT CHANGES ==> ! Cannot compare
SELECT v->* FROM s EMIT CHANGES ==> ! ->* needs a STRUCT
SELECT v.f FROM s EMIT CHANGES ==> ! V is not a stream, table or alias
SELECT s.w FROM s JOIN u ON s.k = u.k EMIT CHANGES ==> ! Column S.W in SELECT does not exist
SELECT * FROM (SELECT * FROM s LIMIT 1) EMIT CHANGES ==> ! A subquery cannot have a LIMIT
SELECT * FROM (SELECT k, k FROM s) EMIT CHANGES ==> ! Two columns have the name
CREATE STREAM r AS SELECT * FROM s LIMIT 1 ==> ! A persistent query cannot have a LIMIT
CREATE STREAM r AS SELECT k FROM s ==> ! SELECT has only the key
CREATE STREAM r AS SELECT k, k AS again, v FROM s ==> ! SELECT has the key twice
CREATE STREAM r AS SELECT * FROM (SELECT v FROM s) ==> ! the key of the subquery
CREATE TABLE r AS SELECT COUNT(*) FROM s GROUP BY LEN(v) ==> ! the key of the result: LEN(V)
CREATE STREAM r AS SELECT k, NULL AS nothing FROM s ==> ! Cast the NULL to a type
CREATE TABLE r AS SELECT * FROM s ==> ! is a stream. Use CREATE STREAM
CREATE TABLE r AS SELECT * FROM counts ==> ! is a windowed table
CREATE STREAM r WITH (FORMAT='AVRO', VALUE_SCHEMA_ID=2) AS SELECT k, v FROM s ==> ! The value columns \`V\` STRING do not match schema 2
CREATE STREAM r WITH (FORMAT='AVRO', VALUE_SCHEMA_ID=2) AS SELECT k, n AS w FROM s ==> ! do not match schema 2
CREATE STREAM r WITH (FORMAT='AVRO', VALUE_SCHEMA_ID=2) AS SELECT k, v AS w, n FROM s ==> ! The value columns \`N\` BIGINT do not match
CREATE STREAM r WITH (FORMAT='AVRO', KEY_SCHEMA_ID=1, VALUE_SCHEMA_ID=2) AS SELECT k, v AS w FROM s ==> ok`))

describe('a join', () => {
  const joined = (from) => `SELECT 1 FROM ${from} EMIT CHANGES`
  const shapeOf = (step) => {
    const inputs = inputsOf(step).map(shapeOf).join(', ')
    if (step.kind === 'source') return step.source.name.toLowerCase()
    if (step.kind === 'project') return inputs
    if (step.kind === 'aggregate') return `${step.keepsKey ? 'aggregate' : 'regroup'}(${inputs})`
    return `${step.kind === 'repartition' ? `to ${step.format?.name ?? 'default'}` : step.kind}(${inputs})`
  }

  it('moves only the side that must move, and a table only if it cannot stay', () =>
    check(
      `
${joined('s JOIN s2 WITHIN 1 DAY ON s.k = s2.k')} ==> join(s, s2)
${joined('s JOIN wide WITHIN 1 DAY ON s.k = wide.k')} ==> join(s, to KAFKA(wide))
${joined('json JOIN s WITHIN 1 DAY ON s.k = json.k')} ==> join(json, to JSON(s))
${joined('avro JOIN json WITHIN 1 DAY ON avro.k = json.k')} ==> join(to JSON(avro), json)
${joined('s JOIN s2 WITHIN 1 DAY ON v = w')} ==> join(to default(rekey(s)), to default(rekey(s2)))
${joined('json JOIN t ON json.k = t.k')} ==> join(to KAFKA(json), t)
${joined('s JOIN ta ON s.k = ta.k')} ==> join(s, to KAFKA(ta))
${joined('avro JOIN ta ON avro.k = ta.k')} ==> join(to default(avro), to default(ta))
${joined('t JOIN u ON ref = u.k')} ==> foreign-key-join(t, u)
${joined('t JOIN ta ON ref = ta.k')} ==> foreign-key-join(t, to default(ta))
${joined('s JOIN t ON s.k = t.k JOIN u ON t.k = u.k')} ==> join(join(s, t), u)
${joined('s FULL JOIN s2 WITHIN 1 DAY GRACE PERIOD 1 DAY ON s.k = s2.k JOIN u ON s.k = u.k')} ==> join(to KAFKA(rekey(join(s, s2))), u)
${joined('timed JOIN hops WITHIN 1 DAY ON timed.k = hops.k')} ==> join(timed, hops)
${joined('s JOIN (SELECT k, MAX(w) FROM s2 GROUP BY k) g ON s.k = g.k')} ==> join(s, aggregate(s2))
${joined('s JOIN (SELECT w, MAX(k) FROM s2 GROUP BY w) g ON v = w')} ==> join(to default(rekey(s)), to default(regroup(s2)))
${formatted('k INT KEY, w STRING', "FORMAT='DELIMITED', KEY_DELIMITER=';'")}; CREATE STREAM y (k INT KEY) ${on('y', "FORMAT='DELIMITED'")}; ${joined('x JOIN y WITHIN 1 DAY ON x.k = y.k')} ==> join(x, to DELIMITED(y))
SELECT COUNT(*) FROM t GROUP BY k EMIT CHANGES ==> regroup(t)
SELECT COUNT(*) FROM timed GROUP BY k EMIT CHANGES ==> regroup(timed)
SELECT COUNT(*) FROM (SELECT * FROM s PARTITION BY v) GROUP BY v EMIT CHANGES ==> regroup(rekey(s))
SELECT * FROM s PARTITION BY k EMIT CHANGES ==> s`,
      ({ step }) => shapeOf(step),
    ))

  it('is refused with the reason', () =>
    check(`
${joined('s JOIN t ON s.k > t.k')} ==> ! must be one equality
${joined('s JOIN t ON TRUE')} ==> ! must be one equality
${joined('s JOIN t ON s.k = 1')} ==> ! the columns of exactly one source
${joined('s JOIN t ON t.k = ref')} ==> ! must compare T with a source before it
${joined('s JOIN t ON n = t.k')} ==> ! S.N (BIGINT) with T.K (INTEGER). Add a CAST
${joined('t JOIN s ON s.k = t.k')} ==> ! A table cannot join a stream
${joined('s JOIN t WITHIN 1 DAY ON s.k = t.k')} ==> ! WITHIN applies only
${joined('s JOIN t ON s.k = ref')} ==> ! on its whole primary key
${joined('s JOIN pairs ON k = a')} ==> ! on its whole primary key
${joined('s RIGHT JOIN t ON s.k = t.k')} ==> ! with JOIN or LEFT JOIN
${joined('s FULL JOIN t ON s.k = t.k')} ==> ! with JOIN or LEFT JOIN
${joined('t RIGHT JOIN u ON ref = u.k')} ==> ! A join on a foreign key is a JOIN or a LEFT JOIN
${joined('s JOIN timed WITHIN 1 DAY ON s.k = timed.k')} ==> ! only join another windowed source
${joined('sessions JOIN timed WITHIN 1 DAY ON sessions.k = timed.k')} ==> ! with session windows can only join
${joined('hops JOIN timed WITHIN 1 DAY ON LEN(hops.w) = timed.k')} ==> ! are joined on their keys
${joined('hops JOIN timed WITHIN 1 DAY ON hops.k = LEN(timed.w)')} ==> ! are joined on their keys
${joined('s a JOIN s b WITHIN 1 DAY ON a.k = b.k')} ==> ! can read it only once
${joined('s a JOIN t a ON a.k = a.k')} ==> ! The name or alias A is used twice
${joined(`s${' JOIN t ON s.k = t.k'.repeat(21)}`)} ==> ! at most 20 joins`))
})

it('names the columns of a result, reads only those that it uses, and finds its key', async () => {
  await check(
    `
SELECT * FROM timed EMIT CHANGES ==> K WINDOWSTART WINDOWEND W
SELECT u.*, s.k, v FROM s JOIN u ON s.k = u.k EMIT CHANGES ==> U_K U_W S_K V
SELECT 1, 2 FROM (SELECT k AS ksql_col_4 FROM s) EMIT CHANGES ==> KSQL_COL_0 KSQL_COL_1
SELECT STRUCT(a := 1)->a, STRUCT(a := 1)->a, STRUCT(b_2 := 1)->b_2 FROM s EMIT CHANGES ==> A A_1 B_2`,
    ({ step }) => step.columns.map(({ name }) => name).join(' '),
  )
  await check('SELECT v FROM s WHERE ROWTIME > 0 EMIT CHANGES ==> ROWTIME K V', ({ step }) =>
    step.input.columns.map(({ name }) => name).join(' '),
  )
  await check(
    `
SELECT w, b, a FROM pairs EMIT CHANGES ==> 2,1
SELECT w, b FROM pairs EMIT CHANGES ==> undefined
SELECT c, WINDOWSTART, k FROM counts EMIT CHANGES ==> 2,1
SELECT c, WINDOWEND, k FROM counts EMIT CHANGES ==> undefined
SELECT k FROM s EMIT CHANGES ==> undefined`,
    (selection) => String(keyColumnsOf(selection)),
  )
})

describe('a pull query', () => {
  it('looks up keys, scans a range, or scans the table', () =>
    check(
      `
SELECT * FROM u WHERE k = 1 ==> [[1]]
SELECT * FROM u WHERE w = 'a' AND (2 = k OR k IN (3, 2)) ==> [[2],[3]]
SELECT * FROM u WHERE k = 1.0 ==> [[1]]
SELECT * FROM u WHERE k = CAST(NULL AS INT) ==> []
SELECT * FROM u WHERE k = 1.5 ==> null..null
SELECT * FROM u WHERE k = 1 OR w = 'a' ==> null..null
SELECT * FROM u WHERE w = 'a' AND (k = 1 OR TRUE) ==> null..null
SELECT * FROM u WHERE k = LEN(w) AND k <> 1 AND NOT k = 2 ==> null..null
SELECT * FROM u WHERE k > 1 ==> 1..null
SELECT * FROM u WHERE 5 > k AND 1 <= k ==> 1..5
SELECT * FROM u WHERE k >= 1 AND k < 9 AND k BETWEEN 2 AND 7 AND k > 0 AND k <= 8 ==> 2..7
SELECT * FROM (SELECT * FROM u WHERE k = 1) WHERE k = 2 ==> [[1]]
SELECT * FROM names WHERE name >= 'a' ==> a..null
SELECT * FROM names WHERE name >= 'é' ==> null..null
SELECT * FROM prices WHERE p > 1.5 ==> null..null
SELECT * FROM pairs WHERE a IN (1, 2) AND b = 'x' ==> [[1,"x"],[2,"x"]]
SELECT * FROM pairs WHERE (a = 1 AND b = 'x') OR (a = 2 AND b = 'y') ==> [[1,"x"],[2,"y"]]
SELECT * FROM pairs WHERE a = 1 ==> null..null
SELECT * FROM pairs WHERE b = 'x' ==> null..null
SELECT * FROM counts WHERE k > 1 ==> null..null
SELECT * FROM s WHERE k = 1 ==> null..null`,
      ({ keys, keyBounds }) => (keys === null ? `${keyBounds.from}..${keyBounds.to}` : JSON.stringify(keys)),
    ))

  it('looks up at most 10,000 keys, bounds its windows, and marks its key columns', async () => {
    const list = (length) => Array.from({ length }, (_, index) => index).join()
    const lookUps = (length) =>
      `SELECT * FROM pairs WHERE a IN (${list(100)}) AND b IN ('${list(length).replaceAll(',', "','")}')`
    await check(`${lookUps(100)} ==> 10000\n${lookUps(101)} ==> undefined`, ({ keys }) =>
      String(keys?.length),
    )
    await check(
      "SELECT * FROM counts WHERE WINDOWSTART = '1970-01-01T00:00:01' ==> 1000 1000",
      ({ windowStart }) => `${windowStart.from} ${windowStart.to}`,
    )
    await check(
      `
SELECT *, k + 1 FROM counts ==> true true true false false
SELECT k FROM (SELECT w AS k FROM u) ==> false
SELECT k FROM s ==> false`,
      ({ columns }) => columns.map(({ isKey }) => isKey).join(' '),
    )
  })

  it('is refused with the reason', () => {
    const off = (name) => `SET 'ksql.query.pull.${name}.enabled'='false';`
    return check(`
SELECT * FROM t ==> ! No query holds the rows of table T
SELECT * FROM s JOIN u ON s.k = u.k ==> ! A pull query cannot have JOIN
SELECT COUNT(*) FROM u GROUP BY k ==> ! cannot have GROUP BY
SELECT * FROM u ORDER BY k ==> ! ORDER BY needs a LIMIT
SELECT * FROM u ORDER BY k LIMIT 100001 ==> ! of at most 100000
SELECT * FROM u ORDER BY k ASC LIMIT 100000 ==> ok
SELECT * FROM u ORDER BY 3 LIMIT 1 ==> ! ORDER BY 3: SELECT has 2 columns
SELECT * FROM u ORDER BY 'a' LIMIT 1 ==> ok
SELECT * FROM u ORDER BY ARRAY[k] LIMIT 1 ==> ! has no order
SELECT k, w AS k FROM u ==> ! Two columns have the name
SELECT k FROM u WHERE ROWOFFSET > 0 ==> ! cannot use ROWOFFSET
SELECT * FROM (SELECT * FROM u LIMIT 1) ==> ! cannot have LIMIT or EMIT
SELECT * FROM (SELECT * FROM u EMIT CHANGES) ==> ! cannot have LIMIT or EMIT
${off('limit.clause')} SELECT * FROM u LIMIT 1 ==> ! LIMIT is disabled
${off('limit.clause')} SELECT * FROM u ==> ok
${off('table.scan')} SELECT * FROM u ==> ! needs a table scan
${off('table.scan')} SELECT * FROM u WHERE k < 1 ==> ok
${off('table.scan')} SELECT * FROM s ==> ok
${off('table.scan')} ${off('range.scan')} SELECT * FROM u WHERE k < 1 ==> ! needs a table scan
${off('table.scan')} ${off('range.scan')} SELECT * FROM u WHERE k = 1 ==> ok`)
  })
})

it('creates a topic like that of the first source, and keeps windows for as long as they can change', () =>
  check(
    `
CREATE STREAM r AS SELECT * FROM wide ==> R 3 2 delete
CREATE STREAM r WITH (PARTITIONS=5, REPLICAS=1, RETENTION_MS=-1) AS SELECT * FROM wide ==> R 5 1 delete -1
CREATE TABLE r AS SELECT k, COUNT(*) FROM wide GROUP BY k ==> R 3 2 compact
CREATE TABLE r AS SELECT k, COUNT(*) FROM s WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k ==> R 1 1 compact,delete 604800000
CREATE TABLE r AS SELECT k, COUNT(*) FROM s WINDOW TUMBLING (SIZE 10 DAYS) GROUP BY k ==> R 1 1 compact,delete 950400000
CREATE TABLE r AS SELECT k, COUNT(*) FROM s WINDOW SESSION (1 HOUR, RETENTION 10 DAYS) GROUP BY k ==> R 1 1 compact,delete 864000000
CREATE STREAM r (k INT KEY) ${on('r', `${windowed('TUMBLING')}, PARTITIONS=2`)} ==> r 2  delete`,
    ({ newTopic: { name, partitions, replicas, configs } }) =>
      [name, partitions, replicas, ...Object.values(configs)].join(' '),
  ))

it('changes the catalog only in ways that keep records and state readable', () => {
  const replacing = (kind, first, second) =>
    `CREATE ${kind} r AS SELECT ${first}; CREATE OR REPLACE ${kind} r AS SELECT ${second}`
  const joining = (within) => `s.k, w FROM s JOIN s2 WITHIN ${within} ON s.k = s2.k`
  return check(
    `
CREATE STREAM s (a INT) ${on('x')} ==> ! A stream with the name \`S\` already exists
CREATE TABLE IF NOT EXISTS t (k INT PRIMARY KEY) ${on('x')} ==> table/\`T\`/create A table with the name \`T\` already exists
CREATE TABLE x (k INT PRIMARY KEY) ${on('x')} ==> table/\`X\`/create Table created sources
CREATE SOURCE TABLE \`a-b\` (k INT PRIMARY KEY) ${on('x')} ==> table/\`a-b\`/create Table created sources CST_A_B_16
CREATE OR REPLACE SOURCE STREAM x (a INT) ${on('x')} ==> ! CREATE SOURCE does not support OR REPLACE
CREATE OR REPLACE STREAM fixed (k INT KEY, v STRING, n BIGINT) ${on('fixed')} ==> ! CREATE SOURCE does not support that
CREATE OR REPLACE TABLE counts (k INT PRIMARY KEY) ${on('x')} ==> ! without a query
CREATE OR REPLACE STREAM s2 (k INT KEY, w STRING) ${on('x')} ==> ! its topic would change
CREATE OR REPLACE STREAM s2 (k INT KEY, w STRING) ${on('s2', "FORMAT='JSON'")} ==> ! its key format would change
CREATE OR REPLACE STREAM s2 (k INT KEY, w INT) ${on('s2')} ==> ! columns can only be added
${replacing('STREAM', 'k, v FROM s', 'k, v, n FROM s WHERE n > 0')} ==> stream/\`R\`/create Created query with ID CSAS_R_16 sources CSAS_R_16
${replacing('STREAM', 'k, v FROM s', 'k, v FROM fixed')} ==> ! another source step
${replacing('STREAM', 'k, v FROM s', 'k + 1 AS k, v FROM s PARTITION BY k + 1')} ==> ! another rekey step
${replacing('STREAM', 'k + 1 AS k, v FROM s PARTITION BY k + 1', 'k, v FROM s')} ==> ! another rekey step
${replacing('STREAM', joining('1 DAY'), joining('2 DAYS'))} ==> ! another join step
${replacing('STREAM', 's.k, w FROM s JOIN wide WITHIN 1 DAY ON s.k = wide.k', 's.k, w, wide.ROWTIME AS t FROM s JOIN wide WITHIN 1 DAY ON s.k = wide.k')} ==> ! another repartition step
${replacing('TABLE', 't.k, w FROM t JOIN u ON ref = u.k', 't.k, w FROM t JOIN u ON ref + 1 = u.k')} ==> ! another foreign-key-join step
INSERT INTO s SELECT * FROM fixed ==> stream/\`S\`/create Created query with ID INSERTQUERY_16 INSERTQUERY_16
INSERT INTO t SELECT * FROM u ==> ! needs a stream, but T is a table
INSERT INTO fixed SELECT * FROM s ==> ! was created with CREATE SOURCE
INSERT INTO s2 SELECT * FROM u ==> ! is a table, which cannot be inserted
INSERT INTO s SELECT * FROM s ==> ! which it reads
INSERT INTO s2 SELECT k, v FROM s ==> ! The query returns (INTEGER KEY, \`V\` STRING), but S2 has (INTEGER KEY, \`W\` STRING)
INSERT INTO s2 SELECT * FROM timed ==> ! in other windows
INSERT INTO s WITH (QUERY_ID='a b') SELECT * FROM fixed ==> ! QUERY_ID must have
INSERT INTO s WITH (QUERY_ID='csas_a') SELECT * FROM fixed ==> ! QUERY_ID must have
INSERT INTO s WITH (QUERY_ID='q') SELECT * FROM fixed; INSERT INTO s WITH (QUERY_ID='Q') SELECT * FROM fixed ==> ! the ID Q already exists
INSERT INTO s SELECT * FROM fixed; DROP STREAM s ==> ! the queries INSERTQUERY_16 use it
ALTER TABLE t ADD COLUMN z INT ==> table/\`T\`/alter Table T altered. sources
ALTER TABLE s ADD COLUMN z INT ==> ! S is a stream, not a table
ALTER TABLE u ADD COLUMN z INT ==> ! created with CREATE SOURCE
ALTER TABLE counts ADD COLUMN z INT ==> ! Use CREATE OR REPLACE
ALTER STREAM s ADD COLUMN v INT ==> ! Two columns have the name
${x('a INT', ', WRAP_SINGLE_VALUE=FALSE')}; ALTER STREAM x ADD b INT ==> ! is a single column
${formatted('a INT', "VALUE_FORMAT='DELIMITED'")}; ALTER STREAM x ADD b INT ==> stream/\`X\`/alter Stream X altered. sources
DROP TABLE u ==> table/\`U\`/drop Source \`U\` (topic: u) was dropped. sources CST_U_11
DROP TABLE IF EXISTS t ==> table/\`T\`/drop Source \`T\` (topic: t) was dropped. sources
DROP TABLE u DELETE TOPIC ==> ! U was created with CREATE SOURCE
CREATE STREAM twin (k INT KEY) ${on('s')}; DROP STREAM s DELETE TOPIC ==> ! stream TWIN uses it too
CREATE TYPE p AS INT ==> type/\`P\`/create Registered type \`P\` types
DROP TYPE p ==> ! Type \`P\` does not exist
PAUSE cst_u_11 ==> pause/CST_U_11/execute Query paused. CST_U_11
TERMINATE cst_u_11 ==> ! holds table U, and ends when that is dropped
TERMINATE ALL ==> terminate/ALL/execute Query terminated. CTAS_COUNTS_15
RESUME nope ==> ! There is no query NOPE`,
    ({ id, message, changes }) =>
      [id, message, ...changes.map(({ of, name }) => (of === 'queries' ? name : of))].join(' '),
  )
})

it('inserts a value only if it arrives unchanged', () => {
  const into = (type, value) => `${x(`a ${type}`)}; INSERT INTO x VALUES (${value})`
  return check(`
INSERT INTO s VALUES (1, 'a') ==> ! There are 2 values for the 3 columns
INSERT INTO s (k, k) VALUES (1, 1) ==> ! A column is given twice
INSERT INTO s (z) VALUES (1) ==> ! \`Z\` is not a key or value column
INSERT INTO s (ROWTIME) VALUES (-1) ==> ! ROWTIME -1 is out of range
INSERT INTO s (ROWTIME) VALUES (9007199254740993) ==> ! is out of range
INSERT INTO s (k) VALUES (1 / 0) ==> ! Column \`K\`: Division by zero
INSERT INTO s (k) VALUES (5000000000) ==> ! Expected INTEGER
INSERT INTO timed VALUES (1, 'a') ==> ! because it is windowed
INSERT INTO fixed (k) VALUES (1) ==> ! created with CREATE SOURCE
${x("a INT, h BYTES HEADER('h')")}; INSERT INTO x (h) VALUES (NULL) ==> ! is not a key or value column
${into('DECIMAL(3, 1)', '1.50')} ==> ok
${into('DECIMAL(3, 1)', '1.55')} ==> ! more decimal places than DECIMAL(3, 1) holds
${into('ARRAY<INT>', "ARRAY['1']")} ==> ! Expected ARRAY<INTEGER>
${into('ARRAY<INT>', '1')} ==> ! Expected ARRAY<INTEGER>
${into('MAP<STRING, INT>', 'MAP(1 := 1)')} ==> ! Expected MAP
${into('MAP<STRING, INT>', "MAP('a' := 'b')")} ==> ! Expected MAP
${into('STRUCT<f INT, g STRING>', "STRUCT(f := 'a')")} ==> ! Expected STRUCT
${into('STRING', 'STRUCT(f := 1)')} ==> ! Expected STRING
${into('DATE', '1')} ==> ! Expected DATE
SET 'commit.interval.ms' = 'soon' ==> ! "soon" is not a valid value for commit.interval.ms
SET 'x' = 'y' ==> ! Unknown property "x"`)
})
