/**
 * The coordinator requests of one transactional producer, with retries.
 *
 * The request versions select the protocol. In the classic one the client adds partitions itself and keeps its
 * epoch. In KIP-890's the broker adds them, and every EndTxn returns a new epoch.
 */
import { partitionName } from '../../common/partitions.ts'
import { errorCode as errorCodes } from '../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../protocol/messages/end-txn.ts'
import { initProducerId } from '../../protocol/messages/init-producer-id.ts'
import { txnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import { brokerError, isOutcomeUnknown } from '../client-error.ts'
import type { Cluster, CoordinatorType } from '../cluster.ts'
import { findReplaced, replacedTopicError } from '../group/topic-ids.ts'
import type { GroupMetadata, OffsetToCommit, TopicPartition } from '../types.ts'
import type { ProducerEpoch } from './batch-encoder.ts'

export type TransactionProtocol = 'classic' | 'epoch-bump'

export interface ProducerSession extends ProducerEpoch {
  readonly protocol: TransactionProtocol
}

/** With a member id and generation, the group coordinator rejects a member that lost its partitions (KIP-447). */
export type ConsumerGroup = Pick<GroupMetadata, 'groupId'> & Partial<GroupMetadata>

/** The newest request versions of each protocol. No released broker has the TxnOffsetCommit with topic ids. */
export const VERSIONS_MAX = {
  classic: { produce: 11, endTxn: 4, txnOffsetCommit: 4 },
  'epoch-bump': { produce: 13, endTxn: 5, txnOffsetCommit: 5 },
} as const

/** Later versions are for brokers. */
const ADD_PARTITIONS_VERSION = 3
const EPOCH_BUMP_LEVEL = 2

export class TransactionRequests {
  readonly #cluster: Cluster
  readonly #transactionalId: string
  readonly #onResponseLost: () => void
  readonly #retryMs: number | undefined

  /** `onResponseLost` is called for each attempt that may still reach the broker. */
  constructor(
    cluster: Cluster,
    transactionalId: string,
    onResponseLost: () => void = () => {},
    retryMs?: number,
  ) {
    this.#cluster = cluster
    this.#transactionalId = transactionalId
    this.#onResponseLost = onResponseLost
    this.#retryMs = retryMs
  }

  /**
   * Returns a new epoch, and the newest protocol that the cluster has enabled. With `current`, the request
   * fails if another producer has taken over (KIP-360).
   */
  initProducerId(transactionTimeoutMs: number, current: ProducerEpoch | null): Promise<ProducerSession> {
    return this.#atCoordinator(async (node) => {
      const connection = await this.#cluster.connection(node)
      const { errorCode, producerId, producerEpoch } = await connection.request(initProducerId, {
        transactionalId: this.#transactionalId,
        transactionTimeoutMs,
        ...(current !== null && this.#fieldsOf(current)),
      })
      this.#check(errorCode)
      const bumpsEpoch = connection.featureLevel('transaction.version') >= EPOCH_BUMP_LEVEL
      return { producerId, producerEpoch, protocol: bumpsEpoch ? 'epoch-bump' : 'classic' }
    })
  }

  addPartitions(
    { producerId, producerEpoch }: ProducerEpoch,
    partitions: readonly TopicPartition[],
  ): Promise<void> {
    const body = {
      v3AndBelowTransactionalId: this.#transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [...Map.groupBy(partitions, ({ topic }) => topic)].map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition }) => partition),
      })),
    }
    return this.#atCoordinator(async (node) => {
      const response = await this.#cluster.request(node, addPartitionsToTxn, body, {
        versionMax: ADD_PARTITIONS_VERSION,
      })
      const codes = response.resultsByTopicV3AndBelow
        .flatMap(({ resultsByPartition }) => resultsByPartition)
        .map(({ partitionErrorCode }) => partitionErrorCode)
        .filter((code) => code !== 0)
      // One partition's error leaves the others unattempted.
      this.#check(codes.find((code) => code !== errorCodes.OPERATION_NOT_ATTEMPTED) ?? codes[0] ?? 0)
    })
  }

  addOffsets(session: ProducerEpoch, groupId: string): Promise<void> {
    const body = { ...this.#fieldsOf(session), groupId }
    return this.#atCoordinator(async (node) =>
      this.#check((await this.#cluster.request(node, addOffsetsToTxn, body)).errorCode),
    )
  }

  commitOffsets(
    session: ProducerSession,
    group: ConsumerGroup,
    offsets: readonly OffsetToCommit[],
  ): Promise<void> {
    const { groupId, memberId = '', generation = -1, instanceId = null } = group
    const topics = [...Map.groupBy(offsets, ({ topic }) => topic)].map(([name, partitions]) => ({
      name,
      partitions: partitions.map(({ partition, offset, leaderEpoch = -1, metadata = '' }) => ({
        partitionIndex: partition,
        committedOffset: BigInt(offset),
        committedLeaderEpoch: leaderEpoch,
        committedMetadata: metadata,
      })),
    }))

    const body = {
      ...this.#fieldsOf(session),
      groupId,
      memberId,
      generationIdOrMemberEpoch: generation,
      groupInstanceId: instanceId,
      topics,
    }
    const versionMax = VERSIONS_MAX[session.protocol].txnOffsetCommit

    const identified = offsets.map((offset) => ({
      ...offset,
      topicId: offset.topicId ?? group.topicIds?.[partitionName(offset)],
    }))
    const send = async (node: number): Promise<void> => {
      const connection = await this.#cluster.connection(node)
      // The broker serves the two in order. A topic that still has its id after the write also had it during the write.
      const [response, [replaced]] = await Promise.all([
        connection.request(txnOffsetCommit, body, { versionMax }),
        findReplaced(connection, identified),
      ])
      for (const { errorCode } of response.topics.flatMap(({ partitions }) => partitions))
        if (errorCode !== 0) throw brokerError(errorCode, `group ${groupId}`)
      if (replaced !== undefined) throw replacedTopicError(groupId, replaced)
    }
    return this.#atCoordinator(send, groupId, 'group')
  }

  /** Returns the session for the next transaction. */
  endTransaction(session: ProducerSession, committed: boolean): Promise<ProducerSession> {
    const body = { ...this.#fieldsOf(session), committed }
    const versionMax = VERSIONS_MAX[session.protocol].endTxn
    return this.#atCoordinator(async (node) => {
      const { errorCode, producerId, producerEpoch } = await this.#cluster.request(node, endTxn, body, {
        versionMax,
      })
      this.#check(errorCode)
      return producerId < 0n ? session : { ...session, producerId, producerEpoch }
    })
  }

  #fieldsOf({ producerId, producerEpoch }: ProducerEpoch): ProducerEpoch & { transactionalId: string } {
    return { transactionalId: this.#transactionalId, producerId, producerEpoch }
  }

  #check(code: number): void {
    if (code !== 0) throw brokerError(code, `transaction ${this.#transactionalId}`)
  }

  #atCoordinator<T>(
    send: (node: number) => Promise<T>,
    key = this.#transactionalId,
    type: CoordinatorType = 'transaction',
  ): Promise<T> {
    const attempt = (node: number): Promise<T> =>
      send(node).catch((error: unknown) => {
        if (isOutcomeUnknown(error)) this.#onResponseLost()
        throw error
      })
    return this.#cluster.retrying(() => this.#cluster.atCoordinator(key, attempt, type), this.#retryMs)
  }
}
