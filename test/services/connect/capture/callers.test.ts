/** The CLI and the console, on a cluster with ACLs, and the formats of the registry. */
import { afterAll, afterEach, expect, it, onTestFinished } from 'vitest'
import { runProgram } from '../../../../src/cli/program.ts'
import { createNodeClientWorld } from '../../../../src/client/internal.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { nodeHttpClient } from '../../../../src/runtime/node/http/client.ts'
import { startConsole } from '../../../../src/services/console/console.ts'
import { capturingTerminal } from '../../../cli/simulated-terminal.ts'
import { eventually } from '../../../support/wait.ts'
import { consoleClient } from '../../console/support.ts'
import { httpClient, serviceContext } from '../../support.ts'
import { startWorker } from '../support.ts'
import { CAPTURE, column, createDatabase, diverge, listed, PLUGINS } from './support.ts'

const cluster = await startCluster({
  registry: true,
  users: { ada: 'secret', bob: 'secret' },
  acls: [
    ...['ada', 'bob'].map((user) => ({ user, allow: ['ALTER', 'DESCRIBE_CONFIGS'], cluster: true })),
    { user: 'ada', allow: ['READ'], topic: '*' },
  ],
})
const worker = await startWorker(cluster, { ...PLUGINS, 'authentication.method': 'KAFKA' })
const urlOf = (user: string) => worker.url.replace('//', `//${user}:secret@`)
const call = httpClient(worker.url, {
  'content-type': 'application/json',
  authorization: `Basic ${btoa('ada:secret')}`,
})

afterEach(() => call('DELETE /connectors/c'))
afterAll(async () => {
  await worker.close()
  await cluster.close()
})

async function start(prefix: string, config = {}) {
  const database = createDatabase()
  diverge(database)
  expect(
    (await call('PUT /connectors/c/config', { ...CAPTURE, 'topic.prefix': prefix, ...config })).status,
  ).toBe(201)
  await eventually(async () =>
    (await call('GET /connectors/c/topics')).body.c.topics.includes(`${prefix}.db.t`),
  )
  return database
}

async function verify(flags = '', user = 'ada') {
  const { terminal, result } = capturingTerminal(`connector verify c ${flags}`.trim(), {
    SLUICE_CONNECT: urlOf(user),
  })
  await runProgram({ terminal, world: { ...createNodeClientWorld(), http: nodeHttpClient }, security: {} })
  return result()
}

it('lists and repairs in the CLI, for a user who may read the topics', async () => {
  await start('cli')
  const found = await verify('--table db.t --rate 500')
  expect([found.exitCode, found.errors]).toEqual([1, ''])
  expect(found.output).toMatchInlineSnapshot(`
    "TOPIC     ROWS  CHANGING  MISSING  STALE  SURPLUS
    cli.db.t     4         0        1      1        1

    TOPIC     KIND     KEY       COLUMNS
    cli.db.t  surplus  {"id":2}
    cli.db.t  missing  {"id":5}
    cli.db.t  stale    {"id":3}  v

    Tables: 1 compared. Rows: 4. Keys: 1 missing, 1 stale, 1 surplus.
    With --repair, the connector sends the events that fix them.
    "
  `)
  expect(JSON.parse((await verify('--last -o json')).output)).toMatchObject({
    tables: ['db.t'],
    rowsPerSecond: 500,
    repair: false,
  })
  for (const flags of ['--repair --execute', '--last'])
    expect(await verify(flags, 'bob')).toMatchObject({
      exitCode: 1,
      output: '',
      errors: expect.stringContaining('READ on topic cli.db.t'),
    })
  await call('PUT /connectors/c/topics/reset', {})
  expect((await verify('--last', 'bob')).output).toBe('')

  expect(await verify('--repair --execute')).toMatchObject({
    exitCode: 0,
    output: expect.stringMatching(/3 repaired.\n$/),
  })
  expect(await verify('--table other')).toMatchObject({
    exitCode: 1,
    output: expect.stringMatching(/^The verification has failed: /),
  })
})

it('cancels in the CLI, and fails for a skipped table', async () => {
  const database = await start('cancel')
  database.define('u', undefined, [])
  const following = verify('--rate 1 --repair --execute')
  await eventually(async () => (await call('GET /connectors/c/verification')).body.state === 'RUNNING')
  expect((await verify('--cancel')).exitCode).toBe(0)
  expect(await following).toMatchObject({ exitCode: 1, output: expect.stringContaining('was cancelled') })
  expect(await verify('--repair --execute')).toMatchObject({
    exitCode: 1,
    output: expect.stringContaining('1 compared, and 1 skipped'),
  })
})

it("does the same in the console, with its user's rights", async () => {
  await start('console')
  const service = await startConsole(
    serviceContext(cluster, { 'connect.url': worker.url, 'connect.basic.auth.user.info': 'ada:secret' }),
  )
  onTestFinished(() => service.close())
  const [ada, bob] = await Promise.all(
    ['ada', 'bob'].map(async (user) => {
      const api = await consoleClient(service.url)
      await api.logIn(user, 'secret')
      return api
    }),
  )
  const read = (api) => api.get('connector/verification', { name: 'c' })

  expect((await bob.post('connector/verify', { name: 'c' })).status).toBe(403)
  expect(await read(ada)).toMatchObject({ status: 200, text: 'null' })
  await ada.post('connector/verify', { name: 'c', repair: true })
  await eventually(async () => (await read(ada)).body.state === 'DONE')
  await call('PUT /connectors/c/topics/reset', {})
  expect([(await read(ada)).body.totals.repaired, (await read(bob)).status]).toEqual([3, 403])
})

it.each(['Avro', 'Protobuf', 'JsonSchema'])(
  'repairs %s without a new schema, and notices one for the keys',
  async (format) => {
    const converters = ['key', 'value'].flatMap((role) => [
      [`${role}.converter`, `${format}Converter`],
      [`${role}.converter.schema.registry.url`, cluster.registryUrl],
    ])
    const database = await start(format, Object.fromEntries(converters))
    const report = JSON.parse((await verify('--repair -o json --execute')).output)
    expect([report.notes, report.totals.repaired, listed(report)]).toEqual([
      [],
      3,
      ['missing {"id":5}', 'stale {"id":3} v', 'surplus {"id":2}'],
    ])
    const registry = httpClient(cluster.registryUrl)
    expect((await registry(`GET /subjects/${format}.db.t-value/versions`)).body).toEqual([1])

    await registry('PUT /config', { compatibility: 'NONE' })
    database.define('t', [column('id', 'int64'), column('v'), column('body')])
    database.write('t', 1, 'a', 'b')
    await eventually(async () => (await call('GET /connectors/c/status')).text.includes('other bytes'))
  },
)
