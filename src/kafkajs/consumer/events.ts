/** The names and payloads of a consumer's events. */
import { type ConnectionEvents, connectionEventNames, type InstrumentationEvent } from '../events.ts'
import type { TopicOffsets } from '../types.ts'

export const CONSUMER_EVENTS = {
  ...connectionEventNames('consumer'),
  GROUP_JOIN: 'consumer.group_join',
  REBALANCING: 'consumer.rebalancing',
  RECEIVED_UNSUBSCRIBED_TOPICS: 'consumer.received_unsubscribed_topics',
  HEARTBEAT: 'consumer.heartbeat',
  FETCH_START: 'consumer.fetch_start',
  FETCH: 'consumer.fetch',
  START_BATCH_PROCESS: 'consumer.start_batch_process',
  END_BATCH_PROCESS: 'consumer.end_batch_process',
  COMMIT_OFFSETS: 'consumer.commit_offsets',
  STOP: 'consumer.stop',
  CRASH: 'consumer.crash',
} as const

export type ConsumerEvents = typeof CONSUMER_EVENTS

/** The partitions of each topic. */
export interface IMemberAssignment {
  [topic: string]: number[]
}

type MemberEvent<Fields> = InstrumentationEvent<{ groupId: string; memberId: string } & Fields>

export interface IBatchProcessEvent {
  topic: string
  partition: number
  batchSize: number
  firstOffset: string
  lastOffset: string
  highWatermark: string
  offsetLag: string
  offsetLagLow: string
}

export type ConsumerGroupJoinEvent = MemberEvent<{
  leaderId: string
  isLeader: boolean
  groupProtocol: string
  memberAssignment: IMemberAssignment
  duration: number
}>
export type ConsumerRebalancingEvent = MemberEvent<unknown>
/** The name is misspelt in kafkajs too. */
export type ConsumerReceivedUnsubcribedTopicsEvent = MemberEvent<{
  generationId: number
  assignedTopics: string[]
  topicsSubscribed: string[]
  topicsNotSubscribed: string[]
}>
export type ConsumerHeartbeatEvent = MemberEvent<{ groupGenerationId: number }>
export type ConsumerFetchStartEvent = InstrumentationEvent<{ nodeId: number }>
export type ConsumerFetchEvent = InstrumentationEvent<{
  nodeId: number
  duration: number
  numberOfBatches: number
}>
export type ConsumerStartBatchProcessEvent = InstrumentationEvent<IBatchProcessEvent>
export type ConsumerEndBatchProcessEvent = InstrumentationEvent<IBatchProcessEvent & { duration: number }>
export type ConsumerCommitOffsetsEvent = MemberEvent<{ groupGenerationId: number; topics: TopicOffsets[] }>
export type ConsumerCrashEvent = InstrumentationEvent<{ groupId: string; error: Error; restart: boolean }>

export interface ConsumerEventTypes extends ConnectionEvents {
  GROUP_JOIN: ConsumerGroupJoinEvent
  REBALANCING: ConsumerRebalancingEvent
  RECEIVED_UNSUBSCRIBED_TOPICS: ConsumerReceivedUnsubcribedTopicsEvent
  HEARTBEAT: ConsumerHeartbeatEvent
  FETCH_START: ConsumerFetchStartEvent
  FETCH: ConsumerFetchEvent
  START_BATCH_PROCESS: ConsumerStartBatchProcessEvent
  END_BATCH_PROCESS: ConsumerEndBatchProcessEvent
  COMMIT_OFFSETS: ConsumerCommitOffsetsEvent
  STOP: InstrumentationEvent<null>
  CRASH: ConsumerCrashEvent
}
