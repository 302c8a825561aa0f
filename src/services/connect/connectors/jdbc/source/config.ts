/** The configs of the JDBC source. */

import { type ConfigOf, defineConfig, key } from '../../../api/index.ts'
import { patternsProblem } from '../../../config/patterns.ts'
import { ACCEPTED_CONNECTION_KEYS, checkConnection, connectionConfig } from '../database/config.ts'

/** The defaults of two configs. They apply only where the database shows its open transactions. */
export const GAP_TIMEOUT_MS = 10_000
export const TIMESTAMP_DELAY_MS = 5000

/** Splits `PATTERN:column` or `PATTERN:[column|column]`. */
export function parseMapping(entry: string): { readonly pattern: string; readonly columns: string[] } {
  const colon = entry.lastIndexOf(':')
  const columns = entry.slice(colon + 1).replace(/^\[|\]$/g, '')
  return { pattern: entry.slice(0, colon), columns: columns.split('|').map((name) => name.trim()) }
}

function checkMappings(entries: readonly string[]): string | undefined {
  if (entries.some((entry) => !/.:./.test(entry))) return 'expected PATTERN:COLUMN'
  return patternsProblem(entries.map((entry) => parseMapping(entry).pattern))
}

const TABLE_FILTERS = [
  'table.whitelist',
  'table.blacklist',
  'table.include.list',
  'table.exclude.list',
] as const

export const sourceConfig = defineConfig(
  {
    ...connectionConfig.keys,
    mode: key.choice(['bulk', 'incrementing', 'timestamp', 'timestamp+incrementing'], {
      doc: 'How new and changed rows are found.',
      importance: 'HIGH',
    }),
    'incrementing.column.name': key.string({
      doc: 'A column whose values increase. The default is the auto-increment column.',
      default: '',
    }),
    'timestamp.column.name': key.list({
      doc: 'The first of these that is not NULL dates a row.',
      default: [],
    }),
    'incrementing.column.mapping': key.list({
      doc: 'PATTERN:COLUMN, by table.',
      default: [],
      check: checkMappings,
    }),
    'timestamp.columns.mapping': key.list({
      doc: 'PATTERN:[COLUMN|…], by table.',
      default: [],
      check: checkMappings,
    }),
    'incrementing.gap.timeout.ms': key.long({
      doc: `In incrementing mode, how long rows behind a missing id wait at least. The default is ${GAP_TIMEOUT_MS}. Required if the database hides its open transactions.`,
      default: null,
      min: 0,
    }),
    'timestamp.delay.interval.ms': key.long({
      doc: `How old a timestamp must be at least before its row is read. The default is ${TIMESTAMP_DELAY_MS}. Required if the database hides its open transactions.`,
      default: null,
      min: 0,
    }),
    'timestamp.initial': key.long({
      doc: 'Without an offset, start after this time in ms since 1970. -1 is now.',
      default: null,
      min: -1,
    }),
    'validate.non.null': key.boolean({ doc: 'Refuse tracking columns that allow NULL.', default: true }),
    'table.whitelist': key.list({ doc: 'The names of the tables to copy.', default: [], importance: 'HIGH' }),
    'table.blacklist': key.list({ doc: 'The names of the tables to leave out.', default: [] }),
    'table.include.list': key.list({
      doc: 'Patterns of SCHEMA.TABLE to copy.',
      default: [],
      check: patternsProblem,
    }),
    'table.exclude.list': key.list({
      doc: 'Patterns of SCHEMA.TABLE to omit.',
      default: [],
      check: patternsProblem,
    }),
    'table.types': key.list({
      doc: 'TABLE, VIEW or both.',
      default: ['TABLE'],
      check: (types) =>
        types.every((type) => /^((partitioned )?table|view)$/i.test(type))
          ? undefined
          : 'expected TABLE or VIEW',
    }),
    'catalog.pattern': key.string({
      doc: "A LIKE pattern of MySQL databases. The default is the URL's.",
      default: '',
    }),
    'schema.pattern': key.string({
      doc: 'A LIKE pattern of PostgreSQL schemas. The default is all.',
      default: '',
    }),
    'table.poll.interval.ms': key.long({ doc: 'How often to look for new tables.', default: 60_000, min: 1 }),
    query: key.string({ doc: 'A SELECT to copy instead of tables.', default: '' }),
    'topic.prefix': key.string({
      doc: 'Precedes the name of the table. With a query, it is the topic.',
      default: '',
      importance: 'HIGH',
      check: (prefix) =>
        /^[\w.-]{0,249}$/.test(prefix) ? undefined : 'may only contain letters, digits and . _ -',
    }),
    'poll.interval.ms': key.long({
      doc: 'The pause after a table has been read to its end.',
      default: 5000,
      min: 0,
    }),
    'batch.max.rows': key.int({
      doc: 'How many rows are read at a time.',
      default: 100,
      min: 1,
      max: 100_000,
    }),
    'column.defaults.enabled': key.boolean({
      doc: "Put the constant default of a NOT NULL column into the record's schema.",
      default: true,
    }),
    'numeric.mapping': key.choice(['none', 'precision_only', 'best_fit', 'best_fit_eager_double'], {
      doc: "Which of PostgreSQL's NUMERIC columns become integers or doubles.",
      default: 'none',
    }),
    'timestamp.granularity': key.choice(
      [
        'exact',
        'connect_logical',
        'micros_long',
        'micros_string',
        'micros_iso_datetime_string',
        'nanos_long',
        'nanos_string',
        'nanos_iso_datetime_string',
      ],
      {
        doc: "exact keeps a column's precision. connect_logical truncates to milliseconds.",
        default: 'exact',
      },
    ),
  },
  {
    accepted: [
      ...ACCEPTED_CONNECTION_KEYS,
      'max.buffer.size',
      'poll.linger.ms',
      'query.retry.attempts',
      'table.monitoring.startup.polling.limit.ms',
    ],
    unsupported: {
      'query.suffix': { reason: 'the source adds its own ORDER BY and LIMIT' },
      'numeric.precision.mapping': { reason: 'use numeric.mapping', allowed: ['false'] },
      'transaction.isolation.mode': {
        reason: "each query reads one snapshot at the database's default level",
        allowed: ['DEFAULT', 'READ_COMMITTED', 'REPEATABLE_READ'],
      },
    },
    check(config, properties) {
      const { mode, query } = config
      const lacksTimestamp =
        config['timestamp.column.name'].length + config['timestamp.columns.mapping'].length === 0
      const filter = TABLE_FILTERS.find((name) => config[name].length > 0)
      return {
        ...checkConnection(config, properties),
        ...(mode.startsWith('timestamp') &&
          lacksTimestamp && { 'timestamp.column.name': `is required in ${mode} mode` }),
        ...(query && filter && { query: `cannot be combined with ${filter}` }),
        ...(query && !config['topic.prefix'] && { 'topic.prefix': 'is required with a query, as the topic' }),
        ...(query &&
          mode.endsWith('incrementing') &&
          !config['incrementing.column.name'] && {
            'incrementing.column.name': 'is required with a query',
          }),
      }
    },
  },
)

export type SourceConfig = ConfigOf<typeof sourceConfig>
