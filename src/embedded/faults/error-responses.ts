/** The error response that a fault injects, for each API that the broker serves. A test fails if a handler has no entry. */

import { absentMembersError } from '../../broker/handlers/absent-members.ts'
import { backupError } from '../../broker/handlers/backup.ts'
import { errorResponses } from '../../broker/handlers/common/error-responses.ts'
import { startTicketError } from '../../broker/handlers/consumers/start-ticket-requests.ts'
import { describeHealthError } from '../../broker/handlers/describe-health.ts'
import { explainError } from '../../broker/handlers/explain.ts'
import { findReadersError, reportPositionsError } from '../../broker/handlers/groups/commitless-reads.ts'
import { holdError } from '../../broker/handlers/groups/holds.ts'
import { describeLagError, readBacklogError } from '../../broker/handlers/groups/lag.ts'
import { readReplicaError } from '../../broker/handlers/read-replica.ts'
import { replicaPushError } from '../../broker/handlers/replica-push.ts'
import { forwardRequestError } from '../../broker/handlers/routing/node-requests.ts'
import { usageError } from '../../broker/handlers/usage.ts'
import { verificationError } from '../../broker/handlers/verification.ts'
import { describeAclsError } from '../../coordination/acls/describe-acls.ts'
import { describeScramError } from '../../coordination/scram/describe-credentials.ts'
import { backup, backupStep } from '../../protocol/extensions/backup.ts'
import { balance } from '../../protocol/extensions/balance.ts'
import { manageBucket } from '../../protocol/extensions/bucket.ts'
import { checkNode } from '../../protocol/extensions/check-node.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import { describeLogins } from '../../protocol/extensions/describe-logins.ts'
import { explain } from '../../protocol/extensions/explain.ts'
import { forwardRequest } from '../../protocol/extensions/forward-request.ts'
import { absentMembers } from '../../protocol/extensions/groups/absent-members.ts'
import { findReaders, reportPositions } from '../../protocol/extensions/groups/commitless-reads.ts'
import { isolateRecord, moveGroup, pauseGroup } from '../../protocol/extensions/groups/group-holds.ts'
import { describeLag, readBacklog } from '../../protocol/extensions/groups/group-lag.ts'
import { startTicket } from '../../protocol/extensions/groups/start-ticket.ts'
import { readReplica } from '../../protocol/extensions/read-replica.ts'
import { replicaPush } from '../../protocol/extensions/replica-push.ts'
import { reserveRestart } from '../../protocol/extensions/reserve-restart.ts'
import { usage } from '../../protocol/extensions/usage.ts'
import { digestReplica, discardCorrupt, verifyReplica } from '../../protocol/extensions/verification.ts'
import { addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { addRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import { alterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { alterConfigs } from '../../protocol/messages/alter-configs.ts'
import { alterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from '../../protocol/messages/alter-replica-log-dirs.ts'
import { alterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { alterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { consumerGroupDescribe } from '../../protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../protocol/messages/consumer-group-heartbeat.ts'
import { createAcls } from '../../protocol/messages/create-acls.ts'
import { createPartitions } from '../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { deleteAcls } from '../../protocol/messages/delete-acls.ts'
import { deleteGroups } from '../../protocol/messages/delete-groups.ts'
import { deleteRecords } from '../../protocol/messages/delete-records.ts'
import { deleteShareGroupOffsets } from '../../protocol/messages/delete-share-group-offsets.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { describeAcls } from '../../protocol/messages/describe-acls.ts'
import { describeClientQuotas } from '../../protocol/messages/describe-client-quotas.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import { describeGroups } from '../../protocol/messages/describe-groups.ts'
import { describeLogDirs } from '../../protocol/messages/describe-log-dirs.ts'
import { describeProducers } from '../../protocol/messages/describe-producers.ts'
import { describeQuorum } from '../../protocol/messages/describe-quorum.ts'
import { describeShareGroupOffsets } from '../../protocol/messages/describe-share-group-offsets.ts'
import { describeTopicPartitions } from '../../protocol/messages/describe-topic-partitions.ts'
import { describeTransactions } from '../../protocol/messages/describe-transactions.ts'
import { describeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import { electLeaders } from '../../protocol/messages/elect-leaders.ts'
import { endTxn } from '../../protocol/messages/end-txn.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../protocol/messages/heartbeat.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { initProducerId } from '../../protocol/messages/init-producer-id.ts'
import { joinGroup } from '../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../protocol/messages/leave-group.ts'
import { listConfigResources } from '../../protocol/messages/list-config-resources.ts'
import { listGroups } from '../../protocol/messages/list-groups.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { listPartitionReassignments } from '../../protocol/messages/list-partition-reassignments.ts'
import { listTransactions } from '../../protocol/messages/list-transactions.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { offsetForLeaderEpoch } from '../../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { removeRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import { saslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { shareGroupDescribe } from '../../protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../protocol/messages/share-group-heartbeat.ts'
import { streamsGroupDescribe } from '../../protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../protocol/messages/streams-group-heartbeat.ts'
import { syncGroup } from '../../protocol/messages/sync-group.ts'
import { txnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import { unregisterBroker } from '../../protocol/messages/unregister-broker.ts'
import { updateFeatures } from '../../protocol/messages/update-features.ts'
import { writeTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import { commandResponder, type ErrorResponder, responder } from './responders/responder.ts'
import { shareResponders } from './responders/share.ts'
import { tokenResponders } from './responders/tokens.ts'

export type { ErrorContext, ErrorResponder } from './responders/responder.ts'

/** Keyed by the protocol's API names. */
export const errorResponders = {
  Produce: responder(produce, errorResponses.Produce),
  Fetch: responder(fetch, errorResponses.Fetch),
  ListOffsets: responder(listOffsets, errorResponses.ListOffsets),
  Metadata: responder(metadata, errorResponses.Metadata),
  OffsetCommit: responder(offsetCommit, errorResponses.OffsetCommit),
  OffsetFetch: responder(offsetFetch, errorResponses.OffsetFetch),
  ListGroups: responder(listGroups, errorResponses.ListGroups),
  DescribeGroups: responder(describeGroups, errorResponses.DescribeGroups),
  FindCoordinator: responder(findCoordinator, errorResponses.FindCoordinator),
  JoinGroup: responder(joinGroup, errorResponses.JoinGroup),
  Heartbeat: responder(heartbeat, errorResponses.Heartbeat),
  LeaveGroup: responder(leaveGroup, errorResponses.LeaveGroup),
  SyncGroup: responder(syncGroup, errorResponses.SyncGroup),
  ConsumerGroupHeartbeat: responder(consumerGroupHeartbeat, errorResponses.ConsumerGroupHeartbeat),
  ConsumerGroupDescribe: responder(consumerGroupDescribe, errorResponses.ConsumerGroupDescribe),
  ShareGroupHeartbeat: responder(shareGroupHeartbeat, errorResponses.ShareGroupHeartbeat),
  ShareGroupDescribe: responder(shareGroupDescribe, errorResponses.ShareGroupDescribe),
  DescribeShareGroupOffsets: responder(describeShareGroupOffsets, errorResponses.DescribeShareGroupOffsets),
  AlterShareGroupOffsets: responder(alterShareGroupOffsets, errorResponses.AlterShareGroupOffsets),
  DeleteShareGroupOffsets: responder(deleteShareGroupOffsets, errorResponses.DeleteShareGroupOffsets),
  StreamsGroupHeartbeat: responder(streamsGroupHeartbeat, errorResponses.StreamsGroupHeartbeat),
  StreamsGroupDescribe: responder(streamsGroupDescribe, errorResponses.StreamsGroupDescribe),
  ApiVersions: responder(apiVersions, errorResponses.ApiVersions),
  CreateTopics: commandResponder(createTopics),
  DeleteTopics: commandResponder(deleteTopics),
  DeleteRecords: responder(deleteRecords, errorResponses.DeleteRecords),
  InitProducerId: responder(initProducerId, errorResponses.InitProducerId),
  OffsetForLeaderEpoch: responder(offsetForLeaderEpoch, errorResponses.OffsetForLeaderEpoch),
  DescribeConfigs: responder(describeConfigs, errorResponses.DescribeConfigs),
  AlterConfigs: responder(alterConfigs, errorResponses.AlterConfigs),
  AlterReplicaLogDirs: responder(alterReplicaLogDirs, errorResponses.AlterReplicaLogDirs),
  DescribeLogDirs: responder(describeLogDirs, errorResponses.DescribeLogDirs),
  CreatePartitions: commandResponder(createPartitions),
  DeleteGroups: responder(deleteGroups, errorResponses.DeleteGroups),
  IncrementalAlterConfigs: commandResponder(incrementalAlterConfigs),
  OffsetDelete: responder(offsetDelete, errorResponses.OffsetDelete),
  DescribeCluster: responder(describeCluster, errorResponses.DescribeCluster),
  ListConfigResources: responder(listConfigResources, errorResponses.ListConfigResources),
  DescribeTopicPartitions: responder(describeTopicPartitions, errorResponses.DescribeTopicPartitions),
  ElectLeaders: responder(electLeaders, errorResponses.ElectLeaders),
  AlterPartitionReassignments: commandResponder(alterPartitionReassignments),
  ListPartitionReassignments: responder(
    listPartitionReassignments,
    errorResponses.ListPartitionReassignments,
  ),
  DescribeQuorum: commandResponder(describeQuorum),
  UnregisterBroker: commandResponder(unregisterBroker),
  UpdateFeatures: commandResponder(updateFeatures),
  AddRaftVoter: commandResponder(addRaftVoter),
  RemoveRaftVoter: commandResponder(removeRaftVoter),
  AddPartitionsToTxn: responder(addPartitionsToTxn, errorResponses.AddPartitionsToTxn),
  AddOffsetsToTxn: responder(addOffsetsToTxn, errorResponses.AddOffsetsToTxn),
  EndTxn: responder(endTxn, errorResponses.EndTxn),
  WriteTxnMarkers: responder(writeTxnMarkers, errorResponses.WriteTxnMarkers),
  TxnOffsetCommit: responder(txnOffsetCommit, errorResponses.TxnOffsetCommit),
  DescribeProducers: responder(describeProducers, errorResponses.DescribeProducers),
  DescribeTransactions: responder(describeTransactions, errorResponses.DescribeTransactions),
  ListTransactions: responder(listTransactions, errorResponses.ListTransactions),
  DescribeAcls: responder(describeAcls, describeAclsError),
  Balance: commandResponder(balance),
  ReserveRestart: commandResponder(reserveRestart),
  DescribeLogins: responder(describeLogins, describeHealthError),
  CheckNode: responder(checkNode, describeHealthError),
  DescribeHealth: responder(describeHealth, describeHealthError),
  Usage: responder(usage, usageError),
  Backup: responder(backup, backupError),
  ManageBucket: responder(manageBucket, backupError),
  BackupStep: responder(backupStep, backupError),
  ReplicaPush: responder(replicaPush, replicaPushError),
  ForwardRequest: responder(forwardRequest, forwardRequestError),
  AbsentMembers: responder(absentMembers, absentMembersError),
  StartTicket: responder(startTicket, startTicketError),
  ReadReplica: responder(readReplica, readReplicaError),
  Explain: responder(explain, explainError),
  DescribeLag: responder(describeLag, describeLagError),
  ReadBacklog: responder(readBacklog, readBacklogError),
  FindReaders: responder(findReaders, findReadersError),
  ReportPositions: responder(reportPositions, reportPositionsError),
  MoveGroup: responder(moveGroup, holdError),
  PauseGroup: responder(pauseGroup, holdError),
  IsolateRecord: responder(isolateRecord, holdError),
  VerifyReplica: responder(verifyReplica, verificationError),
  DigestReplica: responder(digestReplica, verificationError),
  DiscardCorrupt: responder(discardCorrupt, verificationError),
  CreateAcls: commandResponder(createAcls),
  DeleteAcls: commandResponder(deleteAcls),
  SaslHandshake: responder(saslHandshake, (_request, errorCode) => ({ errorCode, mechanisms: [] })),
  SaslAuthenticate: responder(saslAuthenticate, (_request, errorCode, errorMessage) => ({
    errorCode,
    errorMessage,
    authBytes: Buffer.alloc(0),
  })),
  DescribeUserScramCredentials: responder(describeUserScramCredentials, (request, errorCode, errorMessage) =>
    describeScramError(request, { errorCode, errorMessage }),
  ),
  AlterUserScramCredentials: commandResponder(alterUserScramCredentials),
  DescribeClientQuotas: responder(describeClientQuotas, (_request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage,
    entries: null,
  })),
  AlterClientQuotas: commandResponder(alterClientQuotas),
  ...tokenResponders,
  ...shareResponders,
} satisfies Readonly<Record<string, ErrorResponder>>

/** The APIs that faults can be injected into: all that the broker serves. */
export type ApiName = keyof typeof errorResponders
