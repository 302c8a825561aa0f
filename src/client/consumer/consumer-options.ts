/** The consumer's options, their validation and their defaults. */

import { type OptionRule, type OptionRules, rule } from '../../common/options.ts'
import type { Assignor } from '../group/assignor.ts'
import { assignors } from '../group/assignors.ts'
import { checkOptions, copyOptions, invalidOption, offsetResetAdvice } from '../options.ts'
import type { Serializer, Topic } from '../topic.ts'
import type { TopicPartition } from '../types.ts'
import type { DecodeError, PositionReset } from './consumer-record.ts'

/** It is awaited, and never runs while the application works on a record. It must not await `poll`. */
export type RebalanceCallback = (partitions: readonly TopicPartition[]) => unknown

export interface ConsumerOptions<Key = Buffer, Value = Buffer> {
  /** With `topics`, the consumer joins this group. With `assign`, the group only stores offsets. */
  readonly groupId?: string | undefined
  /** Without `groupId`, the consumer reads all their partitions. A pattern never matches internal topics. */
  readonly topics?: readonly (string | Topic<Key, Value>)[] | RegExp | undefined
  /** For topics that are given by name or by pattern. The default leaves Buffers. */
  readonly serializers?: { readonly key?: Serializer<Key>; readonly value?: Serializer<Value> } | undefined
  /** Where to start without a valid offset. In a group, `latest` is the end when the group first got the partition. With `none`, `poll` throws. Default: `earliest`. */
  readonly offsetReset?: 'earliest' | 'latest' | 'none' | undefined
  /** Default: `read_committed`, which hides open and aborted transactions. */
  readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined
  /** `consumer` is KIP-848, which needs Sluice or Kafka 4. Default: `classic`. */
  readonly protocol?: 'classic' | 'consumer' | undefined
  /** For the classic protocol, in order of preference. Default: all of `assignors`, with range first. */
  readonly assignors?: readonly Assignor[] | undefined
  /** For the consumer protocol: `uniform`, `range`, or another that the broker has. */
  readonly serverAssignor?: string | undefined
  /** Makes the member static: it keeps its partitions over a restart within the session timeout. */
  readonly instanceId?: string | undefined
  /** Does not wait for a topic's `delivery.delay.ms`, as for copying it. Default: false. */
  readonly includeDelayed?: boolean | undefined
  /** Fetches from a replica in this rack, if the broker has a `replica.selector.class`. */
  readonly rack?: string | undefined
  /** Commits finished records on a timer, before a revocation and on `close`. Default: true in a group. */
  readonly autoCommit?: boolean | undefined
  /** Default: 5,000. */
  readonly autoCommitIntervalMs?: number | undefined
  /**
   * Delivery pauses when the coordinator has been silent for this long. With the consumer protocol, the broker sets
   * the session timeout, and this should match it. Default: 45,000.
   */
  readonly sessionTimeoutMs?: number | undefined
  /** For the classic protocol. Default: 3,000, or a third of the session timeout if that is less. */
  readonly heartbeatIntervalMs?: number | undefined
  /** The member leaves its group if the application takes longer to ask for more records. Default: 300,000. */
  readonly maxPollIntervalMs?: number | undefined
  /** The most records in one `poll` or batch. Default: 500. */
  readonly maxPollRecords?: number | undefined
  /** How long a broker may wait for `fetchMinBytes`. Default: 500. */
  readonly fetchMaxWaitMs?: number | undefined
  /** Default: 1. */
  readonly fetchMinBytes?: number | undefined
  /** Per response. A larger record batch is still returned. Default: 4,000,000. */
  readonly fetchMaxBytes?: number | undefined
  /** Per partition and response. Default: 1 MiB. */
  readonly partitionFetchMaxBytes?: number | undefined
  /** No fetch starts while this much data waits for the application. Default: 8 MiB. */
  readonly prefetchBytes?: number | undefined
  /** How often to look for new partitions and matching topics. Default: 30,000. */
  readonly metadataMaxAgeMs?: number | undefined
  /** Waits for a topic that does not exist. Otherwise `poll` throws. Default: false. */
  readonly waitForTopics?: boolean | undefined
  /**
   * `poll` throws a retriable error that has lasted this long. Default: 15,000 until a broker has responded once,
   * and then Infinity.
   */
  readonly retryTimeoutMs?: number | undefined
  /** Receives the added partitions, possibly none, before their first record. It may `seek` and `pause`. */
  readonly onAssigned?: RebalanceCallback | undefined
  /** Runs before partitions are handed over, and on `close`. It may `commit`. */
  readonly onRevoked?: RebalanceCallback | undefined
  /** Runs instead of `onRevoked` if other members may already own the partitions. It is too late to commit. */
  readonly onLost?: RebalanceCallback | undefined
  /** Receives a record that a serializer rejected. Returning skips it, and throwing stops the partition there. */
  readonly onDecodeError?: ((error: DecodeError) => unknown) | undefined
  /** Reports that `offsetReset` has replaced an invalid position, before any record from the new one. `poll` throws what it throws. */
  readonly onReset?: ((reset: PositionReset) => void) | undefined
  /** @internal Skips the group's initial delay. */
  readonly startsAtOnce?: boolean | undefined
  /** @internal The application commits every record that it has handled, so the group's start offsets stay until it has. */
  readonly keepsStarts?: boolean | undefined
}

const MiB = 1024 * 1024
/** Leaves room below the limit of a response frame. */
export const FETCH_BYTES_MAX = 64 * MiB

function hasMethod(value: unknown, name: string): boolean {
  return rule.object.accepts(value) && rule.function.accepts((value as Record<string, unknown>)[name])
}

export function isTopic(value: unknown): boolean {
  const { name, key, value: serializer } = (value ?? {}) as Partial<Topic>
  return (
    rule.text.accepts(value) ||
    (rule.text.accepts(name) && hasMethod(key, 'deserialize') && hasMethod(serializer, 'deserialize'))
  )
}

function listOf(expected: string, accepts: (item: unknown) => boolean): OptionRule {
  return { expected, accepts: (value) => Array.isArray(value) && value.length > 0 && value.every(accepts) }
}

export const CONSUMER_RULES: OptionRules<ConsumerOptions<unknown, unknown>> = {
  groupId: rule.text,
  topics: rule.anyOf(listOf('a non-empty array of names or topics', isTopic), {
    expected: 'one RegExp',
    accepts: (value) => Object.prototype.toString.call(value) === '[object RegExp]',
  }),
  serializers: {
    expected: 'an object with a serializer for key, value or both',
    accepts: (value) =>
      rule.object.accepts(value) &&
      Object.entries(value as object).every(
        ([field, serializer]) => ['key', 'value'].includes(field) && hasMethod(serializer, 'deserialize'),
      ),
  },
  offsetReset: rule.oneOf('earliest', 'latest', 'none'),
  isolation: rule.oneOf('read_committed', 'read_uncommitted'),
  protocol: rule.oneOf('classic', 'consumer'),
  assignors: listOf(
    'a non-empty array of assignors, such as [assignors.cooperativeSticky]',
    (item) => hasMethod(item, 'assign') && rule.text.accepts((item as Assignor).name),
  ),
  serverAssignor: rule.text,
  instanceId: rule.text,
  includeDelayed: rule.boolean,
  rack: rule.text,
  autoCommit: rule.boolean,
  autoCommitIntervalMs: rule.integer(1),
  sessionTimeoutMs: rule.integer(1),
  heartbeatIntervalMs: rule.integer(1),
  maxPollIntervalMs: rule.integer(1),
  maxPollRecords: rule.integer(1),
  fetchMaxWaitMs: rule.integer(1),
  fetchMinBytes: rule.integer(1),
  fetchMaxBytes: rule.integer(1, FETCH_BYTES_MAX),
  partitionFetchMaxBytes: rule.integer(1, FETCH_BYTES_MAX),
  prefetchBytes: rule.integer(1),
  metadataMaxAgeMs: rule.integer(1),
  waitForTopics: rule.boolean,
  retryTimeoutMs: rule.anyOf(rule.integer(0), {
    expected: 'Infinity',
    accepts: (value) => value === Number.POSITIVE_INFINITY,
  }),
  onAssigned: rule.function,
  onRevoked: rule.function,
  onLost: rule.function,
  onDecodeError: rule.function,
  onReset: rule.function,
  startsAtOnce: rule.boolean,
  keepsStarts: rule.boolean,
}

/** The names in kafkajs, Java and librdkafka that `checkOptions` would not guess. */
const FOREIGN_NAMES = {
  fromBeginning: offsetResetAdvice,
  autoOffsetReset: 'offsetReset',
  'auto.offset.reset': 'offsetReset',
  readUncommitted: 'isolation',
  isolationLevel: 'isolation',
  'isolation.level': 'isolation',
  groupProtocol: 'protocol',
  'group.protocol': 'protocol',
  partitionAssigners: 'assignors',
  'partition.assignment.strategy': 'assignors',
  'group.remote.assignor': 'serverAssignor',
  groupInstanceId: 'instanceId',
  'group.instance.id': 'instanceId',
  rackId: 'rack',
  clientRack: 'rack',
  'client.rack': 'rack',
  'enable.auto.commit': 'autoCommit',
  rebalanceTimeout: 'maxPollIntervalMs',
  maxWaitTimeInMs: 'fetchMaxWaitMs',
  maxWaitMs: 'fetchMaxWaitMs',
  minBytes: 'fetchMinBytes',
  maxBytes: 'fetchMaxBytes',
  maxBytesPerPartition: 'partitionFetchMaxBytes',
  'max.partition.fetch.bytes': 'partitionFetchMaxBytes',
  deserializers: 'serializers',
  'key.deserializer': 'serializers',
  'value.deserializer': 'serializers',
  retry: 'retryTimeoutMs',
  eachMessage: 'for await (const record of consumer)',
  eachBatch: 'for await (const batch of consumer.batches())',
}

const DEFAULTS = {
  offsetReset: 'earliest',
  isolation: 'read_committed',
  protocol: 'classic',
  // With every name on offer, the consumer can join a group of Java, librdkafka or kafkajs consumers.
  assignors: Object.values(assignors),
  autoCommitIntervalMs: 5_000,
  sessionTimeoutMs: 45_000,
  maxPollIntervalMs: 300_000,
  maxPollRecords: 500,
  fetchMaxWaitMs: 500,
  fetchMinBytes: 1,
  fetchMaxBytes: 4_000_000,
  partitionFetchMaxBytes: MiB,
  prefetchBytes: 8 * MiB,
  metadataMaxAgeMs: 30_000,
  waitForTopics: false,
} as const satisfies ConsumerOptions
const HEARTBEAT_INTERVAL_MS = 3_000

type AnyOptions = ConsumerOptions<unknown, unknown>
type Defaulted = keyof typeof DEFAULTS | 'autoCommit' | 'heartbeatIntervalMs'
export type ConsumerConfig = Omit<AnyOptions, Defaulted> & {
  readonly [Name in Defaulted]: NonNullable<AnyOptions[Name]>
}

function checkCombinations(options: AnyOptions): void {
  const refuse = (names: readonly (keyof AnyOptions)[], reason: string): void => {
    const name = names.find((candidate) => options[candidate])
    if (name !== undefined) throw invalidOption(`${name} of the consumer ${reason}`)
  }
  if (options.groupId === undefined) refuse(['autoCommit'], 'needs a groupId')
  if (options.groupId === undefined || options.topics === undefined)
    refuse(['instanceId', 'assignors', 'serverAssignor'], 'needs a groupId and topics')
  if (options.protocol === 'consumer')
    refuse(['assignors', 'heartbeatIntervalMs'], "needs protocol: 'classic'; otherwise the broker decides")
  else refuse(['serverAssignor'], "needs protocol: 'consumer'")
}

/** `copyOptions` for the options of anything that consumes. */
export function copyReaderOptions<Options extends Pick<AnyOptions, 'serializers'>>(
  given: Options,
  rules: object,
): Options {
  const options = copyOptions(given, Object.keys(rules))
  if (options?.serializers === undefined) return options
  return { ...options, serializers: copyOptions(options.serializers, ['key', 'value']) }
}

export function consumerConfig(given: AnyOptions): ConsumerConfig {
  const options = copyReaderOptions(given, CONSUMER_RULES)
  checkOptions('the consumer', options, CONSUMER_RULES, FOREIGN_NAMES)
  checkCombinations(options)
  const sessionTimeoutMs = options.sessionTimeoutMs ?? DEFAULTS.sessionTimeoutMs
  const config: ConsumerConfig = {
    ...DEFAULTS,
    autoCommit: options.groupId !== undefined,
    heartbeatIntervalMs: Math.min(HEARTBEAT_INTERVAL_MS, sessionTimeoutMs / 3),
    ...Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)),
  }
  if (config.heartbeatIntervalMs >= sessionTimeoutMs)
    throw invalidOption('heartbeatIntervalMs of the consumer must be less than sessionTimeoutMs')
  return config
}
