/** The server's configs, under ksqlDB's names. */
import { defineConfig, key } from '../../../common/config/keys.ts'
import type { ServiceConfig } from '../../common/config.ts'
import { type Config, PROPERTY_NAMES } from '../catalog/config.ts'
import { checkedProperty } from '../session.ts'

export interface SqlConfig {
  readonly serviceId: string
  /** Starts the names of its topics and groups. */
  readonly prefix: string
  /** The defaults of a session's properties. */
  readonly defaults: Config
  readonly stateDir: string
  readonly storage: 'rocksdb' | 'memory'
  /** Lowered to the number of brokers. */
  readonly replicationFactor: number
  readonly sessionTimeoutMs: number
  readonly extensionDir: string | null
  /** If set, the server is headless. */
  readonly queriesFile: string | null
  readonly connectUrl: string
  readonly persistentQueriesMax: number
  readonly transientQueriesMax: number
}

export const SQL_CONFIG = defineConfig(
  {
    'ksql.service.id': key.string({
      doc: 'The servers with the same id share their catalog and their queries.',
      default: 'default_',
      // Two dashes end the id in topic names, so that no service takes another's topics for its own.
      check: (id) =>
        /^[\w.-]{1,60}$/.test(id) && !id.includes('--') && !id.endsWith('-')
          ? undefined
          : 'expected up to 60 letters, digits, dots, underscores and single dashes',
    }),
    'ksql.connect.url': key.string({
      doc: 'The Connect worker for statements on connectors. Also `--connect`.',
      default: 'http://127.0.0.1:8083',
    }),
    'ksql.streams.state.dir': key.string({
      doc: 'Each server needs its own. Lost state is restored from the cluster.',
      default: '.sluice-sql',
    }),
    'ksql.streams.default.dsl.store': key.choice(['rocksdb', 'in_memory'], {
      doc: 'Where the state of queries is kept.',
      default: 'rocksdb',
    }),
    'ksql.internal.topic.replicas': key.long({
      doc: 'Replica count of the internal topics. It is lowered to the number of brokers, with a warning once there are more.',
      default: 3,
      min: 1,
    }),
    'ksql.streams.session.timeout.ms': key.long({
      doc: "Time without a heartbeat after which other servers take over a server's work.",
      default: 10_000,
      min: 1,
    }),
    'ksql.extension.dir': key.string({ doc: 'The directory of user-defined functions.', default: null }),
    'ksql.queries.file': key.string({
      doc: "Makes the server headless: it runs this file's statements, and has no routes for others.",
      default: null,
    }),
    'ksql.query.persistent.active.limit': key.long({
      doc: 'The most persistent queries.',
      default: 200,
      min: 1,
    }),
    'ksql.max.concurrent.push.queries': key.long({
      doc: 'The most push queries on one server. It includes scans and `PRINT`.',
      default: 100,
      min: 1,
    }),
  },
  {
    families: {
      'security.protocol, sasl.*, ssl.*':
        "Kafka's client configs, for the cluster. An `https` listener reads the same `ssl.*`. To keep them apart, prefix the cluster's with `ksql.streams.`.",
      'ksql.schema.registry.*':
        'The configs of the registry that all services have, such as `ksql.schema.registry.url`. `--registry` sets that one.',
      'ksql.connect.basic.auth.user.info, ksql.connect.ssl.*': 'How the server connects to the worker.',
    },
  },
)

export function sqlConfigOf(config: ServiceConfig): SqlConfig {
  const own = config.getAll(SQL_CONFIG)
  const defaults = PROPERTY_NAMES.flatMap((name) => {
    const value = config.text(...(name.startsWith('ksql.') ? [name] : [`ksql.streams.${name}`, name]))
    return value === undefined ? [] : [checkedProperty(name, value) as [string, string]]
  })

  return {
    serviceId: own['ksql.service.id'],
    prefix: `_sluice-sql-${own['ksql.service.id']}--`,
    defaults: new Map(defaults),
    stateDir: own['ksql.streams.state.dir'],
    storage: own['ksql.streams.default.dsl.store'] === 'rocksdb' ? 'rocksdb' : 'memory',
    replicationFactor: own['ksql.internal.topic.replicas'],
    sessionTimeoutMs: own['ksql.streams.session.timeout.ms'],
    extensionDir: own['ksql.extension.dir'],
    queriesFile: own['ksql.queries.file'],
    connectUrl: own['ksql.connect.url'],
    persistentQueriesMax: own['ksql.query.persistent.active.limit'],
    transientQueriesMax: own['ksql.max.concurrent.push.queries'],
  }
}
