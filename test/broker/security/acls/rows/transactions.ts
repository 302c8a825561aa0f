/** The APIs of idempotent and transactional producers. */
import { addOffsetsToTxn } from '../../../../../src/protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../../../src/protocol/messages/add-partitions-to-txn.ts'
import { describeTransactions } from '../../../../../src/protocol/messages/describe-transactions.ts'
import { endTxn } from '../../../../../src/protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../../../src/protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../../../src/protocol/messages/init-producer-id.ts'
import { listTransactions } from '../../../../../src/protocol/messages/list-transactions.ts'
import { txnOffsetCommit } from '../../../../../src/protocol/messages/txn-offset-commit.ts'
import { writeTxnMarkers } from '../../../../../src/protocol/messages/write-txn-markers.ts'
import {
  FRESH_PREFIX,
  GROUP,
  OPEN_TRANSACTION,
  onCluster,
  onGroup,
  onTopic,
  onTransactionalId,
  type Row,
  row,
  TOPIC,
  TRANSACTIONAL_ID,
} from '../row.ts'
import { coordinatorOf } from './groups.ts'

/** The coordinator does not know this producer, so the requests change nothing. */
const producer = { transactionalId: TRANSACTIONAL_ID, producerId: 1_000_000n, producerEpoch: 0 }
const topics = [{ name: TOPIC, partitions: [0] }]
const idempotent = { transactionalId: null, transactionTimeoutMs: 1_000 }

export const transactionRows: readonly Row[] = [
  row(findCoordinator, {
    title: 'of a transaction',
    since: 1,
    request: (version) => coordinatorOf(version, 1, TRANSACTIONAL_ID),
    needs: [onTransactionalId('DESCRIBE')],
  }),
  row(initProducerId, { request: () => idempotent, needs: [onCluster('IDEMPOTENT_WRITE')] }),
  row(initProducerId, {
    title: 'by the writer of a topic',
    request: () => idempotent,
    needs: [onTopic('WRITE', 'CLUSTER')],
  }),
  row(initProducerId, {
    title: 'by the writer of a prefix',
    request: () => idempotent,
    needs: [onTopic('WRITE', 'CLUSTER', FRESH_PREFIX)],
  }),
  row(initProducerId, {
    title: 'with a transactional id',
    request: () => ({ transactionalId: TRANSACTIONAL_ID, transactionTimeoutMs: 1_000 }),
    needs: [onTransactionalId('WRITE')],
  }),
  row(addPartitionsToTxn, {
    until: 3,
    request: () => ({
      v3AndBelowTransactionalId: TRANSACTIONAL_ID,
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: 0,
      v3AndBelowTopics: topics,
    }),
    needs: [onTransactionalId('WRITE'), onTopic('WRITE')],
  }),
  row(addPartitionsToTxn, {
    title: 'by a broker',
    since: 4,
    request: () => ({ transactions: [{ ...producer, verifyOnly: true, topics }] }),
    needs: [onCluster('CLUSTER_ACTION')],
  }),
  row(addOffsetsToTxn, {
    request: () => ({ ...producer, groupId: GROUP }),
    needs: [onTransactionalId('WRITE'), onGroup('READ')],
  }),
  row(txnOffsetCommit, {
    request: () => ({
      ...producer,
      groupId: GROUP,
      topics: [
        { name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }] },
      ],
    }),
    needs: [onTransactionalId('WRITE'), onGroup('READ'), onTopic('READ')],
  }),
  row(endTxn, { request: () => ({ ...producer, committed: false }), needs: [onTransactionalId('WRITE')] }),
  ...[onCluster('CLUSTER_ACTION'), onCluster('ALTER')].map((need) =>
    row(writeTxnMarkers, {
      title: `with ${need.operation}`,
      request: () => ({
        markers: [
          {
            ...producer,
            transactionResult: false,
            topics: [{ name: TOPIC, partitionIndexes: [9] }],
            coordinatorEpoch: 0,
          },
        ],
      }),
      needs: [need],
    }),
  ),
  row(describeTransactions, {
    request: () => ({ transactionalIds: [OPEN_TRANSACTION] }),
    shows: ({ transactionStates }) => transactionStates[0]?.topics.map(({ topic }) => topic),
    needs: [
      onTransactionalId('DESCRIBE', 'TRANSACTIONAL_ID', OPEN_TRANSACTION),
      onTopic('DESCRIBE', 'allowed'),
    ],
    allowed: `allowed ${TOPIC}`,
  }),
  row(listTransactions, {
    request: () => ({ stateFilters: [], producerIdFilters: [] }),
    shows: ({ transactionStates }) => transactionStates.map(({ transactionalId }) => transactionalId),
    needs: [onTransactionalId('DESCRIBE', 'allowed', OPEN_TRANSACTION)],
    allowed: `allowed ${OPEN_TRANSACTION}`,
  }),
]
