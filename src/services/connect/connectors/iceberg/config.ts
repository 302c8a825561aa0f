/** The configs of the Iceberg sink, and what they require of its table. */
import { splitList } from '../../../../common/config/keys.ts'
import { placeholderKey } from '../../api/debezium.ts'
import { type ConfigOf, defineConfig, key, type Properties, withPrefix } from '../../api/index.ts'
import { currentLayout, type Metadata } from './format/metadata.ts'
import { parsePartitionTerm, partitionFieldsOf } from './format/partitions.ts'
import { positionsOf } from './positions.ts'

const TABLE_NAME = /^[\p{L}\d_-]{1,255}(\.[\p{L}\d_-]{1,255}){0,8}$/u
const WAREHOUSE = /^(s3[an]?:\/\/\w[\w.-]*|(file:(\/\/)?)?\/[^/?#%]+)(\/[^/?#%]+)*\/?$/

const url = (doc: string) =>
  key.string({
    doc,
    default: '',
    check: (text) =>
      text === '' || (/^https?:\/\/[^@?#]+$/.test(text) && URL.canParse(text))
        ? undefined
        : 'expected http(s)://HOST[:PORT][/PATH]',
  })
const checkRegion = (region: string): string | undefined =>
  /^[\w-]+$/.test(region) ? undefined : 'expected a region such as eu-west-1'
const checkColumnName = (name: string): string | undefined =>
  /^\w*$/.test(name) ? undefined : 'expected letters, digits and _'
const secret = (doc: string) =>
  key.password({
    doc,
    default: '',
    check: (text) => (/^[ -~]*$/.test(text) ? undefined : 'must be printable ASCII'),
  })

function checkPartitionTerms(terms: readonly string[]): string | undefined {
  const columns = new Set(terms.map((term) => parsePartitionTerm(term)?.column))
  if (columns.has(undefined)) return 'expected columns, each by itself or in year(), month(), day() or hour()'
  return columns.size < terms.length ? 'names a column twice' : undefined
}

/** The alias of the first transform whose config `name` matches. */
export function findTransform(properties: Properties, name: string, pattern: RegExp): string | undefined {
  return splitList(properties.transforms ?? '').find((alias) =>
    pattern.test(properties[`transforms.${alias}.${name}`] ?? ''),
  )
}

export const HEADER_PREFIX = 'iceberg.catalog.header.'
const APPENDS_ONLY = 'the sink only appends, and stores change events as a history'
const ONE_TABLE = 'a connector writes one table; create one for each, with a Filter transform'

export const icebergConfig = defineConfig(
  {
    'iceberg.tables': key.string({
      doc: 'The table, as NAMESPACE.NAME.',
      importance: 'HIGH',
      check: (name) =>
        name.includes(',')
          ? ONE_TABLE
          : TABLE_NAME.test(name)
            ? undefined
            : 'expected NAMESPACE.NAME, of letters, digits, _ and -',
    }),
    'iceberg.tables.auto-create-enabled': key.boolean({
      doc: 'Create the table and its namespace from the first record.',
      default: false,
    }),
    'iceberg.tables.evolve-schema-enabled': key.boolean({
      doc: 'Follow changes of the schema: add and widen columns.',
      default: false,
    }),
    'iceberg.tables.schema-force-optional': key.boolean({
      doc: 'Make every column optional.',
      default: false,
    }),
    'iceberg.tables.default-partition-by': key.list({
      doc: 'The partitions of a new table, such as region,day(created).',
      default: [],
      check: checkPartitionTerms,
    }),
    'iceberg.tables.kafka-column': key.string({
      doc: "A column for each record's topic, partition, offset, timestamp, key and headers, as they were before any transform. It is refused together with DropHeaders or a $Key transform. Apache's sink does not have this key.",
      default: '',
      check: checkColumnName,
    }),
    'iceberg.tables.overflow-column': key.string({
      doc: "A column of JSON text for the values that fit no other. It makes every new column optional. Apache's sink does not have this key.",
      default: '',
      check: checkColumnName,
    }),
    'iceberg.tables.change-column': key.string({
      doc: "A column for each change event's key, operation and order. It needs an overflow column, and a table that has had it from its first row. Apache's sink does not have this key.",
      default: '',
      check: checkColumnName,
    }),
    'unavailable.value.placeholder': placeholderKey,
    'iceberg.tables.only-topic': key.string({
      doc: "Refuse a table that has records of another topic than this. Apache's sink does not have this key.",
      default: '',
    }),
    'iceberg.accepted-lost-offsets': key.int({
      doc: "Warn only if more offsets than this were deleted before the table had them. Apache's sink does not have this key.",
      default: 0,
      min: 0,
    }),
    'behavior.on.null.values': key.choice(['ignore', 'write', 'fail'], {
      doc: "For tombstones. write adds a row with only the column of iceberg.tables.kafka-column, and makes every column optional. Apache's sink does not have this key.",
      default: 'ignore',
    }),
    'iceberg.start-from': key.choice(['earliest', 'group'], {
      doc: "Where to read a partition for which the table has no offset. If it is not set, that is earliest, and a table that only others have filled is refused. Apache's sink does not have this key.",
      default: null,
    }),
    'iceberg.control.commit.interval-ms': key.int({
      doc: "How often each task commits. Apache's default is 300000.",
      default: 30_000,
      min: 1,
    }),
    'iceberg.maintenance.enabled': key.boolean({
      doc: "Merge the sink's small files, and expire its snapshots. Apache's sink does not have this key.",
      default: true,
    }),
    'iceberg.catalog.type': key.choice(['rest', 'hadoop'], {
      doc: 'hadoop needs only a bucket or a directory.',
      default: 'rest',
      importance: 'HIGH',
    }),
    'iceberg.catalog.uri': url('The REST catalog.'),
    'iceberg.catalog.warehouse': key.string({
      doc: "The REST catalog's warehouse, or for hadoop s3://BUCKET/PREFIX or file:///DIRECTORY.",
      default: '',
      importance: 'HIGH',
    }),
    'iceberg.catalog.prefix': key.string({
      doc: 'For a REST catalog that does not advertise its prefix.',
      default: null,
      check: (prefix) => (/^[\w%:/-]*$/.test(prefix) ? undefined : 'expected a part of a URL path'),
    }),
    'iceberg.catalog.token': secret('A bearer token.'),
    'iceberg.catalog.credential': secret('CLIENT_ID:SECRET or only a secret, for OAuth 2.'),
    'iceberg.catalog.oauth2-server-uri': url("The token endpoint. The default is the catalog's."),
    'iceberg.catalog.scope': key.string({ doc: 'For OAuth 2.', default: 'catalog' }),
    'iceberg.catalog.rest.auth.type': key.choice(['oauth2', 'sigv4'], {
      doc: 'The login to the catalog.',
      default: 'oauth2',
    }),
    'iceberg.catalog.rest.sigv4-enabled': key.boolean({
      doc: 'The same as rest.auth.type=sigv4.',
      default: false,
    }),
    'iceberg.catalog.rest.signing-name': key.choice(['execute-api', 'glue', 's3tables', 's3'], {
      doc: 'For SigV4.',
      default: 'execute-api',
    }),
    'iceberg.catalog.rest.signing-region': key.string({
      doc: 'The default is client.region.',
      default: null,
      check: checkRegion,
    }),
    'iceberg.catalog.rest.access-key-id': key.string({ doc: 'The default is the key for S3.', default: '' }),
    'iceberg.catalog.rest.secret-access-key': secret('Belongs to rest.access-key-id.'),
    'iceberg.catalog.rest.session-token': secret('Belongs to rest.access-key-id.'),
    'iceberg.catalog.client.region': key.string({
      doc: "The bucket's region.",
      default: 'us-east-1',
      aliases: ['iceberg.catalog.s3.region'],
      check: checkRegion,
    }),
    'iceberg.catalog.s3.endpoint': url('The endpoint of a store other than AWS.'),
    'iceberg.catalog.s3.path-style-access': key.boolean({
      doc: 'The default is true with s3.endpoint.',
      default: null,
    }),
    'iceberg.catalog.s3.access-key-id': key.string({
      doc: "The key for S3. The default is the worker's environment. Keys that a catalog vends are not used.",
      default: '',
    }),
    'iceberg.catalog.s3.secret-access-key': secret('Belongs to s3.access-key-id.'),
    'iceberg.catalog.s3.session-token': secret('Belongs to s3.access-key-id.'),
  },
  {
    families: {
      'iceberg.tables.auto-create-props.*': 'The properties of a new table.',
      'iceberg.table.TABLE.partition-by': 'Replaces `iceberg.tables.default-partition-by`.',
      'iceberg.catalog.header.NAME': 'A header for each request to the REST catalog.',
    },
    accepted: [
      'iceberg.catalog',
      /^iceberg\.tables\.auto-create-props\./,
      /^iceberg\.table\./,
      /^iceberg\.catalog\.header\./,
      // These tune the control topic and the coordinator of Apache's sink.
      /^iceberg\.control\.(topic|group-id-prefix|commit\.(timeout-ms|threads|max-consecutive-failures))$/,
      /^iceberg\.(kafka|coordinator)\./,
    ],
    unsupported: {
      'iceberg.tables.upsert-mode-enabled': { reason: APPENDS_ONLY, allowed: ['false'] },
      'iceberg.tables.cdc-field': { reason: APPENDS_ONLY },
      'iceberg.tables.default-id-columns': { reason: APPENDS_ONLY },
      'iceberg.tables.dynamic-enabled': { reason: ONE_TABLE, allowed: ['false'] },
      'iceberg.tables.route-field': { reason: ONE_TABLE },
      'iceberg.tables.default-commit-branch': { reason: 'the sink commits to main', allowed: ['main'] },
      'iceberg.tables.schema-case-insensitive': {
        reason: 'rename fields with ReplaceField',
        allowed: ['false'],
      },
      'iceberg.tables.replace-null-with-default': { reason: 'a null stays null', allowed: ['false'] },
      'iceberg.tables.auto-create-props.format-version': {
        reason: 'the sink writes version 2',
        allowed: ['2'],
      },
      'iceberg.catalog.catalog-impl': {
        reason: 'set iceberg.catalog.type',
        allowed: ['org.apache.iceberg.rest.RESTCatalog'],
      },
      'iceberg.catalog.io-impl': {
        reason: 'files are in S3 or in a directory',
        allowed: ['org.apache.iceberg.aws.s3.S3FileIO'],
      },
    },
    check(config, properties) {
      const { 'iceberg.tables': table, 'iceberg.catalog.warehouse': warehouse } = config
      const isRest = config['iceberg.catalog.type'] === 'rest'
      const problems: Record<string, string | undefined> = {}
      if (isRest === (config['iceberg.catalog.uri'] === ''))
        problems['iceberg.catalog.uri'] = isRest
          ? 'is required for a REST catalog'
          : 'needs iceberg.catalog.type=rest'
      if (isRest && !table.includes('.')) problems['iceberg.tables'] = 'expected NAMESPACE.NAME'
      if (!isRest && (!WAREHOUSE.test(warehouse) || /\/\.\.?(\/|$)/.test(warehouse)))
        problems['iceberg.catalog.warehouse'] = 'expected s3://BUCKET/PREFIX or file:///DIRECTORY'
      for (const [name, text] of Object.entries(withPrefix(properties, HEADER_PREFIX)))
        if (!/^[\w-]+$/.test(name) || !/^[ -~]*$/.test(text))
          problems[HEADER_PREFIX + name] = 'expected an HTTP header in printable ASCII'
      for (const prefix of ['iceberg.catalog.s3', 'iceberg.catalog.rest'] as const)
        if (!config[`${prefix}.access-key-id`] !== !config[`${prefix}.secret-access-key`])
          problems[`${prefix}.access-key-id`] = `must be set together with ${prefix}.secret-access-key`

      if (config['behavior.on.null.values'] === 'write' && config['iceberg.tables.kafka-column'] === '')
        problems['behavior.on.null.values'] = 'write needs iceberg.tables.kafka-column'
      const overflow = config['iceberg.tables.overflow-column'].toLowerCase()
      if (overflow !== '' && overflow === config['iceberg.tables.kafka-column'].toLowerCase())
        problems['iceberg.tables.overflow-column'] = 'must differ from iceberg.tables.kafka-column'
      const change = config['iceberg.tables.change-column'].toLowerCase()
      if (change !== '' && ['', change].includes(overflow))
        problems['iceberg.tables.change-column'] = 'needs an iceberg.tables.overflow-column of another name'
      if (change !== '' && change === config['iceberg.tables.kafka-column'].toLowerCase())
        problems['iceberg.tables.change-column'] = 'must differ from iceberg.tables.kafka-column'
      const bypassed = findTransform(properties, 'type', /\$Key\b|DropHeaders/i)
      if (bypassed && config['iceberg.tables.kafka-column'] !== '')
        problems['iceberg.tables.kafka-column'] =
          `would store keys and headers as they were before the transform ${bypassed}; remove one of the two`
      if (/latest/i.test(properties['consumer.override.auto.offset.reset'] ?? ''))
        problems['consumer.override.auto.offset.reset'] =
          "cannot be latest; set the connector's offsets, and iceberg.start-from=group"
      for (const [name, text] of Object.entries(withPrefix(properties, 'iceberg.table.')))
        problems[`iceberg.table.${name}`] =
          name === `${table}.partition-by`
            ? checkPartitionTerms(splitList(text))
            : `is not supported: only iceberg.table.${table}.partition-by is`
      return problems
    },
  },
)

export type IcebergConfig = ConfigOf<typeof icebergConfig>

export function partitionTermsOf(config: IcebergConfig, properties: Properties): readonly string[] {
  const own = properties[`iceberg.table.${config['iceberg.tables']}.partition-by`]
  return own === undefined ? config['iceberg.tables.default-partition-by'] : splitList(own)
}

/** Iceberg's default of five days would keep 14,400 snapshots for each task, and each commit rewrites their list. */
export function newTableProperties(properties: Properties): Properties {
  const { 'format-version': _, ...given } = withPrefix(properties, 'iceberg.tables.auto-create-props.')
  return {
    'history.expire.max-snapshot-age-ms': '3600000',
    'history.expire.min-snapshots-to-keep': '20',
    'write.metadata.delete-after-commit.enabled': 'true',
    ...given,
  }
}

export function checkOnlyTopic(metadata: Metadata, config: IcebergConfig): void {
  const { 'iceberg.tables': table, 'iceberg.tables.only-topic': topic } = config
  const other = topic && Object.values(positionsOf(metadata)).find(({ name }) => name !== topic)
  if (other)
    throw new Error(
      `The table ${table} has the records of the topic ${other.name}. Choose another table, or remove iceberg.tables.only-topic`,
    )
}

/** Throws if the sink cannot write the table, or cannot know which records it has. */
export function checkTable(metadata: Metadata | undefined, config: IcebergConfig): void {
  const name = config['iceberg.tables']
  if (metadata === undefined) {
    if (config['iceberg.tables.auto-create-enabled']) return
    throw new Error(
      `The table ${name} does not exist. Create it, or set iceberg.tables.auto-create-enabled=true`,
    )
  }

  partitionFieldsOf(currentLayout(metadata))
  checkOnlyTopic(metadata, config)
  const hasPositions = Object.keys(positionsOf(metadata)).length > 0
  const change = config['iceberg.tables.change-column']
  if (
    change &&
    metadata.refs.main &&
    !currentLayout(metadata).schema.fields.some((field) => field.name === change)
  )
    throw new Error(
      `The table ${name} has rows without the column ${change}, which a view would leave out. Choose a new table, or set iceberg.tables.change-column to nothing`,
    )
  if (metadata.refs.main && !hasPositions && config['iceberg.start-from'] === null)
    throw new Error(
      `Another writer has filled the table ${name}. Set iceberg.start-from to group to continue at the connector's offsets, or to earliest to add every record`,
    )
}
