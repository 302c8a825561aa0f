/**
 * The options of a test cluster and their defaults.
 *
 * The defaults suit tests: up to three replicas, no initial rebalance delay, and small internal topics. A
 * test's own configs override them.
 */
import { withoutUnits } from '../common/config/units.ts'
import type { LinkDelays } from '../simulation/virtual-links.ts'

export interface TopicOptions {
  readonly name: string
  /** Default: 1. */
  readonly partitions?: number
  /** Default: the number of nodes, at most 3. */
  readonly replicationFactor?: number
  /** Topic configs, by Kafka's names. A duration or a size may have a unit, as in `'5m'` or `'1MiB'`. */
  readonly configs?: Readonly<Record<string, SettingValue>>
}

export type SettingValue = string | number | boolean

export interface InitialRecord {
  readonly key?: string | Buffer | null
  readonly value: string | Buffer | null
  readonly headers?: Readonly<Record<string, string>>
  readonly partition?: number
  readonly timestampMs?: number
}

/** The network delay between nodes: a preset, or a range in milliseconds. */
export type Latency = keyof typeof latencies | Pick<LinkDelays, 'minMs' | 'maxMs'>

export interface TestClusterOptions {
  /** The number of brokers, all of which are voters. Default: 1. */
  readonly nodes?: number
  /** Topics to create during startup. */
  readonly topics?: readonly (string | TopicOptions)[]
  /** Broker configs, by Kafka's names, and with the same units. */
  readonly configs?: Readonly<Record<string, SettingValue>>
  /**
   * Records to produce during startup, by topic. A topic that is not in `topics` is created automatically.
   */
  readonly records?: Readonly<Record<string, readonly (string | InitialRecord)[]>>
  /** Seeds the random choices: ids, election timeouts and latencies. */
  readonly seed?: number
  readonly latency?: Latency
  /** Gives the brokers an object store in memory, so that a topic can set `remote.storage.enable`. */
  readonly tieredStorage?: boolean
}

/** Where nodes store data: in memory, or in a temporary directory that is removed when the cluster closes. */
export type StorageKind = 'memory' | 'directory'

const latencies = {
  none: { minMs: 0, maxMs: 0 },
  /** One rack. */
  lan: { minMs: 0.1, maxMs: 0.5 },
  /** Data centres of one region. */
  region: { minMs: 0.5, maxMs: 3 },
  /** Two continents. */
  wan: { minMs: 40, maxMs: 60 },
} as const

/** Every URL opens the store in memory. */
const TIERING_CONFIGS = { 'object.store.url': 's3://memory', 'remote.log.storage.system.enable': 'true' }

const NODES_MAX = 9
const REPLICAS_MAX = 3

export function nodeCount({ nodes = 1 }: TestClusterOptions): number {
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > NODES_MAX)
    throw new RangeError(`nodes: ${nodes} is not an integer from 1 to ${NODES_MAX}`)
  return nodes
}

export function replicaCount(options: TestClusterOptions): number {
  return Math.min(REPLICAS_MAX, nodeCount(options))
}

export function delaysOf({ latency = 'none' }: TestClusterOptions): LinkDelays {
  if (typeof latency === 'string' && !Object.hasOwn(latencies, latency))
    throw new RangeError(`latency: "${latency}" is not one of ${Object.keys(latencies).join(', ')}`)

  const { minMs, maxMs } = typeof latency === 'string' ? latencies[latency] : latency
  if (!(minMs >= 0 && maxMs >= minMs)) throw new RangeError('latency: minMs must not be above maxMs')
  return { minMs, maxMs, slowShare: 0 }
}

export function brokerConfigs(options: TestClusterOptions): Record<string, string> {
  const replicas = String(replicaCount(options))
  return {
    'default.replication.factor': replicas,
    'min.insync.replicas': nodeCount(options) >= REPLICAS_MAX ? '2' : '1',
    'offsets.topic.replication.factor': replicas,
    'offsets.topic.num.partitions': '1',
    'log.journal.bytes': '0',
    'share.coordinator.state.topic.num.partitions': '1',
    'group.initial.rebalance.delay.ms': '0',
    // Each cleaner run is one step when a test advances time by days.
    'log.cleaner.backoff.ms': '300000',
    // Its topic would appear in the middle of a test.
    'usage.metering.enable': 'false',
    ...(options.tieredStorage && TIERING_CONFIGS),
    ...stringifyConfigs(options.configs ?? {}),
  }
}

/** Also resolves units, such as `retention.ms: '7d'`. */
export function stringifyConfigs(settings: Readonly<Record<string, SettingValue>>): Record<string, string> {
  return withoutUnits(
    Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, String(value)])),
  )
}
