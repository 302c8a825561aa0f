/** The configs of Debezium's connectors for MySQL and MariaDB. */

import { messageOf } from '../../../../../common/errors.ts'
import { type ConfigOf, type ConfigProblems, defineConfig, key, type Properties } from '../../../api/index.ts'
import type { ConnectionConfig } from '../../jdbc/database/config.ts'
import { parseJdbcUrl } from '../../jdbc/database/url.ts'
import {
  ACCEPTED_KEYS,
  checkCommon,
  commonConfig,
  KEY_FAMILIES,
  optionalText,
  UNSUPPORTED_KEYS,
} from '../common/config.ts'

/** Debezium passes these to its driver. Here they become parameters of a JDBC URL, which refuses the unknown ones. */
const DRIVER_KEY = /^(?:database|driver)\.([a-z]+)$/i
const OWN_NAMES = /^(hostname|port|user|password|dbname|protocol|(white|black)list)$/

const snapshotMode = commonConfig.keys['snapshot.mode']
const optionalPassword = (doc: string) => key.password({ doc, default: '' })

const keys = defineConfig({
  ...commonConfig.keys,
  'database.port': key.int({ doc: "The server's port.", default: 3306, min: 1, max: 65_535 }),
  'database.server.id': key.long({
    doc: 'The id of this reader. It must differ from that of every server, replica and other reader.',
    importance: 'HIGH',
    min: 1,
    max: 2 ** 32 - 1,
  }),
  'database.include.list': optionalText(
    'Regular expressions for the databases to capture. System databases are never captured.',
    'database.whitelist',
  ),
  'database.exclude.list': optionalText(
    'Regular expressions for the databases not to capture.',
    'database.blacklist',
  ),
  'database.ssl.mode': key.string({
    doc: "disabled, preferred, required, verify_ca or verify_identity, or MariaDB's names for them. The default is preferred. It must be set for a server outside loopback. The verify modes check the certificate against database.ssl.truststore.",
    default: '',
  }),
  'database.ssl.truststore': optionalText("The file with the authority of the server's certificate."),
  'database.ssl.truststore.password': optionalPassword("The trust store's password."),
  'database.ssl.keystore': optionalText("The file with the client's certificate and key."),
  'database.ssl.keystore.password': optionalPassword("The key store's password."),
  'connect.timeout.ms': key.int({ doc: 'How long a login may take.', default: 30_000, min: 1, max: 999_999 }),
  'include.schema.changes': key.boolean({
    doc: 'Writes the DDL statements of captured databases to the topic that topic.prefix names.',
    default: true,
  }),
  'snapshot.mode': {
    ...snapshotMode,
    doc: 'When to read the existing rows. schema_only is the old name of no_data.',
    parse: (text: string) => snapshotMode.parse(text.replace(/schema_only\s*$/i, 'no_data')),
  },
  'snapshot.locking.mode': key.choice(['minimal', 'none'], {
    doc: 'With minimal, MySQL blocks writes for the moment in which the snapshot starts. none needs GTIDs.',
    default: 'minimal',
  }),
  'snapshot.lock.timeout.ms': key.int({
    doc: 'How long the snapshot waits for that lock before it tries again.',
    default: 10_000,
    min: 1,
  }),
  'time.precision.mode': key.choice(['adaptive_time_microseconds', 'connect'], {
    doc: "With connect, times have Kafka's own types, which end at milliseconds.",
    default: 'adaptive_time_microseconds',
  }),
  'bigint.unsigned.handling.mode': key.choice(['long', 'precise'], {
    doc: 'The type of BIGINT UNSIGNED: int64, which refuses values from 2^63 on, or a decimal.',
    default: 'long',
  }),
}).keys

export type MysqlConfig = ConfigOf<{ keys: typeof keys }>

/** The form in which `Database` takes an address. */
export function connectionOf(config: MysqlConfig, properties: Properties): ConnectionConfig {
  const passed = Object.entries(properties).flatMap(([name, value]) => {
    const [, parameter] = DRIVER_KEY.exec(name) ?? []
    return parameter === undefined || OWN_NAMES.test(parameter) ? [] : [[parameter, value]]
  })
  const declared = Object.entries({
    sslMode: config['database.ssl.mode'],
    trustStore: config['database.ssl.truststore'],
    trustStorePassword: config['database.ssl.truststore.password'],
    keyStore: config['database.ssl.keystore'],
    keyStorePassword: config['database.ssl.keystore.password'],
    connectTimeout: String(config['connect.timeout.ms']),
  }).filter(([, value]) => value !== '')

  const host = config['database.hostname'].replace(/^[\da-f]*:[\da-f]*:.*/i, '[$&]')
  const parameters = new URLSearchParams(Object.fromEntries([...declared, ...passed]))
  return {
    'connection.url': `jdbc:mysql://${host}:${config['database.port']}/?${parameters}`,
    'connection.user': config['database.user'],
    'connection.password': config['database.password'],
    'db.timezone': 'UTC',
    'quote.sql.identifiers': 'always',
    'dialect.name': '',
  }
}

function connectionProblem(config: MysqlConfig, properties: Properties): string | undefined {
  try {
    parseJdbcUrl(connectionOf(config, properties)['connection.url'])
    return undefined
  } catch (error) {
    return `cannot be used with the other database.* and driver.* configs: ${messageOf(error)}`
  }
}

/** Puts the problem on the driver's config that causes it, if there is one. */
function connectionProblems(config: MysqlConfig, properties: Properties): ConfigProblems {
  const problem = connectionProblem(config, properties)
  if (problem === undefined) return {}
  const culprit = Object.keys(properties).find((name) => {
    const { [name]: _, ...others } = properties
    return connectionProblem(config, others) !== problem
  })
  return { [culprit ?? 'database.hostname']: problem }
}

const only = (value: string, reason: string) => ({ reason, allowed: [value] })

export const mysqlConfig = defineConfig(keys, {
  families: {
    ...KEY_FAMILIES,
    'database.NAME, driver.NAME':
      'A parameter that JDBC URLs take, such as `database.allowPublicKeyRetrieval`.',
  },
  accepted: [
    ...ACCEPTED_KEYS,
    DRIVER_KEY,
    // The binlog describes its own tables, so there is no history of schemas.
    /^(schema\.history\.internal|database\.history)(\.|$)/,
    /^(connect\.keep\.alive(\.interval\.ms)?|min\.row\.count\.to\.stream\.results|database\.jdbc\.driver)$/,
    /^(inconsistent\.schema\.handling\.mode|incremental\.snapshot\.allow\.schema\.changes)$/,
  ],
  unsupported: {
    ...UNSUPPORTED_KEYS,
    'database.initial.statements': { reason: 'the connector sets up its own sessions' },
    'gtid.source.includes': { reason: 'the transactions of every source are captured' },
    'gtid.source.excludes': { reason: 'the transactions of every source are captured' },
    'include.query': only('false', 'source.query is always null'),
    'enable.time.adjuster': only('false', 'a year below 100 is never changed'),
    'table.ignore.builtin': only('true', 'system databases are never captured'),
    'binlog.buffer.size': only('0', 'transactions are not held back until their commit'),
    'event.deserialization.failure.handling.mode': only('fail', 'skipping an event would lose changes'),
  },
  check: (config, properties) => ({
    ...checkCommon(config, properties),
    ...connectionProblems(config, properties),
    'snapshot.mode':
      config['snapshot.mode'] === 'never'
        ? 'never, which starts at the oldest binlog, is not supported. Use no_data to start at the current position'
        : undefined,
  }),
})
