/** The configs of the JDBC sink. */
import { placeholderKey } from '../../../api/debezium.ts'
import { type ConfigOf, defineConfig, key } from '../../../api/index.ts'
import { ACCEPTED_CONNECTION_KEYS, checkConnection, connectionConfig } from '../database/config.ts'

export const sinkConfig = defineConfig(
  {
    ...connectionConfig.keys,
    'insert.mode': key.choice(['insert', 'upsert', 'update'], {
      doc: 'The statement that writes a record.',
      default: 'insert',
      importance: 'HIGH',
    }),
    'pk.mode': key.choice(['none', 'kafka', 'record_key', 'record_value'], {
      doc: 'Where the primary key comes from.',
      default: 'none',
      importance: 'HIGH',
    }),
    'pk.fields': key.list({ doc: 'The columns of the primary key.', default: [] }),
    'fields.whitelist': key.list({
      doc: 'The fields of the value to write. The default is all.',
      default: [],
    }),
    'table.name.format': key.string({
      doc: `The table, or SCHEMA.TABLE. \${topic} stands for the topic.`,
      default: `\${topic}`,
      check: (format) => (format === '' ? 'must not be empty' : undefined),
    }),
    'delete.enabled': key.boolean({ doc: 'A tombstone deletes its row.', default: false }),
    'auto.create': key.boolean({ doc: 'Create a missing table.', default: false }),
    'auto.evolve': key.boolean({ doc: 'Add missing columns.', default: false }),
    'replace.null.with.default': key.boolean({
      doc: "Write a field's default instead of NULL.",
      default: false,
    }),
    'rounding.allowed': key.boolean({
      doc: 'Let the database round a number or time that is finer than its column.',
      default: false,
    }),
    'unavailable.value.placeholder': placeholderKey,
    'batch.size': key.int({ doc: 'The most rows in one statement.', default: 3000, min: 0 }),
  },
  {
    accepted: [
      ...ACCEPTED_CONNECTION_KEYS,
      'max.retries',
      'mssql.use.merge.holdlock',
      'retry.backoff.ms',
      'table.types',
      'timestamp.precision.mode',
      'trim.sensitive.log',
    ],
    unsupported: {
      'date.timezone': { reason: 'a date is written as it is', allowed: ['UTC', 'DB_TIMEZONE'] },
      'timestamp.fields.list': { reason: 'use the TimestampConverter transform' },
    },
    check(config, properties) {
      const { 'pk.mode': pkMode, 'insert.mode': mode, 'pk.fields': fields } = config
      return {
        ...checkConnection(config, properties),
        ...(mode !== 'insert' &&
          pkMode === 'none' && { 'pk.mode': `must not be none with insert.mode=${mode}` }),
        ...(config['delete.enabled'] &&
          pkMode !== 'record_key' && { 'delete.enabled': 'needs pk.mode=record_key' }),
        ...(pkMode === 'kafka' &&
          ![0, 3].includes(fields.length) && {
            'pk.fields': 'must name three columns with pk.mode=kafka: topic, partition and offset',
          }),
      }
    },
  },
)

export type SinkConfig = ConfigOf<typeof sinkConfig>
