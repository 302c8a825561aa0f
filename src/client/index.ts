/** `sluice/client`: a producer, a consumer and an admin client for Sluice and Apache Kafka. */

export type { ReplicaDifference } from '../protocol/records/batch-comparison.ts'
export type { CustomSaslOptions, SaslLogin, SaslOptions } from '../security/sasl/sasl-options.ts'
export type { CallOptions } from './abort.ts'
export type { Admin, PartitionSelector } from './admin/admin.ts'
export { AdminError, type BatchOptions, type ChangeOptions } from './admin/batch.ts'
export type { Election, NewVoter, Reassignment } from './admin/cluster/cluster.ts'
export type {
  BrokerDetails,
  ClusterDetails,
  FeatureDetails,
  OngoingReassignment,
  QuorumDetails,
  QuorumReplica,
} from './admin/cluster/cluster-details.ts'
export type { FeatureUpdate } from './admin/cluster/features.ts'
export type { LogDir, LogDirReplica, ReplicaLogDir } from './admin/cluster/log-dirs.ts'
export type { UsagePeriod, UsageReport, UsageRow } from './admin/cluster/usage.ts'
export type {
  ConfigAlteration,
  ConfigReplacement,
  ConfigResource,
  DescribeConfigsOptions,
  ResourceConfigs,
} from './admin/configs.ts'
export type { PartitionLag } from './admin/groups/group-offsets.ts'
export type { GroupDetails, GroupListing, GroupMember, MemberIdentity } from './admin/groups/groups.ts'
export type {
  ShareGroupDetails,
  ShareGroupMember,
  SharePartitionOffset,
} from './admin/groups/share-groups.ts'
export type {
  StreamsGroupDetails,
  StreamsGroupMember,
  StreamsTask,
  Subtopology,
} from './admin/groups/streams-groups.ts'
export type { ListedOffset, OffsetSpec } from './admin/offsets.ts'
export type { Acl, AclFilter, NewAcl } from './admin/security/acl-names.ts'
export type { EntityQuotas, QuotaAlteration, QuotaEntity } from './admin/security/quotas.ts'
export type { DelegationToken, NewDelegationToken } from './admin/security/tokens.ts'
export type { NewScramCredential, ScramCredential } from './admin/security/users.ts'
export type { CreatedTopic, NewPartitions, NewTopic, PartitionDetails, TopicDetails } from './admin/topics.ts'
export type {
  ActiveProducer,
  TransactionDescription,
  TransactionFilter,
  TransactionListing,
} from './admin/transactions.ts'
export type {
  PartitionVerification,
  ReplicaVerification,
  VerifyOptions,
  VerifyProgress,
} from './admin/verification/verify.ts'
export { Client } from './client.ts'
export {
  AbortableTransactionError,
  ClientError,
  type ClientErrorCode,
  ProducerFencedError,
} from './client-error.ts'
export type { ClientOptions, SslOptions } from './client-options.ts'
export type { Consumer, ManualAssignment, SeekPosition } from './consumer/consumer.ts'
export type { ConsumerOptions, RebalanceCallback } from './consumer/consumer-options.ts'
export {
  type ConsumerBatch,
  type ConsumerRecord,
  DecodeError,
  headerText,
  PartitionError,
  type PartitionProgress,
  type PositionReset,
} from './consumer/consumer-record.ts'
export type {
  Assignor,
  AssignorInput,
  GroupAssignment,
  MemberAssignment,
  MemberSubscription,
} from './group/assignor.ts'
export { assignors } from './group/assignors.ts'
export { ProcessingError } from './processing/failed-records.ts'
export type {
  ProcessContext,
  ProcessHandler,
  ProcessOptions,
  RetryOptions,
  TransformOptions,
} from './processing/processing-options.ts'
export type { TransformHandler } from './processing/transformer.ts'
export type { Partitioner } from './producer/partitioner.ts'
export {
  DeliveryError,
  type Producer,
  type ProducerOptions,
  type ProducerRecord,
  type RecordMetadata,
  type Transaction,
} from './producer/producer.ts'
export type { ShareConsumer } from './share/share-consumer.ts'
export type { ShareConsumerOptions, ShareOptions, WorkHandler, WorkOptions } from './share/share-options.ts'
export type { ShareRecord } from './share/share-record.ts'
export { defineTopic, type Serializer, type SerializerContext, serializers, type Topic } from './topic.ts'
export type {
  GroupMetadata,
  HeadersInput,
  OffsetToCommit,
  PartitionOffset,
  RecordHeaders,
  TopicPartition,
} from './types.ts'
