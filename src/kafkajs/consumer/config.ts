/** A consumer's options with kafkajs's defaults, under the client's names. */
import type { ConsumerOptions } from '../../client/index.ts'
import { FETCH_BYTES_MAX } from '../../client/internal.ts'
import { integerOption, numberOption } from '../options.ts'
import { check } from './arguments.ts'
import type { ConsumerConfig, ConsumerRunConfig } from './types.ts'

const MiB = 1024 * 1024

export interface GroupConfig {
  readonly groupId: string
  readonly instanceId: string | null
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly heartbeatIntervalMs: number
  readonly maxPollIntervalMs: number
}

export type Handlers = Pick<ConsumerRunConfig, 'eachMessage' | 'eachBatch'>

export interface RunConfig extends Handlers {
  readonly autoResolve: boolean
  readonly concurrency: number
  readonly autoCommit: boolean
  /** Both are Infinity unless they are set. */
  readonly commitIntervalMs: number
  readonly commitThreshold: number
}

export function groupConfigOf(config: ConsumerConfig): GroupConfig {
  const sessionTimeoutMs = integerOption(config.sessionTimeout, 30_000)
  const rebalanceTimeoutMs = integerOption(config.rebalanceTimeout, 60_000)
  const heartbeatIntervalMs = integerOption(config.heartbeatInterval, 3_000)
  check(config.groupId, 'a consumer needs a groupId')
  check(
    heartbeatIntervalMs < sessionTimeoutMs,
    `heartbeatInterval (${heartbeatIntervalMs}) must be less than sessionTimeout (${sessionTimeoutMs})`,
  )
  return {
    groupId: String(config.groupId),
    instanceId: config.groupInstanceId || null,
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    heartbeatIntervalMs,
    maxPollIntervalMs: integerOption(
      config.maxPollInterval,
      Math.max(300_000, sessionTimeoutMs, rebalanceTimeoutMs),
    ),
  }
}

export function fetchOptionsOf(config: ConsumerConfig): ConsumerOptions {
  return {
    groupId: String(config.groupId),
    isolation: config.readUncommitted ? 'read_uncommitted' : 'read_committed',
    rack: config.rackId ? String(config.rackId) : undefined,
    fetchMaxWaitMs: integerOption(config.maxWaitTimeInMs, 5_000),
    fetchMinBytes: integerOption(config.minBytes, 1),
    fetchMaxBytes: integerOption(config.maxBytes, 10 * MiB, FETCH_BYTES_MAX),
    partitionFetchMaxBytes: integerOption(config.maxBytesPerPartition, MiB, FETCH_BYTES_MAX),
    // kafkajs refreshes at most once per fetch, so programs use tiny values without harm.
    metadataMaxAgeMs: Math.max(100, integerOption(config.metadataMaxAge, 300_000)),
  }
}

export function runConfigOf(config: ConsumerRunConfig): RunConfig {
  const { eachMessage, eachBatch, autoCommit = true, eachBatchAutoResolve = true } = config
  return {
    ...(eachMessage && { eachMessage }),
    ...(eachBatch && { eachBatch }),
    autoResolve: Boolean(eachBatchAutoResolve),
    concurrency: integerOption(config.partitionsConsumedConcurrently, 1),
    autoCommit: Boolean(autoCommit),
    commitIntervalMs: numberOption(config.autoCommitInterval, Number.POSITIVE_INFINITY),
    commitThreshold: numberOption(config.autoCommitThreshold, Number.POSITIVE_INFINITY),
  }
}
