/**
 * Where each API is served for a client of a shared address or a gateway, and up to which version.
 *
 * A shared address offers at least what Kafka 2.3 does. The newer versions would need topic ids, leader hints or KIP-890, none of
 * which one broker can offer for many.
 *
 * Sluice's own client names a node in its handshake, and sees the true brokers and the topics' ids. Its requests that concern one
 * node go to that node.
 */

import { LAST_FORWARDED_TRANSACTION_VERSION } from '../../../coordination/client-profile.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import { TRANSACTIONS_TOPIC } from '../../coordinators/transactions/add-partitions.ts'
import type { Call } from '../common/handler.ts'

export interface CoordinatorRoute {
  readonly at: 'coordinator'
  readonly topic: string
  /** The request's field with the group id or transactional id, or with a list of them. If it is null, any node serves it. */
  readonly key: string
  /** For a list of ids: the response's field with a result for each. */
  readonly results?: string
  /** The coordinator may hold the request for as long as a rebalance lasts. */
  readonly isLongPoll?: boolean
  /** A client may send the request and disconnect at once. */
  readonly outlivesClient?: boolean
  /**
   * A former coordinator forwards it for a member that needs help to rejoin. That member does not repeat it at the new one, so the
   * group would get its handled records again, or wait for its session.
   */
  readonly followsMove?: boolean
  /** For a request within a transaction: the fields that name its producer. A late copy of it is refused. */
  readonly producer?: { readonly idKey: string; readonly epochKey: string }
}

export interface LeadersRoute {
  readonly at: 'leaders'
  /** The fields that name a topic and a partition, in the request and the response. */
  readonly topicKey: string
  readonly indexKey: string
}

export interface ListRoute {
  readonly at: 'all coordinators'
  readonly topic: string
  /** The response's list, and the field that identifies its entries. */
  readonly results: string
  readonly key: string
}

/** The handlers themselves forward records, and requests for the controller. */
export type Route = {
  readonly maxVersion?: number
  /** A gateway follows the route too, up to this version. */
  readonly maxGatewayVersion?: number
  /** Replaces the route, and lifts its limit on versions, for a client that has named a node. */
  readonly ifNamed?: 'here' | 'named node'
} & (
  | { readonly at: 'here' | 'records' | 'controller' | 'log dirs' | 'nowhere' }
  | LeadersRoute
  | CoordinatorRoute
  | ListRoute
)

const here: Route = { at: 'here' }
const controller: Route = { at: 'controller' }
const nowhere: Route = { at: 'nowhere' }
const perNode = { ifNamed: 'named node' } as const
const onlyPerNode: Route = { ...nowhere, ...perNode }
const group: CoordinatorRoute = { at: 'coordinator', topic: OFFSETS_TOPIC, key: 'groupId' }
const transaction: CoordinatorRoute = { at: 'coordinator', topic: TRANSACTIONS_TOPIC, key: 'transactionalId' }
const leaders: LeadersRoute = { at: 'leaders', topicKey: 'name', indexKey: 'partitionIndex' }
/** kafkajs does not retry these requests, so a gateway hides a move of their coordinator. */
const inTransaction = {
  producer: { idKey: 'transactionalId', epochKey: 'producerEpoch' },
  maxVersion: 3,
  maxGatewayVersion: LAST_FORWARDED_TRANSACTION_VERSION,
} as const

export const ROUTES: Readonly<Record<string, Route>> = {
  ApiVersions: { ...here, ...perNode },
  SaslHandshake: here,
  SaslAuthenticate: here,
  Metadata: { at: 'here', maxVersion: 8, ifNamed: 'here' },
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

  Produce: { at: 'records', maxVersion: 7 },
  Fetch: { at: 'records', maxVersion: 11 },
  ListOffsets: { ...leaders, maxVersion: 5, maxGatewayVersion: 3, ...perNode },
  DeleteRecords: { ...leaders, maxVersion: 1, maxGatewayVersion: 1 },
  OffsetForLeaderEpoch: { ...leaders, topicKey: 'topic', indexKey: 'partition', maxVersion: 3, ...perNode },
  DescribeLogDirs: { at: 'log dirs', ...perNode },
  AlterReplicaLogDirs: { at: 'log dirs', ...perNode },

  JoinGroup: { ...group, isLongPoll: true },
  SyncGroup: { ...group, isLongPoll: true },
  Heartbeat: group,
  LeaveGroup: { ...group, outlivesClient: true, followsMove: true },
  OffsetCommit: { ...group, maxVersion: 8, followsMove: true },
  OffsetFetch: { ...group, maxVersion: 7 },
  OffsetDelete: group,
  ReportPositions: group,
  DescribeGroups: { ...group, key: 'groups', results: 'groups' },
  DeleteGroups: { ...group, key: 'groupsNames', results: 'results' },
  TxnOffsetCommit: { ...group, ...inTransaction },
  InitProducerId: { ...transaction, maxVersion: 4 },
  AddPartitionsToTxn: {
    ...transaction,
    ...inTransaction,
    key: 'v3AndBelowTransactionalId',
    producer: { idKey: 'v3AndBelowTransactionalId', epochKey: 'v3AndBelowProducerEpoch' },
  },
  AddOffsetsToTxn: { ...transaction, ...inTransaction },
  EndTxn: { ...transaction, ...inTransaction },
  DescribeTransactions: { ...transaction, key: 'transactionalIds', results: 'transactionStates' },

  ListGroups: { at: 'all coordinators', topic: OFFSETS_TOPIC, results: 'groups', key: 'groupId', ...perNode },
  ListTransactions: {
    at: 'all coordinators',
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
  DescribeProducers: onlyPerNode,
  WriteTxnMarkers: onlyPerNode,
  CheckNode: onlyPerNode,
  DescribeLogins: onlyPerNode,
  Explain: onlyPerNode,
  DescribeLag: onlyPerNode,
  MoveGroup: onlyPerNode,
  PauseGroup: onlyPerNode,
  IsolateRecord: onlyPerNode,
  Usage: onlyPerNode,
  Backup: onlyPerNode,
  ManageBucket: onlyPerNode,
  VerifyReplica: onlyPerNode,
  DigestReplica: onlyPerNode,
  DiscardCorrupt: onlyPerNode,

  // Only brokers send these.
  AbsentMembers: nowhere,
  BackupStep: nowhere,
  ForwardRequest: nowhere,
  ReadBacklog: nowhere,
  FindReaders: nowhere,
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
  return at === 'coordinator' || at === 'leaders' || ifNamed === 'named node'
}

/** Where the request of this call is served. A request is forwarded only once, so none can loop. */
export function destinationOf(
  route: Route,
  { broker, connection, apiVersion, forwardedFor }: Call<never>,
): Route['at'] | 'named node' {
  const { view, namedNodeId } = connection
  if (view === 'cluster' || forwardedFor !== undefined) return 'here'
  if (view === 'gateway')
    return apiVersion <= (route.maxGatewayVersion ?? -1) && broker.gateway.isForwarding ? route.at : 'here'
  if (namedNodeId === null || route.ifNamed === undefined) return route.at
  return namedNodeId < 0 ? 'here' : route.ifNamed
}
