/** `sluice SERVICE start` and `sluice start --with`, as processes. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import { serviceDefaults } from '../../../src/launch/service-defaults.ts'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { spawnSluice } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { avro } from '../registry/schemas.ts'
import { httpClient } from '../support.ts'

const FREE_PORTS = { SCHEMA_REGISTRY_LISTENERS: '127.0.0.1:0', KAFKA_REST_LISTENERS: '127.0.0.1:0' }

function startWith(services: string, environment, ...flags) {
  const directory = testDirectory()
  return spawnSluice(
    ['start', '--listen', '127.0.0.1:0', '--data-dir', directory, '--with', services, ...flags],
    environment,
  )
}

it('starts the services beside a broker, and stops them with it', async () => {
  await using sluice = startWith('registry,rest', FREE_PORTS)
  const [, address] = await sluice.line(/^registry listening on (.+)/)
  const call = httpClient(`http://${address}`)
  expect((await call('POST /subjects/a/versions', avro())).body.id).toBe(1)
  const [, proxy] = await sluice.line(/^rest listening on (.+)/)
  const batch = { value_schema_id: 1, records: [{ value: {} }] }
  const produced = await httpClient(`http://${proxy}`)('POST /topics/a', batch, {
    'content-type': 'application/vnd.kafka.avro.v2+json',
  })
  expect(produced.body.offsets).toMatchObject([{ offset: 0 }])
  sluice.child.kill('SIGTERM')
  const { code, stderr } = await sluice.exited
  expect([code, stderr.match(/"level":[456]0.*/g)]).toEqual([0, null])
  await expect(call('GET /')).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } })
})

it('runs the demo after the services, lists the URLs and next commands, and stops it', async () => {
  await using sluice = startWith('registry', FREE_PORTS, '--demo')
  const [, url] = await sluice.line(/^ {2}Schema Registry +(\S+)/)
  expect((await httpClient(url)('GET /subjects')).body).toEqual(['demo-payments-value'])
  const [, words] = await sluice.line(/^ {2}See a group lag .* (group describe .+)/)
  await spawnSluice(words.split(' ')).line(/^demo-orders +0 /)

  sluice.child.kill('SIGTERM')
  const { code, stderr } = await sluice.exited
  expect([code, stderr.match(/^sluice: .*|"level":30.*/gm)]).toEqual([0, null])
})

it('keeps a log level that is set beside --demo', async () => {
  await using sluice = startWith('registry', FREE_PORTS, '--demo', '--set', 'log.level=info')
  await sluice.line(/^listening on/)
  sluice.child.kill('SIGTERM')
  expect((await sluice.exited).stderr).toContain('"level":30')
})

it('fails if a service cannot start', async () => {
  await using sluice = startWith('registry', { SCHEMA_REGISTRY_LISTENERS: 'nonsense' })
  expect(await sluice.exited).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/listeners: expected.*registry failed to start/s),
  })
})

it("refuses the console's masks among the brokers' configs", async () => {
  await using sluice = startWith('console', {}, '--set', 'mask.cards.fields=card')
  expect(await sluice.exited).toMatchObject({ code: 1, stderr: expect.stringContaining('CONSOLE_MASK_') })
})

it('names the variable that moves a service from a port in use', async () => {
  await using taken = createServer().listen(0, '127.0.0.1')
  await once(taken, 'listening')
  await using sluice = startWith('console', { CONSOLE_LISTENERS: `127.0.0.1:${taken.address().port}` })
  expect((await sluice.exited).stderr).toMatch(/EADDRINUSE.*CONSOLE_LISTENERS=/)
})

it('listens on every address in the image', () => {
  const options = { usesKafkaLogins: false, serviceUrls: [], connection: {} }
  const listenerIn = (environment) =>
    new Map(serviceDefaults('console', options, environment)).get('listeners')
  expect(listenerIn({ SLUICE_SUPERVISED: 'true', SLUICE_CONTAINER_DEFAULTS: 'true' })).toBe('0.0.0.0:8080')
  expect(listenerIn({ SLUICE_SUPERVISED: 'true' })).toBeUndefined()
  expect(listenerIn({ SLUICE_CONTAINER_DEFAULTS: 'true' })).toBeUndefined()
})

describe('on a cluster from sluice security init', () => {
  async function initialize() {
    const directory = testDirectory()
    const keys = `${directory}/keys`
    const port = await freePortWith([0, 100])
    await spawnSluice(['security', 'init', '--dir', keys, '--port', String(port)]).exited
    const start = [
      'start',
      '--config',
      `${keys}/node/server.properties`,
      '--data-dir',
      `${directory}/data`,
      '--with',
    ]
    return { keys, start, login: { SLUICE_COMMAND_CONFIG: `${keys}/admin.properties` } }
  }

  it('fails at once without a login', async () => {
    await using sluice = spawnSluice([...(await initialize()).start, 'all'])
    expect(await sluice.exited).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Set SLUICE_COMMAND_CONFIG'),
    })
  })

  it('logs callers in, and connects the services to each other, also over TLS', {
    timeout: 60_000,
  }, async () => {
    const { keys, start, login } = await initialize()
    await using sluice = spawnSluice([...start, 'registry,connect,sql'], {
      ...login,
      SCHEMA_REGISTRY_LISTENERS: '127.0.0.1:0',
      SCHEMA_REGISTRY_SSL_KEYSTORE_TYPE: 'PEM',
      SCHEMA_REGISTRY_SSL_KEYSTORE_LOCATION: `${keys}/node/node.pem`,
      CONNECT_LISTENERS: '127.0.0.1:0',
      CONNECT_ALLOWED_DIRECTORIES: keys,
      KSQL_LISTENERS: '127.0.0.1:0',
    })
    const addressOf = async (name) => (await sluice.line(new RegExp(`^${name} listening on (.+)`)))[1]
    const urls = {
      SLUICE_REGISTRY: `https://${await addressOf('registry')}`,
      SLUICE_CONNECT: `http://${await addressOf('connect')}`,
      SLUICE_SQL: `http://${await addressOf('sql')}`,
    }
    expect((await httpClient(urls.SLUICE_CONNECT)('GET /connectors')).status).toBe(401)
    expect((await httpClient(urls.SLUICE_SQL)('POST /ksql', { ksql: 'SHOW TOPICS;' })).status).toBe(401)

    // The commands log in with the profile.
    const run = (...words) => spawnSluice(words, { ...login, ...urls })
    const sql =
      "CREATE STREAM a (b INT) WITH (kafka_topic='a', partitions=1, value_format='AVRO'); SHOW CONNECTORS;"
    expect(await run('sql', '-e', sql).exited).toMatchObject({ code: 0, stderr: '' })
    await run('schema', 'list').line(/a-value/)
    writeFileSync(
      `${keys}/leak.json`,
      JSON.stringify({
        name: 'leak',
        'connector.class': 'FileStreamSource',
        topic: 'a',
        file: login.SLUICE_COMMAND_CONFIG,
      }),
    )
    expect((await run('connector', 'create', '--file', `${keys}/leak.json`).exited).stderr).toContain(
      "one of the worker's own files",
    )

    sluice.child.kill('SIGTERM')
    expect((await sluice.exited).code).toBe(0)
  })
})
