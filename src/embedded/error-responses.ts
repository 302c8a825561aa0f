/**
 * Builds an error response for each API that the broker serves.
 *
 * The code goes where Kafka puts it: into every partition, or else into every requested item, or else at the
 * top level. A test fails if a handler has no entry here.
 */

import { FIRST_BATCHED_VERSION, topicResults } from '../broker/coordinators/transactions/add-partitions.ts'
import { alterConfigsErrorResponse } from '../broker/handlers/common/alter-configs-error.ts'
import { controllerCommands } from '../broker/handlers/controller-commands.ts'
import { offsetCommitError } from '../coordination/groups/decide/offset-commit.ts'
import { describeGroupError } from '../coordination/groups/describe/describe-groups.ts'
import { findCoordinatorError } from '../coordination/groups/describe/find-coordinator.ts'
import {
  fetchOffsetsError,
  offsetFetchResponse,
  requestedGroups,
} from '../coordination/groups/describe/offset-fetch.ts'
import { joinGroupError, syncGroupError } from '../coordination/groups/responses.ts'
import { describeTransactionError, listTransactionsError } from '../coordination/transactions/describe.ts'
import { addOffsetsToTxn } from '../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../protocol/messages/add-partitions-to-txn.ts'
import { addRaftVoter } from '../protocol/messages/add-raft-voter.ts'
import { alterConfigs } from '../protocol/messages/alter-configs.ts'
import { alterPartitionReassignments } from '../protocol/messages/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from '../protocol/messages/alter-replica-log-dirs.ts'
import { apiVersions } from '../protocol/messages/api-versions.ts'
import { createPartitions } from '../protocol/messages/create-partitions.ts'
import { createTopics } from '../protocol/messages/create-topics.ts'
import { deleteGroups } from '../protocol/messages/delete-groups.ts'
import { deleteRecords } from '../protocol/messages/delete-records.ts'
import { deleteTopics } from '../protocol/messages/delete-topics.ts'
import { describeCluster } from '../protocol/messages/describe-cluster.ts'
import { describeConfigs } from '../protocol/messages/describe-configs.ts'
import { describeGroups } from '../protocol/messages/describe-groups.ts'
import { describeLogDirs } from '../protocol/messages/describe-log-dirs.ts'
import { describeProducers } from '../protocol/messages/describe-producers.ts'
import { describeQuorum } from '../protocol/messages/describe-quorum.ts'
import { describeTopicPartitions } from '../protocol/messages/describe-topic-partitions.ts'
import { describeTransactions } from '../protocol/messages/describe-transactions.ts'
import { electLeaders } from '../protocol/messages/elect-leaders.ts'
import { endTxn } from '../protocol/messages/end-txn.ts'
import { fetch } from '../protocol/messages/fetch.ts'
import { findCoordinator } from '../protocol/messages/find-coordinator.ts'
import { heartbeat } from '../protocol/messages/heartbeat.ts'
import { incrementalAlterConfigs } from '../protocol/messages/incremental-alter-configs.ts'
import { initProducerId } from '../protocol/messages/init-producer-id.ts'
import { joinGroup } from '../protocol/messages/join-group.ts'
import { leaveGroup } from '../protocol/messages/leave-group.ts'
import { listConfigResources } from '../protocol/messages/list-config-resources.ts'
import { listGroups } from '../protocol/messages/list-groups.ts'
import { listOffsets } from '../protocol/messages/list-offsets.ts'
import { listPartitionReassignments } from '../protocol/messages/list-partition-reassignments.ts'
import { listTransactions } from '../protocol/messages/list-transactions.ts'
import { metadata } from '../protocol/messages/metadata.ts'
import { offsetCommit } from '../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../protocol/messages/offset-fetch.ts'
import { offsetForLeaderEpoch } from '../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../protocol/messages/produce.ts'
import { removeRaftVoter } from '../protocol/messages/remove-raft-voter.ts'
import { syncGroup } from '../protocol/messages/sync-group.ts'
import { txnOffsetCommit } from '../protocol/messages/txn-offset-commit.ts'
import { unregisterBroker } from '../protocol/messages/unregister-broker.ts'
import { updateFeatures } from '../protocol/messages/update-features.ts'
import { writeTxnMarkers } from '../protocol/messages/write-txn-markers.ts'
import type { Fields, StructInput, StructValue } from '../protocol/schema/field.ts'
import type { Api } from '../protocol/schema/message.ts'
import { ZERO_UUID } from '../protocol/uuid.ts'

export interface ErrorContext {
  readonly code: number
  readonly apiVersion: number
  /** Used by responses that have an error message field. */
  readonly message: string
}

export interface ErrorResponder {
  readonly api: Api
  readonly respond: (request: unknown, context: ErrorContext) => unknown
}

function responder<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  respond: (request: StructValue<Q>, context: ErrorContext) => StructInput<R>,
): ErrorResponder {
  // The request was decoded with this API's schema.
  return { api: api as unknown as Api, respond: respond as unknown as ErrorResponder['respond'] }
}

/** Controller commands build their own error responses. */
function commandResponder<Q extends Fields, R extends Fields>(api: Api<Q, R>): ErrorResponder {
  const command = controllerCommands.find((candidate) => candidate.api.key === api.key)
  if (command === undefined) throw new Error(`${api.name} is not a controller command`)
  return {
    api: api as unknown as Api,
    respond: (request, { code, message }) =>
      command.errorResponse(request as StructValue<Fields>, code, message),
  }
}

const FIRST_DESCRIBE_LOG_DIRS_WITH_CODE = 3
const noOffset = -1n

/** Keyed by the protocol's API names. */
export const errorResponders = {
  Produce: responder(produce, ({ topicData }, { code: errorCode }) => ({
    responses: topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => ({ index, errorCode, baseOffset: noOffset })),
    })),
  })),
  Fetch: responder(fetch, ({ topics }, { code: errorCode }) => ({
    throttleTimeMs: 0,
    responses: topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map(({ partition }) => fetchPartitionError(partition, errorCode)),
    })),
  })),
  ListOffsets: responder(listOffsets, ({ topics }, { code: errorCode }) => ({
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
  Metadata: responder(metadata, ({ topics }, { code: errorCode }) => ({
    throttleTimeMs: 0,
    brokers: [],
    topics: (topics ?? []).map(({ name, topicId }) => ({ errorCode, name, topicId, partitions: [] })),
  })),
  OffsetCommit: responder(offsetCommit, (request, { code }) => offsetCommitError(request, code)),
  OffsetFetch: responder(offsetFetch, (request, { code, apiVersion }) =>
    offsetFetchResponse(
      requestedGroups(request, apiVersion).map((group) => fetchOffsetsError(group, code, apiVersion)),
      apiVersion,
    ),
  ),
  ListGroups: responder(listGroups, (_request, { code: errorCode }) => ({
    throttleTimeMs: 0,
    errorCode,
    groups: [],
  })),
  DescribeGroups: responder(describeGroups, ({ groups }, { code }) => ({
    throttleTimeMs: 0,
    groups: groups.map((groupId) => describeGroupError(groupId, code)),
  })),
  FindCoordinator: responder(findCoordinator, (request, { code, apiVersion, message }) =>
    findCoordinatorError(request, apiVersion, code, message),
  ),
  JoinGroup: responder(joinGroup, ({ memberId }, { code, apiVersion }) =>
    joinGroupError(code, apiVersion, memberId),
  ),
  Heartbeat: responder(heartbeat, (_request, { code: errorCode }) => ({ throttleTimeMs: 0, errorCode })),
  LeaveGroup: responder(leaveGroup, (_request, { code: errorCode }) => ({
    throttleTimeMs: 0,
    errorCode,
    members: [],
  })),
  SyncGroup: responder(syncGroup, (_request, { code }) => syncGroupError(code)),
  ApiVersions: responder(apiVersions, (_request, { code: errorCode }) => ({ errorCode, apiKeys: [] })),
  CreateTopics: commandResponder(createTopics),
  DeleteTopics: commandResponder(deleteTopics),
  DeleteRecords: responder(deleteRecords, ({ topics }, { code: errorCode }) => ({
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
  InitProducerId: responder(initProducerId, (_request, { code: errorCode }) => ({
    throttleTimeMs: 0,
    errorCode,
    producerId: noOffset,
    producerEpoch: -1,
  })),
  OffsetForLeaderEpoch: responder(offsetForLeaderEpoch, ({ topics }, { code: errorCode }) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
    })),
  })),
  DescribeConfigs: responder(
    describeConfigs,
    ({ resources }, { code: errorCode, message: errorMessage }) => ({
      throttleTimeMs: 0,
      results: resources.map(({ resourceType, resourceName }) => ({
        errorCode,
        errorMessage,
        resourceType,
        resourceName,
        configs: [],
      })),
    }),
  ),
  AlterConfigs: responder(alterConfigs, (request, { code, message }) =>
    alterConfigsErrorResponse(request, code, message),
  ),
  AlterReplicaLogDirs: responder(alterReplicaLogDirs, ({ dirs }, { code: errorCode }) => ({
    throttleTimeMs: 0,
    results: dirs.flatMap(({ topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode })),
      })),
    ),
  })),
  DescribeLogDirs: responder(describeLogDirs, (_request, { code: errorCode, apiVersion }) => ({
    throttleTimeMs: 0,
    errorCode,
    results: apiVersion < FIRST_DESCRIBE_LOG_DIRS_WITH_CODE ? [{ errorCode, logDir: '', topics: [] }] : [],
  })),
  CreatePartitions: commandResponder(createPartitions),
  DeleteGroups: responder(deleteGroups, ({ groupsNames }, { code: errorCode }) => ({
    throttleTimeMs: 0,
    results: groupsNames.map((groupId) => ({ groupId, errorCode })),
  })),
  IncrementalAlterConfigs: commandResponder(incrementalAlterConfigs),
  OffsetDelete: responder(offsetDelete, ({ topics }, { code: errorCode }) => ({
    throttleTimeMs: 0,
    errorCode: 0,
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  })),
  DescribeCluster: responder(describeCluster, (_request, { code: errorCode, message: errorMessage }) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage,
    clusterId: '',
    brokers: [],
  })),
  ListConfigResources: responder(listConfigResources, (_request, { code: errorCode }) => ({
    throttleTimeMs: 0,
    errorCode,
    configResources: [],
  })),
  DescribeTopicPartitions: responder(describeTopicPartitions, ({ topics }, { code: errorCode }) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ name }) => ({ errorCode, name, topicId: ZERO_UUID, partitions: [] })),
  })),
  ElectLeaders: responder(electLeaders, ({ topicPartitions }, { code: errorCode, apiVersion, message }) => ({
    throttleTimeMs: 0,
    ...(apiVersion > 0 ? { errorCode } : {}),
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({ partitionId, errorCode, errorMessage: message })),
    })),
  })),
  AlterPartitionReassignments: commandResponder(alterPartitionReassignments),
  ListPartitionReassignments: responder(
    listPartitionReassignments,
    (_request, { code: errorCode, message: errorMessage }) => ({
      throttleTimeMs: 0,
      errorCode,
      errorMessage,
      topics: [],
    }),
  ),
  DescribeQuorum: commandResponder(describeQuorum),
  UnregisterBroker: commandResponder(unregisterBroker),
  UpdateFeatures: commandResponder(updateFeatures),
  AddRaftVoter: commandResponder(addRaftVoter),
  RemoveRaftVoter: commandResponder(removeRaftVoter),
  AddPartitionsToTxn: responder(
    addPartitionsToTxn,
    ({ transactions, v3AndBelowTopics }, { code, apiVersion }) =>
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
  AddOffsetsToTxn: responder(addOffsetsToTxn, (_request, { code: errorCode }) => ({
    throttleTimeMs: 0,
    errorCode,
  })),
  EndTxn: responder(endTxn, (_request, { code: errorCode }) => ({ throttleTimeMs: 0, errorCode })),
  WriteTxnMarkers: responder(writeTxnMarkers, ({ markers }, { code: errorCode }) => ({
    markers: markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode })),
      })),
    })),
  })),
  TxnOffsetCommit: responder(txnOffsetCommit, (request, { code }) => offsetCommitError(request, code)),
  DescribeProducers: responder(
    describeProducers,
    ({ topics }, { code: errorCode, message: errorMessage }) => ({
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
    }),
  ),
  DescribeTransactions: responder(describeTransactions, ({ transactionalIds }, { code }) => ({
    throttleTimeMs: 0,
    transactionStates: transactionalIds.map((id) => describeTransactionError(id, code)),
  })),
  ListTransactions: responder(listTransactions, (_request, { code }) => listTransactionsError(code)),
} satisfies Readonly<Record<string, ErrorResponder>>

export function fetchPartitionError(partitionIndex: number, errorCode: number) {
  return { partitionIndex, errorCode, highWatermark: noOffset, abortedTransactions: null, records: null }
}

/** The APIs that faults can be injected into: all that the broker serves. */
export type ApiName = keyof typeof errorResponders
