/** `sluice topic table`: creates the Iceberg sink that keeps a topic as a table. */
import { type Command, Option } from 'commander'
import { Admin, type Cluster } from '../../client/internal.ts'
import type { RegistryClient } from '../../serde/index.ts'
import { type ConnectFlags, connectOf, withConnectFlags } from '../connector/connect-client.ts'
import { type CliContext, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectPair, collectText } from '../grammar/repetition.ts'
import { type OutputFormat, printResult, warn } from '../output.ts'
import { type RegistryFlags, registryOf, withRegistryFlags } from '../schema/registry-flags.ts'
import {
  columnsOf,
  type FoundFormat,
  fetchRegisteredFormat,
  formatOf,
  isChangeEvent,
  RECORD_FORMATS,
  type RecordFormat,
  sampleRecords,
} from './record-format.ts'
import { describeViews, duckDbQuery, type EventColumns, viewsOf } from './table-queries.ts'

type Properties = Readonly<Record<string, string>>

interface Flags extends ConnectFlags, RegistryFlags {
  readonly output: OutputFormat
  readonly to: string
  readonly as?: string
  readonly format?: RecordFormat
  readonly partitionBy?: readonly string[]
  readonly set?: Properties
}

interface Findings {
  readonly format: RecordFormat
  /** For change events. `keyFormat` is null for keys in no format, and undefined for events without keys. */
  readonly changes?: { readonly keyFormat: RecordFormat | null | undefined; readonly columns: EventColumns }
}

const KEEPS_UNMAPPED = { 'keep.unmapped.values': 'true' }
const FORMATS: Record<
  RecordFormat,
  { readonly name: string; readonly converter: string; readonly configs: Properties }
> = {
  json: { name: 'plain JSON', converter: 'JsonConverter', configs: { 'schemas.enable': 'false' } },
  'json-envelope': {
    name: "JSON with Connect's schema",
    converter: 'JsonConverter',
    configs: { 'schemas.enable': 'true' },
  },
  avro: { name: 'Avro', converter: 'AvroConverter', configs: KEEPS_UNMAPPED },
  protobuf: { name: 'Protobuf', converter: 'ProtobufConverter', configs: KEEPS_UNMAPPED },
  'json-schema': { name: 'JSON Schema', converter: 'JsonSchemaConverter', configs: KEEPS_UNMAPPED },
}
const PARTITION_BY_DEFAULT = 'day(_kafka.timestamp)'
const WAIT_MS = 60_000
const CHOOSE = 'Name the format with --format, or a converter with --set value.converter=CLASS'

function converterConfigs(part: 'key' | 'value', format: RecordFormat): Properties {
  const { converter, configs } = FORMATS[format]
  return {
    [`${part}.converter`]: converter,
    ...Object.fromEntries(Object.entries(configs).map(([name, text]) => [`${part}.converter.${name}`, text])),
  }
}

async function findKeyFormat(
  keys: readonly Buffer[],
  topic: string,
  registry: RegistryClient,
): Promise<RecordFormat | null | undefined> {
  const formats = new Set<RecordFormat | null>()
  for (const key of keys) formats.add((await formatOf(key, `${topic}-key`, registry))?.format ?? null)
  return formats.size > 1 ? null : [...formats][0]
}

/** A few records in no format are left to the connector's error policy. */
async function findFormat(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: Flags,
): Promise<Findings> {
  const registry = await registryOf(context, flags)
  let registered = null as RecordFormat | null
  const { keys, values } = await sampleRecords(
    cluster,
    topic,
    cluster.world.clock.monotonicMs() + WAIT_MS,
    async () => {
      registered = await fetchRegisteredFormat(registry, topic)
      if (registered === null)
        context.terminal.writeError(
          `Waiting for the first record of ${topic}, to see its format. ${CHOOSE} to go on at once.\n`,
        )
      return registered === null
    },
  )
  if (registered !== null) return { format: registered }
  if (values.length === 0) throw new Error(`${topic} has no record that shows its format. ${CHOOSE}`)

  const found: FoundFormat[] = []
  for (const value of values)
    found.push(...[await formatOf(value, `${topic}-value`, registry)].filter((one) => one !== null))
  const names = [...new Set(found.map(({ format }) => FORMATS[format].name))]
  const [first] = found
  if (first === undefined || 2 * found.length < values.length)
    throw new Error(`the values of ${topic} are neither JSON nor in a format of the registry. ${CHOOSE}`)
  if (names.length > 1) throw new Error(`${topic} has values in ${names.join(' and in ')}. ${CHOOSE}`)
  if (!found.some(isChangeEvent)) return { format: first.format }
  const keyFormat = await findKeyFormat(keys, topic, registry)
  return { format: first.format, changes: { keyFormat, columns: columnsOf(found) } }
}

function absolutePath(path: string, workingDirectory: string): string {
  const names: string[] = []
  for (const name of (path.startsWith('/') ? path : `${workingDirectory}/${path}`).split('/'))
    if (name === '..') names.pop()
    else if (name !== '' && name !== '.') names.push(name)
  return `/${names.join('/')}`
}

function catalogOf(to: string, workingDirectory: string): Properties {
  if (/^https?:/.test(to)) return { 'iceberg.catalog.type': 'rest', 'iceberg.catalog.uri': to }
  return {
    'iceberg.catalog.type': 'hadoop',
    'iceberg.catalog.warehouse': /^\w+:/.test(to) ? to : absolutePath(to, workingDirectory),
  }
}

async function createTable(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: Flags,
): Promise<void> {
  if (flags.to === '') throw new Error('--to: expected a directory or a URL')
  // A sink would wait for a misspelt topic.
  await new Admin(cluster).describeTopics([topic])
  const connect = await connectOf(context, flags)
  const isChosen = flags.format !== undefined || flags.set?.['value.converter'] !== undefined
  const found = isChosen ? null : await findFormat(context, cluster, topic, flags)
  const format = found?.format ?? flags.format
  const changes = found?.changes
  if (changes && changes.keyFormat === undefined)
    warn(context.terminal, 'these change events have no key, so no view can show the current rows')
  if (changes && format === 'json')
    warn(
      context.terminal,
      'these change events have no schema, so decimals and times are stored as they are encoded',
    )

  const config = {
    name: `${topic}-table`,
    'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
    topics: topic,
    'key.converter': 'ByteArrayConverter',
    'header.converter': 'ByteArrayConverter',
    ...(format && converterConfigs('value', format)),
    ...(changes?.keyFormat && !flags.set?.['key.converter'] && converterConfigs('key', changes.keyFormat)),
    ...(changes?.keyFormat !== undefined && { 'iceberg.tables.change-column': '_change' }),
    ...catalogOf(flags.to, context.terminal.workingDirectory),
    'iceberg.tables': flags.as ?? `kafka.${topic.replace(/\W/g, '_')}`,
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.tables.default-partition-by': flags.partitionBy?.join() ?? PARTITION_BY_DEFAULT,
    'iceberg.tables.kafka-column': '_kafka',
    'iceberg.tables.overflow-column': '_overflow',
    // Different topics can have the same default table.
    ...(flags.as === undefined && !flags.set?.['iceberg.tables'] && { 'iceberg.tables.only-topic': topic }),
    'behavior.on.null.values': 'write',
    ...flags.set,
  }
  const { name, 'iceberg.tables': table } = config
  await connect('POST', '/connectors', JSON.stringify({ name, config }))

  const query = duckDbQuery(config)
  const views = viewsOf(config, topic, changes?.columns ?? { all: [], large: [] })
  const lines = [
    ...(found ? [`Found ${changes ? 'change events in ' : ''}${FORMATS[found.format].name}.`] : []),
    `Created connector ${name}, which copies ${topic} to the table ${table}.`,
    `Once sluice connector status ${name} shows a commit, DuckDB reads it with:`,
    query,
    ...(views ? describeViews(views) : []),
  ]
  await printResult(context.terminal, flags.output, lines, {
    topic,
    connector: name,
    table,
    query,
    format: format ?? null,
    views,
  })
}

export function addTopicTableCommand(topic: Command, context: CliContext): void {
  const command = topic
    .command('table <name>')
    .description('keep a topic as an Iceberg table, from its first record on')
    .requiredOption(
      '--to <url>',
      "a directory of the Connect worker, s3://BUCKET/PREFIX, or a REST catalog's URL",
    )
    .option('--as <name>', 'the table, as NAMESPACE.NAME (default: kafka.TOPIC)')
    .option(
      '--partition-by <column>',
      `a column, or its year(), month(), day() or hour(), repeatable (default: ${PARTITION_BY_DEFAULT})`,
      collectText,
    )
    .addOption(
      new Option('--format <name>', 'the format of the values (default: that of the records)').choices(
        RECORD_FORMATS,
      ),
    )
    .option('--set <key=value>', 'set a config of the connector, repeatable', collectPair)
  withClusterFlags(withRegistryFlags(withConnectFlags(command)), context).action(
    (name: string, flags: Flags) =>
      withCluster(context, flags, (cluster) => createTable(context, cluster, name, flags)),
  )
}
