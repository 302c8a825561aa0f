/** `sluice topic table` and the Iceberg sink on a worker, in virtual time. */
import { readFileSync, writeFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { afterAll, expect, it } from 'vitest'
import { runProgram } from '../../../../../src/cli/program.ts'
import { temporaryDirectory } from '../../../../../src/runtime/node/files/temporary-directory.ts'
import {
  avroSerializer,
  Decimal,
  jsonSchemaSerializer,
  protobufSerializer,
  RegistryClient,
} from '../../../../../src/serde/index.ts'
import { startRegistry } from '../../../../../src/services/registry/registry.ts'
import { startVirtual } from '../../../virtual.ts'
import { readMetric, startWorker } from '../../virtual.ts'
import { FakeLake, upTo } from './fake-lake.ts'

const { path, remove } = temporaryDirectory('sluice-iceberg-')
const virtual = await startVirtual({
  topics: [
    'avro',
    'protobuf',
    'schema',
    'plain',
    'a.b-c',
    'earliest',
    'none',
    'regrown',
    'a-b.c',
    'mixed',
    'text',
    'empty',
  ],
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
    `ATTACH 'it''s' AS lake (TYPE iceberg, ENDPOINT 'http://${topic}:80', AUTHORIZATION_TYPE 'none', ACCESS_DELEGATION_MODE 'none'); SELECT * FROM lake."db"."t";`,
  )
  await virtual.until(async () =>
    expect(await lake.rows()).toMatchObject([
      { id: topic === 'plain' ? 7 : 7n },
      { id: null, _kafka: { offset: 1n } },
    ]),
  )
  expect(lake.table['partition-specs'][0].fields).toMatchObject([{ name: '_kafka.timestamp_day' }])
  await worker.call(`DELETE /connectors/${topic}-table`)
})

it('prints the query for a directory, and shows the age of the last commit', async () => {
  expect(
    JSON.parse(
      await sluice(
        `topic table a.b-c --to file://${path}/ --partition-by id --partition-by n --format json -o json`,
      ),
    ),
  ).toEqual({
    topic: 'a.b-c',
    format: 'json',
    views: null,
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
  expect(await sluice(`topic table a-b.c --to ${path} --format json`)).toContain(
    'has the records of the topic a.b-c',
  )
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

/** A new topic with these values, and its table in a catalog. */
async function startTable(topic: string, values, flags = '') {
  const lake = FakeLake.inDirectory(`${path}/${topic}`)
  await virtual.serve(topic, async (request, response) => {
    const { status, body } = lake.respond({
      method: request.method,
      url: `http://catalog${request.url}`,
      body: (await text(request)) || undefined,
    })
    response.writeHead(status).end(body)
  })
  await virtual.run(virtual.client().admin.createTopics([{ name: topic, partitions: 1 }]))
  await virtual.run(async () => producer.send(topic, await values(topic)))
  const output = await sluice(`topic table ${topic} --to http://${topic}:80 --as db.t ${flags}`.trim())
  const rows = (count: number) =>
    virtual.until(async () => {
      const all = await lake.rows()
      expect(all, JSON.stringify(await worker.status(`${topic}-table`))).toHaveLength(count)
      return all
    })
  return { lake, output, rows }
}

const serialized =
  (serializer, ...values) =>
  async (topic) => {
    const records = []
    for (const value of values)
      records.push({ value: await serializer.serialize(value, { topic, field: 'value' }) })
    return records
  }

it.each(['earliest', 'none'])(
  'notices records that were deleted before its first commit, with the reset policy %s',
  async (policy) => {
    const topic = `before-${policy}`
    const name = `${topic}-table`
    const values = () => ['bad', '{}', '{}', '{"id":3}', '{"id":4}'].map((value) => ({ value }))
    const { rows } = await startTable(topic, values, `--set consumer.override.auto.offset.reset=${policy}`)
    const problems = async () =>
      ((await worker.status(name)).tasks[0]?.problems ?? []).map(({ kind, message }) => `${kind} ${message}`)
    const restart = async () => {
      await worker.call(`POST /connectors/${name}/tasks/0/restart`)
      await virtual.pass(35_000)
    }
    await virtual.until(async () => expect(await problems()).toEqual([expect.stringMatching(/^halted/)]))
    await virtual.run(virtual.client().admin.deleteRecords([{ topic, partition: 0, offset: 3 }]))
    await restart()
    if (policy === 'none') return expect(await problems()).toEqual([expect.stringMatching(/^halted.* 0/)])

    await rows(2)
    await restart()
    expect(await problems()).toEqual([
      expect.stringMatching(/^warning .*3 of before-earliest.*accepted-lost-offsets=3$/),
    ])
    await worker.call(`PATCH /connectors/${name}/config`, { 'iceberg.accepted-lost-offsets': '3' })
    await virtual.pass(5_000)
    expect(await problems()).toEqual([])
  },
)

it("reads change events in Connect's envelope with their types, and keeps a NULL", async () => {
  const total = {
    field: 'total',
    type: 'bytes',
    name: 'org.apache.kafka.connect.data.Decimal',
    parameters: { scale: '2' },
  }
  const row = {
    type: 'struct',
    optional: true,
    fields: [total, { field: 'note', type: 'string', optional: true, default: 'none' }],
  }
  const fields = [
    { ...row, field: 'before' },
    { ...row, field: 'after' },
    ...['op', 'source'].map((field) => ({ field, type: 'string' })),
  ]
  const payload = { before: null, after: { total: 'BNI=', note: null }, op: 'c', source: '' }
  const { output, rows } = await startTable('changes', () => [
    { value: JSON.stringify({ schema: { type: 'struct', fields }, payload }) },
  ])
  expect(output).toMatch(/^Found change events in JSON with Connect's schema/m)
  const [{ after }] = await rows(1)
  expect([after.total, after.note ?? null]).toEqual([expect.closeTo(12.34, 9), null])
})

const event = { before: null, after: { id: 1, "it's {x}": null }, op: 'c', source: {} }

it.each([
  ['json-keys', '{"id":1}', '["1"]'],
  ['typed-keys', '{"schema":{"type":"int32"},"payload":1}', '["1"]'],
  ['text-keys', 'Struct{id=1}', `["\\"${btoa('Struct{id=1}')}\\""]`],
])('prints the views for the change events of %s', async (topic, key, stored) => {
  const { output, rows } = await startTable(topic, () => [{ key, value: JSON.stringify(event) }])
  expect(await rows(1)).toMatchObject([{ _change: { key: stored, op: 'c' } }])
  expect(output).toContain(`CREATE OR REPLACE VIEW "${topic}" AS`)
  expect(output).toContain(`VIEW \`${topic}\` AS\n  WITH events AS (SELECT * FROM lake.db.t)`)
  expect(output).toContain(String.raw`array('it\'s \{x}')`)
})

it('recognizes change events in Protobuf', async () => {
  const schema =
    'syntax = "proto3"; message E { Row before = 1; Row after = 2; Row source = 3; string op = 4; } message Row { int32 id = 1; }'
  const records = serialized(
    protobufSerializer(schemas, { schema }),
    { source: {}, op: 't' },
    { after: {}, source: {}, op: 'c' },
  )
  const { output } = await startTable('protobuf-changes', async (topic) =>
    (await records(topic)).map((one) => ({ ...one, key: '1' })),
  )
  expect(output).toMatch(/^Found change events in Protobuf.*CREATE OR REPLACE VIEW/s)
})

it('prints no view for change events without keys', async () => {
  const { output, rows } = await startTable('no-keys', () => [{ value: JSON.stringify(event) }])
  expect(output).toMatch(/have no key(?!.*VIEW)/s)
  expect((await rows(1))[0]).not.toHaveProperty('_change')
})

it("stores Protobuf's well-known types, empty messages and recursion", async () => {
  const schema = `syntax = "proto3"; import "google/protobuf/struct.proto";
    message Event { oneof kind { Started started = 1; Stopped stopped = 2; } google.protobuf.Struct data = 3; repeated Event causes = 4; int32 id = 5; }
    message Started {} message Stopped {}`
  const data = {
    fields: {
      a: {
        list_value: {
          values: [
            { number_value: 0 },
            { bool_value: false },
            { string_value: '' },
            { struct_value: {} },
            { null_value: 'NULL_VALUE' },
          ],
        },
      },
    },
  }
  const { output, rows } = await startTable(
    'well-known',
    serialized(
      protobufSerializer(schemas, { schema }),
      { started: {}, data },
      { stopped: {}, causes: [{ id: 1 }] },
    ),
  )
  expect(output).toMatch(/^Found Protobuf/)
  expect((await rows(2)).map(({ data, _overflow }) => [data ?? null, JSON.parse(_overflow)])).toEqual([
    ['{"a":[0,false,"",{},null]}', { '/started': {}, '/causes': [] }],
    [null, { '/stopped': {}, '/causes': [{ id: 1, causes: [] }] }],
  ])
})

it('stores a recursive Avro type', async () => {
  const schema = JSON.stringify({
    type: 'record',
    name: 'Node',
    fields: [
      { name: 'id', type: 'int' },
      { name: 'next', type: ['null', 'Node'] },
    ],
  })
  const { rows } = await startTable(
    'linked',
    serialized(avroSerializer(schemas, { schema }), { id: 1, next: { id: 2, next: null } }),
  )
  expect(await rows(1)).toMatchObject([{ id: 1, _overflow: '{"/next":{"id":2,"next":null}}' }])
})

const record = (name, fields) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})
const avro = (type) => avroSerializer(schemas, { schema: JSON.stringify(type) })
const protobuf = (text) => protobufSerializer(schemas, { schema: `syntax = "proto3"; ${text}` })
const jsonSchema = (properties) =>
  jsonSchemaSerializer(schemas, { schema: JSON.stringify({ type: 'object', properties }) })
const asText = { serialize: async (value) => JSON.stringify(value) }
const mutual = upTo(12).map(
  (own) =>
    `message M${own} { ${upTo(12)
      .map((other) => `M${other} m${other} = ${other + 1};`)
      .join(' ')} string id = 99; }`,
)
const through = (...configs) =>
  `--set transforms=t ${configs.map((one) => `--set transforms.t.${one}`).join(' ')}`

it.each([
  [
    'namesakes',
    avro(
      record('E', { event: [record('v1.Created', { a: 'string' }), record('v2.Created', { b: 'string' })] }),
    ),
    { event: { 'v1.Created': { a: 'one' } } },
    { event: { v1_Created: { a: 'one' } } },
  ],
  [
    'mutual-recursion',
    protobuf(mutual.join('\n')),
    { id: 'a', m3: { id: 'b' } },
    { id: 'a', _overflow: expect.stringMatching(/^{"\/m3":{.*"id":"b"/) },
  ],
  [
    'any-scale',
    protobuf('import "confluent/type/decimal.proto"; message R { confluent.type.Decimal price = 1; }'),
    { price: Decimal.from('12.34') },
    { price: '12.34' },
  ],
  [
    'partial-date',
    protobuf('import "google/type/date.proto"; message R { google.type.Date expires = 1; }'),
    { expires: { year: 2027, month: 3, day: 0 } },
    { _overflow: '{"/expires":{"year":2027,"month":3,"day":0}}' },
  ],
  [
    'listed-values',
    jsonSchema({
      status: { enum: ['new', 'paid'] },
      kind: { const: 'order' },
      v: { type: ['string', 'number'] },
    }),
    { status: 'new', kind: 'order', v: Decimal.from('0.10000000000000000001') },
    { status: 'new', kind: 'order', _overflow: '{"/v":0.10000000000000000001}' },
  ],
  ['null-schema', asText, { schema: null, payload: { a: 1 } }, { a: 1 }],
  ['own-schema', asText, { schema: { type: 'object' }, payload: { a: 1 } }, { payload: { a: 1 } }],
  [
    'renamed',
    jsonSchema({ a: { type: 'string' } }),
    { a: 'x', more: 'y' },
    { b: 'x', _overflow: '{"/more":"y"}' },
    through('type=ReplaceField$Value', 'renames=a:b'),
  ],
  [
    'flattened',
    avro(record('N', { id: 'int', next: ['null', 'N'] })),
    { id: 1, next: { id: 2, next: null } },
    { id: 1, _overflow: '{"/next.id":2}' },
    through('type=Flatten$Value'),
  ],
])('loses no value of the topic %s', async (topic, serializer, value, row, flags = '') => {
  const { rows } = await startTable(topic, serialized(serializer, value), flags)
  expect(await rows(1)).toMatchObject([row])
  await worker.call(`DELETE /connectors/${topic}-table`)
})

it('takes the types of a JSON Schema from its references and unions, and keeps what it does not declare', async () => {
  const schema = JSON.stringify({
    $defs: {
      count: { type: 'integer' },
      tree: { properties: { leaf: { type: ['string', 'null'] }, next: { $ref: '#/$defs/tree' } } },
    },
    allOf: [
      {
        type: 'object',
        properties: {
          n: { $ref: '#/$defs/count' },
          price: { type: 'integer' },
          tree: { $ref: '#/$defs/tree' },
        },
        required: ['n'],
      },
    ],
    anyOf: [
      {
        properties: {
          price: { type: 'number' },
          tags: { type: 'array', items: { type: ['string', 'integer'] } },
        },
      },
      { properties: { stock: { type: 'object', additionalProperties: { $ref: '#/$defs/count' } } } },
    ],
  })
  const value = {
    n: 1,
    price: 10,
    tree: { leaf: 'a', next: { leaf: 'b' } },
    tags: ['a', 2],
    stock: { x: 3 },
    more: true,
  }
  const { rows } = await startTable('open', serialized(jsonSchemaSerializer(schemas, { schema }), value))
  const [{ _overflow, ...row }] = await rows(1)
  expect(row).toMatchObject({ n: 1n, price: 10, tree: { leaf: 'a' }, stock: { x: 3n } })
  expect(JSON.parse(_overflow)).toEqual({ '/more': true, '/tree/next': { leaf: 'b' }, '/tags/1': 2 })
})

it.each([
  [`missing --to ${path}`, {}, /missing/],
  ['plain --to ./../lake', {}, /"\/home\/lake" is outside/],
  ['plain --to=', {}, /--to/],
  [`avro --to ${path}`, { SLUICE_REGISTRY: 'http://down:80' }, /down/],
  ['plain --to gs://x', { SLUICE_REGISTRY: '' }, /expected s3/s],
  [`mixed --to ${path}`, {}, /in plain JSON and in JSON with Connect's schema.*--format/],
  [`text --to ${path}`, {}, /neither JSON nor/],
  [`empty --to ${path}`, {}, /^Waiting for the first record.*has no record that shows its format/s],
  [
    'plain --to gs://x --set value.converter=JsonConverter',
    { SLUICE_REGISTRY: 'http://down:80' },
    /expected s3/,
  ],
])('creates nothing for a mistake (%#)', async (words, variables, message) => {
  await virtual.run(
    producer.send('mixed', [{ value: '{}' }, { value: '{"schema":{"type":"int8"},"payload":1}' }]),
  )
  await virtual.run(producer.send('text', [{ value: 'one' }, { value: '\0\0\0\0\x7fx' }, { value: '3' }]))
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
