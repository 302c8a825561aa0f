/** `sluice sql test`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { sluiceSql } from './shell-support.ts'

const directory = temporaryDirectory('sql-test-')
const file = join(directory.path, 'a.sql')
const SETUP = `CREATE STREAM s (k STRING KEY, n BIGINT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='AVRO');
CREATE TABLE t AS SELECT k, SUM(n) AS n FROM s GROUP BY k HAVING SUM(n) > 0;
INSERT INTO s VALUES ('é', 9007199254740993); INSERT INTO s VALUES ('é', -9007199254740993);
--@test: one
`
const FIRST = "ASSERT VALUES t VALUES ('é', 9007199254740993);"

afterAll(() => directory.remove())

async function run(content: string | Buffer) {
  writeFileSync(file, content)
  const { out, code } = await sluiceSql(['test', file])
  return { out: out.replaceAll(`${directory.path}/`, '').replace(/^ +/gm, ''), code }
}

it('passes the example', async () => {
  const example = join(import.meta.dirname, '../../../examples/sql')
  const words = ['test', '--extension-dir', join(example, 'functions'), join(example, 'fraud.test.sql')]
  expect(await sluiceSql(words)).toMatchObject({
    out: expect.stringContaining('3 passed, 0 failed'),
    code: 0,
  })
})

it.each([
  `${FIRST} ASSERT NULL VALUES t (k) KEY ('é');`,
  `${FIRST}\n--@test: starts afresh\n${FIRST}`,
  "INSERT INTO s (k) VALUES ('\n--@test: in a string'); /*\n--@unknown */",
  '--@expected.error: io.confluent.ksql.util.KsqlException\nDROP STREAM nope;',
  '--@expected.error: java.lang.AssertionError\nASSERT VALUES t (n) VALUES (1);',
])('passes %j', async (test) => {
  expect(await run(SETUP + test)).toMatchObject({ out: expect.stringContaining(' 0 failed'), code: 0 })
})

it.each([
  [
    'ASSERT VALUES t (n) VALUES (9007199254740992);',
    'a.sql:5: Row 1 of table T differs in N\nexpected: N=9007199254740992\nactual:   N=9007199254740993',
  ],
  ["ASSERT NULL VALUES t (k) KEY ('é');", 'Row 1 of table T is not a tombstone'],
  [`${FIRST} ASSERT VALUES t (k) VALUES ('é');`, 'Row 2 of table T is a tombstone'],
  [`${FIRST} ASSERT NULL VALUES t KEY ('é');\n${FIRST}`, 'a.sql:6: There is no row 3 in table T'],
  ['ASSERT TABLE t (k STRING PRIMARY KEY, n INT);', 'The table T differs in its columns'],
  ["ASSERT STREAM s WITH (KAFKA_TOPIC='S');", 'differs in KAFKA_TOPIC'],
  [
    "--@expected.message: x\nINSERT INTO s (k) VALUES ('a');",
    'Expected an error, but the statement succeeded',
  ],
  ['--@expected.message: other\nDROP STREAM nope;', 'expected a message with: other'],
  ['--@expected.error: SqlError\nDROP STREAM typo;\nDROP STREAM nope;', 'a.sql:6: '],
  ['--@expected.error: SqlError\nASSERT VALUES t (n) VALUES (1);', 'differs in N'],
  ['--@expect.error: SqlError', 'a.sql:5: Unknown directive @expect.error'],
  ['\n  DROP\n STEAM s;', 'a.sql:7:2: Syntax error'],
  ["RUN SCRIPT 'missing.sql';", 'a.sql:5: Cannot read missing.sql: no such file'],
  ['', 'The test has no statements'],
  ['--@expected.message:', 'Expected text after --@expected.message:'],
  ['ASSERT STREAM s WITH (RETENTION_MS=1);', 'Cannot assert RETENTION_MS'],
  ['SELECT * FROM s;', 'A test cannot run a bare SELECT'],
  ['SHOW TABLES;', 'This SHOW statement needs a server'],
])('fails %j', async (test, message) => {
  expect(await run(SETUP + test)).toEqual({ out: expect.stringContaining(message), code: 1 })
})

it('takes variables, skips connectors, and names a missing directory of functions', async () => {
  writeFileSync(file, `${SETUP}CREATE SINK CONNECTOR c WITH ('a'='b');\nDROP CONNECTOR \${name};`)
  expect(await sluiceSql(['test', '-d', 'name=d', file])).toMatchObject({
    out: expect.stringMatching(/a.sql:5: Skipped connector C\n.*a.sql:6: Skipped connector D\n/),
    code: 0,
  })
  const { errors } = await sluiceSql(['test', '--extension-dir', join(directory.path, 'none'), file])
  expect(errors).toContain('--extension-dir: ')
})

it('fails a file without a test, and a script that runs itself', async () => {
  expect(await run('-- nothing')).toEqual({ out: expect.stringContaining('a.sql has no test'), code: 1 })
  expect((await run("--@test: loop\nRUN SCRIPT 'a.sql';")).out).toContain('nested more than 10 levels')
})

it('reads a BOM, UTF-16 and any line ending alike, and refuses Latin-1', async () => {
  const text = `${SETUP}ASSERT VALUES t (k) VALUES ('e');`
  const clean = await run(text)
  expect(clean.out).toContain('a.sql:5: Row 1 of table T differs in K\nexpected: K="e"\nactual:   K="é"')
  const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`
  for (const variant of [windows, Buffer.from(windows, 'utf16le'), text.replaceAll('\n', '\r')])
    expect(await run(variant)).toEqual(clean)
  expect((await run(Buffer.from(text, 'latin1'))).out).toContain('save the file as UTF-8')
})
