/**
 * For each API, the response to a request that failed as a whole. Controller commands have their own.
 *
 * The code goes where Kafka puts it: into every partition, or else into every requested item, or else at the top level.
 */

import { consumerHeartbeatError } from '../../../coordination/groups/consumer/heartbeat.ts'
import { offsetCommitError } from '../../../coordination/groups/decide/offset-commit.ts'
import { describeGroupError } from '../../../coordination/groups/describe/describe-groups.ts'
import { describeError } from '../../../coordination/groups/describe/described-group.ts'
import { findCoordinatorError } from '../../../coordination/groups/describe/find-coordinator.ts'
import {
  fetchOffsetsError,
  offsetFetchResponse,
  requestedGroups,
} from '../../../coordination/groups/describe/offset-fetch.ts'
import { joinGroupError, syncGroupError } from '../../../coordination/groups/responses.ts'
import { shareHeartbeatError } from '../../../coordination/groups/share/heartbeat.ts'
import { streamsHeartbeatError } from '../../../coordination/groups/streams/heartbeat.ts'
import {
  describeTransactionError,
  listTransactionsError,
} from '../../../coordination/transactions/describe.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { alterConfigs } from '../../../protocol/messages/alter-configs.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteShareGroupOffsets } from '../../../protocol/messages/delete-share-group-offsets.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import { describeGroups } from '../../../protocol/messages/describe-groups.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import { describeProducers } from '../../../protocol/messages/describe-producers.ts'
import { describeShareGroupOffsets } from '../../../protocol/messages/describe-share-group-offsets.ts'
import { describeTopicPartitions } from '../../../protocol/messages/describe-topic-partitions.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { joinGroup } from '../../../protocol/messages/join-group.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { listConfigResources } from '../../../protocol/messages/list-config-resources.ts'
import { listGroups } from '../../../protocol/messages/list-groups.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { listPartitionReassignments } from '../../../protocol/messages/list-partition-reassignments.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { shareGroupDescribe } from '../../../protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { streamsGroupDescribe } from '../../../protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { syncGroup } from '../../../protocol/messages/sync-group.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api } from '../../../protocol/schema/message.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { FIRST_BATCHED_VERSION, topicResults } from '../../coordinators/transactions/add-partitions.ts'
import type { ErrorResponse } from './access.ts'
import { alterConfigsErrorResponse } from './alter-configs-error.ts'

/** Gives `build` the types of the API's messages. */
function forApi<Q extends Fields, R extends Fields>(
  _api: Api<Q, R>,
  build: ErrorResponse<StructValue<Q>, StructInput<R>>,
): ErrorResponse<StructValue<Q>, StructInput<R>> {
  return build
}

const FIRST_DESCRIBE_LOG_DIRS_WITH_CODE = 3
const noOffset = -1n

function fetchPartitionError(partitionIndex: number, errorCode: number) {
  return { partitionIndex, errorCode, highWatermark: noOffset, abortedTransactions: null, records: null }
}

function describeErrors({ groupIds }: { readonly groupIds: readonly string[] }, code: number) {
  return { throttleTimeMs: 0, groups: groupIds.map((groupId) => describeError(groupId, code)) }
}

function shareOffsetsError(_request: unknown, errorCode: number, errorMessage: string) {
  return { throttleTimeMs: 0, errorCode, errorMessage, responses: [] }
}

export const errorResponses = {
  Produce: forApi(produce, ({ topicData }, errorCode) => ({
    responses: topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => ({ index, errorCode, baseOffset: noOffset })),
    })),
  })),
  Fetch: forApi(fetch, ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    responses: topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map(({ partition }) => fetchPartitionError(partition, errorCode)),
    })),
  })),
  ListOffsets: forApi(listOffsets, ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode,
        timestamp: noOffset,
        offset: noOffset,
      })),
    })),
  })),
  Metadata: forApi(metadata, ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    brokers: [],
    topics: (topics ?? []).map(({ name, topicId }) => ({ errorCode, name, topicId, partitions: [] })),
  })),
  OffsetCommit: forApi(offsetCommit, (request, code) => offsetCommitError(request, code)),
  OffsetFetch: forApi(offsetFetch, (request, code, _message, apiVersion) =>
    offsetFetchResponse(
      requestedGroups(request, apiVersion).map((group) => fetchOffsetsError(group, code, apiVersion)),
      apiVersion,
    ),
  ),
  ListGroups: forApi(listGroups, (_request, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    groups: [],
  })),
  DescribeGroups: forApi(describeGroups, ({ groups }, code) => ({
    throttleTimeMs: 0,
    groups: groups.map((groupId) => describeGroupError(groupId, code)),
  })),
  ConsumerGroupHeartbeat: forApi(consumerGroupHeartbeat, (_request, errorCode) =>
    consumerHeartbeatError({ errorCode, errorMessage: null }),
  ),
  ConsumerGroupDescribe: forApi(consumerGroupDescribe, describeErrors),
  ShareGroupHeartbeat: forApi(shareGroupHeartbeat, (_request, errorCode) =>
    shareHeartbeatError({ errorCode, errorMessage: null }),
  ),
  ShareGroupDescribe: forApi(shareGroupDescribe, describeErrors),
  DescribeShareGroupOffsets: forApi(describeShareGroupOffsets, ({ groups }, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    groups: groups.map(({ groupId }) => ({ groupId, topics: [], errorCode, errorMessage })),
  })),
  AlterShareGroupOffsets: forApi(alterShareGroupOffsets, shareOffsetsError),
  DeleteShareGroupOffsets: forApi(deleteShareGroupOffsets, shareOffsetsError),
  StreamsGroupHeartbeat: forApi(streamsGroupHeartbeat, (_request, errorCode) =>
    streamsHeartbeatError({ errorCode, errorMessage: null }),
  ),
  StreamsGroupDescribe: forApi(streamsGroupDescribe, describeErrors),
  FindCoordinator: forApi(findCoordinator, (request, code, message, apiVersion) =>
    findCoordinatorError(request, apiVersion, code, message),
  ),
  JoinGroup: forApi(joinGroup, ({ memberId }, code, _message, apiVersion) =>
    joinGroupError(code, apiVersion, memberId),
  ),
  Heartbeat: forApi(heartbeat, (_request, errorCode) => ({ throttleTimeMs: 0, errorCode })),
  LeaveGroup: forApi(leaveGroup, (_request, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    members: [],
  })),
  SyncGroup: forApi(syncGroup, (_request, code) => syncGroupError(code)),
  ApiVersions: forApi(apiVersions, (_request, errorCode) => ({ errorCode, apiKeys: [] })),
  DeleteRecords: forApi(deleteRecords, ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        lowWatermark: noOffset,
        errorCode,
      })),
    })),
  })),
  InitProducerId: forApi(initProducerId, (_request, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    producerId: noOffset,
    producerEpoch: -1,
  })),
  OffsetForLeaderEpoch: forApi(offsetForLeaderEpoch, ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
    })),
  })),
  DescribeConfigs: forApi(describeConfigs, ({ resources }, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    results: resources.map(({ resourceType, resourceName }) => ({
      errorCode,
      errorMessage,
      resourceType,
      resourceName,
      configs: [],
    })),
  })),
  AlterConfigs: forApi(alterConfigs, (request, code, message) =>
    alterConfigsErrorResponse(request, code, message),
  ),
  AlterReplicaLogDirs: forApi(alterReplicaLogDirs, ({ dirs }, errorCode) => ({
    throttleTimeMs: 0,
    results: dirs.flatMap(({ topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode })),
      })),
    ),
  })),
  DescribeLogDirs: forApi(describeLogDirs, (_request, errorCode, _message, apiVersion) => ({
    throttleTimeMs: 0,
    errorCode,
    results: apiVersion < FIRST_DESCRIBE_LOG_DIRS_WITH_CODE ? [{ errorCode, logDir: '', topics: [] }] : [],
  })),
  DeleteGroups: forApi(deleteGroups, ({ groupsNames }, errorCode) => ({
    throttleTimeMs: 0,
    results: groupsNames.map((groupId) => ({ groupId, errorCode })),
  })),
  OffsetDelete: forApi(offsetDelete, ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    errorCode: 0,
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  })),
  DescribeCluster: forApi(describeCluster, (_request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage,
    clusterId: '',
    brokers: [],
  })),
  ListConfigResources: forApi(listConfigResources, (_request, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    configResources: [],
  })),
  DescribeTopicPartitions: forApi(describeTopicPartitions, ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ name }) => ({ errorCode, name, topicId: ZERO_UUID, partitions: [] })),
  })),
  ElectLeaders: forApi(electLeaders, ({ topicPartitions }, errorCode, message, apiVersion) => ({
    throttleTimeMs: 0,
    ...(apiVersion > 0 ? { errorCode } : {}),
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({ partitionId, errorCode, errorMessage: message })),
    })),
  })),
  ListPartitionReassignments: forApi(listPartitionReassignments, (_request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage,
    topics: [],
  })),
  AddPartitionsToTxn: forApi(
    addPartitionsToTxn,
    ({ transactions, v3AndBelowTopics }, code, _message, apiVersion) =>
      apiVersion < FIRST_BATCHED_VERSION
        ? { throttleTimeMs: 0, resultsByTopicV3AndBelow: topicResults(v3AndBelowTopics, () => code) }
        : {
            throttleTimeMs: 0,
            resultsByTransaction: transactions.map(({ transactionalId, topics }) => ({
              transactionalId,
              topicResults: topicResults(topics, () => code),
            })),
          },
  ),
  AddOffsetsToTxn: forApi(addOffsetsToTxn, (_request, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
  })),
  EndTxn: forApi(endTxn, (_request, errorCode) => ({ throttleTimeMs: 0, errorCode })),
  WriteTxnMarkers: forApi(writeTxnMarkers, ({ markers }, errorCode) => ({
    markers: markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode })),
      })),
    })),
  })),
  TxnOffsetCommit: forApi(txnOffsetCommit, (request, code) => offsetCommitError(request, code)),
  DescribeProducers: forApi(describeProducers, ({ topics }, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        errorCode,
        errorMessage,
        activeProducers: [],
      })),
    })),
  })),
  DescribeTransactions: forApi(describeTransactions, ({ transactionalIds }, code) => ({
    throttleTimeMs: 0,
    transactionStates: transactionalIds.map((id) => describeTransactionError(id, code)),
  })),
  ListTransactions: forApi(listTransactions, (_request, code) => listTransactionsError(code)),
}
