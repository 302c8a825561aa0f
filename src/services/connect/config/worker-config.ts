/** The worker's configs, under Kafka Connect's names. */

import { messageOf } from '../../../common/errors.ts'
import type { ServiceConfig } from '../../common/config.ts'
import { type ConfigDefinition, type Properties, parseConfig } from '../api/index.ts'
import { ALLOWED_HOSTS_KEY } from './allowed-hosts.ts'
import { CONSUMER_CONFIG, PRODUCER_CONFIG } from './client-configs.ts'

export const CONVERTER_ROLES = ['key', 'value', 'header'] as const
export type ConverterRole = (typeof CONVERTER_ROLES)[number]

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
  const prefix = `${role}.converter.`
  return {
    name: config.text(`${role}.converter`) || (role === 'header' ? 'SimpleHeaderConverter' : 'JsonConverter'),
    properties: Object.fromEntries(config.section(prefix, /./)),
  }
}

function topicOf(config: ServiceConfig, store: string, preset: string, partitions?: number) {
  const count = partitions && config.integer(`${store}.storage.partitions`, partitions, -1)
  const replicationFactor = config.integer(`${store}.storage.replication.factor`, 3, -1)
  return {
    name: config.text(`${store}.storage.topic`) || preset,
    replicationFactor: replicationFactor < 1 ? 3 : replicationFactor,
    ...(count !== undefined && { partitions: Math.max(count, 1) }),
  }
}

export function workerConfigOf(config: ServiceConfig) {
  const groupId = config.text('group.id') || 'connect-cluster'
  // Two groups must never share their topics.
  const stem = groupId === 'connect-cluster' ? 'connect' : groupId
  const exactlyOnce = config.choice(
    ['exactly.once.source.support'],
    ['disabled', 'preparing', 'enabled'],
    'disabled',
  )
  const offsetFile = config.text('offset.storage.file.filename') || null
  if (offsetFile !== null && exactlyOnce === 'enabled')
    throw new Error(
      'exactly.once.source.support: needs a distributed worker; remove offset.storage.file.filename',
    )
  const connectorFiles = config.list('connector.files')
  if (offsetFile === null && connectorFiles.length > 0)
    throw new Error(
      'Connector files are for a standalone worker: set offset.storage.file.filename, or use sluice connector create',
    )
  return {
    groupId,
    /** Selects standalone mode. */
    offsetFile,
    connectorFiles,
    configTopic: topicOf(config, 'config', `${stem}-configs`),
    offsetTopic: topicOf(config, 'offset', `${stem}-offsets`, 5),
    statusTopic: topicOf(config, 'status', `${stem}-status`, 1),
    sessionTimeoutMs: config.integer('session.timeout.ms', 10_000),
    heartbeatIntervalMs: config.integer('heartbeat.interval.ms', 500),
    rebalanceTimeoutMs: config.integer('rebalance.timeout.ms', 60_000),
    isExactlyOnce: exactlyOnce === 'enabled',
    flushIntervalMs: config.integer('offset.flush.interval.ms', 5_000),
    shutdownTimeoutMs: config.integer('task.shutdown.graceful.timeout.ms', 5_000),
    restartBackoffMs: config.integer('task.restart.backoff.ms', 1_000),
    restartBackoffMaxMs: config.integer('task.restart.backoff.max.ms', 60_000),
    allowsOverrides:
      config.choice(['connector.client.config.override.policy'], ['All', 'None'], 'All') === 'All',
    converters: {
      key: converterOf(config, 'key'),
      value: converterOf(config, 'value'),
      header: converterOf(config, 'header'),
    },
    /** The default of the converters that use a registry. */
    registry: Object.fromEntries(config.section('', /^schema\.registry\./)),
    producer: clientProperties(config, 'producer.', PRODUCER_CONFIG),
    consumer: clientProperties(config, 'consumer.', CONSUMER_CONFIG),
    pluginPath: config.list('plugin.path'),
    allowedDirectories: config.list('allowed.directories'),
    allowedHosts: config.list(ALLOWED_HOSTS_KEY),
    advertisedHost: config.text('rest.advertised.host.name'),
    advertisedPort: config.integer('rest.advertised.port', 0, 0),
  }
}

export type WorkerConfig = ReturnType<typeof workerConfigOf>
