/**
 * Where each API is served for a client of a shared address, and up to which version.
 *
 * The newer versions would need leader epochs, leader hints or KIP-890, none of which one broker can offer for many.
 */
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import { TRANSACTIONS_TOPIC } from '../../coordinators/transactions/add-partitions.ts'

export interface CoordinatorRoute {
  readonly at: 'coordinator'
  readonly topic: string
  /** The request's field with the group id or transactional id, or with a list of them. If it is null, any node serves it. */
  readonly key: string
  /** For a list of ids: the response's field with a result for each. */
  readonly results?: string
  /** The coordinator may hold the request for as long as a rebalance lasts. */
  readonly isLongPoll?: boolean
  /** A copy that arrives late could act on the next transaction, so a request without a response is not sent again. */
  readonly isSentOnce?: boolean
}

export interface ListRoute {
  readonly at: 'all nodes'
  readonly topic: string
  /** The response's list, and the field that identifies its entries. */
  readonly results: string
  readonly key: string
}

/** The handlers themselves forward to the leaders and to the controller. */
export type Route = { readonly maxVersion?: number } & (
  | { readonly at: 'here' | 'leaders' | 'controller' | 'nowhere' }
  | CoordinatorRoute
  | ListRoute
)

const here: Route = { at: 'here' }
const controller: Route = { at: 'controller' }
const nowhere: Route = { at: 'nowhere' }
const group: CoordinatorRoute = { at: 'coordinator', topic: OFFSETS_TOPIC, key: 'groupId' }
const transaction: CoordinatorRoute = { at: 'coordinator', topic: TRANSACTIONS_TOPIC, key: 'transactionalId' }
const inTransaction: Route = { ...transaction, isSentOnce: true, maxVersion: 3 }

export const ROUTES: Readonly<Record<string, Route>> = {
  ApiVersions: here,
  SaslHandshake: here,
  SaslAuthenticate: here,
  Metadata: { at: 'here', maxVersion: 6 },
  FindCoordinator: { at: 'here', maxVersion: 3 },
  DescribeConfigs: here,
  ListConfigResources: here,
  DescribeAcls: here,
  DescribeClientQuotas: here,
  DescribeUserScramCredentials: here,
  DescribeDelegationToken: here,
  DescribeQuorum: here,
  ListPartitionReassignments: here,
  DescribeHealth: here,

  Produce: { at: 'leaders', maxVersion: 7 },
  Fetch: { at: 'leaders', maxVersion: 11 },
  ListOffsets: { at: 'leaders', maxVersion: 3 },
  DeleteRecords: { at: 'leaders', maxVersion: 1 },

  JoinGroup: { ...group, isLongPoll: true },
  SyncGroup: { ...group, isLongPoll: true },
  Heartbeat: group,
  LeaveGroup: group,
  OffsetCommit: { ...group, maxVersion: 8 },
  OffsetFetch: { ...group, maxVersion: 7 },
  OffsetDelete: group,
  DescribeGroups: { ...group, key: 'groups', results: 'groups' },
  DeleteGroups: { ...group, key: 'groupsNames', results: 'results' },
  TxnOffsetCommit: { ...group, isSentOnce: true, maxVersion: 3 },
  InitProducerId: { ...transaction, maxVersion: 4 },
  AddPartitionsToTxn: { ...inTransaction, key: 'v3AndBelowTransactionalId' },
  AddOffsetsToTxn: inTransaction,
  EndTxn: inTransaction,
  DescribeTransactions: { ...transaction, key: 'transactionalIds', results: 'transactionStates' },

  ListGroups: { at: 'all nodes', topic: OFFSETS_TOPIC, results: 'groups', key: 'groupId' },
  ListTransactions: {
    at: 'all nodes',
    topic: TRANSACTIONS_TOPIC,
    results: 'transactionStates',
    key: 'transactionalId',
  },

  CreateTopics: controller,
  DeleteTopics: controller,
  CreatePartitions: controller,
  AlterConfigs: controller,
  IncrementalAlterConfigs: controller,
  CreateAcls: controller,
  DeleteAcls: controller,
  AlterClientQuotas: controller,
  AlterUserScramCredentials: controller,
  CreateDelegationToken: controller,
  RenewDelegationToken: controller,
  ExpireDelegationToken: controller,
  ElectLeaders: controller,
  AlterPartitionReassignments: controller,
  UnregisterBroker: controller,
  UpdateFeatures: controller,
  AddRaftVoter: controller,
  RemoveRaftVoter: controller,
  Balance: controller,
  ReserveRestart: controller,

  // Clients fall back to Metadata.
  DescribeCluster: nowhere,
  DescribeTopicPartitions: nowhere,

  // These need topic ids in Metadata.
  ConsumerGroupHeartbeat: nowhere,
  ConsumerGroupDescribe: nowhere,
  StreamsGroupHeartbeat: nowhere,
  StreamsGroupDescribe: nowhere,
  ShareGroupHeartbeat: nowhere,
  ShareGroupDescribe: nowhere,
  ShareFetch: nowhere,
  ShareAcknowledge: nowhere,
  DescribeShareGroupOffsets: nowhere,
  AlterShareGroupOffsets: nowhere,
  DeleteShareGroupOffsets: nowhere,

  // These concern one node, and a client cannot choose it.
  OffsetForLeaderEpoch: nowhere,
  DescribeProducers: nowhere,
  WriteTxnMarkers: nowhere,
  DescribeLogDirs: nowhere,
  AlterReplicaLogDirs: nowhere,
  CheckNode: nowhere,
  Explain: nowhere,
  Usage: nowhere,
  Backup: nowhere,
  ManageBucket: nowhere,
  VerifyReplica: nowhere,
  DigestReplica: nowhere,
  DiscardCorrupt: nowhere,

  // Only brokers send these.
  AbsentMembers: nowhere,
  BackupStep: nowhere,
  DrainProducers: nowhere,
  ForwardRequest: nowhere,
  ReadReplica: nowhere,
  ReplicaPush: nowhere,
  InitializeShareGroupState: nowhere,
  ReadShareGroupState: nowhere,
  WriteShareGroupState: nowhere,
  DeleteShareGroupState: nowhere,
  ReadShareGroupStateSummary: nowhere,
}

/** Returns -1 for an API that a shared address does not offer. */
export function maxSharedVersion(apiName: string): number {
  const route = ROUTES[apiName] ?? nowhere
  return route.at === 'nowhere' ? -1 : (route.maxVersion ?? Number.POSITIVE_INFINITY)
}
