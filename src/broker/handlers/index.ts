/** The handlers of all APIs that the broker serves. ApiVersions is derived from this list. */

import { absentMembersHandler } from './absent-members.ts'
import { addOffsetsToTxnHandler } from './add-offsets-to-txn.ts'
import { addPartitionsToTxnHandler } from './add-partitions-to-txn.ts'
import { alterConfigsHandler } from './alter-configs.ts'
import { alterPartitionReassignmentsHandler } from './alter-partition-reassignments.ts'
import { alterReplicaLogDirsHandler } from './alter-replica-log-dirs.ts'
import { apiVersionsHandler } from './api-versions.ts'
import { backupHandler, backupStepHandler } from './backup.ts'
import { balanceHandler } from './balance.ts'
import { checkNodeHandler } from './check-node.ts'
import type { Handler } from './common/handler.ts'
import { startTicketHandler } from './consumers/start-ticket-requests.ts'
import { createPartitionsHandler } from './create-partitions.ts'
import { createTopicsHandler } from './create-topics.ts'
import { deleteGroupsHandler } from './delete-groups.ts'
import { deleteRecordsHandler } from './delete-records.ts'
import { deleteTopicsHandler } from './delete-topics.ts'
import { describeClusterHandler } from './describe-cluster.ts'
import { describeConfigsHandler } from './describe-configs.ts'
import { describeGroupsHandler } from './describe-groups.ts'
import { describeHealthHandler } from './describe-health.ts'
import { describeLogDirsHandler } from './describe-log-dirs.ts'
import { describeProducersHandler } from './describe-producers.ts'
import { describeQuorumHandler } from './describe-quorum.ts'
import { describeTopicPartitionsHandler } from './describe-topic-partitions.ts'
import { describeTransactionsHandler } from './describe-transactions.ts'
import { electLeadersHandler } from './elect-leaders.ts'
import { endTxnHandler } from './end-txn.ts'
import { explainHandler } from './explain.ts'
import { fetchHandler } from './fetch.ts'
import { findCoordinatorHandler } from './find-coordinator.ts'
import { findReadersHandler, reportPositionsHandler } from './groups/commitless-reads.ts'
import { holdHandlers } from './groups/holds.ts'
import { groupHandlers } from './groups/index.ts'
import { lagHandlers } from './groups/lag.ts'
import { heartbeatHandler } from './heartbeat.ts'
import { incrementalAlterConfigsHandler } from './incremental-alter-configs.ts'
import { initProducerIdHandler } from './init-producer-id.ts'
import { joinGroupHandler } from './join-group.ts'
import { leaveGroupHandler } from './leave-group.ts'
import { listConfigResourcesHandler } from './list-config-resources.ts'
import { listGroupsHandler } from './list-groups.ts'
import { listOffsetsHandler } from './list-offsets.ts'
import { listPartitionReassignmentsHandler } from './list-partition-reassignments.ts'
import { listTransactionsHandler } from './list-transactions.ts'
import { manageBucketHandler } from './manage-bucket.ts'
import { metadataHandler } from './metadata.ts'
import { offsetCommitHandler } from './offset-commit.ts'
import { offsetDeleteHandler } from './offset-delete.ts'
import { offsetFetchHandler } from './offset-fetch.ts'
import { offsetForLeaderEpochHandler } from './offset-for-leader-epoch.ts'
import { produceHandler } from './produce.ts'
import { addRaftVoterHandler, removeRaftVoterHandler } from './raft-voters.ts'
import { readReplicaHandler } from './read-replica.ts'
import { replicaPushHandler } from './replica-push.ts'
import { reserveRestartHandler } from './reserve-restart.ts'
import { forwardRequestHandler } from './routing/node-requests.ts'
import { routed } from './routing/request-routing.ts'
import { aclHandlers } from './security/acls.ts'
import { quotaHandlers } from './security/client-quotas.ts'
import { tokenHandlers } from './security/delegation-tokens.ts'
import { saslHandlers } from './security/sasl.ts'
import { scramHandlers } from './security/scram-credentials.ts'
import { shareHandlers } from './share/index.ts'
import { syncGroupHandler } from './sync-group.ts'
import { txnOffsetCommitHandler } from './txn-offset-commit.ts'
import { unregisterBrokerHandler } from './unregister-broker.ts'
import { updateFeaturesHandler } from './update-features.ts'
import { usageHandler } from './usage.ts'
import { verificationHandlers } from './verification.ts'
import { writeTxnMarkersHandler } from './write-txn-markers.ts'

export const handlers: readonly Handler[] = [
  produceHandler,
  fetchHandler,
  listOffsetsHandler,
  metadataHandler,
  offsetCommitHandler,
  offsetFetchHandler,
  listGroupsHandler,
  describeGroupsHandler,
  findCoordinatorHandler,
  joinGroupHandler,
  heartbeatHandler,
  leaveGroupHandler,
  syncGroupHandler,
  ...groupHandlers,
  apiVersionsHandler,
  createTopicsHandler,
  deleteTopicsHandler,
  deleteRecordsHandler,
  initProducerIdHandler,
  offsetForLeaderEpochHandler,
  describeConfigsHandler,
  alterConfigsHandler,
  alterReplicaLogDirsHandler,
  describeLogDirsHandler,
  createPartitionsHandler,
  deleteGroupsHandler,
  incrementalAlterConfigsHandler,
  offsetDeleteHandler,
  describeClusterHandler,
  listConfigResourcesHandler,
  describeTopicPartitionsHandler,
  electLeadersHandler,
  alterPartitionReassignmentsHandler,
  listPartitionReassignmentsHandler,
  describeQuorumHandler,
  unregisterBrokerHandler,
  updateFeaturesHandler,
  addRaftVoterHandler,
  removeRaftVoterHandler,
  addOffsetsToTxnHandler,
  addPartitionsToTxnHandler,
  endTxnHandler,
  writeTxnMarkersHandler,
  txnOffsetCommitHandler,
  describeProducersHandler,
  describeTransactionsHandler,
  listTransactionsHandler,
  balanceHandler,
  reserveRestartHandler,
  describeHealthHandler,
  checkNodeHandler,
  explainHandler,
  usageHandler,
  backupHandler,
  manageBucketHandler,
  backupStepHandler,
  readReplicaHandler,
  replicaPushHandler,
  absentMembersHandler,
  findReadersHandler,
  reportPositionsHandler,
  startTicketHandler,
  ...lagHandlers,
  ...holdHandlers,
  forwardRequestHandler,
  ...saslHandlers,
  ...verificationHandlers,
  ...scramHandlers,
  ...aclHandlers,
  ...quotaHandlers,
  ...tokenHandlers,
  ...shareHandlers,
].map(routed)
