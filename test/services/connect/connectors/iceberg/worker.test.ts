/** `sluice topic table` and the Iceberg sink on a worker, in virtual time. */
import { readFileSync, writeFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { afterAll, expect, it } from 'vitest'
import { runProgram } from '../../../../../src/cli/program.ts'
import { temporaryDirectory } from '../../../../../src/runtime/node/files/temporary-directory.ts'
import {
  avroSerializer,
  jsonSchemaSerializer,
  protobufSerializer,
  RegistryClient,
} from '../../../../../src/serde/index.ts'
import { startRegistry } from '../../../../../src/services/registry/registry.ts'
import { startVirtual } from '../../../virtual.ts'
import { readMetric, startWorker } from '../../virtual.ts'
import { FakeLake } from './fake-lake.ts'

const { path, remove } = temporaryDirectory('sluice-iceberg-')
const virtual = await startVirtual({
  topics: ['avro', 'protobuf', 'schema', 'plain', 'a.b-c', 'earliest', 'none', 'regrown'],
})
afterAll(async () => {
  await virtual[Symbol.asyncDispose]()
  remove()
})
const registry = await virtual.start(startRegistry)
const worker = await startWorker(virtual, {
  'allowed.directories': path,
  'schema.registry.url': registry.url,
})
const producer = virtual.client().producer()
const schemas = new RegistryClient({ url: registry.url }, virtual.world)

async function sluice(line, variables = {}) {
  let output = ''
  const write = async (more) => void (output += more)
  const environment = {
    SLUICE_BOOTSTRAP: 'node-1:9092',
    SLUICE_CONNECT: worker.url,
    SLUICE_REGISTRY: registry.url,
    ...variables,
  }
  const terminal = {
    arguments: line.split(' '),
    environment,
    workingDirectory: '/home/me',
    write,
    writeError: write,
    onSignal() {},
    setExitCode() {},
  }
  const { world } = virtual.world.connect({ bootstrap: ['kafka:9092'] })
  await virtual.run(runProgram({ terminal, world: { ...world, http: virtual.world.http } }))
  return output
}

it.each([
  [
    'avro',
    avroSerializer(schemas, {
      schema: '{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}',
    }),
  ],
  ['protobuf', protobufSerializer(schemas, { schema: 'syntax = "proto3"; message R { int64 id = 1; }' })],
  [
    'schema',
    jsonSchemaSerializer(schemas, { schema: '{"type":"object","properties":{"id":{"type":"integer"}}}' }),
  ],
  ['plain', { serialize: async (value) => JSON.stringify(value) }],
])('copies the topic %s from its beginning', async (topic, serializer) => {
  const lake = FakeLake.inDirectory(`${path}/${topic}`)
  await virtual.serve(topic, async (request, response) => {
    const { status, body } = lake.respond({
      method: request.method,
      url: `http://catalog${request.url}`,
      body: (await text(request)) || undefined,
    })
    response.writeHead(status).end(body)
  })
  await virtual.run(async () =>
    producer.send(topic, [
      { key: 'no JSON', value: await serializer.serialize({ id: 7 }, { topic, field: 'value' }) },
      { key: 'gone', value: null },
    ]),
  )

  expect(
    await sluice(
      `topic table ${topic} --to http://${topic}:80 --as db.t --set iceberg.catalog.warehouse=it's`,
    ),
  ).toContain(
    `ATTACH 'it''s' AS lake (TYPE iceberg, ENDPOINT 'http://${topic}:80'); SELECT * FROM lake."db"."t";`,
  )
  await virtual.until(async () =>
    expect(await lake.rows()).toMatchObject([{ id: 7n }, { id: null, _kafka: { offset: 1n } }]),
  )
  expect(lake.table['partition-specs'][0].fields).toMatchObject([{ name: '_kafka.timestamp_day' }])
  await worker.call(`DELETE /connectors/${topic}-table`)
})

it('prints the query for a directory, and shows the age of the last commit', async () => {
  expect(
    JSON.parse(
      await sluice(`topic table a.b-c --to file://${path}/ --partition-by id --partition-by n -o json`),
    ),
  ).toEqual({
    topic: 'a.b-c',
    connector: 'a.b-c-table',
    table: 'kafka.a_b_c',
    query: `SELECT * FROM iceberg_scan('file://${path}/kafka/a_b_c');`,
  })
  expect(await worker.get('/connectors/a.b-c-table/config')).toMatchObject({
    'iceberg.tables.default-partition-by': 'id,n',
  })
  expect(await sluice('connector status a.b-c-table')).not.toContain('Last commit')

  await virtual.run(producer.send('a.b-c', { value: '{"id":1,"n":2}' }))
  await virtual.until(async () => (await worker.status('a.b-c-table')).tasks[0]?.last_commit_age_ms >= 0)
  await virtual.pass(3_000)
  expect(await sluice('connector status a.b-c-table')).toMatch(/Last commit: [34] s ago/)
  expect(await readMetric(worker, 'last_commit_age_seconds')).toEqual([
    expect.stringMatching(/^a.b-c-table,0 [34]\b/),
  ])
})

it.each([
  ['earliest', 'warning'],
  ['none', 'halted'],
])('reports records that were deleted during a pause, with the reset policy %s', async (topic, kind) => {
  const name = `${topic}-table`
  const send = () => virtual.run(producer.send(topic, { value: '{"id":1}' }))
  await send()
  await sluice(`topic table ${topic} --to ${path} --set consumer.override.auto.offset.reset=${topic}`)
  await virtual.until(async () => (await worker.status(name)).tasks[0]?.last_commit_age_ms >= 0)
  await worker.call(`PUT /connectors/${name}/pause`)
  await worker.tasksAre(name, 'PAUSED')

  await send()
  await virtual.run(virtual.client().admin.deleteRecords([{ topic, partition: 0, offset: 2 }]))
  await worker.call(`PUT /connectors/${name}/resume`)
  await virtual.until(async () =>
    expect((await worker.status(name)).tasks).toMatchObject([
      { problems: [{ kind, subject: `${topic}-0` }] },
    ]),
  )
})

it.each([
  [`missing --to ${path}`, {}, /missing/],
  ['plain --to ./../lake', {}, /"\/home\/lake" is outside/],
  ['plain --to=', {}, /--to/],
  [`plain --to ${path}`, { SLUICE_REGISTRY: 'http://down:80' }, /down/],
  ['plain --to gs://x', { SLUICE_REGISTRY: '' }, /plain JSON.*expected s3/s],
  [
    'plain --to gs://x --set value.converter=JsonConverter',
    { SLUICE_REGISTRY: 'http://down:80' },
    /expected s3/,
  ],
])('creates nothing for a mistake (%#)', async (words, variables, message) => {
  expect(await sluice(`topic table ${words} --set name=wrong`, variables)).toMatch(message)
  expect(await worker.get('/connectors')).not.toContain('wrong')
})

const transform = (...configs) =>
  ['--set transforms=t', ...configs.map((one) => `--set transforms.t.${one}`)].join(' ')

it.each([transform('type=MaskField$Key', 'fields=a'), transform('type=DropHeaders', 'headers=a')])(
  'does not store what a transform hides (%#)',
  async (flags) => {
    expect(await sluice(`topic table plain --to ${path} ${flags}`)).toMatch('before the transform t')
  },
)

it('warns of a transform that rounds times to milliseconds', async () => {
  const flags = transform(
    'type=TimestampConverter$Value',
    'field=id',
    'target.type=Timestamp',
    'unix.precision=microseconds',
  )
  await sluice(`topic table plain --to ${path} ${flags}`)
  await virtual.until(async () =>
    expect((await worker.status('plain-table')).tasks[0].trace).toMatch('only milliseconds'),
  )
  await worker.call('DELETE /connectors/plain-table')
})

it('stops if the log was truncated during a pause, and has grown past the table again', async () => {
  const name = 'regrown-table'
  const send = () => virtual.run(producer.send('regrown', { value: '{"id":1}' }))
  await send()
  await sluice(`topic table regrown --to ${path}`)
  await virtual.until(async () => (await worker.status(name)).tasks[0]?.last_commit_age_ms >= 0)
  await worker.call(`PUT /connectors/${name}/pause`)
  await worker.tasksAre(name, 'PAUSED')

  // As if the table had a second record of the first leader, which the next leader lacks.
  const file = `${path}/kafka/regrown/metadata/v2.metadata.json`
  writeFileSync(
    file,
    readFileSync(file, 'utf8').replace(/(offsets\W+0\W+)1/g, (_, key) => `${key}2`),
  )
  await virtual.cluster.kill(1)
  await virtual.cluster.restart(1)
  await send()
  await send()
  await worker.call(`PUT /connectors/${name}/resume`)
  await worker.tasksAre(name, 'FAILED')
  expect((await worker.status(name)).tasks[0].trace).toMatch('has lost records before offset 2')
})
