/**
 * Turns `mm2.properties`, or the flags of `sluice mirror`, into flows.
 *
 * A key is global, belongs to a cluster (`A.bootstrap.servers`), or belongs to a flow (`A->B.topics`). The more specific one wins.
 * Every key must be understood.
 */

import { Client } from '../../../client/index.ts'
import { splitList } from '../../../common/config/keys.ts'
import { ServiceConfig } from '../../common/config.ts'
import { type KafkaConnection, kafkaConnection } from '../../common/service.ts'
import type { ServiceWorld } from '../../common/world.ts'
import {
  type ConfigDefinition,
  ConfigError,
  type Properties,
  validateConfig,
  withPrefix,
} from '../api/index.ts'
import { CONSUMER_CONFIG, PRODUCER_CONFIG } from '../config/client-configs.ts'
import { ConfigProviders } from '../config/providers.ts'
import { aliasProblem, FLOW_CONFIG, type Flow, IDENTITY_POLICY } from './flow-config.ts'

export interface MirrorInput {
  readonly configFile: string | null
  readonly overrides: readonly (readonly [string, string])[]
  /** Without a file: the two clusters, and the alias that prefixes the copies. */
  readonly clusters?: {
    readonly source: KafkaConnection
    readonly target: KafkaConnection
    readonly prefix: string | undefined
  }
  /** With a file: selects flows by their aliases. */
  readonly from?: string | undefined
  readonly to?: string | undefined
}

/** Matches a name that is listed, or that starts with what precedes the `*` of an entry. */
function listed(entries: readonly string[]): (name: string) => boolean {
  return (name) =>
    entries.some((one) => (one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one))
}

/** The process's own configs, which its HTTP server reads. */
const isServiceKey = listed([
  'listeners',
  'listeners.https.*',
  'host.name',
  'log.level',
  'allowed.hosts',
  'authentication.*',
  'oauthbearer.*',
])
const isConnectionKey = listed(['bootstrap.servers', 'security.protocol', 'ssl.*', 'sasl.*'])
const isWorkerKey = listed([
  'config.storage.replication.factor',
  'offset.storage.replication.factor',
  'status.storage.replication.factor',
  'offset.storage.partitions',
  'status.storage.partitions',
  'session.timeout.ms',
  'rebalance.timeout.ms',
  'heartbeat.interval.ms',
  'task.shutdown.graceful.timeout.ms',
  'task.restart.backoff.ms',
  'task.restart.backoff.max.ms',
])
/** A mirror is always exactly once, and commits after each poll. */
const hasNoEffect = listed([
  'exactly.once.source.support',
  'offset.flush.interval.ms',
  'offset.flush.timeout.ms',
  'scheduled.rebalance.max.delay.ms',
  'client.id',
  'request.timeout.ms',
  'retry.backoff.ms',
  'plugin.discovery',
])
const FIXED_CONSUMER = { 'auto.offset.reset': 'earliest', 'isolation.level': 'read_committed' }

const select = (properties: Properties, isSelected: (name: string) => boolean): Properties =>
  Object.fromEntries(Object.entries(properties).filter(([name]) => isSelected(name)))

function check(prefix: string, definition: ConfigDefinition, properties: Properties): void {
  // A check across keys needs the whole flow.
  for (const [name, problem] of validateConfig({ ...definition, check: () => ({}) }, properties).problems)
    throw new ConfigError(prefix + name, problem)
}

function checkKey(scope: string, name: string, value: string): void {
  const [, client, own] =
    /^(?:(?:source|target)\.)?(consumer|producer|admin)\.(?:override\.)?(.*)/.exec(name) ?? []
  const refuse = (reason: string): never => {
    throw new ConfigError(scope + name, reason)
  }
  const isFlow = scope.includes('->')
  if (isConnectionKey(own ?? name)) {
    if (own !== undefined || isFlow)
      refuse(`is not supported: set ALIAS.${own ?? name} for the whole cluster`)
  } else if (own !== undefined && name === `${client}.${own}` && !/^(poll\.)?timeout\.ms$/.test(own)) {
    const fixed = Object.entries(FIXED_CONSUMER).find(([key]) => key === own)?.[1]
    if (fixed !== undefined && value.toLowerCase() !== fixed)
      refuse(`is not supported: it is always ${fixed}`)
    if (client !== 'admin')
      check(`${scope}${client}.`, client === 'consumer' ? CONSUMER_CONFIG : PRODUCER_CONFIG, { [own]: value })
    else if (!hasNoEffect(own)) refuse('is not supported')
  } else if (!isWorkerKey(name) && !hasNoEffect(name)) {
    check(scope, FLOW_CONFIG, { [name]: value })
    if (scope !== '' && !isFlow)
      refuse(`belongs to a flow: write SOURCE->TARGET.${name}, or ${name} for all flows`)
  }
}

/** The properties by their prefix: none, `A.` or `A->B.`. */
function scopesOf(properties: Properties, aliases: readonly string[]): Map<string, Properties> {
  const prefixes = aliases.flatMap((from) => [
    `${from}.`,
    ...aliases.filter((to) => to !== from).map((to) => `${from}->${to}.`),
  ])
  const scopes = new Map<string, Record<string, string>>()
  for (const [key, value] of Object.entries(properties)) {
    if (key === 'clusters' || key.startsWith('config.providers') || isServiceKey(key)) continue
    const scope = prefixes.find((prefix) => key.startsWith(prefix)) ?? ''
    if (scope === '' && /->|\.bootstrap\.servers$/.test(key))
      throw new ConfigError(
        key,
        `must start with ALIAS. or SOURCE->TARGET., and clusters has ${aliases.join(', ')}`,
      )
    checkKey(scope, key.slice(scope.length), value)
    scopes.set(scope, { ...scopes.get(scope), [key.slice(scope.length)]: value })
  }
  return scopes
}

async function fetchClusterId(world: ServiceWorld, connection: KafkaConnection): Promise<string> {
  const cluster = world.connect({ ...connection, clientId: 'sluice-mirror' })
  try {
    return String((await new Client(cluster).admin.describeCluster()).clusterId).replace(/[^\w-]/g, '_')
  } finally {
    await cluster.close()
  }
}

/** What suits a migration. A file has MirrorMaker 2's defaults instead. */
function presetsOf({ prefix }: NonNullable<MirrorInput['clusters']>): [string, string][] {
  return Object.entries({
    clusters: `${prefix ?? 'source'},target`,
    [`${prefix ?? 'source'}->target.enabled`]: 'true',
    'sync.group.offsets.enabled': 'true',
    'groups.exclude': 'console-consumer-.*,__.*',
    ...(prefix === undefined && { 'replication.policy.class': IDENTITY_POLICY }),
  })
}

async function readProperties({ configFile: file, overrides, clusters }: MirrorInput): Promise<Properties> {
  const all = [...(clusters ? presetsOf(clusters) : []), ...overrides]
  const config = ServiceConfig.load(
    { files: file === null ? [] : [file], environment: {}, overrides: all },
    '',
  )
  // The operator writes these configs, so they may name any file.
  const providers = new ConfigProviders(config, null)
  return (await providers.resolve(Object.fromEntries(config.section('', /^/)))).properties
}

export async function readMirrorConfig(
  input: MirrorInput,
  world: ServiceWorld,
): Promise<{ flows: Flow[]; service: ServiceConfig }> {
  const properties = await readProperties(input)
  const aliases = [...new Set(splitList(properties.clusters ?? ''))]
  const problem =
    aliases.length < 2
      ? 'needs two or more aliases, separated by commas'
      : aliases.map(aliasProblem).find(Boolean)
  if (problem !== undefined) throw new ConfigError('clusters', problem)

  const scopes = scopesOf(properties, aliases)
  const merged = (...names: string[]): Properties =>
    Object.assign({}, ...['', ...names].map((name) => scopes.get(name)))
  const loadCluster = async (alias: string, preset: KafkaConnection = { bootstrap: [] }) => {
    const own = Object.entries(select(merged(`${alias}.`), isConnectionKey))
    const config = new ServiceConfig(own.map(([name, value]) => [`${alias}.${name}`, value]))
    const connection = await kafkaConnection({ config, world, connection: preset }, `${alias}.`)
    if (connection.bootstrap.length === 0) throw new ConfigError(`${alias}.bootstrap.servers`, 'is required')
    return { alias, connection }
  }

  const flows: Flow[] = []
  for (const from of aliases.filter((alias) => alias === (input.from ?? alias)))
    for (const to of aliases.filter((alias) => alias !== from && alias === (input.to ?? alias))) {
      const scope = `${from}->${to}.`
      const { config, problems } = validateConfig(FLOW_CONFIG, merged(scope), () => true)
      if (!config.enabled) continue
      for (const [name, reason] of problems) throw new ConfigError(scope + name, reason)
      const source = await loadCluster(from, input.clusters?.source)
      const hasAlias = input.clusters === undefined || input.clusters.prefix !== undefined
      flows.push({
        name: config['mirror.name'] ?? (hasAlias ? from : await fetchClusterId(world, source.connection)),
        source,
        target: await loadCluster(to, input.clusters?.target),
        config,
        consumer: select(
          withPrefix(merged(`${from}.`, scope), 'consumer.'),
          (name) => name !== 'poll.timeout.ms',
        ),
        worker: select(merged(`${to}.`, scope), (name) => isWorkerKey(name) || name.startsWith('producer.')),
      })
    }

  if (flows.length === 0)
    throw new Error(
      `No flow is enabled; set ${input.from ?? aliases[0]}->${input.to ?? aliases[1]}.enabled=true`,
    )
  if (new Set(flows.map(({ name, target }) => `${name} ${target.alias}`)).size < flows.length)
    throw new ConfigError('mirror.name', 'must differ between flows with the same target')
  return {
    flows,
    service: new ServiceConfig(Object.entries(select(properties, isServiceKey))),
  }
}
