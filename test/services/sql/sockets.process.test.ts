/** What needs real sockets or a process: HTTP/2, TLS and signals. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { spawnSluice } from '../../support/sluice.ts'
import { basic } from '../support.ts'
import { sqlClient } from './api.ts'
import { sluiceSql, startSqlServer } from './shell-support.ts'

const directory = temporaryDirectory('sql-sockets-')
const pathOf = (name: string) => join(directory.path, name)
const cluster = await startCluster()

afterAll(async () => {
  await cluster.close()
  directory.remove()
})

/** Opens an HTTP/2 request without TLS, and returns it with its lines. */
function http2(url: string, path: string) {
  const session = connect(url)
  const request = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/json' })
  const lines = createInterface({ input: request })[Symbol.asyncIterator]()
  return {
    request,
    next: async () => JSON.parse((await lines.next()).value ?? 'null'),
    [Symbol.dispose]: () => session.destroy(),
  }
}

it('pushes rows and takes inserts over HTTP/2, with exact numbers', async () => {
  await using firstServer = await startSqlServer(cluster)
  await using secondServer = await startSqlServer(cluster)
  const first = sqlClient(firstServer.url)
  const second = sqlClient(secondServer.url)
  await first.execute(
    "CREATE STREAM live (n BIGINT, m DECIMAL(3, 2)) WITH (KAFKA_TOPIC='live', PARTITIONS=1, VALUE_FORMAT='JSON');",
  )
  using push = http2(secondServer.url, '/query-stream')
  push.request.end(JSON.stringify({ sql: 'SELECT CAST(n AS STRING), m FROM live EMIT CHANGES;' }))
  const { queryId, columnTypes } = await push.next()
  using inserts = http2(firstServer.url, '/inserts-stream')
  inserts.request.write('{"target": "live"}\n{"n": 9007199254740993, "m": 1.5}\n')
  expect([columnTypes, await inserts.next(), await push.next()]).toEqual([
    ['STRING', 'DECIMAL(3, 2)'],
    { status: 'ok', seq: 0 },
    ['9007199254740993', 1.5],
  ])
  inserts.request.write('{"nope": 1}\n{"n": 2}\n')
  expect([await inserts.next(), await inserts.next()]).toEqual([
    expect.objectContaining({ status: 'error', seq: 1, error_code: 40_001 }),
    null,
  ])
  expect((await second.call('POST /close-query', { queryId })).status).toBe(200)
  expect(await push.next()).toBeNull()
  expect((await first.call('POST /query', { ksql: 'SELECT * FROM live;' })).text).toContain(
    '[9007199254740993,1.50]}},\n{"finalMessage":"Query Completed"}]',
  )
})

it('demands a login on both protocols, and the secret from other servers', async () => {
  writeFileSync(pathOf('passwords'), 'ada: pw\n')
  await using server = await startSqlServer(cluster, {
    'ksql.service.id': 'locked',
    'authentication.method': 'BASIC',
    'authentication.password.file': pathOf('passwords'),
  })
  using anonymous = http2(server.url, '/ksql')
  const [headers] = await once(anonymous.request.end('{"ksql": "SHOW TYPES;"}'), 'response')
  const user = sqlClient(server.url, basic('ada', 'pw'))
  expect([
    headers[':status'],
    (await user.execute('SHOW TYPES;')).length,
    (await user.call('POST /internal/store-query', {})).status,
  ]).toEqual([401, 1, 401])
})

it('trusts only the given authority, and refuses an empty input', async () => {
  const sql = (...words: string[]) => sluiceSql(words)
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
  expect(await sql('--server', secure.url)).toMatchObject({
    errors: 'sluice: There are no statements in standard input\n',
    code: 1,
  })
})

it('ends a push query on the server at SIGINT', async () => {
  await using server = await startSqlServer(cluster, { 'ksql.service.id': 'signals' })
  const environment = { SLUICE_SQL: server.url }
  const sql = (...words: string[]) => sluiceSql(words, { environment })
  await sql(
    '-e',
    "CREATE STREAM s (n BIGINT) WITH (KAFKA_TOPIC='s', PARTITIONS=1, VALUE_FORMAT='JSON'); INSERT INTO s VALUES (9007199254740993)",
  )
  await using shell = spawnSluice(
    ['sql', '-e', "SET 'auto.offset.reset'='earliest'; SELECT n FROM s EMIT CHANGES"],
    environment,
  )
  await shell.line(/9007199254740993/)
  expect((await sql('-e', 'SHOW QUERIES')).out).toContain('PUSH')
  shell.child.kill('SIGINT')
  expect(await shell.exited).toMatchObject({ code: 130, stderr: '' })
  await expect.poll(async () => (await sql('-e', 'SHOW QUERIES')).out).not.toContain('PUSH')
})
