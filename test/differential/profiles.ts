/**
 * What the schemas do not say about each served API. Every served API needs an entry; `{}` is enough for one that only reads.
 *
 * Sequences share the brokers, so no value here may change anything outside the sequence's own topics and groups.
 */
import type { Api } from '../../src/protocol/schema/message.ts'
import { ZERO_UUID } from '../../src/protocol/uuid.ts'
import { batches } from './batches.ts'
import { shareProfiles } from './profiles/share.ts'
import { tokenProfiles } from './profiles/tokens.ts'
import { TRANSACTION_TIMEOUT_MS } from './transactional-producer.ts'
import {
  type FieldTable,
  groupIds,
  INT32_MAX,
  INT64_MAX,
  keys,
  oneOf,
  producerId,
  replicaLists,
  subscription,
  topicId,
  topicName,
  topicNames,
  transactionalId,
  UNKNOWN_BROKER,
  UNKNOWN_UUID,
  type ValueSource,
} from './values.ts'

export interface Profile {
  /** Relative frequency, in steps of 0.1. Defaults to 1. */
  readonly weight?: number
  /** Relative frequency in the sequences that concentrate on transactions. Defaults to 0. */
  readonly transactionalWeight?: number
  /** State is compared after a write. A metadata write first waits until the broker has applied it. */
  readonly writes?: 'data' | 'metadata'
  /** The response can wait for other clients, so "no response" is a regular outcome. */
  readonly mayBlock?: boolean
  /** Arrays that get no duplicate element. */
  readonly neverRepeat?: readonly string[]
  /** Arrays that get at most one element. */
  readonly singleElement?: readonly string[]
  readonly fields?: FieldTable
  /** Response fields that depend on the installation or on timing. */
  readonly ignore?: readonly string[]
}

const absentBroker = oneOf([UNKNOWN_BROKER], [-1, INT32_MAX])
const voter: FieldTable = { voterId: absentBroker, voterDirectoryId: oneOf([UNKNOWN_UUID]) }
/** Kafka closes the connection if a code is 0, UNKNOWN, so the edge values stay valid. */
const aclCodes = (codes: readonly number[]) => oneOf(codes, codes)
const aclFields: FieldTable = {
  resourceType: aclCodes([2, 3]),
  resourceTypeFilter: aclCodes([1, 2]),
  resourceName: oneOf(['a']),
  resourcePatternType: aclCodes([3, 4]),
  patternTypeFilter: aclCodes([1, 2, 3, 4]),
  principal: oneOf(['User:a']),
  operation: aclCodes([2, 3]),
  permissionType: aclCodes([2, 3]),
}
const quorumTopic = (topicName: string, partitionIndex: number) => [
  { topicName, partitions: [{ partitionIndex }] },
]
const offset = oneOf([0n, 0n, 1n, 2n])
const deletableTopic = topicNames('b', 'c', 'd')

/** The empty group id would share its offsets between sequences. */
const privateGroup: ValueSource = (context) => ({
  ...groupIds('g', 'h')(context),
  edge: [context.session.name('ü €')],
})

/** AlterShareGroupOffsets creates the share group `s`. */
const shareGroup: ValueSource = (context) => ({ ...groupIds('s')(context), edge: [''] })

const streamsHeartbeatFields: FieldTable = {
  memberEpoch: oneOf([1, -1], [-2, -3, INT32_MAX]),
  memberId: oneOf(['member']),
  instanceId: oneOf([null], ['instance']),
  topology: oneOf([null], [{ epoch: 0, subtopologies: [] }]),
  warmupTasks: oneOf([[]], []),
  taskOffsets: oneOf([null], [[]]),
  taskEndOffsets: oneOf([null], [[]]),
}

const offsetCommitFields: FieldTable = {
  groupId: privateGroup,
  generationIdOrMemberEpoch: ({ session, siblings }) => ({
    ordinary: [siblings.groupId === session.name('g') ? session.generationId : -1],
  }),
  memberId: ({ session, siblings }) => ({
    ordinary: [siblings.generationIdOrMemberEpoch === -1 ? '' : (session.memberIds.at(-1) ?? '')],
  }),
  retentionTimeMs: oneOf([-1n], [3_600_000n]),
  committedOffset: offset,
  committedMetadata: oneOf(['', 'note'], ['€'.repeat(4_096), 'x'.repeat(4_097)]),
}

export const profiles: Readonly<Record<string, Profile>> = {
  Produce: {
    weight: 10,
    transactionalWeight: 14,
    writes: 'data',
    fields: {
      transactionalId: ({ session }) => ({
        ordinary: [null, ...Array(session.isTransactional ? 5 : 0).fill(session.name('t'))],
        edge: ['', session.name('t'), session.name('u')],
      }),
      name: topicName,
      acks: oneOf([-1, 1], [0, 0, 2, -2]),
      records: batches,
    },
  },
  Fetch: {
    weight: 8,
    transactionalWeight: 2,
    fields: {
      maxWaitMs: oneOf([0], [-1, 10]),
      fetchOffset: offset,
      partitionMaxBytes: oneOf([1_000_000]),
      // Small session ids could belong to another client.
      sessionId: ({ session }) => ({ ordinary: [0, session.fetchSession.id], edge: [-1, INT32_MAX] }),
      sessionEpoch: ({ session: { fetchSession }, siblings }) => ({
        ordinary: siblings.sessionId === 0 ? [-1, 0] : [fetchSession.epoch, fetchSession.epoch],
      }),
    },
  },
  ListOffsets: {
    weight: 4,
    transactionalWeight: 2,
    fields: {
      timestamp: ({ session }) => ({
        ordinary: [-1n, -2n, -3n, 0n, BigInt(session.startMs + 5)],
        edge: [-4n, -5n, -6n, -7n, INT64_MAX],
      }),
    },
  },
  OffsetForLeaderEpoch: {},
  DeleteRecords: { weight: 2, transactionalWeight: 1, writes: 'data', fields: { offset } },

  InitProducerId: {
    transactionalWeight: 4,
    writes: 'data',
    fields: {
      transactionalId: (context) => ({
        ...transactionalId(context),
        ordinary: [context.session.isTransactional ? context.session.name('t') : null],
      }),
      transactionTimeoutMs: oneOf([TRANSACTION_TIMEOUT_MS], [-1, 0, 900_000, 900_001]),
      producerId: (context) => ({
        ...producerId(context),
        ordinary: [-1n, context.session.transactional.producerId],
      }),
      producerEpoch: ({ session: { transactional }, siblings }) => ({
        ordinary: [siblings.producerId === -1n ? -1 : transactional.epoch],
        edge: [-2, -1, 0, transactional.epoch - 1, transactional.epoch - 1, transactional.epoch + 1],
      }),
    },
  },
  AddPartitionsToTxn: {
    transactionalWeight: 10,
    writes: 'data',
    // Kafka handles the first entry in place of every other with the same transactional id.
    singleElement: ['transactions'],
  },
  AddOffsetsToTxn: { transactionalWeight: 3, writes: 'data', fields: { groupId: privateGroup } },
  TxnOffsetCommit: {
    transactionalWeight: 6,
    writes: 'data',
    // If it rejects every offset for its size, Kafka creates a group that appears only with a later write.
    fields: { ...offsetCommitFields, committedMetadata: oneOf(['', 'note'], ['€'.repeat(4_096)]) },
  },
  EndTxn: { transactionalWeight: 7, writes: 'data' },
  WriteTxnMarkers: {
    transactionalWeight: 1,
    writes: 'data',
    // Kafka merges the results of one producer, and never responds if a partition is repeated.
    singleElement: ['markers'],
    neverRepeat: ['markers.topics', 'markers.topics.partitionIndexes'],
    fields: { coordinatorEpoch: oneOf([0], [-1, 1]), transactionVersion: oneOf([0, 1, 2]) },
  },
  DescribeProducers: { transactionalWeight: 1 },
  DescribeTransactions: {
    transactionalWeight: 1,
    fields: {
      'transactionalIds[]': ({ session }) => ({
        ordinary: [session.name('t'), session.name('u')],
        edge: [''],
        isKey: true,
      }),
    },
  },
  ListTransactions: {
    transactionalWeight: 2,
    fields: {
      stateFilters: oneOf(
        [[], ['Ongoing'], ['Empty', 'CompleteCommit', 'CompleteAbort']],
        [['ongoing'], ['Dead'], ['Empty', 'other', 'other']],
      ),
      producerIdFilters: ({ session }) => ({
        ordinary: [[], [session.transactional.producerId]],
        edge: [[-1n], [session.producerId]],
      }),
      // A short duration would race with the clock.
      durationFilter: oneOf([-1n], [-2n, 3_600_000n, INT64_MAX]),
      transactionalIdPattern: ({ session }) => ({
        ordinary: [null, '.*-t', session.name('.')],
        edge: ['', 't', '(', '.*-U'],
      }),
    },
  },

  FindCoordinator: {
    fields: { keyType: oneOf([0, 1]), key: groupIds('g'), 'coordinatorKeys[]': groupIds('g', 'h') },
  },
  JoinGroup: {
    transactionalWeight: 1,
    weight: 8,
    writes: 'data',
    mayBlock: true,
    // After a duplicate protocol, Kafka picks another protocol or fails the join.
    neverRepeat: ['protocols'],
    fields: {
      // No timer may fire during a sequence.
      sessionTimeoutMs: oneOf([300_000]),
      rebalanceTimeoutMs: oneOf([300_000], [INT32_MAX]),
      name: keys(['range', 'sticky'], ['other', 'ü€']),
      metadata: subscription,
    },
  },
  SyncGroup: {
    transactionalWeight: 1,
    weight: 5,
    writes: 'data',
    mayBlock: true,
    fields: { assignment: oneOf([Buffer.from('assignment')]) },
  },
  Heartbeat: { weight: 2 },
  LeaveGroup: { writes: 'data' },
  OffsetCommit: {
    weight: 5,
    writes: 'data',
    transactionalWeight: 2,
    fields: offsetCommitFields,
  },
  OffsetFetch: {
    weight: 3,
    transactionalWeight: 2,
    fields: { groupId: groupIds('g', 'h'), memberId: oneOf([null]) },
  },
  OffsetDelete: {
    weight: 2,
    transactionalWeight: 1,
    writes: 'data',
    fields: { groupId: groupIds('g', 'h') },
  },
  DescribeGroups: {},
  ConsumerGroupDescribe: { fields: { 'groupIds[]': groupIds('g', 's') } },
  // Kafka assigns in the background, so no member joins here. `test/broker/coordinators/consumer-groups` compares whole conversations.
  ConsumerGroupHeartbeat: { fields: { memberEpoch: oneOf([1, -1], [-2, -3, INT32_MAX]) } },
  ShareGroupDescribe: {
    fields: { 'groupIds[]': groupIds('g', 's') },
    // AlterShareGroupOffsets raises it.
    ignore: ['groupEpoch'],
  },
  ShareGroupHeartbeat: {
    fields: { memberEpoch: oneOf([1, -1], [-2, -3, INT32_MAX]), memberId: oneOf(['member']) },
  },
  DescribeShareGroupOffsets: {
    singleElement: ['groups'],
    fields: { 'groups.groupId': shareGroup },
  },
  AlterShareGroupOffsets: {
    writes: 'data',
    neverRepeat: ['topics', 'partitions'],
    fields: {
      groupId: shareGroup,
      // Kafka creates the group even if no partition exists.
      partitionIndex: keys([0, 1], [0]),
      startOffset: oneOf([0n, 1n, 2n], [-1n, 1_000_000n]),
    },
  },
  DeleteShareGroupOffsets: {
    writes: 'data',
    neverRepeat: ['topics'],
    fields: { groupId: shareGroup },
  },
  StreamsGroupDescribe: { fields: { 'groupIds[]': groupIds('g', 's') } },
  StreamsGroupHeartbeat: { fields: streamsHeartbeatFields },
  ListGroups: {
    fields: {
      'statesFilter[]': keys(['Empty', 'Stable', 'CompletingRebalance'], ['', 'EMPTY', ' stable ', 'other']),
      'typesFilter[]': keys(['classic', 'consumer'], ['', 'CLASSIC', ' classic ', 'other']),
    },
  },
  DeleteGroups: { transactionalWeight: 1, writes: 'data' },

  ApiVersions: {
    fields: {
      clientSoftwareName: oneOf(['client']),
      clientSoftwareVersion: oneOf(['1.0']),
      clusterId: oneOf([null]),
    },
    ignore: ['apiKeys', 'supportedFeatures', 'finalizedFeatures', 'finalizedFeaturesEpoch'],
  },
  Metadata: {
    weight: 2,
    writes: 'metadata',
    fields: {
      topicId: (context) => ({ ordinary: [ZERO_UUID], edge: [UNKNOWN_UUID, ...topicId(context).ordinary] }),
    },
  },
  DescribeTopicPartitions: {
    weight: 2,
    fields: {
      // An empty list would page through the topics of other sequences.
      topics: ({ session }) => {
        const named = (...suffixes: string[]) => suffixes.map((suffix) => ({ name: session.name(suffix) }))
        return {
          ordinary: [named('a'), named('b', 'a')],
          edge: [named('a', 'a'), named('a', 'c'), named('not valid')],
        }
      },
      responsePartitionLimit: oneOf([1, 2, 3, 2_000]),
      cursor: ({ session }) => {
        const at = (suffix: string, partitionIndex: number) => ({
          topicName: session.name(suffix),
          partitionIndex,
        })
        return { ordinary: [null, at('a', 1)], edge: [at('a', -1), at('a', 9), at('b', 0), at('c', 0)] }
      },
    },
  },
  CreateTopics: {
    transactionalWeight: 1,
    weight: 3,
    writes: 'metadata',
    fields: {
      'topics.name': topicNames('b', 'a', 'c', 'd', 'e.f', 'e_g', 'e_f', 'i'),
      numPartitions: oneOf([-1, 2], [-2, 0]),
      replicationFactor: oneOf([-1, 1]),
      assignments: ({ session }) => ({
        ordinary: [[]],
        edge: replicaLists(session).flatMap((brokerIds) =>
          [[0], [1], [0, 0]].map((indexes) =>
            indexes.map((partitionIndex) => ({ partitionIndex, brokerIds })),
          ),
        ),
      }),
    },
  },
  CreatePartitions: {
    writes: 'metadata',
    fields: {
      count: oneOf([3, 3, 4], [-1, 0, 2]),
      assignments: ({ session }) => ({
        ordinary: [null],
        edge: [[], ...replicaLists(session).map((brokerIds) => [{ brokerIds }])],
      }),
    },
  },
  DeleteTopics: {
    transactionalWeight: 1,
    writes: 'metadata',
    fields: {
      'topicNames[]': deletableTopic,
      name: (context) => ({ ...deletableTopic(context), ordinary: [null, context.session.name('c')] }),
      topicId: (context) => (context.siblings.name === null ? topicId(context) : { ordinary: [ZERO_UUID] }),
    },
  },
  DescribeConfigs: { weight: 2 },
  AlterConfigs: { weight: 2, writes: 'metadata' },
  IncrementalAlterConfigs: {
    weight: 3,
    writes: 'metadata',
    // An unknown operation makes Kafka's controller resign, which disturbs the other sequences.
    fields: { configOperation: oneOf([0, 0, 0, 1, 2, 3], []) },
  },
  ListConfigResources: { fields: { 'resourceTypes[]': keys([2, 16, 32]) } },

  DescribeCluster: {},
  DescribeLogDirs: { ignore: ['totalBytes', 'usableBytes', 'partitionSize'] },
  AlterReplicaLogDirs: {
    writes: 'data',
    fields: { path: ({ session }) => ({ ordinary: [session.logDir] }) },
  },
  ElectLeaders: { writes: 'metadata', fields: { electionType: oneOf([0, 1]) } },
  AlterPartitionReassignments: {
    writes: 'metadata',
    fields: { replicas: ({ session }) => ({ ordinary: [[session.brokerId]], edge: replicaLists(session) }) },
  },
  ListPartitionReassignments: {},
  DescribeQuorum: {
    fields: {
      topics: oneOf(
        [quorumTopic('__cluster_metadata', 0)],
        [[], quorumTopic('other', 0), quorumTopic('__cluster_metadata', 1)],
      ),
    },
    ignore: [
      'leaderEpoch',
      'highWatermark',
      'logEndOffset',
      'replicaDirectoryId',
      'lastFetchTimestamp',
      'lastCaughtUpTimestamp',
      'nodes',
    ],
  },
  UnregisterBroker: { fields: { brokerId: absentBroker } },
  UpdateFeatures: {
    fields: {
      // Version 0 has no validateOnly, so it must not name a real feature.
      feature: ({ version }) => ({
        ordinary: ['no.such.feature', version === 0 ? 'unknown' : 'metadata.version'],
        isKey: true,
      }),
      maxVersionLevel: oneOf([0, 1]),
      upgradeType: oneOf([1, 2, 3]),
      validateOnly: oneOf([true]),
    },
  },
  // Without listeners, no broker tries to reach the new voter.
  AddRaftVoter: { fields: { ...voter, listeners: oneOf([[]]) } },
  RemoveRaftVoter: { fields: voter },
  // Neither broker has SASL or an authorizer here. `test/broker/security/acls` compares brokers that do.
  SaslHandshake: { fields: { mechanism: oneOf(['PLAIN']) } },
  SaslAuthenticate: {},
  DescribeAcls: { fields: aclFields },
  CreateAcls: { fields: aclFields },
  DeleteAcls: { fields: aclFields },
  // Users and quotas belong to the whole cluster, so these requests name only what does not exist and change nothing.
  DescribeUserScramCredentials: { fields: { users: oneOf([[{ name: 'missing' }]]) } },
  AlterUserScramCredentials: {
    fields: { deletions: oneOf([[{ name: 'missing', mechanism: 1 }]]), upsertions: oneOf([[]]) },
  },
  DescribeClientQuotas: {
    fields: {
      entityType: oneOf(['user', 'client-id', 'ip']),
      matchType: oneOf([1, 2]),
      match: oneOf([null]),
    },
  },
  AlterClientQuotas: {
    fields: {
      entity: oneOf([[{ entityType: 'user', entityName: 'missing' }]]),
      key: oneOf(['producer_byte_rate', 'request_percentage'], ['unknown']),
      value: oneOf([1_000], [0]),
      validateOnly: oneOf([true]),
    },
  },
  ...shareProfiles,
  ...tokenProfiles,
}

export function profileOf({ name }: Api): Profile {
  const profile = profiles[name]
  if (profile === undefined)
    throw new Error(`${name} is served but has no entry in test/differential/profiles.ts`)
  return profile
}
