/**
 * Six pipelines, as an operator sees them.
 *
 * - `delivered` and `reported` are the ids of the inputs that have arrived, and of those that the error policy has reported.
 * - `trouble` is what the status says if the pipeline is stopped or stalled, and otherwise null.
 * - `hasWarned` says whether it has reported lost input.
 * - `restart` does what the docs say for a pipeline that has stopped.
 */
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { overallState } from '../../../src/admin-tools/connector-state.ts'
import { avroSerializer, RegistryClient } from '../../../src/serde/index.ts'
import { startMirror } from '../../../src/services/connect/mirror/mirror.ts'
import { readMirrorConfig } from '../../../src/services/connect/mirror/mirror-config.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { defineTopic, Streams, serializers } from '../../../src/streams/index.ts'
import { scratch, topologyOf } from '../../streams/support.ts'
import { startWorker } from '../connect/virtual.ts'
import { statementsOver } from '../sql/api.ts'
import { OUT } from './stage.ts'

const keysOf = (records) => records.map(({ key }) => Number(key))
const idIn = (bytes) => Number(/id=(\d+)/.exec(bytes)[1])

/** The series of a service's metrics that match and are not 0. */
async function raised(service, pattern: RegExp) {
  const { text } = await service.call('GET /metrics')
  return text
    .split('\n')
    .filter((line) => pattern.test(line) && !line.startsWith('#') && !line.endsWith(' 0'))
}

async function startConnector(stage, { isTolerant }, workerConfigs, config) {
  const worker = await startWorker(stage.virtual, { 'key.converter': 'StringConverter', ...workerConfigs })
  await worker.create('c', {
    'value.converter': 'AvroConverter',
    'value.converter.schema.registry.url': stage.registry.url,
    ...(isTolerant && { 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': 'dead' }),
    ...config,
  })
  await worker.tasksAre('c')
  return {
    process: worker,
    async trouble() {
      const status = await worker.status('c')
      return ['RUNNING', 'WARNING'].includes(overallState(status)) ? null : status.tasks[0].trace
    },
    hasWarned: async () =>
      ((await worker.status('c')).tasks[0].problems ?? []).some(({ kind }) => kind === 'warning'),
    restart: () => worker.call('POST /connectors/c/restart?includeTasks=true&onlyFailed=true'),
    clearCaches: () => worker.call('POST /connectors/c/tasks/0/restart'),
  }
}

const source = {
  dependencies: ['file', 'output', 'registry'],
  async start(stage, options) {
    const directory = scratch()
    const file = join(directory, 'in.log')
    writeFileSync(file, '')
    const support = options.isExactlyOnce ? 'enabled' : 'disabled'
    const configs = { 'allowed.directories': directory, 'exactly.once.source.support': support }
    const config = { 'connector.class': 'FileStreamSource', file, topic: 'out' }
    return {
      ...(await startConnector(stage, options, configs, config)),
      file,
      isExactlyOnce: options.isExactlyOnce,
      sendsAhead: !options.isExactlyOnce,
      write: (inputs) => appendFileSync(file, inputs.map(({ id, pad }) => `id=${id};${pad}\n`).join('')),
      delivered: async () => (await stage.read('out')).map(({ value }) => idIn(value)),
      reported: async () => (await stage.read('dead')).map(({ value }) => idIn(value)),
    }
  },
}

const sink = {
  dependencies: ['input', 'registry', 'search'],
  async start(stage, options) {
    const config = {
      'connector.class': 'ElasticsearchSink',
      'connection.url': stage.search.url,
      topics: 'in',
    }
    const { clearCaches: _, ...connector } = await startConnector(stage, options, {}, config)
    return {
      ...connector,
      write: stage.sendInputs,
      delivered: async () => [...(stage.searchServer.indices.get('in')?.documents.keys() ?? [])].map(Number),
      reported: async () => keysOf(await stage.read('dead')),
    }
  },
}

const iceberg = {
  dependencies: ['input', 'registry', 'catalog'],
  async start(stage, options) {
    const config = {
      'connector.class': 'IcebergSink',
      'iceberg.catalog.uri': stage.catalog.url,
      'iceberg.tables': 'db.t',
      'iceberg.tables.auto-create-enabled': true,
      'iceberg.tables.evolve-schema-enabled': true,
      'iceberg.control.commit.interval-ms': 1_000,
      topics: 'in',
    }
    const { clearCaches: _, ...connector } = await startConnector(
      stage,
      options,
      { 'allowed.directories': stage.lake.location },
      config,
    )
    return {
      ...connector,
      isExactlyOnce: true,
      write: stage.sendInputs,
      delivered: stage.lake.ids,
      reported: async () => keysOf(await stage.read('dead')),
    }
  },
}

const mirror = {
  dependencies: ['input', 'output', 'target'],
  async start(stage, { seed, isTolerant }) {
    const { virtual } = stage
    const target = await virtual.addCluster('b', { seed: seed + 1, topics: [{ ...OUT, name: 'in' }] })
    const reader = virtual.client('b')
    const configs = {
      topics: 'in',
      'config.properties.exclude': 'max.message.bytes',
      'on.data.loss': isTolerant ? 'skip' : 'halt',
    }
    const clusters = {
      source: { bootstrap: ['kafka:9092'] },
      target: { bootstrap: ['b:9092'] },
      prefix: undefined,
    }
    const input = { configFile: null, overrides: Object.entries(configs), clusters }
    const { flows } = await virtual.run(readMirrorConfig(input, virtual.world))
    const process = await virtual.start((context) => startMirror(flows, context))
    return {
      process,
      output: { cluster: target, topic: 'in', client: reader },
      isExactlyOnce: true,
      skipsNoRecord: true,
      write: stage.sendInputs,
      delivered: async () => keysOf(await stage.read('in', reader)),
      reported: async () => [],
      trouble: async () =>
        (await raised(process, /mirror_halted|kind="(halted|stalled|retrying)"|state="RESTARTING"/)).join() ||
        null,
      hasWarned: async () => process.logs.some((line) => /Skipping offsets|Halted/.test(line)),
      restart() {},
    }
  },
}

/** A warning of skipped records does not excuse deleted ones. */
const isOfInput = ({ kind }) => kind !== 'records-dropped'

const streams = {
  dependencies: ['input', 'output', 'registry'],
  async start(stage, { isTolerant, isExactlyOnce }) {
    const process = stage.virtual.process('streams')
    const value = avroSerializer(new RegistryClient({ url: stage.registry.url }, process.world))
    const output = defineTopic('out', { key: serializers.string, value: serializers.string })
    const topology = topologyOf((builder) =>
      builder
        .stream(defineTopic('in', { key: serializers.string, value }))
        .nonNull()
        .groupByKey()
        .aggregate(
          () => '',
          (_key, { pad }, before) => `${before}+${pad}`,
          { name: 'pads' },
        )
        .toStream()
        .to(output),
    )

    const warnings = []
    let application = null
    let failure = null
    const start = () => {
      failure = null
      application = new Streams(topology, {
        applicationId: 'app',
        client: process.world.connect({ bootstrap: ['kafka:9092'] }),
        storage: 'memory',
        processingGuarantee: isExactlyOnce ? 'exactly-once' : 'at-least-once',
        onError: isTolerant ? { deadLetter: 'dead' } : 'fail',
        onEvent: (event) => event.type === 'warning' && warnings.push(event),
      })
      application.run().catch((error) => {
        failure = error
      })
    }
    start()
    return {
      process,
      isExactlyOnce,
      hasState: true,
      write: stage.sendInputs,
      // An input that was applied to the state twice counts twice.
      delivered: async () =>
        (await stage.read('out')).flatMap(({ key, value }) =>
          Array(`${value}`.split('+').length - 1).fill(Number(key)),
        ),
      reported: async () => keysOf(await stage.read('dead')),
      trouble: async () => failure?.message ?? application.metrics().problems[0]?.message ?? null,
      hasWarned: async () => warnings.some(isOfInput),
      restart: () => failure && start(),
    }
  },
}

const sql = {
  dependencies: ['input', 'output', 'registry'],
  async start(stage, { isTolerant }, written) {
    const process = await stage.virtual.start(sqlService.start, {
      'ksql.streams.default.dsl.store': 'in_memory',
      'ksql.streams.state.dir': scratch(),
      'ksql.schema.registry.url': stage.registry.url,
      'ksql.fail.on.deserialization.error': !isTolerant,
      'ksql.fail.on.production.error': !isTolerant,
    })
    const { execute } = statementsOver(process.call)
    await execute(
      `CREATE STREAM i (k STRING KEY, id INT, pad STRING) WITH (KAFKA_TOPIC='in', VALUE_FORMAT='AVRO');`,
    )
    const select = `CREATE STREAM o WITH (KAFKA_TOPIC='out', VALUE_FORMAT='JSON') AS SELECT * FROM i;`
    const [{ commandStatus }] = await execute(select, { 'auto.offset.reset': 'earliest' })
    const explain = async () => (await execute(`EXPLAIN ${commandStatus.queryId};`))[0].queryDescription
    return {
      process,
      isExactlyOnce: true,
      write: stage.sendInputs,
      delivered: async () => keysOf(await stage.read('out')),
      async reported() {
        // Statements fail while the server cannot reach the cluster. The checks after the fault see the log.
        const description = await explain().catch((error) =>
          error.message.startsWith('503') ? null : Promise.reject(error),
        )
        const log = JSON.stringify(description?.processingLog ?? [])
        const isLogged = ({ offset, partition, isDeleted }) =>
          !isDeleted && log.includes(`offset ${offset} of in-${partition}`)
        return written.filter(isLogged).map(({ id }) => id)
      },
      trouble: async () =>
        (await raised(process, /^sluice_sql_query_(failed|halted_tasks|stalled_tasks)/)).join() || null,
      hasWarned: async () => (await explain()).warnings.some(isOfInput),
      restart() {},
    }
  },
}

export const SUBJECTS = {
  'a source': source,
  'a sink': sink,
  'the Iceberg sink': iceberg,
  'the mirror': mirror,
  'a Streams application': streams,
  'a SQL query': sql,
}
