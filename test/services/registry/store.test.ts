/** How the registry keeps its state in `_schemas`. */

import { expect, it, onTestFinished } from 'vitest'
import { registryLimits } from '../../../src/services/registry/limits.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { RegistryParser } from '../../../src/services/registry/schema-parser.ts'
import { RegistryState } from '../../../src/services/registry/store/state.ts'
import { lowerLimits } from '../limits.ts'
import { startVirtual } from '../virtual.ts'
import { avro } from './schemas.ts'

const compacted = [{ name: '_schemas', configs: { 'cleanup.policy': 'compact' } }]
const record = (key, value) => ({ key: JSON.stringify(key), value: value && JSON.stringify(value) })
const schemaRecord = (subject, version, fields) =>
  record(
    { keytype: 'SCHEMA', subject, version, magic: 1 },
    fields && { subject, version, deleted: false, ...fields },
  )

/** A registry on a cluster of its own, whose topic starts with these records. */
async function startOn(records = []) {
  const virtual = await startVirtual({ topics: compacted, records: { _schemas: records } })
  onTestFinished(() => virtual[Symbol.asyncDispose]())
  return { virtual, ...(await virtual.start(startRegistry)) }
}

async function storedRecords(virtual) {
  const batches = await virtual.run(
    virtual
      .client()
      .consumer({ topics: ['_schemas'] })
      .poll(),
  )
  return batches
    .flatMap(({ records }) => records)
    .map(({ key, value }) => ({ key: `${key}`, value: value && `${value}` }))
}

it("opens a topic of Confluent's registry with its ids, and writes its format", async () => {
  const records = [
    record({ keytype: 'NOOP', magic: 0 }, null),
    record({ keytype: 'CONFIG', subject: null, magic: 0 }, { compatibilityLevel: 'FULL', alias: null }),
    schemaRecord('orders', 1, { id: 21, schema: '{"name":"R", "type":"record", "fields":[]}' }),
    schemaRecord('soft', 1, { id: 22, schema: '"int"' }),
    record({ keytype: 'DELETE_SUBJECT', subject: 'soft', magic: 0 }, { subject: 'soft', version: 1 }),
    schemaRecord('hard', 1, { id: 23, schema: '"long"' }),
    schemaRecord('hard', 1, null),
    record({ keytype: 'FROM_THE_FUTURE', magic: 0 }, { anything: true }),
    { key: 'not JSON', value: 'x' },
  ]
  const { virtual, call, logs } = await startOn(records)
  expect(logs).toContain('error: Skipped the record at offset 8 of _schemas: it is not JSON')
  expect((await call('GET /subjects')).body).toEqual(['orders'])
  expect((await call('GET /config')).body).toEqual({ compatibilityLevel: 'FULL' })
  expect((await call('GET /schemas/ids/22')).body).toMatchObject({ schemaType: 'AVRO', deleted: true })
  expect((await call('POST /subjects/orders/versions', avro())).body).toMatchObject({ id: 21, version: 1 })
  const { guid, schema } = (await call('POST /subjects/orders/versions', avro('a?'))).body
  expect((await storedRecords(virtual)).at(-1)).toEqual({
    key: '{"keytype":"SCHEMA","subject":"orders","version":2,"magic":1}',
    value: JSON.stringify({
      subject: 'orders',
      version: 2,
      id: 24,
      guid,
      schemaType: 'AVRO',
      schema,
      deleted: false,
    }),
  })
})

it('does not reuse the highest id after it was deleted and compacted away', async () => {
  const { virtual, call } = await startOn()
  await call('POST /subjects/a/versions', avro('a'))
  await call('DELETE /subjects/a')
  await call('DELETE /subjects/a?permanent=true')
  const survivors = [...new Map((await storedRecords(virtual)).map((one) => [one.key, one])).values()].filter(
    ({ value }) => value,
  )
  const second = await startOn(survivors)
  expect((await second.call('POST /subjects/a/versions', avro('b'))).body).toMatchObject({
    id: 2,
    version: 1,
  })
})

it.each([
  [{ name: '_schemas' }, 'retention would delete its records'],
  [{ ...compacted[0], partitions: 2 }, 'has 2 partitions'],
])('refuses to start on an unsafe topic (case %#)', async (topic, message) => {
  await using virtual = await startVirtual({ topics: [topic] })
  await expect(virtual.start(startRegistry)).rejects.toThrow(message)
})

it('issues no id twice when two instances both lead', async () => {
  const { virtual, call } = await startOn()
  const rival = await virtual.start(startRegistry, { 'schema.registry.group.id': 'split' })
  const calls = [call, rival.call]
  const ids = []
  let fencedCount = 0
  for (let index = 0; index < 8; index++) {
    const register = () => calls[index % 2](`POST /subjects/s${index}/versions`, avro(`f${index}`))
    let response = await register()
    for (; response.status === 500; fencedCount++) response = await register()
    ids.push(response.body.id)
    expect((await calls[(index + 1) % 2](`GET /schemas/ids/${response.body.id}`)).body.subject).toBe(
      `s${index}`,
    )
  }
  expect(ids).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  expect(fencedCount).toBe(6)
})

it('writes configs, modes and deletions in the format of Confluent, whose keys compaction compares as bytes', async () => {
  const { virtual, call } = await startOn()
  await call('POST /subjects/a/versions', avro())
  await call('PUT /config', { compatibility: 'FULL' })
  await call('PUT /mode/a', { mode: 'READWRITE' })
  await call('DELETE /subjects/a')
  await call('DELETE /subjects/a?permanent=true')
  await call('DELETE /config')

  expect((await storedRecords(virtual)).slice(1).map(({ key, value }) => `${key} ${value}`)).toEqual([
    '{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}',
    '{"keytype":"MODE","subject":"a","magic":0} {"subject":"a","mode":"READWRITE"}',
    '{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"subject":"a","version":1}',
    '{"keytype":"MODE","subject":"a","magic":0} null',
    '{"keytype":"MAX_ID","context":".","magic":0} {"id":1}',
    '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} null',
    '{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} null',
    '{"keytype":"CONFIG","magic":0} null',
  ])
})

it("applies the records that only Confluent's registry writes", async () => {
  const version = (subject, number, id, deleted = false) =>
    schemaRecord(subject, number, { id, schema: '"int"', deleted })
  const clear = (subject, value = {}) => record({ keytype: 'CLEAR_SUBJECT', subject, magic: 0 }, value)
  const { call } = await startOn([
    ...[
      version('cleared', 1, 1, true),
      version('cleared', 2, 1, true),
      version('cleared', 3, 1),
      version('kept', 1, 1, true),
    ],
    ...[
      version(':.c:a', 1, 1, true),
      version(':.c:b', 1, 1, true),
      clear('cleared'),
      clear(':.c:'),
      clear('kept', null),
    ],
    ...[
      version('part', 2, 1),
      version('part', 1, 1),
      record({ keytype: 'DELETE_SUBJECT', subject: 'part' }, { version: 1 }),
    ],
    record({ keytype: 'CONTEXT', context: '.empty' }, { context: '.empty' }),
    record({ keytype: 'CONTEXT', context: '.removed' }, null),
    record(
      { keytype: 'CONFIG', subject: 'part' },
      { subject: 'part', offset: 1, ts: 2, validateFields: true },
    ),
  ])

  const listed = (await call('GET /schemas?deleted=true&subjectPrefix=:*:')).body
  expect(listed.map(({ subject, version, deleted }) => [subject, version, deleted])).toEqual([
    ['cleared', 3, false],
    ['kept', 1, true],
    ['part', 1, true],
    ['part', 2, false],
  ])
  expect((await call('GET /contexts')).body).toEqual(['.', '.c', '.empty'])
  expect((await call('GET /config/part')).body).toEqual({ validateFields: true })
})

it('skips a malformed record with its reason, and keeps the version that it would have replaced', async () => {
  const { call, logs } = await startOn([
    schemaRecord('a', 1, { id: 1, schema: '"int"', guid: 'stored-guid' }),
    schemaRecord('a', 1, { id: 1 }),
    schemaRecord('a', 1, { id: 'x', schema: '"long"' }),
    schemaRecord('a', '1', { id: 2, schema: '"long"' }),
    schemaRecord(7, 1, { id: 2, schema: '"long"' }),
    record([], {}),
  ])
  expect(logs.filter((line) => line.startsWith('error')).map((line) => line.split(': ')[2])).toEqual([
    ...Array(2).fill('the value has no id or no schema'),
    ...Array(2).fill('the key has no subject or no version'),
    'the key is not an object',
  ])
  expect((await call('GET /schemas')).body).toMatchObject([{ schema: '"int"', guid: 'stored-guid' }])
})

it('serves a stored schema that it cannot parse, and names it when it has to compare with it', async () => {
  const { call } = await startOn([
    schemaRecord('broken', 1, { id: 1, schema: '{' }),
    schemaRecord('plugin', 1, { id: 2, schema: '<a/>', schemaType: 'XML' }),
  ])
  expect((await call('GET /schemas/ids/2')).body.schema).toBe('<a/>')
  expect((await call('GET /schemas/ids/2?format=x')).body.message).toContain(
    'stored version 1 of plugin: the type XML is not supported',
  )
  expect((await call('POST /subjects/broken', avro())).body.error_code).toBe(40403)
  expect((await call('POST /subjects/broken/versions', avro())).body.message).toContain(
    'stored version 1 of broken',
  )
})

it('keeps the parsed schemas that were used last, up to a total length', async () => {
  const state = new RegistryState()
  for (const [id, type] of ['"int"', '"null"', '"long"'].entries()) {
    const { key, value } = schemaRecord('s', id, { id, schema: type })
    state.apply(key, value)
  }
  lowerLimits(registryLimits, { parsedCacheLengthMax: '"int""null"'.length })
  const parser = new RegistryParser(state)
  const parse = (id) => parser.parseStored(state.version('s', id))

  const first = await parse(0)
  const second = await parse(1)
  expect(await parse(0)).toBe(first)
  await parse(2)
  expect(await parse(0)).toBe(first)
  expect(await parse(1)).not.toBe(second)
})
