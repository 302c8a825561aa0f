/** `sluice topic table`: creates the Iceberg sink that keeps a topic as a table. */
import type { Command } from 'commander'
import { Admin } from '../../client/internal.ts'
import { RegistryError } from '../../serde/index.ts'
import { type ConnectFlags, connectOf, withConnectFlags } from '../connector/connect-client.ts'
import { type CliContext, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectPair, collectText } from '../grammar/repetition.ts'
import { type OutputFormat, printResult, warn } from '../output.ts'
import { type RegistryFlags, registryOf, withRegistryFlags } from '../schema/registry-flags.ts'

type Properties = Readonly<Record<string, string>>

interface Flags extends ConnectFlags, RegistryFlags {
  readonly output: OutputFormat
  readonly to: string
  readonly as?: string
  readonly partitionBy?: readonly string[]
  readonly set?: Properties
}

const CONVERTERS = { AVRO: 'AvroConverter', PROTOBUF: 'ProtobufConverter', JSON: 'JsonSchemaConverter' }
const PARTITION_BY_DEFAULT = 'day(_kafka.timestamp)'

async function fetchConverter(context: CliContext, flags: Flags, topic: string): Promise<Properties> {
  if (flags.set?.['value.converter'] !== undefined) return {}
  const registry = await registryOf(context, flags)
  try {
    const { schemaType } = await registry.getVersion(`${topic}-value`, 'latest')
    if (schemaType === 'JSON')
      warn(
        context.terminal,
        "the table leaves out the properties that a record's JSON Schema does not declare",
      )
    return { 'value.converter': CONVERTERS[schemaType] }
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error
    const isNamed = Boolean(flags.registry ?? context.terminal.environment.SLUICE_REGISTRY)
    if (error.status === null && !isNamed)
      warn(context.terminal, 'found no registry, so the records are read as plain JSON')
    else if (error.status !== 404 || error.errorCode === null) throw error
    return { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': 'false' }
  }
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

function duckDbQuery(config: Properties): string {
  const {
    'iceberg.tables': table = '',
    'iceberg.catalog.uri': uri,
    'iceberg.catalog.warehouse': warehouse = '',
  } = config
  const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`
  if (uri === undefined)
    return `SELECT * FROM iceberg_scan(${literal(`${warehouse.replace(/\/$/, '')}/${table.replaceAll('.', '/')}`)});`
  const name = table.replace(/^(.*)\.(.*)$/, '"$1"."$2"')
  return `ATTACH ${literal(warehouse)} AS lake (TYPE iceberg, ENDPOINT ${literal(uri)}); SELECT * FROM lake.${name};`
}

async function createTable(context: CliContext, admin: Admin, topic: string, flags: Flags): Promise<void> {
  if (flags.to === '') throw new Error('--to: expected a directory or a URL')
  // A sink would wait for a misspelt topic.
  await admin.describeTopics([topic])
  const connect = await connectOf(context, flags)

  const config = {
    name: `${topic}-table`,
    'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
    topics: topic,
    'key.converter': 'ByteArrayConverter',
    'header.converter': 'ByteArrayConverter',
    ...(await fetchConverter(context, flags, topic)),
    ...catalogOf(flags.to, context.terminal.workingDirectory),
    'iceberg.tables': flags.as ?? `kafka.${topic.replace(/\W/g, '_')}`,
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.tables.default-partition-by': flags.partitionBy?.join() ?? PARTITION_BY_DEFAULT,
    'iceberg.tables.kafka-column': '_kafka',
    'behavior.on.null.values': 'write',
    ...flags.set,
  }
  const { name, 'iceberg.tables': table } = config
  await connect('POST', '/connectors', JSON.stringify({ name, config }))

  const query = duckDbQuery(config)
  const lines = [
    `Created connector ${name}, which copies ${topic} to the table ${table}.`,
    `Once sluice connector status ${name} shows a commit, DuckDB reads it with:`,
    query,
  ]
  await printResult(context.terminal, flags.output, lines, { topic, connector: name, table, query })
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
    .option('--set <key=value>', 'set a config of the connector, repeatable', collectPair)
  withClusterFlags(withRegistryFlags(withConnectFlags(command)), context).action(
    (name: string, flags: Flags) =>
      withCluster(context, flags, (cluster) => createTable(context, new Admin(cluster), name, flags)),
  )
}
