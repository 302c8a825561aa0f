/** Schemas and connectors, against a real registry and worker. The tests of each group run in order. */
import { writeFileSync } from 'node:fs'
import { afterAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { openRegistry, openWorker } from '../../../src/cli/apply/services.ts'
import { runProgram } from '../../../src/cli/program.ts'
import { createNodeClientWorld } from '../../../src/client/node-world.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { nodeHttpClient } from '../../../src/runtime/node/http/client.ts'
import { RegistryClient } from '../../../src/serde/registry/client.ts'
import { startWorker } from '../../services/connect/support.ts'
import { httpClient } from '../../services/support.ts'
import { capturingTerminal, errorsAsText } from '../simulated-terminal.ts'
import { fileTree, rowsOf } from './support.ts'

const directory = temporaryDirectory('apply-')
const cluster = await startCluster({ registry: true, records: { orders: ['one'] } })
const registry = new RegistryClient({ url: cluster.registryUrl })
const worker = await startWorker(cluster, {
  'allowed.directories': directory.path,
  'config.providers': 'file',
  'config.providers.file.class': 'FileConfigProvider',
})
const callWorker = httpClient(worker.url)

afterAll(async () => {
  await worker.close()
  await cluster.close()
  directory.remove()
})

async function sluice(words: string, files = {}, http = nodeHttpClient, variables = {}) {
  const environment = {
    SLUICE_BOOTSTRAP: cluster.bootstrap.join(),
    SLUICE_REGISTRY: cluster.registryUrl,
    SLUICE_CONNECT: worker.url,
    ...variables,
  }
  const { terminal, result } = capturingTerminal(words, environment, fileTree(files))
  await runProgram({ terminal, world: { ...createNodeClientWorld(), http } })
  expect(result().output + result().errors).not.toContain('hunter2')
  return result()
}

const record = (name: string, ...fields: object[]) => JSON.stringify({ type: 'record', name, fields })

function apply(content: object | string, flags = '--execute', http = nodeHttpClient) {
  const text = typeof content === 'string' ? content : `${stringify(content)}...\n`
  return sluice(
    `apply -f team -o json ${flags}`,
    { 'team/c.yaml': text, 'team/order.avsc': record('Order', { name: 'total', type: 'Money' }) },
    http,
  )
}

const refusal = (message: string) => ({
  exitCode: 1,
  output: '',
  errors: expect.toSatisfy((errors) => errorsAsText(errors).includes(message)),
})

describe('schemas', () => {
  const order = { file: 'order.avsc', references: [{ name: 'Money', subject: 'money' }] }
  const first = { 'orders-value': order, money: { schema: record('Money'), compatibility: 'full' } }

  it('registers a schema after those that it refers to, and only once', async () => {
    const plan = [
      'update subject money: compatibility: default -> FULL',
      'create subject money: AVRO',
      'create subject orders-value: AVRO',
    ]
    expect(rowsOf(await apply({ schemas: first }, '--dry-run'))).toEqual(plan)
    expect(rowsOf(await apply({ schemas: first }))).toEqual(plan)
    expect((await apply({ schemas: first })).errors).toBe('Nothing to change.\n')
  })

  it('follows a reference to its new version, and does not go back', async () => {
    const money = { schema: record('Money', { name: 'cents', type: 'int', default: 0 }) }
    const pinned = { ...order, references: [{ ...order.references[0], version: 1 }] }
    expect(rowsOf(await apply({ schemas: { 'orders-value': pinned, money } }, '--dry-run'))).toHaveLength(1)
    expect(rowsOf(await apply({ schemas: { ...first, money } }))).toEqual([
      'update subject money: a new version after 1',
      'update subject orders-value: a new version after 1',
    ])
    expect((await registry.getVersion('orders-value')).references[0].version).toBe(2)

    const reverted = await apply({ schemas: first })
    expect([rowsOf(reverted), reverted.errors]).toEqual([
      [],
      expect.stringContaining('version 2 stays the latest'),
    ])
  })

  it.each([
    ['c.yaml:2: the schema is incompatible with subject money', { money: { schema: '"int"' } }],
    ['c.yaml:2: ', { a: { schema: '"nonsense"' } }],
    ['add "type: avro"', { a: { schema: '{"type":"string"}' } }],
    ['needs either file or schema', { a: {} }],
    ['the schema is empty', { a: { schema: ' ' } }],
    ['cannot read team/absent.avsc', { a: { file: 'absent.avsc' } }],
    ['form a cycle', { money: order }],
    ['belongs to a service', { '_schemas-value': { schema: '"int"' } }],
    ['the other entry is at team/c.yaml:2', ['"int"', '"long"'].map((schema) => ({ subject: 'a', schema }))],
  ])('changes nothing after "%s"', async (message, schemas) => {
    expect(await apply({ schemas, topics: [{ name: 'new' }] })).toMatchObject(refusal(message))
  })

  it('checks a schema against the level that the file sets', async () => {
    await apply({ schemas: { 'gone-value': { schema: '"int"' } } })
    const result = await apply({
      schemas: { 'gone-value': { schema: '{"type":"string"}', type: 'json', compatibility: 'NONE' } },
    })
    expect(result.errors).toMatch(/only after its compatibility level has changed\nApplied 2/)
  })

  it('exports them on request', async () => {
    expect((await sluice('export')).output).not.toMatch(/schemas|connectors/)
    const { output } = await sluice('export schemas')
    expect(output).toContain('compatibility: FULL')
    expect(output).not.toContain('version')
    expect((await apply(output, '--prune')).errors).toBe('Nothing to change.\n')
  })

  it('soft-deletes only a confirmed subject that no topic or schema needs', async () => {
    const { id } = await registry.getVersion('gone-value')
    const all =
      '--prune --execute --delete-subject gone-value --delete-subject money --delete-subject orders-value'
    expect(rowsOf(await apply({ quotas: [] }, all))).toEqual([])
    expect(rowsOf(await apply({ schemas: [] }))).toEqual([])
    expect((await apply({ schemas: [] }, '--prune --execute')).errors).toContain(
      'add --delete-subject gone-value',
    )
    expect(await registry.listSubjects()).toHaveLength(3)

    expect((await apply({ schemas: [] }, all)).errors).toMatch(/another schema refers.*topic orders exists/s)
    expect(await registry.listSubjects()).toEqual(['money', 'orders-value'])
    expect((await registry.getById(id)).schemaType).toBe('JSON')
  })
})

describe("another cluster's services", () => {
  it.each([openRegistry, openWorker])(
    'are not called at the default address if a variable names remote brokers',
    async (open) => {
      const { terminal } = capturingTerminal('', { SLUICE_BOOTSTRAP: 'kafka.invalid:9092' })
      await expect(open({ terminal, flags: {}, world: { http: {} } }, null)).rejects.toThrow(
        'may not be theirs',
      )
    },
  )

  it.each([
    ['', 'x', 200, 1, /belongs to the cluster x.*--registry URL/],
    ['http://shared.invalid', 'x', 200, 0, /^Warning: the registry belongs/],
    ['', '', 200, 0, /^$/],
    ['', 'x', 404, 0, /^$/],
  ])('registry "%s" with the id prefix "%s" and status %i', async (url, prefix, status, exitCode, errors) => {
    const request = async (sent) => {
      const response = await nodeHttpClient.request({
        ...sent,
        url: sent.url.replace(/^http:..[^/]+/, cluster.registryUrl),
      })
      if (!sent.url.endsWith('/metadata/id')) return response
      return { ...response, status, body: response.body.replace(/(?<=kafka-cluster":")/, prefix) }
    }
    expect(await sluice('export schemas', {}, { request }, { SLUICE_REGISTRY: url })).toMatchObject({
      exitCode,
      errors: expect.stringMatching(errors),
    })
  })
})

describe('connectors', () => {
  const config = {
    'connector.class': 'FileStreamSink',
    topics: 'orders',
    file: `${directory.path}/out`,
    'value.converter': 'StringConverter',
  }
  const sink = (changes = {}) => ({ connectors: { sink: { config: { ...config, ...changes } } } })
  const fetchOffsets = async () => (await callWorker('GET /connectors/sink/offsets')).body.offsets

  /** Changes the worker's responses, and collects the requests. */
  const rewriting = (from: string | RegExp, to: string, requests = []) => ({
    async request(request) {
      requests.push(request)
      const response = await nodeHttpClient.request(request)
      return { ...response, body: response.body.replace(from, to) }
    },
  })

  it('leaves a placeholder to the worker, and replaces the config', async () => {
    writeFileSync(`${directory.path}/secrets`, 'token=hunter2')
    const token = `\${file:${directory.path}/secrets:token}`
    expect(rowsOf(await apply(sink({ _token: token })))).toEqual([
      'create connector sink: connector.class=FileStreamSink',
    ])
    expect((await sluice('export connectors')).output).toContain(token)
    expect(rowsOf(await apply(sink({ _token: token, topics: ['orders'] })))).toEqual([])

    const changed = await apply(sink({ _host: 'b' }))
    expect(rowsOf(changed)).toEqual([
      'update connector sink: _host=b',
      'update connector sink: _token is removed',
    ])
    expect(changed.errors).toContain('continues from the offsets')
  })

  it.each([
    ['c.yaml:8: _token has a secret', { _token: 'hunter2' }],
    ['c.yaml:8: _url has a secret', { _url: 'postgres://a:hunter2@db/x' }],
    ['c.yaml:8: write a colon', { '_token=hunter2': null }],
    ['c.yaml:8: _token has [hidden], but', { _token: '[hidden]' }],
    ['c.yaml:8: connector sink: tasks.max', { 'tasks.max': 0 }],
    ['c.yaml:8: connector sink has another name', { name: 'other' }],
    ['c.yaml:2: Unknown plugin', { 'connector.class': 'Absent' }],
  ])('changes nothing after "%s"', async (message, changes) => {
    expect(await apply(sink(changes))).toMatchObject(refusal(message))
  })

  it("hides a stored secret, which Kafka's worker returns, and keeps it for the same address", async () => {
    await callWorker('PUT /connectors/sink/config', { ...config, _token: 'hunter2' })
    const requests = []
    const revealing = rewriting('[hidden]', 'hunter2', requests)
    const { output, errors } = await sluice('export connectors', {}, revealing)
    expect(errors).toContain('exported as [hidden]')
    expect(rowsOf(await apply(output, '--prune', revealing))).toEqual([])

    expect(
      rowsOf(await apply(sink({ _token: '[hidden]', _note: 'x' }), '--execute', revealing)),
    ).toHaveLength(1)
    expect(requests.at(-1).body).toContain('hunter2')
    expect(await apply(sink({ _token: '[hidden]', _host: 'c' }))).toMatchObject(
      refusal('when an address changes'),
    )
  })

  it('neither prints nor exports a likely secret, and keeps it', async () => {
    const likely = {
      '_private.key': 'hunter2',
      _headers: 'Accept:text/plain,X-Api-Key: hunter2',
      _url: 'https://api.invalid/?token=hunter2',
      _login: 'Bearer hunter2',
    }
    const visible = {
      '_primary.key': 'id',
      _db: `jdbc:postgresql://db/a?password=\${file:${directory.path}/secrets:token}`,
    }
    expect(rowsOf(await apply(sink({ ...likely, ...visible })))).toContain(
      'update connector sink: _url is set',
    )
    const exported = JSON.parse((await sluice('export connectors -o json')).output).connectors[0].config
    expect(exported).toMatchObject(visible)

    expect(rowsOf(await apply(sink({ ...exported, _note: 'y' })))).toEqual(['update connector sink: _note=y'])
    expect((await callWorker('GET /connectors/sink/config')).body).toMatchObject(likely)
  })

  it.each(['paused', 'stopped'])(
    'creates and exports a connector that is %s, and never resumes it',
    async (initialState) => {
      const idle = { name: initialState, initialState, config }
      const fetchExport = async () =>
        JSON.parse((await sluice('export connectors -o json')).output).connectors
      expect(rowsOf(await apply({ connectors: [idle] }))[0]).toContain(`FileStreamSink, ${initialState}`)
      await expect.poll(fetchExport, { timeout: 30_000 }).toContainEqual(idle)

      expect(rowsOf(await apply({ connectors: [{ ...idle, initialState: 'running' }] }))).toEqual([])
      expect((await apply({ connectors: [{ ...idle, config: { ...config, _note: 'x' } }] })).exitCode).toBe(0)
      await callWorker(`DELETE /connectors/${initialState}`)
    },
  )

  it("refuses another cluster's worker", async () => {
    expect(await apply(sink(), '--execute', rewriting(/(?<=kafka_cluster_id":")/, 'x'))).toMatchObject(
      refusal('check --connect'),
    )
  })

  it('deletes only a confirmed connector, and keeps its offsets', async () => {
    await expect.poll(fetchOffsets, { timeout: 30_000 }).toHaveLength(1)
    const confirmed = '--prune --execute --delete-connector sink'
    expect(rowsOf(await apply({ quotas: [] }, confirmed))).toEqual([])
    expect(rowsOf(await apply({ connectors: [] }))).toEqual([])
    expect((await apply({ connectors: [] }, '--prune --execute')).errors).toContain(
      'add --delete-connector sink',
    )
    expect(rowsOf(await apply({ connectors: [] }, confirmed))).toEqual([
      'delete connector sink: its offsets are kept',
    ])

    expect(
      (await callWorker('POST /connectors', { name: 'sink', config, initial_state: 'STOPPED' })).status,
    ).toBe(201)
    expect(await fetchOffsets()).toHaveLength(1)
  })
})

it('warns that an export lacks the metadata of a subject', async () => {
  await registry.register('owned', { schema: '"int"', metadata: { properties: { owner: 'billing' } } })
  expect((await sluice('export schemas')).errors).toContain('the metadata and the rules of subject owned')
})

it("reports the registry's refusal of a schema at its line", async () => {
  const schemas = [
    { subject: 'dangling', type: 'avro', schema: '"Gone"', references: [{ name: 'Gone', subject: 'gone' }] },
  ]
  expect(await apply({ schemas })).toMatchObject(refusal('team/c.yaml:2: '))
})
