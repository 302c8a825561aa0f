/**
 * Turns `mm2.properties`, or the flags of `sluice mirror`, into flows.
 *
 * A key is global, belongs to a cluster (`A.bootstrap.servers`), or belongs to a flow (`A->B.topics`). The more specific one wins.
 * Every key must be understood.
 */

import { Client } from '../../../client/client.ts'
import { ServiceConfig } from '../../common/config.ts'
import { connectCluster, type KafkaConnection, kafkaConnection } from '../../common/service.ts'
import { nodeServiceWorld } from '../../common/world.ts'
import { splitList } from '../api/config.ts'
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

/** The process's own configs, which its HTTP server reads. */
const SERVICE_KEY =
  /^(listeners($|\.https\.)|host\.name$|log\.level$|allowed\.hosts$|authentication\.|oauthbearer\.|config\.providers)/
const CONNECTION_KEY = /^(bootstrap\.servers$|security\.protocol$|ssl\.|sasl\.)/
const WORKER_KEY =
  /^((config|offset|status)\.storage\.replication\.factor|(offset|status)\.storage\.partitions|(session|rebalance)\.timeout\.ms|heartbeat\.interval\.ms|task\.(shutdown\.graceful\.timeout|restart\.backoff(\.max)?)\.ms)$/
/** A mirror is always exactly once, and commits after each poll. */
const NO_EFFECT =
  /^(exactly\.once\.source\.support|offset\.flush\.(interval|timeout)\.ms|scheduled\.rebalance\.max\.delay\.ms|client\.id|request\.timeout\.ms|retry\.backoff\.ms|plugin\.discovery)$/
const FIXED_CONSUMER = { 'auto.offset.reset': 'earliest', 'isolation.level': 'read_committed' }

const select = (properties: Properties, pattern: RegExp): Properties =>
  Object.fromEntries(Object.entries(properties).filter(([name]) => pattern.test(name)))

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
  if (CONNECTION_KEY.test(own ?? name)) {
    if (own !== undefined || isFlow)
      refuse(`is not supported: set ALIAS.${own ?? name} for the whole cluster`)
  } else if (own !== undefined && name === `${client}.${own}` && !/^(poll\.)?timeout\.ms$/.test(own)) {
    const fixed = Object.entries(FIXED_CONSUMER).find(([key]) => key === own)?.[1]
    if (fixed !== undefined && value.toLowerCase() !== fixed)
      refuse(`is not supported: it is always ${fixed}`)
    if (client !== 'admin')
      check(`${scope}${client}.`, client === 'consumer' ? CONSUMER_CONFIG : PRODUCER_CONFIG, { [own]: value })
    else if (!NO_EFFECT.test(own)) refuse('is not supported')
  } else if (!WORKER_KEY.test(name) && !NO_EFFECT.test(name)) {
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
    if (key === 'clusters' || SERVICE_KEY.test(key)) continue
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

async function clusterIdOf(connection: KafkaConnection): Promise<string> {
  const cluster = connectCluster({ ...connection, clientId: 'sluice-mirror' })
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

async function propertiesOf({ configFile: file, overrides, clusters }: MirrorInput): Promise<Properties> {
  const all = [...(clusters ? presetsOf(clusters) : []), ...overrides]
  const config = ServiceConfig.load({ file, environment: {}, overrides: all }, '')
  // The operator writes these configs, so they may name any file.
  const providers = new ConfigProviders(config, ['/'])
  return (await providers.resolve(Object.fromEntries(config.section('', /^/)))).properties
}

export async function readMirrorConfig(
  input: MirrorInput,
): Promise<{ flows: Flow[]; service: ServiceConfig }> {
  const properties = await propertiesOf(input)
  const aliases = [...new Set(splitList(properties.clusters ?? ''))]
  const problem =
    aliases.length < 2
      ? 'needs two or more aliases, separated by commas'
      : aliases.map(aliasProblem).find(Boolean)
  if (problem !== undefined) throw new ConfigError('clusters', problem)
  const scopes = scopesOf(properties, aliases)
  const merged = (...names: string[]): Properties =>
    Object.assign({}, ...['', ...names].map((name) => scopes.get(name)))
  const clusterOf = async (alias: string, preset: KafkaConnection = { bootstrap: [] }) => {
    const own = Object.entries(select(merged(`${alias}.`), CONNECTION_KEY))
    const config = new ServiceConfig(own.map(([name, value]) => [`${alias}.${name}`, value]))
    const connection = await kafkaConnection(
      { config, world: nodeServiceWorld, connection: preset },
      `${alias}.`,
    )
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
      const source = await clusterOf(from, input.clusters?.source)
      const hasAlias = input.clusters === undefined || input.clusters.prefix !== undefined
      flows.push({
        name: config['mirror.name'] ?? (hasAlias ? from : await clusterIdOf(source.connection)),
        source,
        target: await clusterOf(to, input.clusters?.target),
        config,
        consumer: select(withPrefix(merged(`${from}.`, scope), 'consumer.'), /^(?!poll\.timeout\.ms$)/),
        worker: {
          ...select(merged(`${to}.`, scope), WORKER_KEY),
          ...select(merged(`${to}.`, scope), /^producer\./),
        },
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
    service: new ServiceConfig(
      Object.entries(select(properties, SERVICE_KEY)).filter(([name]) => !name.startsWith('config.')),
    ),
  }
}
