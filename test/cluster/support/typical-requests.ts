/**
 * One typical request per API and version, for an existing topic and group. Fields that a version lacks are
 * omitted.
 */

import { everyAcl } from '../../../src/coordination/acls/acl-filter.ts'
import { encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import { consumerProtocolSubscription } from '../../../src/protocol/consumer-protocol.ts'
import { backup, backupAction, backupStep, stepAction } from '../../../src/protocol/extensions/backup.ts'
import { balance, balanceAction } from '../../../src/protocol/extensions/balance.ts'
import { bucketAction, manageBucket } from '../../../src/protocol/extensions/bucket.ts'
import { checkNode } from '../../../src/protocol/extensions/check-node.ts'
import { describeHealth } from '../../../src/protocol/extensions/describe-health.ts'
import { describeLogins } from '../../../src/protocol/extensions/describe-logins.ts'
import { explain } from '../../../src/protocol/extensions/explain.ts'
import { forwardRequest } from '../../../src/protocol/extensions/forward-request.ts'
import { absentMembers } from '../../../src/protocol/extensions/groups/absent-members.ts'
import { findReaders, reportPositions } from '../../../src/protocol/extensions/groups/commitless-reads.ts'
import { isolateRecord, moveGroup, pauseGroup } from '../../../src/protocol/extensions/groups/group-holds.ts'
import { describeLag, readBacklog } from '../../../src/protocol/extensions/groups/group-lag.ts'
import { startTicket } from '../../../src/protocol/extensions/groups/start-ticket.ts'
import { readReplica } from '../../../src/protocol/extensions/read-replica.ts'
import { replicaPush } from '../../../src/protocol/extensions/replica-push.ts'
import { reserveRestart } from '../../../src/protocol/extensions/reserve-restart.ts'
import { usage, usageAction } from '../../../src/protocol/extensions/usage.ts'
import {
  digestReplica,
  discardCorrupt,
  verifyReplica,
} from '../../../src/protocol/extensions/verification.ts'
import { addOffsetsToTxn } from '../../../src/protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../src/protocol/messages/add-partitions-to-txn.ts'
import { addRaftVoter } from '../../../src/protocol/messages/add-raft-voter.ts'
import { alterClientQuotas } from '../../../src/protocol/messages/alter-client-quotas.ts'
import { alterConfigs } from '../../../src/protocol/messages/alter-configs.ts'
import { alterPartitionReassignments } from '../../../src/protocol/messages/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from '../../../src/protocol/messages/alter-replica-log-dirs.ts'
import { alterUserScramCredentials } from '../../../src/protocol/messages/alter-user-scram-credentials.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { consumerGroupDescribe } from '../../../src/protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { createAcls } from '../../../src/protocol/messages/create-acls.ts'
import { createPartitions } from '../../../src/protocol/messages/create-partitions.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { deleteAcls } from '../../../src/protocol/messages/delete-acls.ts'
import { deleteGroups } from '../../../src/protocol/messages/delete-groups.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { describeAcls } from '../../../src/protocol/messages/describe-acls.ts'
import { describeClientQuotas } from '../../../src/protocol/messages/describe-client-quotas.ts'
import { describeCluster } from '../../../src/protocol/messages/describe-cluster.ts'
import { describeConfigs } from '../../../src/protocol/messages/describe-configs.ts'
import { describeGroups } from '../../../src/protocol/messages/describe-groups.ts'
import { describeLogDirs } from '../../../src/protocol/messages/describe-log-dirs.ts'
import { describeProducers } from '../../../src/protocol/messages/describe-producers.ts'
import { describeQuorum } from '../../../src/protocol/messages/describe-quorum.ts'
import { describeTopicPartitions } from '../../../src/protocol/messages/describe-topic-partitions.ts'
import { describeTransactions } from '../../../src/protocol/messages/describe-transactions.ts'
import { describeUserScramCredentials } from '../../../src/protocol/messages/describe-user-scram-credentials.ts'
import { electLeaders } from '../../../src/protocol/messages/elect-leaders.ts'
import { endTxn } from '../../../src/protocol/messages/end-txn.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../src/protocol/messages/heartbeat.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/messages/incremental-alter-configs.ts'
import { initProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { joinGroup } from '../../../src/protocol/messages/join-group.ts'
import { leaveGroup } from '../../../src/protocol/messages/leave-group.ts'
import { listConfigResources } from '../../../src/protocol/messages/list-config-resources.ts'
import { listGroups } from '../../../src/protocol/messages/list-groups.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { listPartitionReassignments } from '../../../src/protocol/messages/list-partition-reassignments.ts'
import { listTransactions } from '../../../src/protocol/messages/list-transactions.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../src/protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../src/protocol/messages/offset-fetch.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { removeRaftVoter } from '../../../src/protocol/messages/remove-raft-voter.ts'
import { saslAuthenticate } from '../../../src/protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../src/protocol/messages/sasl-handshake.ts'
import { syncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { txnOffsetCommit } from '../../../src/protocol/messages/txn-offset-commit.ts'
import { unregisterBroker } from '../../../src/protocol/messages/unregister-broker.ts'
import { updateFeatures } from '../../../src/protocol/messages/update-features.ts'
import { writeTxnMarkers } from '../../../src/protocol/messages/write-txn-markers.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'
import { shareRequests } from './typical/share.ts'
import { shareGroupRequests } from './typical/share-groups.ts'
import { streamsGroupRequests } from './typical/streams-groups.ts'
import { tokenRequests } from './typical/tokens.ts'
import { type TypicalRequest, typical } from './typical/typical.ts'

const subscription = (topic: string): Buffer =>
  Buffer.concat([
    Buffer.from([0, 0]),
    encodeToBuffer(consumerProtocolSubscription, 0, { topics: [topic], userData: null }),
  ])

const records = (): Buffer =>
  buildBatch([{ key: Buffer.from('k'), value: Buffer.from('v'), timestampMs: 1_700_000_000_000 }])

const TIMEOUT_MS = 5_000

const dataRequests: readonly TypicalRequest[] = [
  typical(produce, (version, { topic, topicId }) => ({
    acks: -1,
    timeoutMs: TIMEOUT_MS,
    topicData: [
      {
        ...(version >= 13 ? { topicId } : { name: topic }),
        partitionData: [{ index: 0, records: records() }],
      },
    ],
  })),
  typical(fetch, (version, { topic, topicId }) => ({
    maxWaitMs: 0,
    minBytes: 1,
    topics: [
      {
        ...(version >= 13 ? { topicId } : { topic }),
        partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000_000 }],
      },
    ],
  })),
  typical(listOffsets, (_, { topic }) => ({
    replicaId: -1,
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -1n }] }],
  })),
  typical(offsetForLeaderEpoch, (_, { topic }) => ({
    topics: [{ topic, partitions: [{ partition: 0, leaderEpoch: 0 }] }],
  })),
  typical(deleteRecords, (_, { topic }) => ({
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: 0n }] }],
    timeoutMs: TIMEOUT_MS,
  })),
  typical(initProducerId, () => ({ transactionalId: null, transactionTimeoutMs: 60_000 })),
]

/** A producer that never called InitProducerId. */
const stranger = { transactionalId: 'stranger', producerId: 1_000_000n, producerEpoch: 0 }

const transactionRequests: readonly TypicalRequest[] = [
  typical(addPartitionsToTxn, (version, { topic }) => {
    const topics = [{ name: topic, partitions: [0] }]
    if (version >= 4) return { transactions: [{ ...stranger, topics }] }
    return {
      v3AndBelowTransactionalId: stranger.transactionalId,
      v3AndBelowProducerId: stranger.producerId,
      v3AndBelowProducerEpoch: stranger.producerEpoch,
      v3AndBelowTopics: topics,
    }
  }),
  typical(addOffsetsToTxn, (_, { group }) => ({ ...stranger, groupId: group })),
  typical(endTxn, () => ({ ...stranger, committed: true })),
  typical(txnOffsetCommit, (_, { topic, group }) => ({
    ...stranger,
    groupId: group,
    topics: [
      { name: topic, partitions: [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }] },
    ],
  })),
  typical(writeTxnMarkers, (_, { topic }) => {
    const topics = [{ name: topic, partitionIndexes: [1] }]
    const { producerId, producerEpoch } = stranger
    return { markers: [{ producerId, producerEpoch, transactionResult: false, coordinatorEpoch: 0, topics }] }
  }),
  typical(describeProducers, (_, { topic }) => ({ topics: [{ name: topic, partitionIndexes: [0] }] })),
  typical(describeTransactions, () => ({ transactionalIds: [stranger.transactionalId] })),
  typical(listTransactions, () => ({ stateFilters: [], producerIdFilters: [] })),
]

const groupRequests: readonly TypicalRequest[] = [
  typical(findCoordinator, (version, { group }) =>
    version >= 4 ? { coordinatorKeys: [group, `${group}-2`] } : { key: group },
  ),
  typical(joinGroup, (_, { topic }, unique) => ({
    groupId: unique,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription(topic) }],
  })),
  typical(syncGroup, (version, { group }) => ({
    groupId: group,
    generationId: 1,
    memberId: 'nobody',
    ...(version >= 5 ? { protocolType: 'consumer', protocolName: 'range' } : {}),
    assignments: [{ memberId: 'nobody', assignment: Buffer.from([0, 0]) }],
  })),
  typical(heartbeat, (_, { group }) => ({ groupId: group, generationId: 1, memberId: 'nobody' })),
  typical(leaveGroup, (version, { group }) => ({
    groupId: group,
    ...(version >= 3 ? { members: [{ memberId: 'nobody' }] } : { memberId: 'nobody' }),
  })),
  typical(offsetCommit, (version, { group, topic, topicId }) => ({
    groupId: group,
    memberId: '',
    topics: [
      {
        ...(version >= 10 ? { topicId } : { name: topic }),
        partitions: [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: 'here' }],
      },
    ],
  })),
  typical(offsetFetch, (version, { group, topic, topicId }) => {
    if (version < 8) return { groupId: group, topics: [{ name: topic, partitionIndexes: [0] }] }
    const requested = { ...(version >= 10 ? { topicId } : { name: topic }), partitionIndexes: [0] }
    return { groups: [{ groupId: group, topics: [requested] }] }
  }),
  typical(consumerGroupHeartbeat, (_, { topic }, unique) => ({
    groupId: unique,
    memberId: unique,
    memberEpoch: 0,
    rebalanceTimeoutMs: 10_000,
    subscribedTopicNames: [topic],
    topicPartitions: [],
  })),
  typical(consumerGroupDescribe, (_, { group }) => ({
    groupIds: [group],
    includeAuthorizedOperations: true,
  })),
  typical(describeGroups, (version, { group }) => ({
    groups: [group],
    ...(version >= 3 ? { includeAuthorizedOperations: true } : {}),
  })),
  typical(listGroups, () => ({})),
  typical(deleteGroups, () => ({ groupsNames: ['no-such-group'] })),
  typical(offsetDelete, (_, { group, topic }) => ({
    groupId: group,
    topics: [{ name: topic, partitions: [{ partitionIndex: 1 }] }],
  })),
]

const adminRequests: readonly TypicalRequest[] = [
  typical(describeLogins, () => ({})),
  typical(checkNode, () => ({})),
  typical(describeLag, () => ({ groupId: null })),
  typical(readBacklog, (_version, { topic }) => ({ positions: [{ topic, partition: 0, offset: 0n }] })),
  typical(findReaders, () => ({ clients: [] })),
  typical(reportPositions, () => ({ groupId: 'g', memberId: 'm', positions: [] })),
  typical(pauseGroup, () => ({ groupId: 'g', topics: [], isPaused: false, durationMs: -1n })),
  typical(isolateRecord, (_version, { topic }) => ({ groupId: 'g', topic, partition: 0 })),
  typical(moveGroup, (_version, { topic }) => ({
    groupId: 'g',
    isSkip: true,
    topics: [{ topic, topicId: '', partitions: [{ partition: 0, fromOffset: 0n, toOffset: 1n }] }],
  })),
  typical(describeHealth, () => ({})),
  typical(usage, () => ({ action: usageAction.describe, toMs: 1 })),
  typical(startTicket, () => ({ principal: 'User:ANONYMOUS', clientId: 'app', ticket: 2, partitions: [] })),
  typical(absentMembers, () => ({ brokerId: 1, members: [] })),
  typical(forwardRequest, () => ({
    ...{ principal: 'User:ANONYMOUS', address: '127.0.0.1', softwareName: 'unknown', clientId: null },
    ...{ apiKey: listGroups.key, apiVersion: 0, partitions: [], body: Buffer.alloc(0) },
  })),
  typical(backup, () => ({ action: backupAction.status })),
  typical(replicaPush, (_, { topicId }) => ({
    sessionId: 1,
    sessionEpoch: 1,
    partitions: [{ topicId, partitionIndex: 0, persistedOffset: 0n }],
  })),
  typical(readReplica, (_, { topicId }) => ({
    topicId,
    partitionIndex: 0,
    fromOffset: 0n,
    toOffset: 1n,
    includeRecords: true,
  })),
  typical(manageBucket, () => ({ action: bucketAction.status })),
  typical(backupStep, () => ({ action: stepAction.finish })),
  typical(explain, (_version, { topic }) => ({ groupId: 'g', topics: [{ name: topic, partitions: [0] }] })),
  typical(verifyReplica, (_, { topic }) => ({ topic, partition: 0, offset: 0 })),
  typical(digestReplica, (_, { topic }) => ({
    topic,
    partition: 0,
    fromOffset: 0,
    toOffset: 1,
    listsBatches: true,
  })),
  typical(discardCorrupt, (_, { topic }) => ({
    topic,
    partition: 0,
    validateOnly: true,
    ignoresUnreachable: false,
  })),
  typical(balance, () => ({ action: balanceAction.describe, topics: [] })),
  typical(reserveRestart, () => ({ reservationId: ZERO_UUID, nodeId: -1, isRelease: true })),
  typical(apiVersions, () => ({ clientSoftwareName: 'raw', clientSoftwareVersion: '1.0' })),
  typical(metadata, (version, { topic }) => ({
    topics: [{ name: topic }],
    ...(version >= 8 ? { includeTopicAuthorizedOperations: true } : {}),
  })),
  typical(createTopics, (_, __, unique) => ({
    topics: [
      {
        name: unique,
        numPartitions: 1,
        replicationFactor: 1,
        assignments: [],
        configs: [{ name: 'retention.ms', value: '60000' }],
      },
    ],
    timeoutMs: TIMEOUT_MS,
  })),
  typical(deleteTopics, (version) => ({
    ...(version >= 6 ? { topics: [{ name: 'no-such-topic' }] } : { topicNames: ['no-such-topic'] }),
    timeoutMs: TIMEOUT_MS,
  })),
  typical(createPartitions, (_, { topic }) => ({
    topics: [{ name: topic, count: 1, assignments: null }],
    timeoutMs: TIMEOUT_MS,
    validateOnly: true,
  })),
  typical(electLeaders, (version, { topic }) => ({
    ...(version >= 1 && { electionType: 0 }),
    topicPartitions: [{ topic, partitions: [0] }],
    timeoutMs: TIMEOUT_MS,
  })),
  typical(alterPartitionReassignments, (_, { topic }) => ({
    timeoutMs: TIMEOUT_MS,
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, replicas: [1] }] }],
  })),
  typical(listPartitionReassignments, () => ({ timeoutMs: TIMEOUT_MS, topics: null })),
  typical(describeQuorum, () => ({
    topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
  })),
  typical(unregisterBroker, () => ({ brokerId: 77 })),
  typical(updateFeatures, (version) => ({
    timeoutMs: TIMEOUT_MS,
    featureUpdates: [],
    ...(version >= 1 && { validateOnly: true }),
  })),
  typical(addRaftVoter, () => ({
    clusterId: null,
    timeoutMs: TIMEOUT_MS,
    voterId: 77,
    voterDirectoryId: ZERO_UUID,
    listeners: [],
  })),
  typical(removeRaftVoter, () => ({ clusterId: null, voterId: 77, voterDirectoryId: ZERO_UUID })),
  typical(describeConfigs, (_, { topic }) => ({
    resources: [
      { resourceType: 2, resourceName: topic, configurationKeys: null },
      { resourceType: 4, resourceName: '1', configurationKeys: null },
    ],
    includeSynonyms: true,
  })),
  typical(alterConfigs, (_, { topic }) => ({
    resources: [
      { resourceType: 2, resourceName: topic, configs: [{ name: 'retention.ms', value: '86400000' }] },
    ],
    validateOnly: false,
  })),
  typical(incrementalAlterConfigs, (_, { topic }) => ({
    resources: [
      {
        resourceType: 2,
        resourceName: topic,
        configs: [{ name: 'retention.ms', configOperation: 0, value: '86400000' }],
      },
    ],
    validateOnly: false,
  })),
  typical(alterReplicaLogDirs, (_, { topic }) => ({
    dirs: [{ path: '/nowhere', topics: [{ name: topic, partitions: [0] }] }],
  })),
  typical(describeLogDirs, () => ({ topics: null })),
  typical(describeCluster, () => ({ includeClusterAuthorizedOperations: true })),
  typical(listConfigResources, () => ({})),
  typical(describeTopicPartitions, (_, { topic }) => ({ topics: [{ name: topic }] })),
]

const securityRequests = [
  typical(saslHandshake, () => ({ mechanism: 'PLAIN' })),
  typical(saslAuthenticate, () => ({ authBytes: Buffer.from('\0user\0password') })),
  typical(describeAcls, () => everyAcl),
  typical(createAcls, (_, { topic }) => ({
    creations: [
      {
        resourceType: 2,
        resourceName: topic,
        principal: 'User:a',
        host: '*',
        operation: 3,
        permissionType: 3,
      },
    ],
  })),
  typical(deleteAcls, () => ({ filters: [everyAcl] })),
  typical(describeUserScramCredentials, () => ({ users: null })),
  typical(alterUserScramCredentials, () => ({
    deletions: [{ name: 'missing', mechanism: 1 }],
    upsertions: [],
  })),
  typical(describeClientQuotas, () => ({ components: [], strict: false })),
  typical(alterClientQuotas, () => ({
    entries: [
      {
        entity: [{ entityType: 'user', entityName: 'a' }],
        ops: [{ key: 'producer_byte_rate', value: 1_000, remove: false }],
      },
    ],
    validateOnly: false,
  })),
]

export const typicalRequests: readonly TypicalRequest[] = [
  ...dataRequests,
  ...transactionRequests,
  ...groupRequests,
  ...adminRequests,
  ...securityRequests,
  ...shareGroupRequests,
  ...streamsGroupRequests,
  ...shareRequests,
  ...tokenRequests,
]
