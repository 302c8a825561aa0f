/** Runs one case of the HTTP API against a server on a cluster of its own. */
import { setTimeout as sleep } from 'node:timers/promises'
import { fromBinary, toJson } from '@bufbuild/protobuf'
import { fromText } from '@bufbuild/protobuf/txtpb'
import { Client } from '../../../../src/client/client.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { RegistryClient } from '../../../../src/serde/index.ts'
import { parseJson, printJson } from '../../../../src/serde/json.ts'
import { parseProtobufSchema } from '../../../../src/serde/protobuf/protobuf-schema.ts'
import { registrySchemas } from '../../../../src/services/sql/formats/schema-store.ts'
import { sqlService } from '../../../../src/services/sql/sql.ts'
import { Sandbox } from '../../../../src/services/sql/testing/sandbox.ts'
import { httpClient, serviceContext } from '../../../services/support.ts'
import { compareRecords, encodeRecord, fixturesOf, matches, textOf } from './case-file.ts'

const isQuery = (sql: string) => /^\s*SELECT/i.test(sql)

/** Only the expected fields count. */
function includes(expected, actual): boolean {
  if (expected === null || expected.constructor !== Object)
    return matches(expected, actual ?? null, { item: { kind: 'DOUBLE' } })
  return Object.entries(expected).every(([key, value]) => {
    const [name, test] = key.split('|')
    return test === 'starts_with' ? String(actual?.[name]).startsWith(value) : includes(value, actual?.[name])
  })
}

function compareResponse(expected, actual): string | null {
  const left = [...actual]
  const take = (item) => left.some((candidate, index) => includes(item, candidate) && left.splice(index, 1))
  return expected.every(take) && left.length === 0
    ? null
    : `expected ${printJson(expected)}, got ${printJson(actual)}`
}

/** A case has each row in Protobuf's text format. The entries of a map have no order. */
async function compareProtobuf(expected, url: string, request): Promise<string | null> {
  const headers = { ...request.headers, accept: 'application/vnd.ksql.v1+protobuf' }
  const items = await (await fetch(`${url}/query-stream`, { ...request, headers })).json()
  const { protobufSchema } = items[0].header
  const { type } = parseProtobufSchema(protobufSchema, []).codec()
  const print = (message) =>
    JSON.stringify(toJson(type, message), (_name, value) =>
      Array.isArray(value) && value[0]?.key ? value.toSorted((a, b) => a.key.localeCompare(b.key)) : value,
    )

  const actual = items.map(({ header, row, ...others }) => {
    if (header) return { header: { ...header, protoSchema: protobufSchema } }
    return row ? { row: print(fromBinary(type, Buffer.from(row.protobufBytes, 'base64'))) } : others
  })
  return compareResponse(
    expected.map((item) => (item.row === undefined ? item : { row: print(fromText(type, item.row)) })),
    actual,
  )
}

/** Waits until no query has input left, three times in a row. */
async function settle(call): Promise<void> {
  for (let [quiet, rounds] = [0, 0]; quiet < 3 && rounds < 200; rounds++, await sleep(40)) {
    const [{ queryDescriptions }] = (await call('POST /ksql', { ksql: 'SHOW QUERIES EXTENDED;' })).body
    if (queryDescriptions.length === 0) return
    quiet = queryDescriptions.every(({ tasks }) => tasks.length > 0 && tasks.every(({ lag }) => lag === 0))
      ? quiet + 1
      : 0
  }
}

async function readAll(client: Client, topic: string) {
  const ends = await client.admin.listOffsets([topic], 'latest')
  const consumer = client.consumer()
  consumer.assign(ends.map(({ partition }) => ({ topic, partition, offset: 'earliest' })))
  const records = []
  while (ends.some((end) => (consumer.position(end) ?? 0) < end.offset))
    records.push(...(await consumer.poll({ timeoutMs: 100 })).flatMap((batch) => batch.records))
  return records
}

async function prepare(run, client: Client, registry: RegistryClient, sandbox: Sandbox): Promise<void> {
  const { topics, schemas } = fixturesOf(run)
  const declared = run.statements.filter((sql) => /kafka_topic/i.test(sql) && !/\bAS\s+SELECT/i.test(sql))
  const topicOf = (sql: string) => [
    /kafka_topic\s*=\s*'([^']+)'/i.exec(sql)[1],
    Number(/partitions\s*=\s*(\d+)/i.exec(sql)?.[1] ?? 4),
  ]
  const all = new Map([...declared.map(topicOf), ...topics.map(({ name, partitions }) => [name, partitions])])
  if (all.size > 0)
    await client.admin.createTopics([...all].map(([name, partitions]) => ({ name, partitions })))
  for (const { subject, type, text, id, dependencies } of schemas) {
    const references = dependencies.map(({ name }) => ({ name, subject: name, version: 1 }))
    for (const { name, schema } of dependencies) await registry.register(name, { schemaType: type, schema })
    if (id !== undefined) await registry.setMode('IMPORT', subject)
    await registry.register(subject, { schemaType: type, schema: text, references }, { id })
    if (id !== undefined) await registry.deleteMode(subject)
    await sandbox.schemas.register(subject, type, text, { id, dependencies })
  }
}

async function exercise(run, url: string, client: Client, registry: RegistryClient): Promise<string | null> {
  // The sandbox only tells the runner the columns and formats of each topic.
  const [call, sandbox, schemas] = [httpClient(url), new Sandbox(), registrySchemas(registry)]
  const sourceOf = (topic: string) =>
    [...sandbox.catalog.sources.values()].find((source) => source.topic === topic)
  const streamsProperties = Object.fromEntries(
    Object.entries({ 'ksql.fail.on.error': 'false', ...run.properties }).map(([name, value]) => [
      name,
      textOf(value),
    ]),
  )
  const refused = ({ status, text }) =>
    run.kind === 'error' && status === Number(run.expectedError.status?.text ?? 400)
      ? null
      : `status ${status}: ${text}`
  const produce = async () => {
    const producer = client.producer()
    for (const input of run.inputs ?? [])
      await producer.send(input.topic, await encodeRecord(input, sourceOf(input.topic), schemas))
    await settle(call)
  }
  await prepare(run, client, registry, sandbox)
  for (const ksql of run.statements.filter((sql) => !isQuery(sql))) {
    const response = await call('POST /ksql', {
      ksql,
      streamsProperties: { ...streamsProperties, 'auto.offset.reset': 'earliest' },
    })
    if (response.status !== 200) return refused(response)
    if (/^\s*CREATE/i.test(ksql)) await sandbox.execute(ksql)
  }
  if (!run.inputConditions) await produce()
  const expected = (run.responses ?? []).filter((response) => !response.admin)
  const inProtobuf = expected.filter((response) => response.queryProto)
  for (const [index, ksql] of run.statements.filter(isQuery).entries()) {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ksql, streamsProperties }),
    }
    const response = await fetch(`${url}/query`, { ...request, signal: AbortSignal.timeout(8_000) })
    if (run.inputConditions) await produce()
    const text = await response.text()
    if (response.status !== 200) return refused({ status: response.status, text })
    const difference = expected[index] && compareResponse(expected[index].query, parseJson(text, 200))
    if (difference) return difference

    const protobufDifference =
      inProtobuf[index] && (await compareProtobuf(inProtobuf[index].queryProto, url, request))
    if (protobufDifference) return protobufDifference
  }
  if (run.kind === 'error') return `accepted, but ksqlDB says: ${run.expectedError.message}`
  for (const [topic, records] of Map.groupBy(run.outputs ?? [], (output) => output.topic)) {
    await settle(call)
    const difference = await compareRecords(
      run,
      records,
      await readAll(client, topic),
      sourceOf(topic),
      schemas,
    )
    if (difference !== null) return difference
  }
  return null
}

/** Returns why the case failed, or null. */
export async function runRestCase(run): Promise<string | null> {
  await using cluster = await startCluster({ registry: true })
  const configs = {
    'ksql.schema.registry.url': cluster.registryUrl,
    'ksql.streams.default.dsl.store': 'in_memory',
    'ksql.streams.auto.offset.reset': 'earliest',
    'ksql.streams.commit.interval.ms': 10,
  }
  await using server = await sqlService.start(serviceContext(cluster, configs))
  await using client = new Client({ bootstrap: cluster.clientOptions().brokers })
  return await exercise(run, server.url, client, new RegistryClient({ url: cluster.registryUrl }))
}
