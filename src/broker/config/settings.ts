/**
 * The effective broker and topic configs, resolved against the latest metadata image: dynamic, then static,
 * then default.
 */

import {
  brokerDefinition,
  configResourceType,
  topicDefinitions,
} from '../../coordination/configs/definition.ts'
import { configuredFlushPolicy } from '../../coordination/configs/flush-policy.ts'
import {
  type BrokerConfigLayers,
  type ConfigLookup,
  configSource,
  type ResolvedConfig,
  resolveBrokerConfig,
  resolveTopicConfig,
} from '../../coordination/configs/resolve.ts'
import { staticDefault } from '../../coordination/configs/supported-configs.ts'
import { SAME_AS_TOTAL } from '../../coordination/configs/tiering-rules.ts'
import { booleanValue, listValue, numberValue, textValue } from '../../coordination/configs/typed-value.ts'
import { brokerLayers } from '../../coordination/metadata/config-layers.ts'
import { hostCount } from '../../coordination/metadata/hosts.ts'
import { configsOf, emptyImage, type MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { LeaderSettings } from '../../coordination/replication/partition-leader.ts'
import { type Scope, scopeOf } from '../../coordination/schemas/schema-ids.ts'
import type { CompressionType, LogConfig, TieringConfig } from '../../storage/log/log-config.ts'

const SILENCE_MS = staticDefault('replica.silence.timeout.ms')
const NO_CONFIGS: ConfigLookup = new Map<string, string>()
/** The names of deleted topics must not pile up. */
const CACHED_TOPICS_MAX = 100_000

/** The subjects under which a topic's keys and values must be registered. Null is no validation. */
export interface SchemaScopes {
  readonly key: Scope | null
  readonly value: Scope | null
}

export class Settings {
  readonly #nodeId: number
  readonly #statics: ReadonlyMap<string, string>
  #image: MetadataImage = emptyImage
  #layers: BrokerConfigLayers
  /** Cached until a config changes. Some values are needed for every socket read or fetch. */
  readonly #numbers = new Map<string, number>()
  readonly #resolvedByName = new Map<string, ResolvedConfig>()
  readonly #schemaScopes = new Map<string, SchemaScopes | null>()
  /** The cached config of topics without overrides. */
  #defaultLogConfig: LogConfig | null = null

  constructor(nodeId: number, statics: ReadonlyMap<string, string>) {
    this.#nodeId = nodeId
    this.#statics = statics
    this.#layers = this.#layersOf(emptyImage)
  }

  /** Applies the dynamic configs of the image. */
  follow(image: MetadataImage): void {
    if (image.configs === this.#image.configs && hostCount(image) === hostCount(this.#image)) return
    this.#image = image
    this.#layers = this.#layersOf(image)
    this.#defaultLogConfig = null
    this.#numbers.clear()
    this.#resolvedByName.clear()
    this.#schemaScopes.clear()
  }

  get layers(): BrokerConfigLayers {
    return this.#layers
  }

  number(name: string): number {
    const known = this.#numbers.get(name)
    if (known !== undefined) return known
    const value = numberValue(this.#resolved(name))
    this.#numbers.set(name, value)
    return value
  }

  /** Whether the value was set, statically or dynamically, rather than defaulted. */
  isConfigured(name: string): boolean {
    return this.#resolved(name).source !== configSource.default
  }

  boolean(name: string): boolean {
    return booleanValue(this.#resolved(name))
  }

  text(name: string): string | null {
    return textValue(this.#resolved(name))
  }

  list(name: string): readonly string[] {
    return listValue(this.#resolved(name))
  }

  logConfig(topic: string): LogConfig {
    const own = configsOf(this.#image, { type: configResourceType.topic, name: topic })
    if (own.size > 0) return this.#logConfigOf(own)
    this.#defaultLogConfig ??= this.#logConfigOf(NO_CONFIGS)
    return this.#defaultLogConfig
  }

  /** Null if the topic validates neither keys nor values. Every append asks. */
  schemaScopes(topic: string): SchemaScopes | null {
    const known = this.#schemaScopes.get(topic)
    if (known !== undefined) return known

    const own = configsOf(this.#image, { type: configResourceType.topic, name: topic })
    const scopeFor = (field: 'key' | 'value'): Scope | null => {
      const of = (name: string): ResolvedConfig => this.#resolveTopicConfig(`confluent.${field}.${name}`, own)
      return booleanValue(of('schema.validation'))
        ? scopeOf(textValue(of('subject.name.strategy')) ?? '', topic, field)
        : null
    }
    const key = scopeFor('key')
    const value = scopeFor('value')
    const scopes = key === null && value === null ? null : { key, value }
    if (this.#schemaScopes.size >= CACHED_TOPICS_MAX) this.#schemaScopes.clear()
    this.#schemaScopes.set(topic, scopes)
    return scopes
  }

  leaderSettings(topic: string): LeaderSettings {
    const own = configsOf(this.#image, { type: configResourceType.topic, name: topic })
    const resolve = (name: string): ResolvedConfig => this.#resolveTopicConfig(name, own)
    return {
      insyncReplicasMin: numberValue(resolve('min.insync.replicas')),
      allowsUnclean: booleanValue(resolve('unclean.leader.election.enable')),
      lagMsMax: this.number('replica.lag.time.max.ms'),
      restartWaitMs: this.number('restarted.leader.wait.ms'),
    }
  }

  /**
   * Shortest time without a fetch after which a follower may leave the ISR. Null when the operator has set
   * `replica.lag.time.max.ms`, which is then the only timeout.
   */
  get followerSilenceMs(): number | null {
    if (this.isConfigured('replica.lag.time.max.ms')) return null
    return Number(this.#statics.get('replica.silence.timeout.ms') ?? SILENCE_MS)
  }

  #layersOf(image: MetadataImage): BrokerConfigLayers {
    return brokerLayers(image, { nodeId: this.#nodeId, statics: this.#statics })
  }

  #resolved(name: string): ResolvedConfig {
    const known = this.#resolvedByName.get(name)
    if (known !== undefined) return known
    const definition = brokerDefinition(name)
    if (definition === undefined) throw new Error(`Unknown broker config ${name}`)
    const resolved = resolveBrokerConfig(definition, this.#layers)
    this.#resolvedByName.set(name, resolved)
    return resolved
  }

  #resolveTopicConfig(name: string, overrides: ConfigLookup): ResolvedConfig {
    const definition = topicDefinitions.get(name)
    if (definition === undefined) throw new Error(`Unknown topic config ${name}`)
    return resolveTopicConfig(definition, overrides, this.#layers)
  }

  #logConfigOf(own: ConfigLookup): LogConfig {
    const of = (name: string): ResolvedConfig => this.#resolveTopicConfig(name, own)
    const flushPolicy = configuredFlushPolicy(own, this.#layers)
    const policies = listValue(of('cleanup.policy'))
    const compression = textValue(of('compression.type')) ?? 'producer'
    const deliveryDelayMs = numberValue(of('delivery.delay.ms'))
    return {
      segmentBytes: numberValue(of('segment.bytes')),
      segmentMs: numberValue(of('segment.ms')),
      segmentJitterMs: numberValue(of('segment.jitter.ms')),
      segmentIndexBytes: numberValue(of('segment.index.bytes')),
      indexIntervalBytes: numberValue(of('index.interval.bytes')),
      deletes: policies.includes('delete'),
      compacts: policies.includes('compact'),
      retentionMs: retentionBeyond(deliveryDelayMs, numberValue(of('retention.ms'))),
      retentionBasis: textValue(of('retention.basis')) === 'timestamp' ? 'timestamp' : 'arrival',
      retentionBytes: numberValue(of('retention.bytes')),
      deliveryDelayMs,
      hasLeaderAcks: booleanValue(of('leader.acks.enable')),
      deleteRetentionMs: numberValue(of('delete.retention.ms')),
      minCompactionLagMs: numberValue(of('min.compaction.lag.ms')),
      maxCompactionLagMs: numberValue(of('max.compaction.lag.ms')),
      hasDefaultCompactionLag: of('max.compaction.lag.ms').source === configSource.default,
      minCleanableDirtyRatio: numberValue(of('min.cleanable.dirty.ratio')),
      fileDeleteDelayMs: numberValue(of('file.delete.delay.ms')),
      maxMessageBytes: numberValue(of('max.message.bytes')),
      timestampType:
        textValue(of('message.timestamp.type')) === 'LogAppendTime' ? 'LogAppendTime' : 'CreateTime',
      timestampBeforeMaxMs: numberValue(of('message.timestamp.before.max.ms')),
      timestampAfterMaxMs: numberValue(of('message.timestamp.after.max.ms')),
      compression: compressionOf(compression),
      compressionLevel: compressionLevelOf(compression, of),
      durability:
        flushPolicy === null ? { kind: 'group-commit' } : { kind: 'operating-system', ...flushPolicy },
      producerIdExpirationMs: this.number('producer.id.expiration.ms'),
      verifiesTransactions: this.boolean('transaction.partition.verification.enable'),
      tiering: this.boolean('remote.log.storage.system.enable') ? tieringOf(of) : null,
    }
  }
}

/** The controller refuses a retention within the delay, but a node's config file can still set one. It then counts from the due time. */
function retentionBeyond(delayMs: number, retentionMs: number): number {
  return retentionMs >= 0 && retentionMs <= delayMs ? delayMs + retentionMs : retentionMs
}

function tieringOf(of: (name: string) => ResolvedConfig): TieringConfig | null {
  if (!booleanValue(of('remote.storage.enable'))) return null
  const local = (name: string): number => {
    const value = numberValue(of(`local.${name}`))
    return value === SAME_AS_TOTAL ? numberValue(of(name)) : value
  }
  return {
    copies: !booleanValue(of('remote.log.copy.disable')),
    retentionMs: local('retention.ms'),
    retentionBytes: local('retention.bytes'),
  }
}

function compressionOf(text: string): CompressionType | 'producer' {
  switch (text) {
    case 'uncompressed':
      return 'none'
    case 'gzip':
    case 'snappy':
    case 'lz4':
    case 'zstd':
      return text
    default:
      return 'producer'
  }
}

function compressionLevelOf(compression: string, of: (name: string) => ResolvedConfig): number | null {
  if (compression !== 'gzip' && compression !== 'lz4' && compression !== 'zstd') return null
  const level = of(`compression.${compression}.level`)
  return level.source === configSource.default ? null : numberValue(level)
}
