/** The APIs that write, read and locate records. */
import { deleteRecords } from '../../../../../src/protocol/messages/delete-records.ts'
import { describeProducers } from '../../../../../src/protocol/messages/describe-producers.ts'
import { fetch } from '../../../../../src/protocol/messages/fetch.ts'
import { listOffsets } from '../../../../../src/protocol/messages/list-offsets.ts'
import { offsetForLeaderEpoch } from '../../../../../src/protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../../../src/protocol/records/builder.ts'
import {
  OTHER_TOPIC,
  onCluster,
  onTopic,
  onTransactionalId,
  type Row,
  row,
  TOPIC,
  TRANSACTIONAL_ID,
} from '../row.ts'

const records = [{ key: null, value: Buffer.from('v'), timestampMs: Date.now() }]
const transactional = { producerId: 1_000_000n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
const topicData = (name: string, topicId: string, batch: Buffer) => ({
  name,
  topicId,
  partitionData: [{ index: 0, records: batch }],
})
const fetched = (topic: string, topicId: string) => ({
  topic,
  topicId,
  partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 }],
})
const noWait = { maxWaitMs: 0, minBytes: 0 }
const epochs = [{ topic: TOPIC, partitions: [{ partition: 0, leaderEpoch: 0 }] }]
/** An id that no broker has. Sluice rejects it after the authorization, with an error of its own. */
const FOLLOWER = 77

export const recordRows: readonly Row[] = [
  row(produce, {
    request: (_version, { topicId }) => ({
      acks: 1,
      timeoutMs: 5_000,
      topicData: [topicData(TOPIC, topicId, buildBatch(records))],
    }),
    needs: [onTopic('WRITE')],
  }),
  row(produce, {
    title: 'with a second topic',
    request: (_version, { topicId, otherTopicId }) => ({
      acks: 1,
      timeoutMs: 5_000,
      topicData: [
        topicData(OTHER_TOPIC, otherTopicId, buildBatch(records)),
        topicData(TOPIC, topicId, buildBatch(records)),
      ],
    }),
    shows: ({ responses }) =>
      responses.flatMap((topic) => topic.partitionResponses.map(({ errorCode }) => errorCode)).sort(),
    needs: [onTopic('WRITE', 'TOPIC 29,29')],
    allowed: 'TOPIC 0,29',
  }),
  row(produce, {
    title: 'in a transaction',
    request: (_version, { topicId }) => ({
      transactionalId: TRANSACTIONAL_ID,
      acks: -1,
      timeoutMs: 5_000,
      topicData: [topicData(TOPIC, topicId, buildBatch(records, transactional))],
    }),
    needs: [onTransactionalId('WRITE'), onTopic('WRITE')],
  }),
  row(fetch, {
    request: (_version, { topicId }) => ({ ...noWait, topics: [fetched(TOPIC, topicId)] }),
    needs: [onTopic('READ')],
  }),
  row(fetch, {
    title: 'with a second topic',
    request: (_version, { topicId, otherTopicId }) => ({
      ...noWait,
      topics: [fetched(OTHER_TOPIC, otherTopicId), fetched(TOPIC, topicId)],
    }),
    shows: ({ responses }) =>
      responses.flatMap((topic) => topic.partitions.map(({ errorCode }) => errorCode)).sort(),
    needs: [onTopic('READ', 'TOPIC 29,29')],
    allowed: 'TOPIC 0,29',
  }),
  row(fetch, {
    title: 'by a follower',
    request: (version, { topicId }) => ({
      ...noWait,
      ...(version < 15
        ? { replicaId: FOLLOWER }
        : { replicaState: { replicaId: FOLLOWER, replicaEpoch: 1n } }),
      topics: [fetched(TOPIC, topicId)],
    }),
    judges: ({ responses }) => responses,
    needs: [onCluster('CLUSTER_ACTION', 'TOPIC')],
  }),
  row(listOffsets, {
    request: () => ({
      replicaId: -1,
      topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, timestamp: -1n }] }],
    }),
    needs: [onTopic('DESCRIBE')],
  }),
  row(offsetForLeaderEpoch, { request: () => ({ topics: epochs }), needs: [onTopic('DESCRIBE')] }),
  row(offsetForLeaderEpoch, {
    title: 'by a follower',
    request: () => ({ replicaId: FOLLOWER, topics: epochs }),
    needs: [onCluster('CLUSTER_ACTION', 'TOPIC')],
  }),
  row(deleteRecords, {
    request: () => ({
      topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset: 0n }] }],
      timeoutMs: 5_000,
    }),
    needs: [onTopic('DELETE')],
  }),
  row(describeProducers, {
    request: () => ({ topics: [{ name: TOPIC, partitionIndexes: [0] }] }),
    needs: [onTopic('READ')],
  }),
]
