/** Whatever the registry holds is found by its own text, is compatible with itself, and can be used by the serializers. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import {
  avroSerializer,
  jsonSchemaSerializer,
  protobufSerializer,
  RegistryClient,
  readFrame,
} from '../../../src/serde/index.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { documented, generateSchema } from '../../serde/generated/schemas.ts'
import { BACKWARD, field, record } from '../../serde/support.ts'
import { IS_FULL } from '../../support/counts.ts'
import { httpClient, serviceContext } from '../support.ts'
import { jsonSchema, protobuf } from './schemas.ts'

const SERIALIZERS = { AVRO: avroSerializer, JSON: jsonSchemaSerializer, PROTOBUF: protobufSerializer }
const LEVELS = ['BACKWARD', 'FORWARD', 'FULL'].flatMap((level) => [level, `${level}_TRANSITIVE`])
const COMPATIBLE = { isCompatible: true, messages: [] }

const avro = (fields) => ({ schemaType: 'AVRO', schema: JSON.stringify(record('Note', fields)) })
const NULL_DEFAULT = { text: field('string', { default: null }) }
const ID = protobuf('message Id { int32 n = 1; }')
const referenceTo = (name, subject = name) => ({ name, subject, version: 1 })

let cluster = null
let registry = null
let nextId = 100_000

beforeAll(async () => {
  cluster = await startCluster({ registry: true })
  registry = new RegistryClient({ url: cluster.registryUrl })
  await registry.register('id.proto', ID)
  await registry.register('user.proto', {
    ...protobuf('import "id.proto"; message User { Id id = 1; }'),
    references: [referenceTo('id.proto')],
  })
})
afterAll(() => cluster.close())

/** Writes the version to `_schemas`, as another registry did: unchecked, and in its own layout. */
async function inherit(subject, schema, { version = 1, deleted = false } = {}) {
  const id = (nextId += 1000)
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await client.producer().send('_schemas', {
    key: JSON.stringify({ keytype: 'SCHEMA', subject, version, magic: 1 }),
    value: JSON.stringify({ subject, version, id, guid: `guid-${id}`, ...schema, deleted }),
  })
  await expect.poll(() => registry.getById(id).catch((error) => error)).toMatchObject({ id })
  return id
}

async function importVersion(subject, schema) {
  await registry.setMode('IMPORT', subject)
  const { id } = await registry.register(subject, schema, { id: (nextId += 1000) })
  await registry.deleteMode(subject)
  return id
}

async function expectFound(subject, schema, id) {
  const stored = await registry.getVersion(subject)
  for (const normalize of [false, true]) {
    expect(await registry.lookUp(subject, schema, { normalize })).toEqual({ ...stored, id })
    expect(await registry.register(subject, schema, { normalize })).toMatchObject({ id, guid: stored.guid })
    expect(await registry.checkCompatibility(subject, schema, { normalize })).toEqual(COMPATIBLE)
  }
}

const FAULTY = [
  ['a-null-default', avro(NULL_DEFAULT), { text: 'a' }],
  ['a-hyphen', avro({ 'due-date': 'int' }), { 'due-date': 1 }],
  ['a-remote-ref', jsonSchema({ properties: { a: { $ref: 'https://example.invalid/a.json' } } }), { a: [1] }],
  [
    'a-missing-import',
    protobuf('import "rules.proto"; message M { int32 n = 1 [(rules.min) = 1]; }'),
    { n: 1 },
  ],
  ['a-wrong-option', protobuf('option java_multiple_files = "yes"; message M { int32 n = 1; }'), { n: 1 }],
  [
    'an-indirect-import',
    { ...protobuf('import "user.proto"; message M { Id id = 1; }'), references: [referenceTo('user.proto')] },
    { id: { n: 1 } },
  ],
]

it.each(FAULTY)(
  'refuses %s in a new schema, and finds and uses it in a stored one',
  async (name, schema, value) => {
    await expect(registry.register(name, schema)).rejects.toMatchObject({ errorCode: 42201 })
    await expect(registry.checkCompatibility(name, schema)).rejects.toMatchObject({ errorCode: 42201 })

    for (const store of [inherit, importVersion]) {
      const context = { topic: `${name}-${store.name}`, field: 'value' }
      const id = await store(`${context.topic}-value`, schema)
      await expectFound(`${context.topic}-value`, schema, id)

      const { schemaType, ...options } = schema
      const serializer = SERIALIZERS[schemaType](registry, options)
      const bytes = await serializer.serialize(value, context)
      expect(readFrame(bytes).id).toBe(id)
      expect(await serializer.deserialize(bytes, context)).toEqual(value)
    }
  },
)

it('lets the REST Proxy produce with the text of such a schema, but not register it anew', async () => {
  const id = await importVersion('old-value', avro(NULL_DEFAULT))
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await client.admin.createTopics([{ name: 'old' }, { name: 'new' }])
  await using proxy = await startRestProxy(
    serviceContext(cluster, { 'schema.registry.url': cluster.registryUrl }),
  )
  const call = httpClient(proxy.url, { 'content-type': 'application/vnd.kafka.avro.v2+json' })

  const body = { value_schema: avro(NULL_DEFAULT).schema, records: [{ value: { text: 'a' } }] }
  expect((await call('POST /topics/old', body)).body.value_schema_id).toBe(id)
  expect(await call('POST /topics/new', body)).toMatchObject({
    status: 422,
    body: { error_code: 42205, message: expect.stringContaining('default') },
  })
})

it('finds a text that it cannot parse, and one whose reference is soft-deleted', async () => {
  const unparsed = jsonSchema({ properties: 1 })
  await expectFound('unparsed', unparsed, await inherit('unparsed', unparsed))

  await inherit('gone', ID, { deleted: true })
  const referrer = {
    ...protobuf('import "id.proto"; message M { Id id = 1; }'),
    references: [referenceTo('id.proto', 'gone')],
  }
  await expectFound('referrer', referrer, await inherit('referrer', referrer))
})

it('finds each of two layouts of one schema by its own text', async () => {
  const layouts = [{ schema: '{"type":"int"}' }, { schema: '"int"' }]
  for (const [index, schema] of layouts.entries()) await inherit('layouts', schema, { version: index + 1 })
  for (const [index, schema] of layouts.entries())
    expect((await registry.lookUp('layouts', schema)).version).toBe(index + 1)
})

it('lets a new version keep a fault if validateNewSchemas is false', async () => {
  await importVersion('kept', avro(NULL_DEFAULT))
  const next = avro({ ...NULL_DEFAULT, more: field('int', { default: 0 }) })
  await expect(registry.register('kept', next)).rejects.toThrow('use the default')

  await registry.setConfig({ validateNewSchemas: false }, 'kept')
  expect(await registry.getConfig('kept')).toEqual({ validateNewSchemas: false })
  expect((await registry.register('kept', next)).version).toBe(2)
  await expect(registry.register('kept', avro({ text: 'int' }))).rejects.toMatchObject({ errorCode: 40901 })
})

it('takes the default of validateNewSchemas from schema.validate.new.schemas', async () => {
  const configs = {
    'kafkastore.topic': 'lax',
    'schema.registry.group.id': 'lax',
    'schema.validate.new.schemas': false,
  }
  await using service = await startRegistry(serviceContext(cluster, configs))
  const lax = new RegistryClient({ url: service.url })
  expect((await lax.register('s', avro(NULL_DEFAULT))).version).toBe(1)

  await lax.setConfig({ validateNewSchemas: true })
  await expect(lax.register('t', avro(NULL_DEFAULT))).rejects.toThrow('use the default')
})

it.each(Object.keys(SERIALIZERS))(
  'finds generated %s schemas, and calls them compatible with themselves and with more documentation',
  async (schemaType) => {
    const firstSeed = Number(process.env.PROPERTY_SEED ?? 0)
    for (let seed = firstSeed; seed < firstSeed + (IS_FULL ? 300 : 10); seed++) {
      const generated = generateSchema(schemaType, seed, { referenceCount: seed % 5, shuffled: true })
      const subjectOf = (name) => `${schemaType}-${seed}-${name}`
      const sourceOf = ({ schema, imports }) => ({
        schemaType,
        schema,
        references: imports.map((name) => referenceTo(name, subjectOf(name))),
      })
      for (const file of generated.dependencies) await registry.register(subjectOf(file.name), sourceOf(file))

      const subject = subjectOf('value')
      const source = sourceOf(generated)
      const { id } = await registry.register(subject, source)
      const stored = await registry.getVersion(subject)
      for (const text of [source, stored]) expect((await registry.lookUp(subject, text)).id, subject).toBe(id)

      // The registry does not compare a version with itself, so that is tested on the rules.
      const parsed = await registry.resolveId(id)
      expect((await registry.parse(source)).incompatibilities(parsed, BACKWARD), subject).toEqual([])
      expect(() => parsed.codec().encode(parsed.codec().fromJson(generated.sample())), subject).not.toThrow()

      const next = { ...source, schema: documented(generated) }
      for (const compatibilityLevel of LEVELS) {
        await registry.setConfig({ compatibilityLevel }, subject)
        for (const text of [source, next])
          expect(await registry.checkCompatibility(subject, text), subject).toEqual(COMPATIBLE)
      }
      expect((await registry.register(subject, next)).version, subject).toBe(2)
    }
  },
  300_000,
)
