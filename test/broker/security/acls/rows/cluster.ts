/** The APIs that describe and change the cluster. Each request is harmless if it is allowed. */

import { everyAcl, exactFilter } from '../../../../../src/coordination/acls/acl-filter.ts'
import { addRaftVoter } from '../../../../../src/protocol/messages/add-raft-voter.ts'
import { alterClientQuotas } from '../../../../../src/protocol/messages/alter-client-quotas.ts'
import { alterPartitionReassignments } from '../../../../../src/protocol/messages/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from '../../../../../src/protocol/messages/alter-replica-log-dirs.ts'
import { alterUserScramCredentials } from '../../../../../src/protocol/messages/alter-user-scram-credentials.ts'
import { apiVersions } from '../../../../../src/protocol/messages/api-versions.ts'
import { createAcls } from '../../../../../src/protocol/messages/create-acls.ts'
import { deleteAcls } from '../../../../../src/protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../../../src/protocol/messages/describe-acls.ts'
import { describeClientQuotas } from '../../../../../src/protocol/messages/describe-client-quotas.ts'
import { describeCluster } from '../../../../../src/protocol/messages/describe-cluster.ts'
import { describeLogDirs } from '../../../../../src/protocol/messages/describe-log-dirs.ts'
import { describeQuorum } from '../../../../../src/protocol/messages/describe-quorum.ts'
import { describeUserScramCredentials } from '../../../../../src/protocol/messages/describe-user-scram-credentials.ts'
import { electLeaders } from '../../../../../src/protocol/messages/elect-leaders.ts'
import { listPartitionReassignments } from '../../../../../src/protocol/messages/list-partition-reassignments.ts'
import { removeRaftVoter } from '../../../../../src/protocol/messages/remove-raft-voter.ts'
import { saslAuthenticate } from '../../../../../src/protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../../../src/protocol/messages/sasl-handshake.ts'
import { unregisterBroker } from '../../../../../src/protocol/messages/unregister-broker.ts'
import { updateFeatures } from '../../../../../src/protocol/messages/update-features.ts'
import { onCluster, onTopic, type Row, row, TOPIC } from '../row.ts'
import { aclOf } from '../session.ts'

const timeoutMs = 5_000
const MISSING_NODE = 77
const voter = {
  clusterId: 'AAAAAAAAAAAAAAAAAAAAAg',
  voterId: MISSING_NODE,
  voterDirectoryId: 'AAAAAAAAAAAAAAAAAAAAAg',
}
const othersAcl = { ...aclOf(onTopic('READ')), principal: 'User:other' }

export const clusterRows: readonly Row[] = [
  row(apiVersions, {
    request: () => ({ clientSoftwareName: 'matrix', clientSoftwareVersion: '1' }),
    needs: [],
  }),
  row(saslHandshake, { request: () => ({ mechanism: 'PLAIN' }), needs: [], isLogin: true }),
  row(saslAuthenticate, { request: () => ({ authBytes: Buffer.alloc(0) }), needs: [], isLogin: true }),
  row(describeCluster, {
    request: () => ({ includeClusterAuthorizedOperations: true }),
    shows: ({ clusterAuthorizedOperations }) => clusterAuthorizedOperations,
    needs: [onCluster('DESCRIBE', 'allowed 0'), onCluster('CREATE', 'allowed 256')],
    allowed: 'allowed 288',
  }),
  row(describeLogDirs, {
    request: () => ({ topics: null }),
    judges: () => null,
    // A shared address lists the directories of all nodes.
    shows: ({ results }) => (results.length > 0 ? 'directories' : 'nothing'),
    needs: [onCluster('DESCRIBE', 'allowed nothing')],
    allowed: 'allowed directories',
  }),
  row(describeLogDirs, {
    title: 'with an error code',
    since: 3,
    request: () => ({ topics: null }),
    needs: [onCluster('DESCRIBE')],
  }),
  row(alterReplicaLogDirs, {
    request: () => ({ dirs: [{ path: '/missing', topics: [{ name: TOPIC, partitions: [0] }] }] }),
    needs: [onCluster('ALTER')],
  }),
  row(electLeaders, {
    request: () => ({ topicPartitions: [{ topic: TOPIC, partitions: [0] }], timeoutMs }),
    needs: [onCluster('ALTER')],
  }),
  row(alterPartitionReassignments, {
    request: () => ({
      timeoutMs,
      topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas: null }] }],
    }),
    needs: [onCluster('ALTER')],
  }),
  row(listPartitionReassignments, {
    request: () => ({ timeoutMs, topics: null }),
    needs: [onCluster('DESCRIBE')],
  }),
  row(describeQuorum, {
    request: () => ({ topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }),
    needs: [onCluster('DESCRIBE')],
  }),
  row(unregisterBroker, { request: () => ({ brokerId: MISSING_NODE }), needs: [onCluster('ALTER')] }),
  row(updateFeatures, {
    request: () => ({ timeoutMs, featureUpdates: [{ feature: 'missing', maxVersionLevel: 1 }] }),
    needs: [onCluster('ALTER')],
  }),
  row(addRaftVoter, { request: () => ({ ...voter, timeoutMs, listeners: [] }), needs: [onCluster('ALTER')] }),
  row(removeRaftVoter, { request: () => voter, needs: [onCluster('ALTER')] }),
  row(describeAcls, {
    request: () => ({ ...everyAcl, principalFilter: 'User:missing' }),
    needs: [onCluster('DESCRIBE')],
  }),
  row(createAcls, {
    request: () => ({ creations: [{ ...othersAcl, resourcePatternType: othersAcl.patternType }] }),
    needs: [onCluster('ALTER')],
  }),
  row(deleteAcls, { request: () => ({ filters: [exactFilter(othersAcl)] }), needs: [onCluster('ALTER')] }),
  row(describeUserScramCredentials, {
    request: () => ({ users: [{ name: 'missing' }] }),
    needs: [onCluster('DESCRIBE')],
  }),
  row(alterUserScramCredentials, {
    request: () => ({ deletions: [{ name: 'missing', mechanism: 1 }], upsertions: [] }),
    needs: [onCluster('ALTER')],
  }),
  row(describeClientQuotas, {
    request: () => ({ components: [], strict: false }),
    needs: [onCluster('DESCRIBE_CONFIGS')],
  }),
  row(alterClientQuotas, {
    request: () => ({
      entries: [
        {
          entity: [{ entityType: 'user', entityName: 'other' }],
          ops: [{ key: 'producer_byte_rate', value: 1_000, remove: false }],
        },
      ],
      validateOnly: true,
    }),
    needs: [onCluster('ALTER_CONFIGS')],
  }),
]
