/**
 * How much a request of each API may contain. A request above its budget closes the connection while it is decoded.
 *
 * The budgets fit a request that names every partition of a cluster of 100,000, even if each has a topic of its own
 * with the longest legal name. An API that is not listed gets the smallest budget.
 */
import type { DecodeBudget } from '../../protocol/codec/budget.ts'
import type { Api } from '../../protocol/schema/message.ts'

const MiB = 1024 * 1024

const shortLists: DecodeBudget = {
  arrayLength: 2_000,
  elements: 10_000,
  taggedFields: 10_000,
  copiedBytes: 4 * MiB,
  longNameBytes: 4 * MiB,
}
/** Their handlers accept about 10,000 changes, and explain that limit to a client that sends somewhat more. */
const changes: DecodeBudget = { ...shortLists, arrayLength: 20_000, elements: 250_000, copiedBytes: 16 * MiB }
const everyPartition: DecodeBudget = {
  ...shortLists,
  arrayLength: 110_000,
  elements: 220_000,
  copiedBytes: 28 * MiB,
}
/** As many groups or transactional ids, with names of a usual length. */
const everyId: DecodeBudget = { ...everyPartition, copiedBytes: 8 * MiB }
/** Each partition has a list of its own, such as its replicas or configs, or appears in several lists. */
const everyPartitionInDetail: DecodeBudget = { ...everyPartition, elements: 550_000 }

const BUDGETS: Readonly<Record<string, DecodeBudget>> = {
  Produce: everyPartition,
  // A follower adds tagged fields to each partition.
  Fetch: { ...everyPartition, taggedFields: 330_000 },
  ListOffsets: everyPartition,
  Metadata: everyPartition,
  OffsetForLeaderEpoch: everyPartition,
  DeleteRecords: everyPartition,
  DescribeProducers: everyPartition,
  DescribeLogDirs: everyPartition,
  AlterReplicaLogDirs: everyPartition,
  DescribeTopicPartitions: everyPartition,

  FindCoordinator: everyId,
  JoinGroup: { ...shortLists, copiedBytes: everyPartition.copiedBytes },
  SyncGroup: everyPartition,
  AbsentMembers: everyPartition,
  StartTicket: everyPartition,
  FindReaders: everyPartition,
  ReportPositions: everyPartition,
  ForwardRequest: everyPartition,
  LeaveGroup: everyId,
  OffsetCommit: everyPartition,
  OffsetFetch: everyPartition,
  OffsetDelete: everyPartition,
  DescribeGroups: everyId,
  DeleteGroups: everyId,
  ConsumerGroupHeartbeat: everyPartitionInDetail,
  ConsumerGroupDescribe: everyId,
  StreamsGroupHeartbeat: everyPartitionInDetail,
  StreamsGroupDescribe: everyId,

  ShareGroupHeartbeat: everyPartition,
  ShareGroupDescribe: everyId,
  ShareFetch: everyPartitionInDetail,
  ShareAcknowledge: everyPartitionInDetail,
  DescribeShareGroupOffsets: everyPartition,
  AlterShareGroupOffsets: everyPartition,
  DeleteShareGroupOffsets: everyPartition,
  InitializeShareGroupState: everyPartition,
  ReadShareGroupState: everyPartition,
  WriteShareGroupState: everyPartition,
  DeleteShareGroupState: everyPartition,
  ReadShareGroupStateSummary: everyPartition,

  AddPartitionsToTxn: everyPartition,
  TxnOffsetCommit: everyPartition,
  WriteTxnMarkers: everyPartition,
  DescribeTransactions: everyId,
  ListTransactions: everyId,

  CreateTopics: changes,
  CreatePartitions: changes,
  DeleteTopics: everyPartition,
  ElectLeaders: everyPartition,
  AlterPartitionReassignments: everyPartitionInDetail,
  ListPartitionReassignments: everyPartition,
  DescribeConfigs: everyPartitionInDetail,
  AlterConfigs: everyPartitionInDetail,
  IncrementalAlterConfigs: everyPartitionInDetail,
  CreateAcls: changes,
  DeleteAcls: changes,
  AlterClientQuotas: changes,
  AlterUserScramCredentials: changes,
  DescribeUserScramCredentials: changes,

  Balance: everyPartition,
  ReplicaPush: everyPartition,
  Explain: everyPartition,
  Usage: changes,
}

export function requestBudget({ name }: Api): DecodeBudget {
  return BUDGETS[name] ?? shortLists
}
