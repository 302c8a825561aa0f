/** The configs that Debezium's connectors for PostgreSQL and MySQL share. */

import {
  type ConfigKey,
  type ConfigOf,
  type ConfigProblems,
  defineConfig,
  key,
  type Properties,
} from '../../../api/index.ts'
import { filterProblems, MASK_KEY } from './filters.ts'

const NAME_MODES = ['none', 'avro'] as const
export const optionalText = (doc: string, ...aliases: string[]): ConfigKey<string> =>
  key.string({ doc, default: '', aliases })

export const commonConfig = defineConfig({
  'topic.prefix': key.string({
    doc: 'The first part of every topic name. It also names the stored offset.',
    aliases: ['database.server.name'],
    importance: 'HIGH',
    check: (prefix) =>
      /^[\w.-]+$/.test(prefix) ? undefined : 'may hold only letters, digits, ".", "_" and "-"',
  }),
  'database.hostname': key.string({ doc: 'The database server.', importance: 'HIGH' }),
  'database.user': key.string({ doc: 'The database user.', importance: 'HIGH' }),
  'database.password': key.password({ doc: "The user's password.", default: '', importance: 'HIGH' }),
  'table.include.list': optionalText(
    'Regular expressions for the whole qualified names of the tables to capture. The default is all.',
    'table.whitelist',
  ),
  'table.exclude.list': optionalText('Regular expressions for the tables not to capture.', 'table.blacklist'),
  'column.include.list': optionalText(
    'Regular expressions for the whole qualified names of the columns in values. The default is all.',
    'column.whitelist',
  ),
  'column.exclude.list': optionalText(
    'Regular expressions for the columns to leave out of values.',
    'column.blacklist',
  ),
  'message.key.columns': optionalText(
    'Keys other than the primary key, as TABLE:COLUMN,COLUMN;TABLE:COLUMN. On PostgreSQL, the columns must be in the replica identity.',
  ),
  'tombstones.on.delete': key.boolean({ doc: 'Follows each delete with a tombstone.', default: true }),
  'skipped.operations': key.list({
    doc: 'The operations that have no events: c, u, d, t, or none.',
    default: ['none'],
    check: (list) =>
      list.every((op) => /^([cudt]|none)$/.test(op)) ? undefined : 'expected c, u, d, t or none',
  }),
  'provide.transaction.metadata': key.boolean({
    doc: 'Writes the start and end of each transaction to the topic PREFIX.transaction, and numbers its events.',
    default: false,
  }),
  'topic.transaction': key.string({ doc: 'The last part of the transaction topic.', default: 'transaction' }),
  'heartbeat.interval.ms': key.int({
    doc: "The time between heartbeats. 0 writes none. PostgreSQL's slot advances without them.",
    default: 0,
    min: 0,
  }),
  'heartbeat.action.query': optionalText('A statement to run with each heartbeat.'),
  'topic.heartbeat.prefix': key.string({
    doc: 'The first part of the heartbeat topic. topic.prefix follows it, after a dot.',
    default: '__debezium-heartbeat',
    aliases: ['heartbeat.topics.prefix'],
  }),
  'extended.headers.enabled': key.boolean({ doc: 'Adds the __debezium.context headers.', default: true }),
  'max.batch.size': key.int({ doc: 'The records in one poll.', default: 2048, min: 1 }),
  'snapshot.mode': key.choice(['initial', 'always', 'initial_only', 'no_data', 'never', 'when_needed'], {
    doc: 'When to read the existing rows. never is the old name of no_data.',
    default: 'initial',
  }),
  'snapshot.fetch.size': key.int({
    doc: 'The rows in one read of a snapshot, which it holds in memory. Lower it for large rows.',
    default: 2048,
    min: 1,
  }),
  'snapshot.include.collection.list': optionalText('Regular expressions for the tables of the snapshot.'),
  'snapshot.select.statement.overrides': key.list({
    doc: 'Tables whose snapshot runs the query in snapshot.select.statement.overrides.TABLE.',
    default: [],
  }),
  'signal.data.collection': optionalText(
    'The table (id, type, data) whose rows request incremental snapshots.',
  ),
  'signal.enabled.channels': key.list({
    doc: 'With kafka, the records of signal.kafka.topic are signals too.',
    default: ['source'],
    check: (list) =>
      list.every((name) => /^(source|kafka)$/.test(name)) ? undefined : 'only source and kafka are supported',
  }),
  'signal.kafka.topic': optionalText(
    "A topic in the worker's cluster. The default is topic.prefix with -signal.",
  ),
  'incremental.snapshot.chunk.size': key.int({
    doc: 'The rows in one read of an incremental snapshot.',
    default: 1024,
    min: 1,
  }),
  'decimal.handling.mode': key.choice(['precise', 'string', 'double'], {
    doc: 'The type of decimals. double rounds.',
    default: 'precise',
  }),
  'binary.handling.mode': key.choice(['bytes', 'base64', 'base64-url-safe', 'hex'], {
    doc: 'The type of binary columns.',
    default: 'bytes',
  }),
  'schema.name.adjustment.mode': key.choice(NAME_MODES, {
    doc: 'With avro, "_" replaces the characters of schema names that Avro forbids.',
    default: 'none',
  }),
  'field.name.adjustment.mode': key.choice(NAME_MODES, { doc: 'The same for field names.', default: 'none' }),
})

export type CommonConfig = ConfigOf<typeof commonConfig>

/** Keys that are read from the properties, or that tune only Debezium's own threads, queues and retries. */
export const ACCEPTED_KEYS = [
  MASK_KEY,
  /^snapshot\.select\.statement\.overrides\./,
  /^max\.queue\.size(\.in\.bytes)?$/,
  /^snapshot\.(max\.threads|delay\.ms|lock\.timeout\.ms)$/,
  /^(poll\.interval\.ms|query\.fetch\.size|errors\.max\.retries|retriable\.restart\.connector\.wait\.ms)$/,
  /^(custom\.metric\.tags|read\.only|incremental\.snapshot\.watermarking\.strategy)$/,
  // The worker's own client reads the signals, and the status says so if its cluster lacks their topic.
  /^signal\.(kafka\.(bootstrap\.servers|groupId|poll\.timeout\.ms)$|consumer\.|poll\.interval\.ms$)/,
]

export const KEY_FAMILIES = {
  'column.mask.with.N.chars, column.truncate.to.N.chars':
    'Text columns to mask or shorten in values. Keys are not masked. Nor are other types, and the status warns of those.',
}

export const UNSUPPORTED_KEYS = {
  converters: { reason: 'custom converters are Java classes' },
  'post.processors': { reason: 'post processors are Java classes' },
  'topic.naming.strategy': {
    reason: 'rename topics with a transform',
    allowed: [
      'io.debezium.schema.SchemaTopicNamingStrategy',
      'io.debezium.schema.DefaultTopicNamingStrategy',
    ],
  },
  'topic.delimiter': { reason: 'rename topics with a transform', allowed: ['.'] },
  'notification.enabled.channels': { reason: "the connector's log reports the progress of snapshots" },
  'event.processing.failure.handling.mode': { reason: 'use errors.tolerance', allowed: ['fail'] },
  'skip.messages.without.change': { reason: 'every update has an event', allowed: ['false'] },
  'column.propagate.source.type': { reason: "schemas do not name the database's types" },
  'datatype.propagate.source.type': { reason: "schemas do not name the database's types" },
  'include.schema.comments': { reason: 'schemas have no comments', allowed: ['false'] },
}

/** The query that replaces the snapshot's own for a table, by its qualified name. */
export function snapshotQueryOf(config: CommonConfig, properties: Properties, table: string): string | null {
  if (!config['snapshot.select.statement.overrides'].includes(table)) return null
  return properties[`snapshot.select.statement.overrides.${table}`] ?? null
}

export function checkCommon(config: CommonConfig, properties: Properties): ConfigProblems {
  const missing = config['snapshot.select.statement.overrides'].find(
    (table) => snapshotQueryOf(config, properties, table) === null,
  )
  return {
    ...filterProblems(properties),
    'snapshot.select.statement.overrides':
      missing && `names ${missing}, so snapshot.select.statement.overrides.${missing} is required`,
  }
}
