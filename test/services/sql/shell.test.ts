/** `sluice sql` against a server that needs a login, in virtual time. The tests share its streams, and run in order. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterAll, describe, expect, it } from 'vitest'
import { NotSentError } from '../../../src/runtime/http-client.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { startSqlCluster, stream } from './servers.ts'
import { sluiceSql } from './shell-support.ts'

const directory = temporaryDirectory('sql-shell-')
const pathOf = (name: string) => join(directory.path, name)
writeFileSync(pathOf('users'), 'ada: p@ss\n')
const cluster = await startSqlCluster()
const { virtual } = cluster
const server = await cluster.start({
  'authentication.method': 'BASIC',
  'authentication.password.file': pathOf('users'),
})
const environment = { SLUICE_SQL: server.url.replace('//', '//ada:p%40ss@') }
const run = (words: string[], options = {}) =>
  virtual.run(sluiceSql(words, { environment, shellHost: virtual.world, ...options }))
const sql = (...words: string[]) => run(words)
const EARLIEST = "SET 'auto.offset.reset'='earliest';"

afterAll(async () => {
  await cluster[Symbol.asyncDispose]()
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

it.each(['sasl.mechanism', 'ssl.truststore.location'])(
  'has a server that refuses %s without security.protocol',
  async (name) => {
    await expect(cluster.start({ [name]: 'x' })).rejects.toThrow('has no effect')
  },
)

it('reads standard input, and names a file that it cannot run', async () => {
  expect(await run([], { input: "DEFINE a = 'x'; SHOW VARIABLES;" })).toMatchObject({
    out: expect.stringContaining('A        | x'),
    code: 0,
  })
  for (const [words, input, message] of [
    [['-f', '-'], '-- nothing', 'There are no statements in standard input'],
    [['-f', directory.path], '', 'it is a directory'],
    [[], "SHOW TABLES;\n  'open", 'standard input:2:3: Syntax error'],
    [['-e', 'SHOW TABLES; SHOW 1'], '', 'Syntax error at line 1:19'],
    [['-e', 'RUN SCRIPT path'], '', "Expected RUN SCRIPT 'path';"],
    [['-e', "RUN FILE 'path'"], '', "Expected RUN SCRIPT 'path';"],
    [['-e', "RUN SCRIPT 'path' 1"], '', "Expected RUN SCRIPT 'path';"],
    [['-e', 'SPOOL path'], '', "Expected SPOOL 'path'; or SPOOL OFF;"],
    [['-e', 'SPOOL OFF now'], '', "Expected SPOOL 'path'; or SPOOL OFF;"],
    [['-e', 'PRINT nope'], '', 'There is no topic'],
  ])
    expect(await run(words, { input })).toMatchObject({ errors: expect.stringContaining(message), code: 1 })
})

it('suggests starting a server if the connection is refused', async () => {
  const http = { open: () => Promise.reject(new NotSentError('connect ECONNREFUSED')) }
  const { errors } = await run(['-e', 'SHOW TABLES'], { shellHost: { ...virtual.world, http } })
  expect(errors).toContain('ECONNREFUSED. Run sluice sql start, or pass --server')
})

it('prints entities and tombstones as JSON, and substitutes nothing when that is turned off', async () => {
  const { out } = await sql(
    '--json',
    '-e',
    `${EARLIEST} SET 'ksql.variable.substitution.enable'='FALSE'; DEFINE a = 'x'; DEFINE b = '\${a}'; SHOW VARIABLES; SELECT * FROM t EMIT CHANGES LIMIT 2`,
  )
  expect(
    out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toMatchObject([
    { variables: [{ value: 'x' }, { value: `\${a}` }] },
    { K: 'a', N: 1 },
    { K: 'a', N: null, '@tombstone': true },
  ])
})

it.each([
  ['SIGINT', 130],
  ['SIGTERM', 143],
])('ends a push query at %s, and runs nothing after it', async (signal, code) => {
  const [handlers, result] = [{}, { out: '', errors: '', code: 0 }]
  const onSignal = (name, handler) => Object.assign(handlers, { [name]: handler })
  const running = run(['-e', `${EARLIEST} SELECT n FROM s WHERE n > 1 EMIT CHANGES; SHOW TABLES`], {
    onSignal,
    result,
  })
  await virtual.until(() => result.out !== '')
  handlers[signal]()
  expect(await running).toEqual({
    out: '               N\n----------------\n9007199254740993\n(1 row)\n',
    errors: '',
    code,
  })
})

/** Starts the shell on a terminal. `type` resolves to what it prints in response. */
async function startInteractive(moreEnvironment, outputIsTerminal = true) {
  const [stdin, result, echoes] = [
    new PassThrough(),
    { out: '', errors: '', code: 0 },
    { stdout: '', stderr: '' },
  ]
  const echo = (name) =>
    Object.assign(
      new PassThrough().on('data', (chunk) => (echoes[name] += chunk)),
      { rows: 24 },
    )
  const shellHost = { ...virtual.world, stdin, stdout: echo('stdout'), stderr: echo('stderr') }
  const options = {
    environment: { ...environment, ...moreEnvironment },
    inputIsTerminal: true,
    outputIsTerminal,
  }
  const exited = sluiceSql([], { ...options, shellHost, result })

  const type = async (keys: string) => {
    Object.assign(result, { out: '', errors: '' })
    stdin.write(keys)
    await virtual.pass(2_000)
    return result.out + result.errors
  }
  return { greeting: await type(''), type, echoes, exited: () => virtual.run(exited) }
}

describe('on a terminal', () => {
  it('goes on after an error, completes new names, and stores the history', async () => {
    const { greeting, type, exited } = await startInteractive({ XDG_STATE_HOME: pathOf('state') })
    expect(greeting).toBe(`Connected to ${server.url}. Type help for help.\n`)
    expect(await type('help\r')).toContain('A statement ends with a semicolon.')
    expect(await type('\r')).toBe('')
    expect(await type('DROP STREAM `\u009b`;\r')).toMatch(/^Error: .*\\u009b/)
    await type(`${stream('novel', 'n INT')}\r`)
    await type('describe nov')
    await type('\t')
    expect(await type(';\r')).toContain('STREAM NOVEL')
    await type(' Quit ; \r')
    expect((await exited()).code).toBe(0)
    expect(readFileSync(pathOf('state/sluice/sql-history'), 'utf8')).toMatch(
      /^help\n.*\n.*\ndescribe novel;\n$/,
    )
  })

  it('redraws a table until Ctrl-C, which also discards what was typed ahead', async () => {
    const { type, echoes, exited } = await startInteractive({ SLUICE_SQL_HISTORY: pathOf('chosen') })
    const query = "SELECT k, COUNT(*) AS c FROM s WHERE k = 'a' GROUP BY k EMIT CHANGES;"
    expect(await type(`${EARLIEST}\r${query}\r`)).toBe('Press Ctrl-C to end the query.\n')
    await virtual.until(() => echoes.stdout.includes('after 2 changes'))
    await type('SHOW TYPES;\r')
    expect(await type('\x03')).toBe('K | C\n- | -\na | 2\n(1 row, after 2 changes)\nQuery ended.\n')
    expect(echoes.stdout).not.toContain('SHOW TYPES')

    await type('ASSERT TOPIC never TIMEOUT 1 MINUTE;\r')
    expect(await type('\x03')).toBe('Interrupted. A statement that was sent may still take effect.\n')
    await type('\x04')
    await exited()
    expect(readFileSync(pathOf('chosen'), 'utf8')).toContain(query)
  })

  it.each([
    [{ TERM: 'dumb' }, true, 'stdout'],
    [{}, false, 'stderr'],
  ])(
    'appends each change with %j if the output is a terminal: %s',
    async (more, outputIsTerminal, echoed) => {
      const { type, echoes, exited } = await startInteractive(
        { ...more, SLUICE_SQL_HISTORY: '' },
        outputIsTerminal,
      )
      expect(await type(`${EARLIEST} SELECT * FROM t EMIT CHANGES LIMIT 2;\rexit\r`)).toMatch(
        /a \| +1\na \| <TOMBSTONE>\n\(2 rows\)\n$/,
      )
      await exited()
      expect(Object.keys(echoes).filter((name) => echoes[name].includes('sql> '))).toEqual([echoed])
    },
  )
})
