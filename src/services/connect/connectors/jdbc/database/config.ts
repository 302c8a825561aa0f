/** The configs that the JDBC source and sink share. */

import { messageOf } from '../../../../../common/errors.ts'
import { timeZoneProblem } from '../../../../common/java/time-zone.ts'
import {
  type ConfigOf,
  type ConfigProblems,
  defineConfig,
  key,
  type Properties,
  withPrefix,
} from '../../../api/index.ts'
import { type JdbcUrl, parseJdbcUrl } from './url.ts'

export const connectionConfig = defineConfig({
  'connection.url': key.string({ doc: 'A JDBC URL of MySQL or PostgreSQL.', importance: 'HIGH' }),
  'connection.user': key.string({ doc: 'The database user.', default: null, importance: 'HIGH' }),
  'connection.password': key.password({ doc: "The user's password.", default: null, importance: 'HIGH' }),
  'db.timezone': key.string({
    doc: 'The zone of the columns that have none: DATETIME in MySQL, TIMESTAMP in PostgreSQL.',
    default: 'UTC',
    check: timeZoneProblem,
  }),
  'quote.sql.identifiers': key.choice(['always', 'never'], {
    doc: 'Names are always quoted. With never, they are first folded to lower case for PostgreSQL.',
    default: 'always',
  }),
  'dialect.name': key.choice(
    ['', 'GenericDatabaseDialect', 'MySqlDatabaseDialect', 'PostgreSqlDatabaseDialect'],
    {
      doc: 'Has no effect: the URL selects the dialect.',
      default: '',
      importance: 'LOW',
    },
  ),
})

export type ConnectionConfig = ConfigOf<typeof connectionConfig>

/**
 * The worker retries instead of `connection.attempts`. Other `connection.*` keys are parameters of the URL, and are checked with
 * it. Dates are Gregorian in every year, in both directions.
 */
export const ACCEPTED_CONNECTION_KEYS = [/^connection\./, 'date.calendar.system']

/** The sink's own table, which the source copies only if `table.whitelist` names it. */
export const TOPIC_KEYS_TABLE = 'sluice_topic_keys'

export function urlOf(config: ConnectionConfig, properties: Properties): JdbcUrl {
  const parameters = Object.entries(withPrefix(properties, 'connection.')).filter(
    ([name]) => !['url', 'user', 'password', 'attempts', 'backoff.ms'].includes(name),
  )
  const url = parseJdbcUrl(config['connection.url'], Object.fromEntries(parameters))
  return {
    ...url,
    user: url.user ?? config['connection.user'] ?? undefined,
    password: url.password ?? config['connection.password'] ?? undefined,
  }
}

export function checkConnection(config: ConnectionConfig, properties: Properties): ConfigProblems {
  try {
    return urlOf(config, properties).user
      ? {}
      : { 'connection.user': 'is required, unless the URL names a user' }
  } catch (error) {
    return { 'connection.url': messageOf(error) }
  }
}
