/**
 * Where Sluice differs from Kafka on purpose. Each title has a row in docs/reference/compatibility.md.
 *
 * Keep each match narrow: whatever it covers, the test can no longer find.
 */
import {
  BATCH_HEADER_BYTES,
  COMPRESSION_MASK,
  isTransactional,
  producerEpoch,
  producerId,
} from '../../src/protocol/records/batch.ts'
import { ZERO_UUID } from '../../src/protocol/uuid.ts'
import { batchLabels } from './batches.ts'
import type { Mismatch } from './compare.ts'
import type { GeneratedRequest } from './generate.ts'
import { isStruct } from './wire.ts'

/** A mismatch, with the request that caused it and both whole responses. */
export interface Observation extends Mismatch, GeneratedRequest {
  /** The APIs of the sequence's earlier requests. */
  readonly history: readonly string[]
  readonly responses: { readonly sluice: unknown; readonly peer: unknown }
}

export interface DeliberateDifference {
  readonly title: string
  readonly apis: readonly string[]
  readonly matches: (seen: Observation) => boolean
  /** The brokers' states may differ afterwards. */
  readonly changesState?: boolean
}

const MARKER_ATTRIBUTES = 0x30
const LOG_APPEND_TIME = 0x08
const UNVERIFIED = ['INVALID_TXN_STATE', 'TRANSACTION_ABORTABLE']
const FENCED = ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH']

/** Every value of the fields called `name`, at any depth. */
function valuesOf(message: unknown, name: string): unknown[] {
  if (Array.isArray(message)) return message.flatMap((entry) => valuesOf(entry, name))
  if (!isStruct(message)) return []
  return Object.entries(message).flatMap(([field, value]) =>
    field === name ? [value] : valuesOf(value, name),
  )
}

function hasBatch({ body }: Observation, label: RegExp): boolean {
  return valuesOf(body, 'records').some(
    (batch) => Buffer.isBuffer(batch) && label.test(batchLabels.get(batch) ?? ''),
  )
}

/** The distinct pairs of producer id and epoch in the request's transactional batches. */
function transactionalProducers({ body }: Observation): Set<string> {
  const batches = valuesOf(body, 'records')
    .filter((batch) => Buffer.isBuffer(batch))
    .filter((batch) => batch.length >= BATCH_HEADER_BYTES && isTransactional(batch, 0))
  return new Set(batches.map((batch) => `${producerId(batch, 0)}:${producerEpoch(batch, 0)}`))
}

function bothFail({ path, sluice, peer }: Observation): boolean {
  return path.endsWith('errorCode') && sluice !== 'NONE' && peer !== 'NONE'
}

function hasDuplicate({ edge }: Observation): boolean {
  return edge?.startsWith('duplicate') === true
}

export const deliberateDifferences: readonly DeliberateDifference[] = [
  {
    title: 'Malformed values',
    apis: [
      'Produce',
      'Fetch',
      'ListOffsets',
      'JoinGroup',
      'Metadata',
      'CreateTopics',
      'AlterConfigs',
      'IncrementalAlterConfigs',
      'AddPartitionsToTxn',
      'WriteTxnMarkers',
      'DescribeShareGroupOffsets',
    ],
    matches: ({ api, edge, responses: { peer } }) =>
      edge !== null &&
      (valuesOf(peer, 'errorCode').includes('UNKNOWN_SERVER_ERROR') ||
        (peer === 'no response' && api.name !== 'JoinGroup' && edge !== 'acks')),
    changesState: true,
  },
  {
    title: 'Duplicate entries',
    apis: [
      'Produce',
      'ListOffsets',
      'DeleteRecords',
      'OffsetFetch',
      'DescribeGroups',
      'ConsumerGroupDescribe',
      'ShareGroupDescribe',
      'StreamsGroupDescribe',
      'DescribeShareGroupOffsets',
      'DescribeConfigs',
      'AddPartitionsToTxn',
      'DescribeProducers',
      'DescribeTransactions',
    ],
    matches: (seen) => hasDuplicate(seen) && Array.isArray(seen.sluice),
    changesState: true,
  },
  {
    title: 'Duplicate entries',
    apis: ['AlterPartitionReassignments', 'UpdateFeatures'],
    matches: (seen) => hasDuplicate(seen) && seen.sluice === 'INVALID_REQUEST',
  },
  {
    title: 'Two errors at once',
    apis: ['AlterConfigs', 'IncrementalAlterConfigs', 'AlterReplicaLogDirs'],
    matches: (seen) =>
      bothFail(seen) && (/_TOPIC_/.test(String(seen.sluice)) || /resource(Type|Name)$/.test(seen.edge ?? '')),
  },
  {
    title: 'Two errors at once',
    apis: ['Produce'],
    matches: (seen) => bothFail(seen) && seen.sluice === 'INVALID_REQUIRED_ACKS',
  },
  {
    // Only a marker from a client can fence a producer in a partition without its coordinator knowing.
    title: 'Two errors at once',
    apis: ['Produce', 'TxnOffsetCommit'],
    matches: (seen) =>
      bothFail(seen) && seen.peer === 'INVALID_PRODUCER_EPOCH' && seen.history.includes('WriteTxnMarkers'),
  },
  {
    title: 'Compaction',
    apis: ['CreateTopics', 'DescribeConfigs'],
    matches: ({ sluice, peer }) => sluice === '518400000' && peer === '9223372036854775807',
  },
  {
    title: 'One invalid entry',
    apis: ['DescribeConfigs'],
    matches: ({ edge, peer }) => edge === 'resources.resourceType' && peer === 'INVALID_REQUEST',
  },
  {
    title: 'One invalid entry',
    apis: ['Produce'],
    matches: (seen) => hasBatch(seen, /^unknown magic/) && seen.peer === 'CORRUPT_MESSAGE',
    changesState: true,
  },
  {
    // Judged by the request, because Kafka's message about it reaches only version 8 and later.
    title: 'One invalid entry',
    apis: ['Produce'],
    matches: (seen) =>
      transactionalProducers(seen).size > 1 &&
      valuesOf(seen.responses.peer, 'errorCode').includes('INVALID_PRODUCER_ID_MAPPING'),
    changesState: true,
  },
  {
    title: 'Stricter batch checks',
    apis: ['Produce'],
    matches: (seen) =>
      (seen.sluice === 'CORRUPT_MESSAGE' && hasBatch(seen, /^(truncated|trailing bytes)/)) ||
      (seen.sluice === 'INVALID_RECORD' && hasBatch(seen, /^unused attribute/)) ||
      (seen.sluice === 'INVALID_TIMESTAMP' && hasBatch(seen, /^log append time/)),
    changesState: true,
  },
  {
    // Kafka either refuses the batch, or returns the offset of the batch that it takes for the original.
    title: 'Reused sequences',
    apis: ['Produce'],
    matches: (seen) =>
      seen.version <= 7 &&
      hasBatch(seen, /^(epoch \d|transactional), sequence \d/) &&
      ((seen.sluice === 'NONE' && seen.peer === 'OUT_OF_ORDER_SEQUENCE_NUMBER') ||
        (seen.path.endsWith('baseOffset') &&
          Number(seen.peer) >= 0 &&
          Number(seen.sluice) > Number(seen.peer))),
    changesState: true,
  },
  {
    title: 'Several batches',
    apis: ['Produce'],
    matches: (seen) => seen.peer === 'INVALID_RECORD' && hasBatch(seen, /^two batches/),
    changesState: true,
  },
  {
    title: 'Negative leader epochs',
    apis: ['ListOffsets', 'OffsetForLeaderEpoch'],
    matches: ({ peer, body }) =>
      peer === 'FENCED_LEADER_EPOCH' &&
      valuesOf(body, 'currentLeaderEpoch').some((epoch) => Number(epoch) < -1),
  },
  {
    title: 'Deleted max timestamp',
    apis: ['ListOffsets'],
    matches: ({ body, sluice, history }) =>
      Number(sluice) === -1 && valuesOf(body, 'timestamp').includes(-3n) && history.includes('DeleteRecords'),
  },
  {
    title: 'Topic names mixed with ids',
    apis: ['Metadata'],
    matches: ({ path, edge, body }) =>
      path === 'topics' && edge === 'topics.topicId' && valuesOf(body, 'topicId').includes(ZERO_UUID),
    changesState: true,
  },
  {
    title: 'zstd in old versions',
    apis: ['Produce', 'Fetch'],
    matches: ({ peer }) => peer === 'UNSUPPORTED_COMPRESSION_TYPE',
    changesState: true,
  },
  {
    title: 'Start tickets',
    apis: ['OffsetFetch'],
    matches: ({ version, path, sluice, peer }) =>
      version === 4 &&
      path === 'topics.partitions' &&
      sluice.length > peer.length &&
      valuesOf(sluice, 'committedOffset').some((offset) => Number(offset) < 0),
  },
  {
    title: 'Codecs that kafkajs lacks',
    apis: ['Fetch'],
    matches: ({ version, path, sluice, peer }) =>
      version === 11 &&
      path.endsWith('attributes') &&
      (peer & COMPRESSION_MASK) > 1 &&
      sluice === (peer & ~COMPRESSION_MASK),
  },
  {
    title: 'Append time of a retry',
    apis: ['Produce'],
    matches: (seen) => seen.path.endsWith('logAppendTimeMs') && hasBatch(seen, /^epoch/),
  },
  {
    title: 'Rejected transactional requests',
    apis: ['InitProducerId'],
    matches: ({ path, responses }) =>
      path.startsWith('state') &&
      valuesOf([responses.sluice, responses.peer], 'errorCode').every((code) =>
        FENCED.includes(String(code)),
      ),
  },
  {
    title: 'Rejected transactional requests',
    apis: ['Produce'],
    matches: ({ path, responses }) =>
      path.startsWith('state.transactions') &&
      valuesOf(responses.sluice, 'errorCode').some((code) => code !== 'NONE'),
  },
  {
    title: 'Deleting a group with pending offsets',
    apis: ['DeleteGroups'],
    matches: ({ sluice, peer, history }) =>
      sluice === 'NON_EMPTY_GROUP' && peer === 'NONE' && history.includes('TxnOffsetCommit'),
    changesState: true,
  },
  {
    title: 'Deleted start of a transaction',
    apis: ['DeleteRecords'],
    matches: ({ path, sluice, peer, responses }) =>
      path.endsWith('lastStableOffset') &&
      Number(peer) < Number(sluice) &&
      valuesOf(responses.peer, 'lowWatermark').includes(sluice),
  },
  {
    title: 'Unverified writes',
    apis: ['Produce', 'TxnOffsetCommit'],
    matches: ({ api, version, sluice, peer }) => {
      const knowsAbortable = version >= (api.name === 'Produce' ? 11 : 4)
      return sluice === (knowsAbortable ? UNVERIFIED[1] : UNVERIFIED[0]) && UNVERIFIED.includes(String(peer))
    },
  },
  {
    title: 'EndTxn with the previous epoch',
    apis: ['EndTxn'],
    matches: ({ version, edge, sluice }) =>
      version >= 5 && edge === 'producerEpoch' && sluice === 'PRODUCER_FENCED',
  },
  {
    title: 'Aborted transactions in a fetch',
    apis: ['Fetch'],
    matches: ({ path, edge, sluice, peer }) =>
      path.endsWith('abortedTransactions') &&
      /maxBytes$/i.test(edge ?? '') &&
      valuesOf(sluice, 'firstOffset').length < valuesOf(peer, 'firstOffset').length,
  },
  {
    title: 'Marker timestamps',
    apis: ['WriteTxnMarkers', 'EndTxn', 'InitProducerId'],
    matches: ({ path, sluice, peer }) =>
      path.endsWith('attributes') &&
      sluice === MARKER_ATTRIBUTES &&
      peer === (MARKER_ATTRIBUTES | LOG_APPEND_TIME),
  },
  {
    title: 'Deleted topics in fetch sessions',
    apis: ['Fetch'],
    matches: ({ body, sluice, peer }) =>
      body.sessionId !== 0 && sluice === 'UNKNOWN_TOPIC_ID' && peer === 'UNKNOWN_TOPIC_OR_PARTITION',
  },
  {
    title: 'Automatic topic creation',
    apis: ['Metadata'],
    matches: ({ body, sluice, peer }) =>
      body.allowAutoTopicCreation !== false && sluice === 'NONE' && peer === 'UNKNOWN_TOPIC_OR_PARTITION',
  },
  {
    title: 'Fetch as an unknown replica',
    apis: ['Fetch'],
    matches: ({ body }) => valuesOf(body, 'replicaId').some((id) => Number(id) >= 0),
  },
  {
    title: 'Empty fetch sessions',
    apis: ['Fetch'],
    matches: ({ path, body }) => path === 'sessionId' && valuesOf(body, 'partition').length === 0,
  },
  {
    title: 'Rejected first join',
    apis: ['JoinGroup'],
    matches: ({ sluice, peer, responses }) =>
      sluice === 'Dead' &&
      peer === 'Empty' &&
      valuesOf(responses.peer, 'errorCode').includes('INCONSISTENT_GROUP_PROTOCOL'),
  },
  {
    title: 'Tied assignor vote',
    apis: ['JoinGroup'],
    matches: ({ path, responses }) =>
      /^(protocolName|members.metadata)$/.test(path) &&
      new Set(valuesOf([responses.sluice, responses.peer], 'protocolName')).size > 1 &&
      valuesOf(responses.peer, 'metadata').length !== 1,
  },
  {
    title: 'Voter changes',
    apis: ['RemoveRaftVoter'],
    matches: (seen) =>
      seen.sluice === 'VOTER_NOT_FOUND' &&
      (seen.peer === 'UNSUPPORTED_VERSION' || seen.body.voterDirectoryId === ZERO_UUID),
  },
  {
    title: 'Unused response fields',
    apis: ['Fetch', 'WriteTxnMarkers'],
    matches: ({ path, edge, sluice, peer }) =>
      (path.endsWith('abortedTransactions') &&
        peer === null &&
        valuesOf(sluice, 'producerId').length === 0) ||
      (path === 'markers' &&
        edge?.startsWith('markers.topics') === true &&
        valuesOf(sluice, 'errorCode').length === 0),
  },
  {
    title: 'Unused response fields',
    apis: ['AlterPartitionReassignments', 'Metadata', 'OffsetForLeaderEpoch'],
    matches: ({ path, edge, body, responses }) =>
      (path === 'allowReplicationFactorChange' && edge === 'topics') ||
      (/^(brokers|controllerId|clusterAuthorizedOperations)$/.test(path) &&
        valuesOf(responses.peer, 'errorCode').includes('INVALID_REQUEST')) ||
      (/(leaderEpoch|endOffset)$/.test(path) &&
        valuesOf(body, 'leaderEpoch').some((epoch) => Number(epoch) < -1)),
  },
]

export function findDeliberate(seen: Observation): DeliberateDifference | undefined {
  return deliberateDifferences.find(({ apis, matches }) => apis.includes(seen.api.name) && matches(seen))
}
