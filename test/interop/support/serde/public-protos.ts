/**
 * Registers OpenTelemetry's and Google's .proto files, and sends messages that Python filled through the CLI, the REST Proxy and the
 * console. Python then compares each record and each printed value with its message.
 */
import { equal, ok } from 'node:assert/strict'
import { createReadStream, globSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram } from '../../../../src/cli/program.ts'
import { Client } from '../../../../src/client/index.ts'
import { createNodeClientWorld } from '../../../../src/client/node-world.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { nodeHttpClient } from '../../../../src/runtime/node/http/client.ts'
import { startConsole } from '../../../../src/services/console/console.ts'
import { startRestProxy } from '../../../../src/services/rest/rest.ts'
import { streamOf } from '../../../cli/simulated-terminal.ts'
import { consoleClient } from '../../../services/console/support.ts'
import { httpClient, serviceContext } from '../../../services/support.ts'
import { checkTypes } from '../../../support/compiler.ts'
import { execute } from '../../../support/processes.ts'
import { googleProtos, openTelemetryProtos, pythonFormatsPath, pythonPath } from './peers.ts'

const MESSAGES_PER_FILE = 3
const GOOGLE_FILES =
  `api/service api/distribution rpc/error_details longrunning/operations iam/v1/iam_policy logging/v2/log_entry
  pubsub/v1/pubsub monitoring/v3/metric_service devtools/cloudtrace/v2/trace devtools/cloudbuild/v1/cloudbuild datastore/v1/datastore
  firestore/v1/write spanner/v1/result_set bigtable/v2/bigtable storage/v2/storage cloud/audit/audit_log cloud/bigquery/storage/v1/storage
  cloud/kms/v1/resources cloud/tasks/v2/task cloud/scheduler/v1/job cloud/vision/v1/image_annotator cloud/speech/v1/cloud_speech
  cloud/retail/v2/user_event cloud/billing/v1/cloud_catalog cloud/run/v2/service cloud/dialogflow/v2/session maps/routing/v2/route
  maps/places/v1/place analytics/data/v1beta/analytics_data_api example/library/v1/library`
    .split(/\s+/)
    .map((name) => `google/${name}.proto`)

async function python(step: string, job) {
  const command = ['python3', join(import.meta.dirname, 'public-protos.py'), step]
  const env = { ...process.env, PYTHONPATH: `${pythonPath()}:${pythonFormatsPath()}` }
  return JSON.parse(await execute(command, { env, input: JSON.stringify(job) }))
}

/** Runs a command in this process, and resolves to its output. */
async function runSluice(cluster, words: readonly string[], input = ''): Promise<string> {
  const result = { output: '', errors: '', exitCode: 0 }
  const terminal = {
    arguments: words,
    environment: { SLUICE_BOOTSTRAP: cluster.bootstrap.join(), SLUICE_REGISTRY: cluster.registryUrl },
    write: async (text) => void (result.output += text),
    writeError: (text) => void (result.errors += text),
    setExitCode: (code) => void (result.exitCode = code),
    readInput: () => streamOf(input),
    readFile: (path) => createReadStream(path),
    onSignal() {},
    stayAlive() {},
  }
  await runProgram({ terminal, world: { ...createNodeClientWorld(), http: nodeHttpClient } })
  equal(result.exitCode, 0, `sluice ${words.join(' ')}: ${result.errors}`)
  return result.output
}

async function bodyOf(request) {
  const { status, body } = await request
  equal(status, 200, JSON.stringify(body))
  return body
}

/** Python's record is first in the topic. Returns the records that Sluice added, and the JSON that it printed for Python's. */
async function exchange({ sluice, client, rest, api }, { path, message, json, record }, restId?: number) {
  const subject = `${path}-value`
  const topic = message
  await client.admin.createTopics([{ name: topic, partitions: 1 }])
  await using producer = client.producer()
  await producer.send(topic, { value: Buffer.from(record, 'hex') })

  const consume = (encoding) => sluice(['consume', topic, '--value-encoding', encoding])
  const show = async (more) =>
    (await bodyOf(api.get('record', { topic, partition: 0, offset: 0, ...more }))).value.text
  const read = async (format) =>
    await bodyOf(rest(`GET /topics/${topic}/partitions/0/records?format=${format}`))
  const [{ value }] = await read('protobuf')
  const texts = {
    consume: await consume('schema'),
    'the console': await show({}),
    'the REST Proxy': JSON.stringify(value),
  }
  const readable = await consume('readable')
  equal(await show({ readable: true }), readable.trimEnd())

  const sources = []
  for (const [encoding, text] of Object.entries({ schema: json, readable })) {
    await sluice(
      ['produce', topic, '--value-encoding', encoding, '--value-schema', subject, '--value-message', message],
      text,
    )
    await bodyOf(
      api.post('records/produce', {
        topic,
        key: null,
        value: { encoding, subject, message, text },
        headers: [],
      }),
    )
    sources.push(`produce (${encoding})`, `the console (${encoding})`)
  }
  if (restId !== undefined) {
    const headers = { 'content-type': 'application/vnd.kafka.protobuf.v2+json' }
    await bodyOf(
      rest(`POST /topics/${topic}`, `{"value_schema_id":${restId},"records":[{"value":${json}}]}`, headers),
    )
    sources.push('the REST Proxy')
  }

  const written = (await read('binary'))
    .slice(1)
    .map(({ value }) => Buffer.from(value, 'base64').toString('hex'))
  equal(written.length, sources.length)
  return {
    message,
    json,
    topic,
    texts,
    records: Object.fromEntries(sources.map((source, index) => [source, written[index]])),
  }
}

function compileTypes(sources: readonly string[]): void {
  const { code, stdout } = checkTypes(Object.fromEntries(sources.entries()))
  equal(code, 0, stdout)
}

async function checkTree(name: string, directory: string, paths: readonly string[]): Promise<boolean> {
  await using cluster = await startCluster({ registry: true })
  const url = cluster.registryUrl
  await using proxy = await startRestProxy(serviceContext(cluster, { 'schema.registry.url': url }))
  await using ui = await startConsole(serviceContext(cluster, { 'schema.registry.url': url }))
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const sluice = (words, input?) => runSluice(cluster, words, input)
  const tools = { sluice, client, rest: httpClient(proxy.url), api: await consoleClient(ui.url) }

  const job = { url, directory, paths, messagesPerFile: MESSAGES_PER_FILE }
  const types = []
  const ids = new Map()
  for (const path of paths) {
    const subject = `${path}-value`
    const registered = await sluice([
      'schema',
      'register',
      subject,
      join(directory, path),
      '-I',
      directory,
      '-o',
      'json',
    ])
    ids.set(path, JSON.parse(registered).id)
    types.push(await sluice(['schema', 'types', subject]))
  }
  compileTypes(types)

  const cases = []
  const messages = await python('write', job)
  for (const [index, message] of messages.entries()) {
    // The REST Proxy's API cannot name a message, so it writes a file's first.
    const isFirst = messages[index - 1]?.path !== message.path
    cases.push(await exchange(tools, message, isFirst ? ids.get(message.path) : undefined))
  }
  ok(cases.length >= paths.length)

  const differences = await python('read', { ...job, cases })
  for (const difference of differences) console.log(`${name}: FAILED: ${difference}`)
  const recordCount = cases.flatMap(({ records }) => Object.keys(records)).length
  console.log(
    `${name}: ${paths.length} files, ${cases.length} messages, ${recordCount} records, ${differences.length} differences`,
  )
  return differences.length === 0
}

export async function usePublicProtos(): Promise<boolean> {
  const directory = openTelemetryProtos()
  const results = [
    await checkTree('OpenTelemetry', directory, globSync('**/*.proto', { cwd: directory }).sort()),
    await checkTree('Google', googleProtos(), GOOGLE_FILES),
  ]
  return results.every(Boolean)
}
