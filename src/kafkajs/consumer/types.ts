/** The types of a consumer. Times are in milliseconds. */
import type { GroupDescription } from '../admin/groups.ts'
import type { AddListener } from '../events.ts'
import type { Logger } from '../logger.ts'
import type { RetryOptions } from '../retry.ts'
import type { IHeaders, Offsets, TopicPartition, TopicPartitions } from '../types.ts'
import type { PartitionAssigner } from './assigners/types.ts'
import type { ConsumerEvents, ConsumerEventTypes } from './events.ts'

export interface ConsumerConfig {
  groupId: string
  /** Not in kafkajs. Makes the member static: a restart within `sessionTimeout` causes no rebalance. */
  groupInstanceId?: string
  /** Default: `[PartitionAssigners.roundRobin]`. */
  partitionAssigners?: PartitionAssigner[]
  /** Default: 30,000. */
  sessionTimeout?: number
  /** Default: 60,000. */
  rebalanceTimeout?: number
  /** Default: 3,000. */
  heartbeatInterval?: number
  /**
   * Not in kafkajs. When a handler neither returns nor calls `heartbeat` for this long, the other members get the
   * partitions. Default: 300,000, or one of the two timeouts if it is longer.
   */
  maxPollInterval?: number
  /** Default: 1. */
  minBytes?: number
  /** Default: 10 MiB. */
  maxBytes?: number
  /** Default: 1 MiB. */
  maxBytesPerPartition?: number
  /** Default: 5,000. */
  maxWaitTimeInMs?: number
  readUncommitted?: boolean
  rackId?: string
  /** Default: 300,000. */
  metadataMaxAge?: number
  /** Whether `subscribe` creates a missing topic. Default: true. */
  allowAutoTopicCreation?: boolean
  /** Has no effect on a consumer. */
  maxInFlightRequests?: number
  retry?: RetryOptions
}

export type ConsumerSubscribeTopic = { topic: string | RegExp; fromBeginning?: boolean }
export type ConsumerSubscribeTopics = { topics: (string | RegExp)[]; fromBeginning?: boolean }

type MessageFields = {
  offset: string
  timestamp: string
  key: Buffer | null
  value: Buffer | null
  attributes: number
}

export interface RecordBatchEntry extends MessageFields {
  headers: IHeaders
  size?: never
}

/** kafkajs's shape for the formats from before Kafka 0.11. */
export interface MessageSetEntry extends MessageFields {
  size: number
  headers?: never
}

export type KafkaMessage = RecordBatchEntry | MessageSetEntry

/** Its offsets count transaction markers and aborted records, which `messages` omits. */
export type Batch = TopicPartition & {
  messages: KafkaMessage[]
  highWatermark: string
  isEmpty(): boolean
  firstOffset(): string | null
  lastOffset(): string
  /** How many offsets follow the last one. */
  offsetLag(): string
  /** How many offsets follow the first one. */
  offsetLagLow(): string
}

type HandlerControls = {
  /** Shows that the handler makes progress. Rejects if the group waits for it in a rebalance. */
  heartbeat(): Promise<void>
  /** Pauses the partition, and returns a function that resumes it. */
  pause(): () => void
}

export interface EachMessagePayload extends TopicPartition, HandlerControls {
  message: KafkaMessage
}

export interface OffsetsByTopicPartition extends Offsets {}

export interface EachBatchPayload extends HandlerControls {
  batch: Batch
  /** Marks the records up to this offset as finished. */
  resolveOffset(offset: string): void
  /** Commits the given offsets. Without any, it commits if `autoCommitInterval` or `autoCommitThreshold` is reached. */
  commitOffsetsIfNecessary(offsets?: Offsets): Promise<void>
  uncommittedOffsets(): OffsetsByTopicPartition
  isRunning(): boolean
  /** Whether a `seek` waits for this handler. */
  isStale(): boolean
}

export type ConsumerEachMessagePayload = EachMessagePayload
export type ConsumerEachBatchPayload = EachBatchPayload
export type EachMessageHandler = (payload: EachMessagePayload) => Promise<void>
export type EachBatchHandler = (payload: EachBatchPayload) => Promise<void>

export type ConsumerRunConfig = {
  /** Takes precedence over `eachBatch`. */
  eachMessage?: EachMessageHandler
  eachBatch?: EachBatchHandler
  /** A batch is finished when its handler returns. Default: true. */
  eachBatchAutoResolve?: boolean
  /** Default: 1. */
  partitionsConsumedConcurrently?: number
  /** Commits after every batch. Default: true. */
  autoCommit?: boolean
  /** Also commits within a batch, after this much time. */
  autoCommitInterval?: number | null
  /** Also commits within a batch, after this many records. */
  autoCommitThreshold?: number | null
}

export type TopicPartitionOffset = TopicPartition & { offset: string }
export type TopicPartitionOffsetAndMetadata = TopicPartitionOffset & { metadata?: string | null }
/** Without `partitions`, it means the whole topic. */
export type TopicSelection = { topic: string; partitions?: number[] }

export type Consumer = {
  connect(): Promise<void>
  /** Stops first. */
  disconnect(): Promise<void>
  /** Calls add up. A RegExp is matched once, against the topics that exist now. */
  subscribe(subscription: ConsumerSubscribeTopics | ConsumerSubscribeTopic): Promise<void>
  /** Resolves after the first join, or after the CRASH event if that fails. */
  run(config?: ConsumerRunConfig): Promise<void>
  /** Waits for the running handlers, and leaves the group. A handler must not await it. */
  stop(): Promise<void>
  commitOffsets(offsets: TopicPartitionOffsetAndMetadata[]): Promise<void>
  /** Takes effect once the partition is assigned. `'-2'` is the start of the log, and `'-1'` its end. */
  seek(position: TopicPartitionOffset): void
  pause(topics: TopicSelection[]): void
  resume(topics: TopicSelection[]): void
  /** Only the assigned partitions. */
  paused(): TopicPartitions[]
  describeGroup(): Promise<GroupDescription>
  logger(): Logger
  on: AddListener<ConsumerEvents, ConsumerEventTypes>
  readonly events: ConsumerEvents
}
