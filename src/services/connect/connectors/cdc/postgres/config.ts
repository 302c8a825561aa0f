/** The configs of the PostgreSQL connector. */

import { DEFAULT_PLACEHOLDER } from '../../../api/debezium.ts'
import { type ConfigOf, defineConfig, key } from '../../../api/index.ts'
import {
  ACCEPTED_KEYS,
  checkCommon,
  commonConfig,
  KEY_FAMILIES,
  optionalText,
  UNSUPPORTED_KEYS,
} from '../common/config.ts'

const keys = {
  ...commonConfig.keys,
  'database.port': key.int({ doc: "The server's port.", default: 5432, min: 1, max: 65_535 }),
  'database.dbname': key.string({ doc: 'The database to capture.', importance: 'HIGH' }),
  'database.sslmode': key.choice(['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'], {
    doc: "As in libpq. Only the verify modes check the server's certificate. It must be set for a server outside loopback.",
    default: 'prefer',
  }),
  'database.sslrootcert': optionalText('The file of the authorities to trust.'),
  'database.sslcert': optionalText("The PEM file of the client's certificate."),
  'database.sslkey': optionalText("The PEM file of the client's key."),
  'database.sslpassword': key.password({ doc: "The key's password.", default: '' }),
  'schema.include.list': optionalText('Regular expressions for the schemas to capture.', 'schema.whitelist'),
  'schema.exclude.list': optionalText(
    'Regular expressions for the schemas not to capture.',
    'schema.blacklist',
  ),
  'plugin.name': key.choice(['pgoutput'], { doc: 'The output plugin of the slot.', default: 'pgoutput' }),
  'slot.name': key.string({
    doc: 'The replication slot. Each connector needs its own. Validation refuses the slot of another connector of this Connect cluster with the same host and port, also of a stopped one.',
    default: 'debezium',
    importance: 'HIGH',
    check: (name) => (/^[a-z0-9_]{1,63}$/.test(name) ? undefined : 'expected up to 63 of a-z, 0-9 and "_"'),
  }),
  'slot.failover': key.boolean({
    doc: 'Creates a slot that standbys copy. Needs PostgreSQL 17.',
    default: false,
  }),
  'slot.retained.wal.warning.bytes': key.long({
    doc: 'The status has a warning while the slot retains more WAL than this.',
    default: 2 ** 30,
    min: 0,
  }),
  'status.update.interval.ms': key.int({
    doc: 'How often the stored offset is confirmed to the slot, and the tables and the publication are checked. The stream waits for each check, so raise it for thousands of tables.',
    default: 10_000,
    min: 1,
  }),
  'offset.mismatch.strategy': key.choice(
    ['trust_offset', 'no_validation', 'trust_slot', 'trust_greater_lsn'],
    {
      doc: 'If the slot is past the stored offset, the first two stop the task, and the others skip the changes between.',
      default: 'trust_offset',
    },
  ),
  'publication.name': key.string({ doc: 'The publication to read.', default: 'dbz_publication' }),
  'publication.autocreate.mode': key.choice(['filtered', 'all_tables', 'no_tables', 'disabled'], {
    doc: 'What a new publication holds. With filtered, captured tables are also added to an existing one.',
    default: 'filtered',
  }),
  'publish.via.partition.root': key.boolean({
    doc: "Captures a partitioned table under its own name, not its partitions'.",
    default: false,
  }),
  'message.prefix.include.list': optionalText('Regular expressions for the prefixes of logical messages.'),
  'message.prefix.exclude.list': optionalText('Regular expressions for the prefixes to leave out.'),
  'time.precision.mode': key.choice(['adaptive', 'adaptive_time_microseconds', 'connect'], {
    doc: 'The types of times and timestamps. connect drops microseconds.',
    default: 'adaptive',
  }),
  'interval.handling.mode': key.choice(['numeric', 'string'], {
    doc: 'The type of intervals.',
    default: 'numeric',
  }),
  'hstore.handling.mode': key.choice(['json', 'map'], {
    doc: 'The type of hstore columns.',
    default: 'json',
  }),
  'money.fraction.digits': key.int({ doc: 'The scale of money.', default: 2, min: 0, max: 10 }),
  'include.unknown.datatypes': key.boolean({
    doc: 'Captures columns of other types as the bytes of their text.',
    default: false,
  }),
  'unavailable.value.placeholder': key.string({
    doc: 'Stands for a large value that an update has not changed.',
    default: DEFAULT_PLACEHOLDER,
    check: (text) => (text.startsWith('hex:') ? 'must be text; the hex: form is not supported' : undefined),
  }),
}

export const postgresConfig = defineConfig(keys, {
  families: KEY_FAMILIES,
  accepted: [
    ...ACCEPTED_KEYS,
    /^slot\.(max\.retries|retry\.delay\.ms)$/,
    /^(database\.tcpKeepAlive|schema\.refresh\.mode)$/,
    // Only Debezium's other connectors use these, and configs are often copied from them.
    /^(schema\.history\.internal\.|database\.history\.|include\.schema\.changes$)/,
  ],
  unsupported: {
    ...UNSUPPORTED_KEYS,
    'slot.drop.on.stop': {
      reason: 'every restart would lose changes. Drop the slot after deleting the connector',
      allowed: ['false'],
    },
    'lsn.flush.mode': {
      reason: 'the slot always follows the stored offset, also while the captured tables are quiet',
      allowed: ['connector', 'connector_and_driver'],
    },
    'flush.lsn.source': { reason: 'the slot always follows the stored offset', allowed: ['true'] },
    'replica.identity.autoset.values': { reason: 'run ALTER TABLE … REPLICA IDENTITY yourself' },
    'xmin.fetch.interval.ms': { reason: 'source.xmin is always null', allowed: ['0'] },
  },
  check: (config, properties) => ({
    ...checkCommon(config, properties),
    'database.sslkey':
      !config['database.sslcert'] === !config['database.sslkey']
        ? undefined
        : 'must be set together with database.sslcert',
  }),
})

export type PostgresConfig = ConfigOf<typeof postgresConfig>
