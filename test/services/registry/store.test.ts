/** How the registry keeps its state in `_schemas`. */

import { expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { nodeServiceWorld } from '../../../src/services/common/world.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { RegistryStore } from '../../../src/services/registry/store/store.ts'
import { httpClient, serviceContext } from '../support.ts'
import { avro } from './schemas.ts'

const compacted = [{ name: '_schemas', configs: { 'cleanup.policy': 'compact' } }]
const record = (key, value) => ({ key: JSON.stringify(key), value: value && JSON.stringify(value) })
const schemaRecord = (subject, version, fields) =>
  record(
    { keytype: 'SCHEMA', subject, version, magic: 1 },
    fields && { subject, version, deleted: false, ...fields },
  )

async function storedRecords(cluster) {
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const batches = await client.consumer({ topics: ['_schemas'] }).poll()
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
  await using cluster = await startCluster({
    topics: compacted,
    records: { _schemas: records },
    registry: true,
  })
  const call = httpClient(cluster.registryUrl)
  expect((await call('GET /subjects')).body).toEqual(['orders'])
  expect((await call('GET /config')).body).toEqual({ compatibilityLevel: 'FULL' })
  expect((await call('GET /schemas/ids/22')).body).toMatchObject({ schemaType: 'AVRO', deleted: true })
  expect((await call('POST /subjects/orders/versions', avro())).body).toMatchObject({ id: 21, version: 1 })
  const { guid, schema } = (await call('POST /subjects/orders/versions', avro('a?'))).body
  expect((await storedRecords(cluster)).at(-1)).toEqual({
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
  await using first = await startCluster({ registry: true })
  const call = httpClient(first.registryUrl)
  await call('POST /subjects/a/versions', avro('a'))
  await call('DELETE /subjects/a')
  await call('DELETE /subjects/a?permanent=true')
  const survivors = [...new Map((await storedRecords(first)).map((one) => [one.key, one])).values()].filter(
    ({ value }) => value,
  )
  await using second = await startCluster({
    topics: compacted,
    records: { _schemas: survivors },
    registry: true,
  })
  expect((await httpClient(second.registryUrl)('POST /subjects/a/versions', avro('b'))).body).toMatchObject({
    id: 2,
    version: 1,
  })
})

it.each([
  [{ name: '_schemas' }, 'retention would delete its records'],
  [{ ...compacted[0], partitions: 2 }, 'has 2 partitions'],
])('refuses to start on an unsafe topic (case %#)', async (topic, message) => {
  await expect(startCluster({ topics: [topic], registry: true })).rejects.toThrow(message)
})

it('issues no id twice when two instances both lead', async () => {
  await using cluster = await startCluster({ registry: true })
  await using rival = await startRegistry(serviceContext(cluster, { 'schema.registry.group.id': 'split' }))
  const calls = [httpClient(cluster.registryUrl), httpClient(rival.url)]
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

it('hands over at once when the leader stops', async () => {
  await using cluster = await startCluster()
  const leader = await startRegistry(serviceContext(cluster))
  await httpClient(leader.url)('POST /subjects/a/versions', avro('a'))
  await using follower = await startRegistry(serviceContext(cluster, { 'kafkastore.timeout.ms': 4_000 }))
  const call = httpClient(follower.url)
  expect((await call('POST /subjects/b/versions', avro('b'))).body.id).toBe(2)
  expect((await call('GET /metrics')).text).toContain('sluice_registry_leader 0')
  await leader.close()
  expect((await call('POST /subjects/c/versions', avro('c'))).body).toMatchObject({ id: 3 })
})

it('applies a forwarded write before it responds, so that its next read has it', async () => {
  const log = { written: 0, applied: 0 }
  const store = new RegistryStore({
    clock: nodeServiceWorld.clock,
    reader: { catchUp: async () => Object.assign(log, { applied: log.written }) },
    forwarder: { send: async () => ({ status: 200, body: Buffer.from(`${++log.written}`) }) },
    election: () => ({ leader: { url: 'http://leader', isSelf: false } }),
    writeTimeoutMs: 1_000,
  })
  expect(`${(await store.write({ headers: {} })).body}`).toBe('1')
  expect(log.applied).toBe(1)
})

it('serves what it knows while the brokers are down, without calling an id unknown', async () => {
  await using cluster = await startCluster()
  await using registry = await startRegistry(serviceContext(cluster, { 'kafkastore.timeout.ms': 1_500 }))
  const call = httpClient(registry.url)
  await call('POST /subjects/a/versions', avro('a'))
  await cluster.kill(1)
  expect((await call('POST /subjects/a/versions', avro('a'))).body.id).toBe(1)
  expect((await call('GET /schemas/ids/2')).body.error_code).toBe(50001)
  expect((await call('POST /subjects/b/versions', avro('b'))).body.error_code).toBe(50002)
  await cluster.restart(1)
  await expect
    .poll(async () => (await call('POST /subjects/b/versions', avro('b'))).body.id, { timeout: 20_000 })
    .toBe(2)
  await expect.poll(async () => (await call('GET /schemas/ids/3')).status, { timeout: 5_000 }).toBe(404)
})
