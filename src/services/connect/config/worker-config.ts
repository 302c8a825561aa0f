/** The worker's configs, under Kafka Connect's names. */

import { messageOf } from '../../../common/errors.ts'
import type { ServiceConfig } from '../../common/config.ts'
import {
  type ConfigDefinition,
  type ConfigOf,
  defineConfig,
  key,
  type Properties,
  parseConfig,
} from '../api/index.ts'
import { ALLOWED_HOSTS_KEY } from './allowed-hosts.ts'
import { CONSUMER_CONFIG, PRODUCER_CONFIG } from './client-configs.ts'

export const CONVERTER_ROLES = ['key', 'value', 'header'] as const
export type ConverterRole = (typeof CONVERTER_ROLES)[number]

const milliseconds = (doc: string, preset: number) => key.long({ doc, default: preset, min: 1 })
const topic = (holds: string, suffix: string) =>
  key.string({
    doc: `Stores ${holds}. The default is \`connect-${suffix}\`. If you set \`group.id\`, the default starts with it, as in \`billing-${suffix}\`.`,
    default: null,
  })
const partitions = (preset: number) =>
  key.long({ doc: 'For creating that topic. -1 means 1.', default: preset, min: -1 })
const STORAGE_REPLICAS = 3
const replicas = key.long({
  doc: 'For creating that topic. It is lowered to the number of brokers.',
  default: STORAGE_REPLICAS,
  min: -1,
})
const converter = (what: string, preset: string) =>
  key.string({ doc: `The converter of ${what}. Its own configs follow a dot.`, default: preset })

export const WORKER_CONFIG = defineConfig(
  {
    'group.id': key.string({
      doc: 'The workers with the same id share their connectors.',
      default: 'connect-cluster',
    }),
    'config.storage.topic': topic("the connectors' configs", 'configs'),
    'config.storage.replication.factor': replicas,
    'offset.storage.topic': topic('the offsets of sources', 'offsets'),
    'offset.storage.partitions': partitions(5),
    'offset.storage.replication.factor': replicas,
    'status.storage.topic': topic('the states of connectors and tasks', 'status'),
    'status.storage.partitions': partitions(1),
    'status.storage.replication.factor': replicas,
    'offset.storage.file.filename': key.string({
      doc: 'Makes the worker standalone. It keeps offsets in this file, and connectors in memory.',
      default: null,
    }),
    'connector.files': key.list({
      doc: 'The connectors of a standalone worker, as properties or JSON. The arguments of `sluice connect start` set it.',
      default: [],
    }),
    'session.timeout.ms': milliseconds("Time without a heartbeat after which a worker's tasks move.", 10_000),
    'heartbeat.interval.ms': milliseconds("Time between a worker's heartbeats.", 500),
    'rebalance.timeout.ms': milliseconds('How long a rebalance waits for a worker.', 60_000),
    'exactly.once.source.support': key.choice(['disabled', 'preparing', 'enabled'], {
      doc: '`enabled` must be set on all workers. A transaction covers one poll, or a time with `transaction.boundary=interval`.',
      default: 'disabled',
    }),
    'offset.flush.interval.ms': milliseconds('How often offsets are committed.', 5_000),
    'task.shutdown.graceful.timeout.ms': milliseconds(
      'How long a task may take to stop. After it, its connections are closed.',
      5_000,
    ),
    'task.restart.backoff.ms': milliseconds('The first pause before a task restarts. It doubles.', 1_000),
    'task.restart.backoff.max.ms': milliseconds('The longest pause before a task restarts.', 60_000),
    'key.converter': converter('keys', 'JsonConverter'),
    'value.converter': converter('values', 'JsonConverter'),
    'header.converter': converter('headers', 'SimpleHeaderConverter'),
    'connector.client.config.override.policy': key.choice(['All', 'None'], {
      doc: 'Whether a connector can set `producer.override.*` and `consumer.override.*`. It can never override security or `bootstrap.servers`.',
      default: 'All',
    }),
    'plugin.path': key.list({
      doc: 'Modules, npm packages, or directories of them, that export plugins.',
      default: [],
    }),
    'allowed.directories': key.list({
      doc: 'Where connectors may read and write. Links are resolved first. The default is the working directory if the worker listens on loopback, and otherwise none.',
      default: [],
    }),
    [ALLOWED_HOSTS_KEY]: key.list({
      doc: 'The servers that the HTTP sink may call: `HOST` or `*.DOMAIN`, each with an optional port, or `*`. Names are compared as written, so list only those whose DNS you trust.',
      default: [],
    }),
    'rest.advertised.host.name': key.string({
      doc: 'The host to which other workers forward writes. The default is `host.name`.',
      default: null,
    }),
    'rest.advertised.port': key.long({ doc: 'Its port. 0 means the bound one.', default: 0, min: 0 }),
  },
  {
    families: {
      'security.protocol, ssl.*, sasl.*':
        "Kafka's client configs, for the cluster. They and `bootstrap.servers` can also be set under `producer.`, `consumer.` and `admin.`.",
      'schema.registry.*':
        'The defaults of the converters that name no registry. `--registry` sets `schema.registry.url`.',
    },
  },
)

type Values = ConfigOf<typeof WORKER_CONFIG>

/** They are read as part of a connection. */
const TUNING = /^(?!security\.protocol$|ssl\.|sasl\.|bootstrap\.servers$)/

function clientProperties(config: ServiceConfig, prefix: string, definition: ConfigDefinition): Properties {
  const properties = Object.fromEntries(config.section(prefix, TUNING))
  try {
    parseConfig(definition, properties)
  } catch (error) {
    throw new Error(prefix + messageOf(error))
  }
  return properties
}

function converterOf(config: ServiceConfig, role: ConverterRole): { name: string; properties: Properties } {
  return {
    name: config.get(WORKER_CONFIG, `${role}.converter`),
    properties: Object.fromEntries(config.section(`${role}.converter.`, /./)),
  }
}

function topicOf(own: Values, store: 'config' | 'offset' | 'status', preset: string) {
  const replicationFactor = own[`${store}.storage.replication.factor`]
  return {
    name: own[`${store}.storage.topic`] ?? preset,
    replicationFactor: replicationFactor < 1 ? STORAGE_REPLICAS : replicationFactor,
    ...(store !== 'config' && { partitions: Math.max(own[`${store}.storage.partitions`], 1) }),
  }
}

export function workerConfigOf(config: ServiceConfig) {
  const own = config.getAll(WORKER_CONFIG)
  const {
    'group.id': groupId,
    'offset.storage.file.filename': offsetFile,
    'connector.files': connectorFiles,
  } = own
  // Two groups must never share their topics.
  const stem = groupId === WORKER_CONFIG.keys['group.id'].default ? 'connect' : groupId
  const isExactlyOnce = own['exactly.once.source.support'] === 'enabled'
  if (offsetFile !== null && isExactlyOnce)
    throw new Error(
      'exactly.once.source.support: needs a distributed worker; remove offset.storage.file.filename',
    )
  if (offsetFile === null && connectorFiles.length > 0)
    throw new Error(
      'Connector files are for a standalone worker: set offset.storage.file.filename, or use sluice connector create',
    )
  return {
    groupId,
    /** Selects standalone mode. */
    offsetFile,
    connectorFiles,
    configTopic: topicOf(own, 'config', `${stem}-configs`),
    offsetTopic: topicOf(own, 'offset', `${stem}-offsets`),
    statusTopic: topicOf(own, 'status', `${stem}-status`),
    sessionTimeoutMs: own['session.timeout.ms'],
    heartbeatIntervalMs: own['heartbeat.interval.ms'],
    rebalanceTimeoutMs: own['rebalance.timeout.ms'],
    isExactlyOnce,
    flushIntervalMs: own['offset.flush.interval.ms'],
    shutdownTimeoutMs: own['task.shutdown.graceful.timeout.ms'],
    restartBackoffMs: own['task.restart.backoff.ms'],
    restartBackoffMaxMs: own['task.restart.backoff.max.ms'],
    allowsOverrides: own['connector.client.config.override.policy'] === 'All',
    converters: {
      key: converterOf(config, 'key'),
      value: converterOf(config, 'value'),
      header: converterOf(config, 'header'),
    },
    /** The default of the converters that use a registry. */
    registry: Object.fromEntries(config.section('', /^schema\.registry\./)),
    producer: clientProperties(config, 'producer.', PRODUCER_CONFIG),
    consumer: clientProperties(config, 'consumer.', CONSUMER_CONFIG),
    pluginPath: own['plugin.path'],
    allowedDirectories: own['allowed.directories'],
    allowedHosts: own[ALLOWED_HOSTS_KEY],
    advertisedHost: own['rest.advertised.host.name'],
    advertisedPort: own['rest.advertised.port'],
  }
}

export type WorkerConfig = ReturnType<typeof workerConfigOf>
