/** The serializers and the registry client, against a real registry. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SchemaRegistry } from '@kafkajs/confluent-schema-registry'
import kafkajs from 'kafkajs'
import { Client, defineTopic } from 'sluice/client'
import {
  avroSerializer,
  decodeReadable,
  decodeRecord,
  jsonSchemaSerializer,
  protobufSerializer,
  RegistryClient,
  readFrame,
  registrySerializer,
} from 'sluice/serde'
import { startCluster } from 'sluice/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createAuthority, issueCertificate } from '../../src/security/tls/certificates.ts'
import { startRegistry } from '../../src/services/registry/registry.ts'
import { serviceContext } from '../services/support.ts'
import { testDirectory } from '../support/test-directory.ts'
import { ORDER, orderOptions, SHOP } from './shop-schemas.ts'
import { field, record } from './support.ts'

let cluster = null
let registry = null

beforeAll(async () => {
  cluster = await startCluster({ registry: true })
  registry = new RegistryClient({ url: cluster.registryUrl })
})
afterAll(() => cluster.close())

const at = (topic: string) => ({ topic, field: 'value' })

it('refuses a property that Avro would drop, unless it is asked to drop it', async () => {
  const options = await orderOptions(registry, 'AVRO')
  const misspelt = { ...ORDER, total: { ...ORDER.total, curency: 'EUR' } }
  const lenient = avroSerializer(registry, { ...options, rejectUnknownFields: false })
  const bytes = await lenient.serialize(misspelt, at('dropping'))
  expect(JSON.parse(await decodeReadable(registry, bytes))).toEqual(ORDER)
  for (const serializer of [avroSerializer(registry, options), registrySerializer(registry)])
    await expect(serializer.serialize(misspelt, at('dropping'))).rejects.toThrow('"curency"')
})

describe.each([
  ['AVRO', avroSerializer],
  ['JSON', jsonSchemaSerializer],
  ['PROTOBUF', protobufSerializer],
])('%s', (type, serializerOf) => {
  it('names a misspelt field with rejectUnknownFields', async () => {
    const serializer = serializerOf(registry, {
      ...(await orderOptions(registry, type)),
      rejectUnknownFields: true,
    })
    const misspelt = { ...ORDER, total: { ...ORDER.total, curency: 'EUR' } }
    await expect(serializer.serialize(misspelt, at(`strict-${type}`))).rejects.toThrow(
      /at total: .* "curency"/,
    )
    const bytes = await serializer.serialize({ ...ORDER, unset: undefined }, at(`strict-${type}`))
    expect(JSON.parse(await decodeReadable(registry, bytes))).toEqual(ORDER)
  })

  it('carries records through sluice/client', async () => {
    const topic = defineTopic(`orders-${type}`, {
      value: serializerOf(registry, await orderOptions(registry, type)),
    })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    await client.producer().send(topic, { value: ORDER })
    const anyFormat = defineTopic(topic.name, {
      value: registrySerializer(new RegistryClient({ url: cluster.registryUrl })),
    })
    for (const definition of [topic, anyFormat])
      for await (const { value } of client.consumer({
        groupId: `${type}-${definition === topic}`,
        topics: [definition],
      })) {
        expect(value).toEqual(ORDER)
        break
      }
  })

  it("exchanges records with kafkajs's registry client, under one id", async () => {
    const options = await orderOptions(registry, type)
    const theirs = new SchemaRegistry({ host: cluster.registryUrl })
    const { id } = await theirs.register({ type, ...options }, { subject: `kafkajs-${type}-value` })
    const ours = serializerOf(registry, { ...options, autoRegister: false })
    expect(await ours.deserialize(await theirs.encode(id, ORDER), at(`kafkajs-${type}`))).toEqual(ORDER)
    const bytes = await ours.serialize(ORDER, at(`kafkajs-${type}`))
    expect(readFrame(bytes).id).toBe(id)
    expect(await new SchemaRegistry({ host: cluster.registryUrl }).decode(bytes)).toEqual(ORDER)
  })

  it("lets kafkajs's registry client produce to a topic that validates ids, and refuses plain JSON", async () => {
    const topic = `validated-${type}`
    const theirs = new SchemaRegistry({ host: cluster.registryUrl })
    const { id } = await theirs.register(
      { type, ...(await orderOptions(registry, type)) },
      { subject: `${topic}-value` },
    )
    await using client = new Client({ bootstrap: cluster.bootstrap })
    await client.admin.createTopics([
      { name: topic, configs: { 'confluent.value.schema.validation': 'true' } },
    ])

    const producer = new kafkajs.Kafka({
      brokers: cluster.bootstrap,
      logLevel: kafkajs.logLevel.NOTHING,
    }).producer()
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    const send = (value) => producer.send({ topic, messages: [{ value }] })
    await expect(send(JSON.stringify(ORDER))).rejects.toMatchObject({ type: 'INVALID_RECORD' })
    expect(await send(await theirs.encode(id, ORDER))).toMatchObject([{ errorCode: 0, baseOffset: '0' }])
  })

  it('names subjects by each strategy', async () => {
    const options = await orderOptions(registry, type)
    const subjects = { topic: `${type}-key`, record: 'shop.Order', 'topic-record': `${type}-shop.Order` }
    for (const [subjectNameStrategy, subject] of Object.entries(subjects)) {
      const bytes = await serializerOf(registry, { ...options, subjectNameStrategy }).serialize(ORDER, {
        topic: type,
        field: 'key',
      })
      expect((await registry.getVersion(subject)).id).toBe(readFrame(bytes).id)
      await registry.deleteSubject(subject)
    }
  })
})

it('encodes with the latest version or a given id, and decodes into its own schema', async () => {
  const [first, second] = [
    record('R', { a: 'int' }),
    record('R', { a: 'long', b: field('string', { default: 'new' }) }),
  ]
  await expect(
    avroSerializer(registry, { schema: first, autoRegister: false }).serialize({ a: 1 }, at('e')),
  ).rejects.toMatchObject({ status: 404, errorCode: 40401 })
  const old = await avroSerializer(registry, { schema: first }).serialize({ a: 1 }, at('e'))
  const { id } = await registry.register('e-value', { schema: JSON.stringify(second) })
  const idOf = async (options) =>
    readFrame(await avroSerializer(registry, options).serialize({ a: 1 }, at('e'))).id
  expect([
    await idOf({}),
    await idOf({ schema: first, useLatest: true }),
    await idOf({ id: readFrame(old).id }),
  ]).toEqual([id, id, readFrame(old).id])
  expect(await avroSerializer(registry, { schema: second }).deserialize(old, at('e'))).toEqual({
    a: 1n,
    b: 'new',
  })
  expect(
    await avroSerializer(registry, { schema: second, readerSchema: 'writer' }).deserialize(old, at('e')),
  ).toEqual({ a: 1 })
  await expect(idOf({ schema: record('R', { c: 'int' }) })).rejects.toMatchObject({
    errorCode: 40901,
    retriable: false,
    message: expect.stringContaining('R.c'),
  })
  await expect(protobufSerializer(registry).deserialize(old, at('e'))).rejects.toThrow('is of type AVRO')
  await expect(avroSerializer(registry).deserialize(Buffer.from('{"a":1}'), at('e'))).rejects.toThrow(
    'magic byte',
  )
  expect(() => avroSerializer(registry, { autoregister: false })).toThrow('has no option "autoregister"')
})

it('finds a schema by a guid in a header, and references within a context', async () => {
  await registry.register(':.test:money', { schema: SHOP.AVRO.money })
  const references = [{ name: 'shop.Money', subject: 'money', version: 1 }]
  const { guid } = await registry.register(':.test:order', { schema: SHOP.AVRO.order, references })
  const idHeader = Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex')
  expect((await decodeRecord(registry, Buffer.of(0, 2), { idHeader })).value).toEqual({
    note: '',
    total: { cents: 1 },
  })
  expect(await registry.listContexts()).toContain('.test')
})

it('covers versions, configs, modes and deletes', async () => {
  const [subject, schema] = ['a b/c?', { schema: '"long"' }]
  expect([await registry.getConfig(subject), await registry.getMode(subject)]).toEqual([null, null])
  await registry.setMode('IMPORT', subject)
  await registry.register(subject, schema, { id: 500, version: 7 })
  await registry.deleteMode(subject)
  expect(await registry.lookUp(subject, schema)).toMatchObject({
    id: 500,
    version: 7,
    schemaType: 'AVRO',
    references: [],
  })
  expect([await registry.versionsOfId(500), await registry.referencedBy(subject, 7)]).toEqual([
    [{ subject, version: 7 }],
    [],
  ])
  expect((await registry.checkCompatibility(subject, { schema: '"int"' })).messages.join()).toContain(
    'TYPE_MISMATCH',
  )
  await registry.setConfig({ compatibilityLevel: 'NONE' }, subject)
  expect(await registry.checkCompatibility(subject, { schema: '"int"' }, { version: 7 })).toEqual({
    isCompatible: true,
    messages: [],
  })
  await registry.deleteConfig(subject)
  expect(await registry.getConfig(subject, { defaultToGlobal: true })).toMatchObject({
    compatibilityLevel: 'BACKWARD',
  })
  expect(await registry.deleteVersion(subject, 'latest')).toBe(7)
  expect([
    await registry.listSubjects({ prefix: 'a b' }),
    await registry.listVersions(subject, { deleted: true }),
  ]).toEqual([[], [7]])
  expect(await registry.deleteSubject(subject, { permanent: true })).toEqual([7])
  await expect(registry.setConfig({ compatibilityLevel: 'NONE' }, '.')).rejects.toThrow(
    'cannot name a subject',
  )
})

it('connects with mutual TLS and a password', async () => {
  const path = testDirectory()
  const file = (name, text) => {
    writeFileSync(join(path, name), text)
    return join(path, name)
  }
  const authority = createAuthority({ name: 'ca', nowMs: Date.now() })
  const [server, client] = [['localhost'], []].map((hosts) =>
    issueCertificate(authority, { name: 'a', nowMs: Date.now(), hosts }),
  )
  await using secured = await startRegistry(
    serviceContext(cluster, {
      'schema.registry.group.id': 'secured',
      'kafkastore.topic': 'secured',
      listeners: 'https://localhost:0',
      'ssl.keystore.location': file('server.pem', server.key + server.certificate),
      'ssl.truststore.location': file('ca.pem', authority.certificate),
      'ssl.client.authentication': 'REQUIRED',
      'authentication.method': 'BASIC',
      'authentication.password.file': file('users', 'ada: p@ss'),
    }),
  )
  const ssl = { ca: Buffer.from(authority.certificate), cert: client.certificate, key: client.key }
  const register = (options) =>
    new RegistryClient({
      url: secured.url.replace('//', '//ada:p%40ss@'),
      retries: 0,
      ssl,
      ...options,
    }).register('s', { schema: '"int"' })
  expect(await register({})).toMatchObject({ id: 1 })
  await expect(register({ auth: { username: 'ada', password: 'wrong' } })).rejects.toMatchObject({
    status: 401,
  })
  await expect(register({ ssl: { ...ssl, ca: undefined } })).rejects.toThrow(
    /^Cannot reach the schema registry at https:\/\/localhost:\d+: .*certificate/,
  )
  await expect(register({ ssl: { ca: ssl.ca } })).rejects.toMatchObject({ status: null })
})
