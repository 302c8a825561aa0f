/**
 * What other modules need of the client, and `index.ts` cannot offer. It is not public. It has:
 * - the constructors that take a `Cluster`, so that a module can pass its own `world`,
 * - Sluice's own requests, such as backups, health and the balancer,
 * - the parts from which `sluice/kafkajs` and the simulator build other clients,
 * - admin calls for callers that need fields which `Admin` omits, or must not get its checks of arguments.
 *
 * Prefer a method of `Admin`. The tidy test caps this list.
 */

export { partitionName } from '../common/partitions.ts'
export { codecOfCode, compress, decompress } from '../protocol/compression/compression.ts'
export { type ErrorName, errorCode, isRetriable } from '../protocol/errors.ts'
export { abortable } from './abort.ts'
export { Admin } from './admin/admin.ts'
export { existingOnly, mayHaveApplied, numberOrNull, ONCE } from './admin/batch.ts'
export {
  awaitTopicRestore,
  beginTopicRestore,
  createRestorePoint,
  fetchBackupStatus,
  listRestorePoints,
  type PointChoice,
  type RestorePointListing,
  requestBucket,
  verifyRestorePoint,
} from './admin/cluster/backups.ts'
export {
  alterReassignments,
  describeBrokers,
  describedHosts,
  isCordoned,
  listReassignments,
  logDirectories,
  pendingMoves,
  quorumOf,
  requestElections,
} from './admin/cluster/cluster.ts'
export { describeFeatures } from './admin/cluster/features.ts'
export { clusterHealth, healthProblems, restartVerdict } from './admin/cluster/health.ts'
export {
  addNode,
  awaitDrained,
  cordon,
  drainPlan,
  removeNode,
  replicationFactorPlan,
} from './admin/cluster/node-changes.ts'
export {
  type AnyResource,
  type ConfigChange,
  type ConfigEntry,
  changeConfigs,
  type DescribedResource,
  describeConfigs,
  fetchConfigs,
  type ResourceKind,
  replaceConfigs,
} from './admin/configs.ts'
export type { Explanation, Finding } from './admin/explain/explanation.ts'
export { explainGroup } from './admin/explain/group.ts'
export { explainTopic } from './admin/explain/partitions.ts'
export { GROUP_TYPES } from './admin/groups/group-details.ts'
export {
  describeGroup,
  type GroupDescription,
  type GroupLag,
  lagTotals,
  type PartitionProgress,
  surveyGroups,
} from './admin/groups/group-lag.ts'
export { alterGroupOffsets } from './admin/groups/group-offsets.ts'
export {
  deleteGroups,
  describeClassicGroups,
  fetchGroupType,
  listAllGroups,
} from './admin/groups/groups.ts'
export { alterPositions, type GroupPosition, listPositions } from './admin/groups/positions.ts'
export {
  fetchCreationWarnings,
  fetchMinIsrs,
  fetchRestartWarnings,
  type PlannedReplication,
} from './admin/min-isr.ts'
export { deleteRecords, type ListOffsetsOptions, listOffsets } from './admin/offsets.ts'
export { awaitPropagation } from './admin/propagation.ts'
export { callBalancer } from './admin/reassignment/balancer.ts'
export { formatReassignments, parseReassignments } from './admin/reassignment/file.ts'
export {
  type PartitionMove,
  type PlacedPartition,
  placesOf,
  planMoves,
  TooFewBrokers,
} from './admin/reassignment/plan.ts'
export { OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from './admin/security/acl-names.ts'
export {
  type AclBinding,
  createBindings,
  deleteBindings,
  listAcls,
  readAuthorizerConfigs,
} from './admin/security/acls.ts'
export {
  describeUsers,
  nameOfMechanism,
  setCredentials,
  type UserCredential,
} from './admin/security/users.ts'
export {
  createPartitions,
  createTopics,
  deleteTopics,
  describePartitions,
  describeTopics,
  type PartitionDescription,
  type TopicLayout,
} from './admin/topics.ts'
export { findHangingTransactions, listAllTransactions } from './admin/transactions.ts'
export { type DiscardReport, discardCorruptRecords } from './admin/verification/discard.ts'
export { brokerError, isLoginRefused } from './client-error.ts'
export { type ClientWorld, Cluster, type ClusterOptions, type Lane, type TopicMetadata } from './cluster.ts'
export type { BatchSummary } from './consumer/batch-summary.ts'
export { Consumer } from './consumer/consumer.ts'
export type { ResetReason } from './consumer/consumer-context.ts'
export { FETCH_BYTES_MAX } from './consumer/consumer-options.ts'
export { describeReset } from './consumer/consumer-record.ts'
export { EARLIEST, LATEST, lookUpOffset } from './consumer/list-offsets.ts'
export { PartitionReader, type ReadBatch } from './consumer/partition-reader.ts'
export type { PartitionState, SeekTarget } from './consumer/partition-state.ts'
export { decodeRecordSet, type Position } from './consumer/record-set.ts'
export { basicAssignment, basicSubscription } from './group/basic-payloads.ts'
export {
  ClassicMember,
  type Generation,
  isFenced,
  isRebalancing,
  type JoinedGroup,
  type JoinProtocol,
} from './group/classic-member.ts'
export { ClassicMembership } from './group/classic-membership.ts'
export { Condition, isRetriableError } from './group/condition.ts'
export {
  assignPartitions,
  CONSUMER_PROTOCOL_TYPE,
  decodeAssignment,
  decodeSubscriptions,
  encodeSubscription,
} from './group/consumer-protocol.ts'
export { isMembershipError } from './group/membership.ts'
export { commitOffsets, committedOffsets } from './group/offsets.ts'
export { byTopic, without } from './group/partitions.ts'
export { reportPositions } from './group/report-positions.ts'
export { optionRemedies, type Remedies } from './network/remedies.ts'
export { createApplicationCluster, createNodeClientWorld } from './node-world.ts'
export { checkOptions, invalidOption, requireOptions } from './options.ts'
export { failedRecord } from './processing/failed-records.ts'
export { isTransient } from './processing/lifetime.ts'
export { type AtomicRequest, MissingPartitionError } from './producer/atomic-send.ts'
export { failuresIn, refusalsIn } from './producer/delivery-error.ts'
export { partitionOfKey, roundRobinPartitioner } from './producer/partitioner.ts'
export { Producer } from './producer/producer.ts'
export type { RetrySchedule, SendSettings } from './producer/producer-options.ts'
export {
  type ConsumerGroup,
  type TransactionProtocol,
  TransactionRequests,
} from './producer/transaction-requests.ts'
export { ConsumerSpans } from './tracing/consumer-spans.ts'
export { errorTypeOf } from './tracing/conventions.ts'
export { traceSend } from './tracing/send-spans.ts'
