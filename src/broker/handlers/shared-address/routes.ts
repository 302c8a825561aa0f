/**
 * Where each API is served for a client of a shared address, and up to which version.
 *
 * The newer versions would need leader epochs, leader hints or KIP-890, none of which one broker can offer for many.
 *
 * Sluice's own client names a node in its handshake, and sees the true brokers and the topics' ids. Its requests that concern one
 * node go to that node.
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
export type Route = {
  readonly maxVersion?: number
  /** Replaces the route, and lifts its limit on versions, for a client that has named a node. */
  readonly ifNamed?: 'here' | 'named node'
} & ({ readonly at: 'here' | 'leaders' | 'controller' | 'nowhere' } | CoordinatorRoute | ListRoute)

const here: Route = { at: 'here' }
const controller: Route = { at: 'controller' }
const nowhere: Route = { at: 'nowhere' }
const perNode = { ifNamed: 'named node' } as const
const onlyPerNode: Route = { ...nowhere, ...perNode }
const group: CoordinatorRoute = { at: 'coordinator', topic: OFFSETS_TOPIC, key: 'groupId' }
const transaction: CoordinatorRoute = { at: 'coordinator', topic: TRANSACTIONS_TOPIC, key: 'transactionalId' }
const inTransaction: Route = { ...transaction, isSentOnce: true, maxVersion: 3 }

export const ROUTES: Readonly<Record<string, Route>> = {
  ApiVersions: { ...here, ...perNode },
  SaslHandshake: here,
  SaslAuthenticate: here,
  Metadata: { at: 'here', maxVersion: 6, ifNamed: 'here' },
  FindCoordinator: { at: 'here', maxVersion: 3 },
  DescribeConfigs: { ...here, ...perNode },
  ListConfigResources: here,
  DescribeAcls: here,
  DescribeClientQuotas: here,
  DescribeUserScramCredentials: here,
  DescribeDelegationToken: here,
  DescribeQuorum: here,
  ListPartitionReassignments: here,
  DescribeHealth: { ...here, ...perNode },

  Produce: { at: 'leaders', maxVersion: 7 },
  Fetch: { at: 'leaders', maxVersion: 11 },
  ListOffsets: { at: 'leaders', maxVersion: 3, ...perNode },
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

  ListGroups: { at: 'all nodes', topic: OFFSETS_TOPIC, results: 'groups', key: 'groupId', ...perNode },
  ListTransactions: {
    at: 'all nodes',
    topic: TRANSACTIONS_TOPIC,
    results: 'transactionStates',
    key: 'transactionalId',
    ...perNode,
  },

  CreateTopics: controller,
  DeleteTopics: controller,
  CreatePartitions: controller,
  AlterConfigs: { ...controller, ...perNode },
  IncrementalAlterConfigs: { ...controller, ...perNode },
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
  DescribeCluster: { ...nowhere, ifNamed: 'here' },
  DescribeTopicPartitions: { ...nowhere, ifNamed: 'here' },

  // These need topic ids in Metadata.
  ConsumerGroupHeartbeat: nowhere,
  ConsumerGroupDescribe: onlyPerNode,
  StreamsGroupHeartbeat: nowhere,
  StreamsGroupDescribe: onlyPerNode,
  ShareGroupHeartbeat: nowhere,
  ShareGroupDescribe: onlyPerNode,
  ShareFetch: nowhere,
  ShareAcknowledge: nowhere,
  DescribeShareGroupOffsets: onlyPerNode,
  AlterShareGroupOffsets: onlyPerNode,
  DeleteShareGroupOffsets: onlyPerNode,

  // These concern one node, and other clients cannot choose it.
  OffsetForLeaderEpoch: onlyPerNode,
  DescribeProducers: onlyPerNode,
  WriteTxnMarkers: onlyPerNode,
  DescribeLogDirs: onlyPerNode,
  AlterReplicaLogDirs: onlyPerNode,
  CheckNode: onlyPerNode,
  Explain: onlyPerNode,
  Usage: onlyPerNode,
  Backup: onlyPerNode,
  ManageBucket: onlyPerNode,
  VerifyReplica: onlyPerNode,
  DigestReplica: onlyPerNode,
  DiscardCorrupt: onlyPerNode,

  // Only brokers send these.
  AbsentMembers: nowhere,
  BackupStep: nowhere,
  DrainProducers: nowhere,
  ForwardRequest: nowhere,
  ReadReplica: nowhere,
  ReplicaPush: nowhere,
  StartTicket: nowhere,
  InitializeShareGroupState: nowhere,
  ReadShareGroupState: nowhere,
  WriteShareGroupState: nowhere,
  DeleteShareGroupState: nowhere,
  ReadShareGroupStateSummary: nowhere,
}

/** Returns -1 for an API that a shared address does not offer. */
export function maxSharedVersion(apiName: string, namesNode: boolean): number {
  const route = ROUTES[apiName] ?? nowhere
  if (namesNode && route.ifNamed !== undefined) return Number.POSITIVE_INFINITY
  return route.at === 'nowhere' ? -1 : (route.maxVersion ?? Number.POSITIVE_INFINITY)
}

/** Whether ForwardRequest may carry the API. */
export function isForwardable(apiName: string): boolean {
  const { at, ifNamed } = ROUTES[apiName] ?? nowhere
  return at === 'coordinator' || at === 'all nodes' || ifNamed === 'named node'
}
