/** The options of an application, and their defaults. */

import type { ClientOptions, ProducerOptions } from '../../client/index.ts'
import { type Cluster, checkOptions, invalidOption, requireOptions } from '../../client/internal.ts'
import type { Backoff } from '../../common/backoff.ts'
import { type OptionRules, rule } from '../../common/options.ts'
import type { QueryTransport, RawQuery, RawRow } from '../queries/raw-query.ts'
import type { StateDirectory } from '../state/state-directory.ts'
import { checkedName, type Storage } from '../state/store-definition.ts'
import type { Drops } from '../tasks/drops.ts'
import type { FailureOptions, FailurePolicy } from '../tasks/failures.ts'
import type { WritersOf } from '../watermarks/stages.ts'
import type { CommitBudget } from './commit-budget.ts'
import type { StreamsEvent } from './events.ts'

export interface QueryEndpoint {
  /** Shared by all instances. At least 16 characters. */
  readonly secret: string
  /** Default: 127.0.0.1, on a free port. */
  readonly host?: string | undefined
  readonly port?: number | undefined
  /** Where other instances reach this one. Default: `host`. */
  readonly advertisedHost?: string | undefined
}

export interface StreamsOptions {
  /** The consumer group, and the prefix of internal topics. */
  readonly applicationId: string
  /** The options of `new Client()`, or the client of a simulated cluster. */
  readonly client: ClientOptions | Cluster
  /** Default: `exactly-once`, for which readers of the output need `read_committed`. */
  readonly processingGuarantee?: 'exactly-once' | 'at-least-once' | undefined
  /** Each repartitioning adds this much latency to a watermark, and with exactly once to every record. Default: 100, or 1,000 with `at-least-once` and no watermark. */
  readonly commitIntervalMs?: number | undefined
  readonly onError?: FailurePolicy | undefined
  /** For a task's failure that `onError` does not decide, because no record is at fault. Default: `halt` if `onError` is, else `fail`. */
  readonly onTaskError?: 'fail' | 'halt' | undefined
  /** A record whose event time is further ahead of the clock goes to `onError`. */
  readonly maxFutureMs?: number | undefined
  /** Default: `rocksdb`. `memory` restores in full at every start. */
  readonly storage?: Storage | undefined
  /** Default: `.sluice-streams`. */
  readonly stateDir?: string | undefined
  /** Half caches reads, so raise it if a join's window holds more. Half holds uncommitted writes, and forces a commit when it is full. Default: 32 MiB. */
  readonly cacheBytes?: number | undefined
  /** Copies of each task's state on other instances, ready to take over. Default: 0. */
  readonly standbyReplicas?: number | undefined
  /** After this time without input, stream time follows the clock. */
  readonly idleTimeoutMs?: number | undefined
  /** How long a crashed instance keeps its tasks. Default: 10,000. */
  readonly sessionTimeoutMs?: number | undefined
  /** For the internal topics that it creates. Default: the broker's. */
  readonly replicationFactor?: number | undefined
  /** For the internal topics that it creates. */
  readonly topicConfigs?: Readonly<Record<string, string | number | boolean>> | undefined
  /** Stores and repartition topics whose data may be dropped, because the topology no longer has them in the same form, or their topic has lost it. */
  readonly discardState?: readonly string[] | undefined
  /** `transactionTimeoutMs` defaults to 10,000 plus the commit interval. */
  readonly producer?:
    | Pick<ProducerOptions, 'compression' | 'compressionLevel' | 'batchBytes' | 'transactionTimeoutMs'>
    | undefined
  /** Lets instances answer each other's queries. */
  readonly queries?: QueryEndpoint | undefined
  readonly onEvent?: ((event: StreamsEvent) => void) | undefined
  /** @internal Receives each dropped record at once, in place of the topic for them. */
  readonly onDrop?: ((drop: Drops) => void) | undefined
  /** @internal Replaces `writtenBy`, for a service whose applications come and go. A topic's first writer needs a restart. */
  readonly writersOf?: WritersOf | undefined
  /** @internal For a service that has lowered `replicationFactor` to the brokers that were running. */
  readonly wantedReplicas?: number | undefined
  /** @internal For a service whose user can skip the record at which a task has halted. */
  readonly reject?: FailureOptions['reject']
  /** @internal For a service with many applications: it may lengthen `commitIntervalMs`. */
  readonly commitBudget?: CommitBudget | undefined
  /** @internal Replaces the disk, in a simulation. */
  readonly stateDirectory?: StateDirectory | undefined
  /** @internal Replaces `queries`, for a service that has a listener already. */
  readonly queryTransport?: ((execute: (query: RawQuery) => RawRow[]) => QueryTransport) | undefined
}

/** Between the attempts of a task or a query. */
export const RETRY_BACKOFF: Backoff = { initialMs: 50, maxMs: 1_000 }

const SECRET_LENGTH_MIN = 16

const RULES: OptionRules<StreamsOptions> = {
  applicationId: rule.text,
  client: rule.object,
  processingGuarantee: rule.oneOf('exactly-once', 'at-least-once'),
  commitIntervalMs: rule.integer(0),
  onError: rule.anyOf(rule.oneOf('fail', 'halt', 'skip'), rule.function, {
    expected: '{ deadLetter: topic }',
    accepts: (value) => rule.text.accepts((value as { deadLetter?: unknown } | null)?.deadLetter),
  }),
  onTaskError: rule.oneOf('fail', 'halt'),
  maxFutureMs: rule.integer(0, Number.MAX_SAFE_INTEGER),
  storage: rule.oneOf('rocksdb', 'memory'),
  stateDir: rule.text,
  cacheBytes: rule.integer(0, Number.MAX_SAFE_INTEGER),
  standbyReplicas: rule.integer(0),
  idleTimeoutMs: rule.integer(1),
  sessionTimeoutMs: rule.integer(1),
  replicationFactor: rule.integer(1),
  topicConfigs: rule.object,
  discardState: rule.arrayOf(rule.text),
  producer: rule.object,
  queries: rule.object,
  onEvent: rule.function,
  onDrop: rule.function,
  writersOf: rule.function,
  wantedReplicas: rule.integer(1),
  reject: rule.function,
  commitBudget: rule.object,
  stateDirectory: rule.object,
  queryTransport: rule.function,
}

const QUERY_RULES: OptionRules<QueryEndpoint> = {
  secret: {
    expected: `a string of at least ${SECRET_LENGTH_MIN} characters`,
    accepts: (value) => typeof value === 'string' && value.length >= SECRET_LENGTH_MIN,
  },
  host: rule.text,
  port: rule.integer(0, 65_535),
  advertisedHost: rule.text,
}

function checkQueries(queries: QueryEndpoint): void {
  checkOptions('queries', queries, QUERY_RULES)
  requireOptions('queries', queries, 'secret')
  if (['0.0.0.0', '::'].includes(queries.advertisedHost ?? queries.host ?? ''))
    throw invalidOption('queries needs advertisedHost if host is a wildcard address')
}

/** `hasWatermarks` shortens the default interval, because a window then waits for a commit after each repartitioning. */
export function streamsConfig(options: StreamsOptions, hasWatermarks = false) {
  checkOptions('Streams', options, RULES, {
    bootstrap: 'client: { bootstrap }',
    brokers: 'client: { bootstrap }',
  })
  requireOptions('Streams', options, 'applicationId', 'client')
  if (options.queries !== undefined) checkQueries(options.queries)

  const isExactlyOnce = options.processingGuarantee !== 'at-least-once'
  const commitIntervalMs = options.commitIntervalMs ?? (isExactlyOnce || hasWatermarks ? 100 : 1_000)
  const transactionTimeoutMs = options.producer?.transactionTimeoutMs ?? 10_000 + commitIntervalMs
  if (isExactlyOnce && transactionTimeoutMs <= commitIntervalMs)
    throw invalidOption('transactionTimeoutMs must exceed commitIntervalMs, or no transaction could commit')

  return {
    ...options,
    applicationId: checkedName('applicationId', options.applicationId),
    isExactlyOnce,
    commitIntervalMs,
    transactionTimeoutMs,
    onTaskError: options.onTaskError ?? (options.onError === 'halt' ? 'halt' : 'fail'),
    storage: options.storage ?? 'rocksdb',
    stateDir: options.stateDir ?? '.sluice-streams',
    cacheBytes: options.cacheBytes ?? 32 * 1024 * 1024,
    standbyReplicas: options.standbyReplicas ?? 0,
    sessionTimeoutMs: options.sessionTimeoutMs ?? 10_000,
    discardState: options.discardState ?? [],
    hasEventHandler: options.onEvent !== undefined,
    onEvent: options.onEvent ?? ((): void => {}),
  }
}

export type StreamsConfig = Readonly<ReturnType<typeof streamsConfig>>
