/** Generates a client from each service's OpenAPI document with openapi-typescript, type-checks it and runs it. Needs the npm registry. */
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { Resources } from '../../src/common/resources.ts'
import { startCluster } from '../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { startConnect } from '../../src/services/connect/connect.ts'
import { startConsole } from '../../src/services/console/console.ts'
import { startRestProxy } from '../../src/services/rest/rest.ts'
import { sqlService } from '../../src/services/sql/sql.ts'
import { serviceContext } from '../services/support.ts'
import { execute, tryExecute } from '../support/processes.ts'

vi.setConfig({ testTimeout: 120_000, hookTimeout: 300_000 })

/** The generator needs the JavaScript API of TypeScript 5. The project's own compiler checks the result. */
const PACKAGES = ['openapi-typescript@7.13.0', 'openapi-fetch@0.17.0', 'typescript@5.9.3']
const TSC = resolve(import.meta.dirname, '../../node_modules/.bin/tsc')
const TSC_FLAGS = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext', '--pretty', 'false']

/** Each program sets `result`. It must not compile with a boolean in the request's field `sent`, or with `read` misspelt. */
const PROGRAMS = {
  registry: {
    code: `const { data } = await client.POST('/subjects/{subject}/versions', { params: { path: { subject: 's' } }, body: { schema: '"int"' } })
      const result: number | undefined = data?.version`,
    sent: 'schema:',
    read: '.version',
    expected: 1,
  },
  rest: {
    code: `const { data } = await client.POST('/topics/{topic}', {
        params: { path: { topic: 'orders' } },
        headers: { 'content-type': 'application/vnd.kafka.json.v2+json' },
        body: { records: [{ value: 1 }, { value: 2, partition: 0 }] },
      })
      const result: number | null | undefined = data?.offsets[1]?.offset`,
    sent: 'records:',
    read: '.offsets',
    expected: 1,
  },
  connect: {
    code: `const config = { 'connector.class': 'FileStreamSource', file: 'absent.txt', topic: 'lines' }
      const { data } = await client.POST('/connectors', { body: { name: 'lines', config, initial_state: 'STOPPED' } })
      const result: string | undefined = data?.name`,
    sent: 'name:',
    read: '.name',
    expected: 'lines',
  },
  sql: {
    code: `const { data } = await client.POST('/ksql', { body: { ksql: 'SHOW STREAMS;' } })
      const result: string | undefined = data?.[0]?.statementText`,
    sent: 'ksql:',
    read: '.statementText',
    expected: 'SHOW STREAMS;',
  },
  console: {
    code: `const header = { 'x-csrf-token': (await client.GET('/api/session')).data?.csrfToken ?? '' }
      await client.POST('/api/topic/create', { params: { header }, body: { topic: 'new', partitions: 3, configs: {} } })
      const { data } = await client.GET('/api/topic', { params: { query: { topic: 'new' } } })
      const result: number | undefined = data?.partitionCount`,
    sent: 'configs:',
    read: '.partitionCount',
    expected: 3,
  },
}

const directory = temporaryDirectory('sluice-openapi-')
const resources = new Resources()
const urls = {}

const run = (command: string, ...words: string[]) => execute([command, ...words], { cwd: directory.path })

beforeAll(async () => {
  resources.defer(directory.remove)
  writeFileSync(join(directory.path, 'package.json'), '{ "type": "module" }')
  await run('npm', 'install', '--no-audit', '--no-fund', '--ignore-scripts', ...PACKAGES)

  const cluster = resources.add(await startCluster({ registry: true, topics: ['orders'] }))
  const start = async (service, configs?) =>
    resources.add(await service(serviceContext(cluster, configs))).url
  urls.registry = cluster.registryUrl
  urls.rest = await start(startRestProxy)
  urls.connect = await start(startConnect)
  urls.sql = await start(sqlService.start, { 'ksql.streams.default.dsl.store': 'in_memory' })
  urls.console = await start(startConsole, {
    'schema.registry.url': urls.registry,
    'connect.url': urls.connect,
    'sql.url': urls.sql,
  })
})

afterAll(() => resources.close())

it.each(Object.entries(PROGRAMS))(
  'a client generated for %s makes a typed call',
  async (name, { code, sent, read, expected }) => {
    writeFileSync(
      join(directory.path, `${name}.json`),
      await (await fetch(`${urls[name]}/openapi.json`)).text(),
    )
    await run('node_modules/.bin/openapi-typescript', `${name}.json`, '--output', `${name}-api.d.ts`)

    const variants = {
      right: code,
      sent: code.replace(sent, `${sent} true, unused:`),
      read: code.replace(read, `${read}x`),
    }
    for (const [variant, text] of Object.entries(variants))
      writeFileSync(
        join(directory.path, `${name}-${variant}.ts`),
        `import createClient from 'openapi-fetch'
      import type { paths } from './${name}-api.js'
      const client = createClient<paths>({ baseUrl: '${urls[name]}' })
      ${text}
      console.log(JSON.stringify(result))`,
      )

    const files = Object.keys(variants).map((variant) => `${name}-${variant}.ts`)
    const { stdout: errors } = await tryExecute([TSC, ...TSC_FLAGS, ...files], { cwd: directory.path })
    expect([...new Set(errors.match(/^[\w.-]+(?=\(\d+,\d+\): error)/gm))].sort(), errors).toEqual([
      `${name}-read.ts`,
      `${name}-sent.ts`,
    ])
    expect(JSON.parse(await run(process.execPath, `${name}-right.ts`))).toBe(expected)
  },
)
