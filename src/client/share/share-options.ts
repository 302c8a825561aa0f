/** The options of `client.shareConsumer` and `client.work`, their validation and their defaults. */

import { type OptionRules, rule } from '../../common/options.ts'
import { CONSUMER_RULES, type ConsumerOptions, copyReaderOptions } from '../consumer/consumer-options.ts'
import type { DecodeError } from '../consumer/consumer-record.ts'
import { checkOptions, invalidOption, offsetResetAdvice, requireOptions } from '../options.ts'
import type { Topic } from '../topic.ts'
import type { ShareRecord } from './share-record.ts'

export interface ShareOptions<Key = Buffer, Value = Buffer>
  extends Pick<
    ConsumerOptions<Key, Value>,
    'serializers' | 'fetchMaxWaitMs' | 'fetchMaxBytes' | 'waitForTopics' | 'retryTimeoutMs'
  > {
  readonly groupId: string
  readonly topics: readonly (string | Topic<Key, Value>)[]
  /**
   * Sets the group's `share.auto.offset.reset` before joining, which needs AlterConfigs on the group. Without it, a
   * new group starts at the earliest record on Sluice, and at the end on Kafka.
   */
  readonly offsetReset?: 'earliest' | 'latest' | undefined
  /** A record that is not acknowledged this long after its delivery is released. Default: 900,000. */
  readonly maxProcessingMs?: number | undefined
  /** `batch_optimized` lets the broker round up to whole record batches (KIP-1206). Default: `record_limit`. */
  readonly acquireMode?: 'record_limit' | 'batch_optimized' | undefined
  /** Reported to the coordinator, for its assignor. */
  readonly rack?: string | undefined
  /** Receives a record that a serializer refused. Returning rejects the record, and throwing releases it. */
  readonly onDecodeError?: ((error: DecodeError) => unknown) | undefined
}

export interface ShareConsumerOptions<Key = Buffer, Value = Buffer> extends ShareOptions<Key, Value> {
  /** The most records in one `poll`. Default: 500. */
  readonly maxPollRecords?: number | undefined
}

export interface WorkOptions<Key = Buffer, Value = Buffer> extends ShareOptions<Key, Value> {
  /** The most handlers that run at once. Default: 16. */
  readonly concurrency?: number | undefined
  /** How many records to acquire ahead of a free handler. Other workers cannot take them. Default: 0. */
  readonly prefetch?: number | undefined
  /** How long a failed record stays locked before it is released, without occupying a handler. Sluice's back-off follows. Default: 1,000. */
  readonly retryDelayMs?: number | ((deliveryCount: number) => number) | undefined
  /** Receives what a handler or a serializer threw, and the undecoded record. Throwing stops the worker. */
  readonly onError?: ((error: unknown, job: ShareRecord) => unknown) | undefined
  /** Starts a graceful drain. The call then resolves. */
  readonly signal?: AbortSignal | undefined
}

/** Returning accepts the job and throwing releases it, unless the handler has acknowledged it. */
export type WorkHandler<Key, Value> = (job: ShareRecord<Key, Value>) => unknown

type AnyOptions = ShareOptions<unknown, unknown>

const RULES: OptionRules<AnyOptions> = {
  groupId: rule.text,
  topics: {
    expected: 'a non-empty array of names or topics',
    accepts: (value) => Array.isArray(value) && CONSUMER_RULES.topics.accepts(value),
  },
  serializers: CONSUMER_RULES.serializers,
  fetchMaxWaitMs: CONSUMER_RULES.fetchMaxWaitMs,
  fetchMaxBytes: CONSUMER_RULES.fetchMaxBytes,
  waitForTopics: rule.boolean,
  retryTimeoutMs: CONSUMER_RULES.retryTimeoutMs,
  offsetReset: rule.oneOf('earliest', 'latest'),
  maxProcessingMs: rule.integer(1, Number.MAX_SAFE_INTEGER),
  acquireMode: rule.oneOf('record_limit', 'batch_optimized'),
  rack: rule.text,
  onDecodeError: rule.function,
}

const FOREIGN_NAMES = {
  topic: 'topics',
  queue: 'topics',
  fromBeginning: offsetResetAdvice,
  'share.acquire.mode': 'acquireMode',
  isolation: 'the group config share.isolation.level',
  attempts: 'the group config share.delivery.count.limit',
  lockDuration: 'the group config share.record.lock.duration.ms',
  visibilityTimeout: 'the group config share.record.lock.duration.ms',
}

const DEFAULTS = {
  maxProcessingMs: 900_000,
  acquireMode: 'record_limit',
  fetchMaxWaitMs: 500,
  fetchMaxBytes: 4_000_000,
  waitForTopics: false,
} as const satisfies Partial<AnyOptions>

export type ShareConfig = Omit<AnyOptions, keyof typeof DEFAULTS> & {
  readonly [Name in keyof typeof DEFAULTS]: NonNullable<AnyOptions[Name]>
}

export function shareConfig(options: AnyOptions): ShareConfig {
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
  return { ...DEFAULTS, ...given, groupId: options.groupId, topics: options.topics }
}

/** Returns a checked copy. */
export function takeShareConsumerOptions<Key, Value>(
  given: ShareConsumerOptions<Key, Value>,
): ShareConsumerOptions<Key, Value> {
  const rules = { ...RULES, maxPollRecords: rule.integer(1) }
  const options = copyReaderOptions(given, rules)
  checkOptions('the share consumer', options, rules, FOREIGN_NAMES)
  requireOptions('the share consumer', options, 'groupId', 'topics')
  return options
}

/** Returns a checked copy. */
export function takeWorkOptions<Key, Value>(
  given: WorkOptions<Key, Value>,
  handler: unknown,
): WorkOptions<Key, Value> {
  const rules: OptionRules<typeof given> = {
    ...RULES,
    concurrency: rule.integer(1, 2 ** 20),
    prefetch: rule.integer(0, 2 ** 20),
    retryDelayMs: rule.anyOf(rule.integer(0), rule.function),
    onError: rule.function,
    signal: rule.signal,
  }
  const options = copyReaderOptions(given, rules)
  checkOptions('work', options, rules, FOREIGN_NAMES)
  requireOptions('work', options, 'groupId', 'topics')
  if (!rule.function.accepts(handler)) throw invalidOption('work needs a handler as its second argument')
  return options
}
