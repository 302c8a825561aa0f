/** `sluice sql` against a server that needs a login. The tests share its streams, and run in order. */

import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterAll, expect, it, vi } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { createNodeClock } from '../../../src/runtime/node/clock.ts'
import { temporaryDirectory } from '../../../src/runtime/node/temporary-directory.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { complete } from '../../../src/services/sql/client/completion.ts'
import { History } from '../../../src/services/sql/shell/history.ts'
import { Prompt } from '../../../src/services/sql/shell/prompt.ts'
import { livePrinter } from '../../../src/services/sql/shell/row-printers.ts'
import { spawnSluice } from '../support.ts'
import { sluiceSql, startSqlServer } from './shell-support.ts'

const directory = temporaryDirectory('sql-shell-')
const pathOf = (name: string) => join(directory.path, name)
writeFileSync(pathOf('users'), 'ada: p@ss\n')
const cluster = await startCluster()
const server = await startSqlServer(cluster, {
  'authentication.method': 'BASIC',
  'authentication.password.file': pathOf('users'),
})
const environment = { SLUICE_SQL: server.url.replace('//', '//ada:p%40ss@') }
const sql = (...words: string[]) => sluiceSql(words, { environment })
const EARLIEST = "SET 'auto.offset.reset'='earliest';"
const vocabulary = {
  sources: [
    { name: 'ORDERS', columns: [{ name: 'AMOUNT' }, { name: 'am I' }] },
    { name: 'OTHER', columns: [{ name: 'AMBER' }] },
  ],
  functions: ['UCASE'],
  queries: [{ id: 'CTAS_T_1' }],
}

afterAll(async () => {
  await server.close()
  await cluster.close()
  directory.remove()
})

it('prints exact numbers, and control characters as escapes', async () => {
  const created = await sql(
    '-e',
    `CREATE STREAM s (k STRING KEY, n BIGINT, d DECIMAL(22, 2), m MAP<STRING, INT>) WITH (KAFKA_TOPIC='s', PARTITIONS=1, VALUE_FORMAT='JSON');
     INSERT INTO s VALUES ('\x1b[2J\u009b', 9007199254740993, 12345678901234567890.10, MAP('a' := 1))`,
  )
  expect(created).toEqual({ out: 'Stream created\n', errors: '', code: 0 })
  expect((await sql('--json', '-e', 'SELECT m, k, d, n FROM s')).out).toBe(
    '{"M":{"a":1},"K":"\\u001b[2J\\u009b","D":12345678901234567890.10,"N":9007199254740993}\n',
  )
  expect((await sql('-e', 'SELECT k, n FROM s')).out).toContain(
    '\\u001b[2J\\u009b | 9007199254740993\n(1 row)',
  )
  expect((await sql('-e', 'PRINT s FROM BEGINNING LIMIT 1')).out).toContain(
    'key: \\u001b[2J\\u009b, value: {"N":9007199254740993',
  )
})

it('keeps properties and variables, runs scripts and spools', async () => {
  writeFileSync(pathOf('inner.sql'), `DEFINE b = '\${a}!'; UNDEFINE a;`)
  writeFileSync(
    pathOf('outer.sql'),
    `RUN SCRIPT 'inner.sql'; SPOOL '${pathOf('spool')}'; SHOW VARIABLES; SPOOL OFF;`,
  )
  const { out } = await sql('-d', 'a=x', '-e', EARLIEST, '-f', pathOf('outer.sql'), '-e', 'SHOW PROPERTIES')
  expect(readFileSync(pathOf('spool'), 'utf8')).toBe('Variable | Value\n-------- | -----\nB        | x!\n')
  expect(out).toMatch(/auto.offset.reset +\| earliest +\| session/)
  expect((await sql('-e', `${EARLIEST} UNSET 'auto.offset.reset'; SHOW PROPERTIES`)).out).not.toContain(
    'session',
  )
})

it('shows tombstones, and every listing as text', async () => {
  const { out } = await sql(
    '-e',
    `${EARLIEST} CREATE TABLE t AS SELECT k, SUM(n) AS n FROM s GROUP BY k HAVING SUM(n) = 1;
     INSERT INTO s (k, n) VALUES ('a', 1); SELECT * FROM t EMIT CHANGES LIMIT 1;
     INSERT INTO s (k, n) VALUES ('a', 1); SELECT * FROM t EMIT CHANGES LIMIT 2;
     CREATE TYPE pair AS STRUCT<a ARRAY<INT>>; SHOW TYPES; SHOW STREAMS; SHOW TOPICS EXTENDED; SHOW QUERIES; SHOW QUERIES EXTENDED;
     SHOW FUNCTIONS; DESCRIBE FUNCTION ucase; DESCRIBE s; DESCRIBE t EXTENDED; ASSERT TOPIC s;`,
  )
  for (const part of [
    'a | <TOMBSTONE>',
    'STRUCT<A ARRAY<INTEGER>>',
    'DECIMAL(22, 2)',
    'UCASE(',
    'Input offsets',
    'Topic s exists',
  ])
    expect(out).toContain(part)
  expect(out).not.toMatch(/@type|undefined|\[object/)
})

it('stops at the first error, and names its file and line', async () => {
  const file = pathOf('bad.sql')
  for (const [content, message] of [
    ['\r\n\r\nSELECT k\r\n  FROM FROM;\r\nSHOW STREAMS;', ':4:8: Syntax error'],
    ["\nSET 'nope' = '1'; SHOW STREAMS;", ':2: Unknown property'],
    ['SHOW STREAMS;\nDROP STREAM s', ':2: The last statement has no semicolon'],
  ]) {
    writeFileSync(file, content)
    expect(await sql('-f', file)).toEqual({
      out: '',
      errors: expect.stringContaining(file + message),
      code: 1,
    })
  }
  expect(await sql('--server', server.url, '-e', 'SHOW STREAMS')).toMatchObject({
    errors: expect.stringContaining('USER:PASSWORD@'),
    code: 1,
  })
})

it('trusts only the given authority, and refuses an empty input', async () => {
  const authority = createAuthority({ name: 'ca', nowMs: Date.now() })
  const { key, certificate } = issueCertificate(authority, {
    name: 'a',
    nowMs: Date.now(),
    hosts: ['localhost'],
  })
  writeFileSync(pathOf('server.pem'), key + certificate)
  writeFileSync(pathOf('ca.pem'), authority.certificate)
  await using secure = await startSqlServer(cluster, {
    'ksql.service.id': 'tls',
    listeners: 'https://localhost:0',
    'ssl.keystore.location': pathOf('server.pem'),
  })
  const words = ['--server', secure.url, '-e', 'SHOW STREAMS']
  expect(await sql(...words, '--server-ca', pathOf('ca.pem'))).toMatchObject({ errors: '', code: 0 })
  expect(await sql(...words)).toMatchObject({ errors: expect.stringContaining('certificate'), code: 1 })
  expect(await sql()).toMatchObject({
    errors: 'sluice: There are no statements in standard input\n',
    code: 1,
  })
})

it.each(['sasl.mechanism', 'ssl.truststore.location'])(
  'has a server that refuses %s without security.protocol',
  async (name) => {
    await expect(startSqlServer(cluster, { [name]: 'x' })).rejects.toThrow('has no effect')
  },
)

it('ends a push query on the server at SIGINT', async () => {
  await using shell = spawnSluice(['sql', '-e', `${EARLIEST} SELECT n FROM s EMIT CHANGES`], environment)
  await shell.line(/9007199254740993/)
  expect((await sql('-e', 'SHOW QUERIES')).out).toContain('PUSH')
  shell.child.kill('SIGINT')
  expect(await shell.exited).toEqual({ code: 130, errors: '' })
  await expect.poll(async () => (await sql('-e', 'SHOW QUERIES')).out).not.toContain('PUSH')
})

it('redraws a live table over its last frame', async () => {
  const [frames, printed] = [[], []]
  const columns = ['K', 'N'].map((name) => ({ name, isNumeric: false }))
  const screen = { clock: createNodeClock(), rows: 24, write: (text) => frames.push(text) }
  const printer = livePrinter(
    { columns, keyColumns: [0], isPush: true },
    async (lines) => printed.push(...lines),
    screen,
  )
  await printer.add([{ columns: ['a', '1'] }, { columns: ['b', '1'] }])
  await vi.waitUntil(() => frames.length === 1)
  await printer.add([{ columns: ['a', '2'] }, { columns: ['b', null], tombstone: true }])
  await printer.end()
  expect(frames[1]).toBe('\r\x1b[5A\x1b[J')
  expect(printed).toEqual(['K | N', '- | -', 'a | 2', '(1 row, after 4 changes)'])
})

it('reads statements over lines, completes, recalls, and discards at Ctrl-C', async () => {
  const [input, history] = [new PassThrough(), new History(null, expect.unreachable)]
  const prompt = new Prompt({ input, output: new PassThrough().resume() }, history)
  prompt.vocabulary = vocabulary
  const type = async (...keys: string[]) => {
    const reading = prompt.read()
    for (const key of keys) await new Promise((resolve) => input.write(key, () => setImmediate(resolve)))
    return reading
  }
  const statement = await type('DROP\r', 'oops', '\x03', "select ';' -- ;\r", 'from ord', '\t', ';\r')
  expect(statement).toBe("select ';' -- ;\nfrom orders;\n")
  history.add(statement)
  expect(await type('\x1b[A', '\r')).toBe("select ';' from orders;\n")
  expect(await type('\x04')).toBeNull()
})

it('keeps the history private, and without passwords', () => {
  writeFileSync(pathOf('history'), 'SHOW TABLES;\n', { mode: 0o644 })
  const history = new History(pathOf('history'), expect.unreachable)
  for (const text of [
    "create sink connector c\nwith (pw='x');",
    "DEFINE a='x';",
    "SET 'ssl.key.password'='x';",
    'SHOW\n TOPICS;',
  ])
    history.add(text)
  expect(readFileSync(pathOf('history'), 'utf8')).toBe('SHOW TABLES;\nSHOW TOPICS;\n')
  expect(statSync(pathOf('history')).mode & 0o777).toBe(0o600)
})

it.each([
  ['SELECT am| FROM orders', ['AMOUNT', '`am I`']],
  ['SELECT * FROM o|', ['ORDERS', 'OTHER']],
  ['SELECT uc|', ['UCASE']],
  ['SHOW TABLES; terminate c|', ['CTAS_T_1']],
  ["SELECT 'am|", []],
])('completes %s', (text, options) => {
  expect(complete(text.replace('|', ''), text.indexOf('|'), vocabulary).options).toEqual(options)
})
