/** The server's configs, under ksqlDB's names. */
import type { ServiceConfig } from '../../common/config.ts'
import type { Config } from '../catalog/config.ts'
import { checkedProperty, PROPERTIES } from '../session.ts'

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

export function sqlConfigOf(config: ServiceConfig): SqlConfig {
  const serviceId = config.text('ksql.service.id') || 'default_'
  // Two dashes end the id in topic names, so that no service takes another's topics for its own.
  if (!/^[\w.-]{1,60}$/.test(serviceId) || serviceId.includes('--') || serviceId.endsWith('-'))
    throw new Error('ksql.service.id: expected up to 60 letters, digits, dots, underscores and single dashes')

  const defaults = [...PROPERTIES.keys()].flatMap((name) => {
    const value = config.text(...(name.startsWith('ksql.') ? [name] : [`ksql.streams.${name}`, name]))
    return value === undefined ? [] : [checkedProperty(name, value) as [string, string]]
  })
  const store = config.choice(['ksql.streams.default.dsl.store'], ['rocksdb', 'in_memory'], 'rocksdb')

  return {
    serviceId,
    prefix: `_sluice-sql-${serviceId}--`,
    defaults: new Map(defaults),
    stateDir: config.text('ksql.streams.state.dir') || '.sluice-sql',
    storage: store === 'rocksdb' ? store : 'memory',
    replicationFactor: config.integer('ksql.internal.topic.replicas', 3),
    sessionTimeoutMs: config.integer('ksql.streams.session.timeout.ms', 10_000),
    extensionDir: config.text('ksql.extension.dir') || null,
    queriesFile: config.text('ksql.queries.file') || null,
    connectUrl: config.text('ksql.connect.url') || 'http://127.0.0.1:8083',
    persistentQueriesMax: config.integer('ksql.query.persistent.active.limit', 200),
    transientQueriesMax: config.integer('ksql.max.concurrent.push.queries', 100),
  }
}
