/** `sluice/kafkajs`: the API of kafkajs 2.2 on Sluice's client. */

export type {
  Acl,
  AclEntry,
  AclFilter,
  AclResource,
  DeleteAclFilterResponses,
  DeleteAclResponse,
  DescribeAclResource,
  DescribeAclResponse,
  MatchingAcl,
} from './admin/acls.ts'
export type { Admin, AdminConfig, AdminEvents } from './admin/admin.ts'
export type {
  ConfigEntries,
  ConfigSynonyms,
  DescribeConfigResponse,
  IResourceConfig,
  IResourceConfigEntry,
  ResourceConfigQuery,
} from './admin/configs.ts'
export * from './admin/enums.ts'
export type { FetchOffsetsPartition } from './admin/group-offsets.ts'
export type {
  ConsumerGroupState,
  GroupDescription,
  GroupDescriptions,
  GroupOverview,
  MemberDescription,
} from './admin/groups.ts'
export type { ITopicMetadata } from './admin/metadata.ts'
export type {
  ListPartitionReassignmentsResponse,
  OngoingPartitionReassignment,
  OngoingTopicReassignment,
  PartitionReassignment,
  ReplicaAssignment,
} from './admin/reassignments.ts'
export type { SeekEntry } from './admin/topic-offsets.ts'
export type { ITopicConfig, ITopicPartitionConfig } from './admin/topics.ts'
export type { BrokersFunction, KafkaConfig } from './connections/kafka-context.ts'
export type { PartitionMetadata } from './connections/metadata.ts'
export type {
  AuthenticationProviderArgs,
  Authenticator,
  Mechanism,
  OauthbearerProviderResponse,
  SASLMechanism,
  SASLOptions,
  SaslAuthenticateArgs,
} from './connections/sasl.ts'
export { AssignerProtocol } from './consumer/assigners/assigner-protocol.ts'
export { PartitionAssigners } from './consumer/assigners/round-robin.ts'
export type * from './consumer/assigners/types.ts'
export type {
  ConsumerCommitOffsetsEvent,
  ConsumerCrashEvent,
  ConsumerEndBatchProcessEvent,
  ConsumerEvents,
  ConsumerFetchEvent,
  ConsumerFetchStartEvent,
  ConsumerGroupJoinEvent,
  ConsumerHeartbeatEvent,
  ConsumerRebalancingEvent,
  ConsumerReceivedUnsubcribedTopicsEvent,
  ConsumerStartBatchProcessEvent,
  IBatchProcessEvent,
  IMemberAssignment,
} from './consumer/events.ts'
export type * from './consumer/types.ts'
export * from './errors.ts'
export type {
  ConnectEvent,
  DisconnectEvent,
  InstrumentationEvent,
  RemoveInstrumentationEventListener,
  RequestEvent,
  RequestQueueSizeEvent,
  RequestTimeoutEvent,
} from './events.ts'
export { Kafka } from './kafka.ts'
export { type LogEntry, type Logger, type LoggerEntryContent, type logCreator, logLevel } from './logger.ts'
export type { ISocketFactory, ISocketFactoryArgs } from './node/sockets.ts'
export { CompressionCodecs, CompressionTypes } from './producer/compression.ts'
export { Partitioners } from './producer/partitioners.ts'
export type * from './producer/types.ts'
export type { RetryOptions } from './retry.ts'
export type * from './types.ts'
