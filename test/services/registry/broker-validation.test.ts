/** Topics that validate schema ids, with a real registry. */
import { describe, expect, it } from 'vitest'
import { refusalsIn } from '../../../src/client/internal.ts'
import { recordNames, SUBJECT_NAME_STRATEGIES } from '../../../src/coordination/schemas/schema-ids.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { RecordScanner } from '../../../src/protocol/records/record-scanner.ts'
import { avroSerializer, protobufSerializer, RegistryClient, writeFrame } from '../../../src/serde/index.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startVirtual } from '../virtual.ts'

const VALUES = { 'confluent.value.schema.validation': true }
const avro = (name) => JSON.stringify({ type: 'record', name, namespace: 'shop', fields: [] })
const framed = (id, payloadBytes = 3) => writeFrame(id, Buffer.alloc(payloadBytes))

async function start(configs, nodes = 1) {
  // With several nodes, each partition has another leader, and only one of them leads the registry's topic.
  const topics = [{ name: 't', partitions: nodes, replicationFactor: 1, configs }]
  const virtual = await startVirtual({ nodes, topics })
  const service = await virtual.start(startRegistry, { 'kafkastore.topic.replication.factor': 1 })
  const client = virtual.client()
  /** Resolves to the reasons for which records were refused, by index. */
  const send = (records, options = {}) =>
    virtual.run(client.producer(options).send('t', records)).then(
      () => ({}),
      (error) =>
        refusalsIn(error).length === 0
          ? error.message
          : Object.fromEntries(refusalsIn(error).map(({ index, error }) => [index, error.message])),
    )
  const register = async (subject, schema) =>
    (await service.call(`POST /subjects/${subject}/versions`, { schema })).body.id
  return {
    virtual,
    service,
    client,
    send,
    register,
    [Symbol.asyncDispose]: () => virtual[Symbol.asyncDispose](),
  }
}

describe.each([
  ['small batches', {}, 3],
  [
    'batches that are validated off the event loop',
    { compression: 'gzip', batchBytes: 30_000_000 },
    3_000_000,
  ],
])('with %s', (_, options, payloadBytes) => {
  it("refuses only the records without an id of the topic's subject, and says why", async () => {
    await using test = await start(VALUES)
    const own = await test.register('t-value', avro('A'))
    const other = await test.register('u-value', avro('B'))
    const values = [
      framed(own, payloadBytes),
      'plain text',
      framed(other),
      null,
      Buffer.alloc(0),
      framed(own).subarray(0, 4),
      framed(99),
      framed(own, 0),
    ]
    const unframed = expect.stringMatching(
      /value does not start with a schema id.*confluent.value.schema.validation/,
    )
    expect(
      await test.send(
        values.map((value) => ({ key: 'any key', value })),
        options,
      ),
    ).toEqual({
      1: unframed,
      2: `t-0: The value has schema id ${other}, which is not registered under subject t-value.`,
      4: unframed,
      5: unframed,
      6: expect.stringContaining('schema id 99'),
    })
    expect(await test.virtual.run(test.client.admin.listOffsets(['t'], 'latest'))).toMatchObject([
      { offset: 3 },
    ])
  })
})

it('accepts an id at once on every broker, without a retry, also in a transaction', async () => {
  await using test = await start(VALUES, 3)
  await test.service.call('PUT /config', { compatibility: 'NONE' })
  const producer = test.client.producer({ transactionalId: 'app' })
  for (const name of ['A', 'B', 'C']) {
    const everywhere = (id) => [0, 1, 2].map((partition) => ({ partition, value: framed(id) }))
    expect(await test.send(everywhere(await test.register('t-value', avro(name))), { retries: 0 })).toEqual(
      {},
    )
    const records = everywhere(await test.register('t-value', avro(`${name}2`)))
    await test.virtual.run(producer.transaction((transaction) => transaction.send('t', records)))
  }
})

it('fails closed with a retriable error while the ids cannot be read, and still accepts the known ones', async () => {
  await using test = await start(VALUES, 3)
  const { virtual, client } = test
  await test.service.call('PUT /config', { compatibility: 'NONE' })
  const [schemas, own] = await virtual.run(client.admin.describeTopics(['_schemas', 't']))
  const { leader } = schemas.partitions[0]
  const { partition } = own.partitions.find((one) => one.leader !== leader)
  const known = { partition, value: framed(await test.register('t-value', avro('A'))) }
  expect(await test.send([known])).toEqual({})
  const fresh = { partition, value: framed(await test.register('t-value', avro('B'))) }

  await virtual.cluster.kill(leader)
  await virtual.pass(11_000)
  expect(await test.send([fresh], { retries: 2 })).toMatch(/cannot look up the schema id: topic _schemas/)
  expect(await test.send([known], { retries: 0 })).toEqual({})
  const sent = client.producer().send('t', fresh)
  await virtual.pass(3_000)
  await virtual.cluster.restart(leader)
  expect(await virtual.run(sent)).toMatchObject({ offset: 2 })
})

it('ignores an aborted registration, keeps a soft-deleted id, and forgets a permanently deleted one', async () => {
  await using test = await start(VALUES)
  const { virtual, service, client } = test
  const id = await test.register('t-value', avro('A'))
  const transaction = await virtual.run(client.producer({ transactionalId: 'ghost' }).beginTransaction())
  const key = JSON.stringify({ keytype: 'SCHEMA', subject: 't-value', version: 7, magic: 1 })
  await virtual.run(transaction.send('_schemas', { key, value: JSON.stringify({ id: 77, schema: '"int"' }) }))
  await virtual.run(transaction.abort())
  await virtual.run(client.producer().send('_schemas', { key: 'no JSON', value: '' }))
  await service.call('DELETE /subjects/t-value')
  expect(Object.keys(await test.send([{ value: framed(id) }, { value: framed(77) }]))).toEqual(['1'])

  await service.call('DELETE /subjects/t-value?permanent=true')
  await virtual.pass(11_000)
  await test.send([{ value: framed(id) }])
  expect(Object.keys(await test.send([{ value: framed(id) }]))).toEqual(['0'])
})

it('checks keys and guids, and follows a change of the config', async () => {
  await using test = await start({})
  await test.register('t-key', avro('A'))
  const { guid } = (await test.service.call('GET /subjects/t-key/versions/1')).body
  const withGuid = (hex) => Buffer.from(`01${hex.replaceAll('-', '')}`, 'hex')
  const records = [withGuid(guid), withGuid('0'.repeat(32)), 'text', null].map((key) => ({
    key,
    value: 'any value',
  }))
  expect(await test.send(records)).toEqual({})

  const alter = (set) => test.virtual.run(test.client.admin.alterConfigs([{ type: 'topic', name: 't', set }]))
  await alter({ 'confluent.key.schema.validation': true })
  expect(Object.keys(await test.send(records))).toEqual(['1', '2'])
  await expect(alter({ 'confluent.key.subject.name.strategy': 'com.example.Own' })).rejects.toThrow(
    'must be one of',
  )
})

it.each([
  ['topic', 'topic'],
  ['record', 'record'],
  ['topicRecord', 'topic-record'],
])('accepts what the serializers write with the strategy %s, and nothing else', async (name, accepted) => {
  await using test = await start({
    ...VALUES,
    'confluent.value.subject.name.strategy': SUBJECT_NAME_STRATEGIES[name],
  })
  const registry = new RegistryClient({ url: test.service.url }, test.virtual.world)
  await test.service.call('PUT /config', { compatibility: 'NONE' })
  for (const [index, subjectNameStrategy] of ['topic', 'record', 'topic-record'].entries()) {
    const proto = `syntax = "proto3"; package shop; message P${index} { message Inner {} }`
    const serializers = [
      avroSerializer(registry, { schema: avro(`A${index}`), subjectNameStrategy }),
      protobufSerializer(registry, { schema: proto, message: `shop.P${index}.Inner`, subjectNameStrategy }),
    ]
    const records = []
    for (const one of serializers)
      records.push({
        value: await test.virtual.run(async () => one.serialize({}, { topic: 't', field: 'value' })),
      })
    expect(Object.keys(await test.send(records))).toEqual(subjectNameStrategy === accepted ? [] : ['0', '1'])
  }
})

it.each([
  ['AVRO', '{"type":"enum","name":"a.B","namespace":"ignored"}', ['a.B']],
  ['AVRO', '"string"', []],
  ['JSON', '{"title":"Order"}', ['Order']],
  ['JSON', 'true', []],
  [
    'PROTOBUF',
    '// message No {\nmessage A { string message = 1 [(x) = "}"]; enum E { Z = 0; } message B {} } package p.q; message C {}',
    ['p.q.A', 'p.q.A.B', 'p.q.C'],
  ],
])('finds the record names of the %s schema %s', (type, text, names) => {
  expect(recordNames(type, text)).toEqual(names)
})

it('passes the same bytes of keys and values however a payload is split', () => {
  const headers = [{ key: 'h', value: Buffer.from('header') }]
  const fields = [
    ['key', 'value'],
    [null, 'v'.repeat(200)],
    ['k', null],
    ['', ''],
  ]
  const batch = buildBatch(
    fields.map(([key, value]) => ({
      key: key === null ? null : Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      headers,
      timestampMs: 1,
    })),
  )
  for (const chunkBytes of [1, 3, 1_000]) {
    const seen = []
    const scanner = new RecordScanner(batch, {
      onRecordStart: () => seen.push(['', '']),
      onFieldBytes(isKey, chunk, start, end) {
        seen.at(-1)[isKey ? 0 : 1] += chunk.toString('utf8', start, end)
      },
      onRecord: () => true,
    })
    for (let at = 61; at < batch.length; at += chunkBytes) scanner.push(batch.subarray(at, at + chunkBytes))
    expect(seen).toEqual(fields.map((pair) => pair.map((field) => field ?? '')))
  }
})
