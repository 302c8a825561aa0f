/**
 * The requests that a transactional producer of kafkajs 2.2 sends to its coordinators.
 *
 * | Request | Retried |
 * |---|---|
 * | InitProducerId | After a coordinator's retriable error, but not after a connection's |
 * | AddPartitionsToTxn | As part of the send |
 * | TxnOffsetCommit | After an unknown topic or a refused connection. Its rules for coordinator errors use names that never match. |
 * | AddOffsetsToTxn, EndTxn | Never |
 *
 * After a failed EndTxn the producer can neither abort nor begin a transaction.
 */
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { txnOffsetCommit } from '../../../protocol/messages/txn-offset-commit.ts'
import { type KafkajsConnection, KafkajsError } from './connection.ts'
import { hasCode, isConnectionRefused, type ProducerCluster, throwIfFailed } from './producer-cluster.ts'

export interface TransactionOptions {
  readonly transactionalId: string
  readonly transactionTimeoutMs: number
}

type State = 'uninitialized' | 'ready' | 'open' | 'ending'

/** Of all five requests. */
const VERSION = 1
const INIT_RETRIABLE = [
  'NOT_COORDINATOR',
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'CONCURRENT_TRANSACTIONS',
] as const

export class TransactionManager {
  readonly #cluster: ProducerCluster
  readonly #topic: string
  readonly #transactionTimeoutMs: number
  /** Those whose AddPartitionsToTxn succeeded. */
  readonly #partitions = new Set<number>()
  #hasOffsets = false
  #state: State = 'uninitialized'
  #session: { readonly transactionalId: string; readonly producerId: bigint; readonly producerEpoch: number }

  constructor(cluster: ProducerCluster, topic: string, options: TransactionOptions) {
    this.#cluster = cluster
    this.#topic = topic
    this.#transactionTimeoutMs = options.transactionTimeoutMs
    this.#session = { transactionalId: options.transactionalId, producerId: -1n, producerEpoch: 0 }
  }

  get session() {
    return this.#session
  }

  /** The first call fences the earlier producers. The epoch then stays the same for the producer's life. */
  async begin(): Promise<void> {
    if (this.#state === 'uninitialized')
      await this.#cluster.retrying(
        () => this.#init(),
        (error) => hasCode(error, ...INIT_RETRIABLE),
      )
    this.#require('ready')
    this.#state = 'open'
  }

  async addPartitions(partitions: readonly number[]): Promise<void> {
    this.#require('open')
    const added = partitions.filter((partition) => !this.#partitions.has(partition))
    if (added.length === 0) return

    const coordinator = await this.#findCoordinator()
    try {
      const { resultsByTopicV3AndBelow } = await coordinator.request(addPartitionsToTxn, VERSION, {
        v3AndBelowTransactionalId: this.#session.transactionalId,
        v3AndBelowProducerId: this.#session.producerId,
        v3AndBelowProducerEpoch: this.#session.producerEpoch,
        v3AndBelowTopics: [{ name: this.#topic, partitions: added }],
      })
      for (const { partitionErrorCode } of resultsByTopicV3AndBelow[0]?.resultsByPartition ?? [])
        throwIfFailed(partitionErrorCode)
    } catch (error) {
      if (error instanceof KafkajsError && error.kind === 'closed') this.#cluster.remove(coordinator)
      throw error
    }
    for (const partition of added) this.#partitions.add(partition)
  }

  /** Commits `offset` for the topic's first partition with the transaction. */
  async sendOffset(groupId: string, offset: number): Promise<void> {
    this.#require('open')
    const coordinator = await this.#findCoordinator()
    throwIfFailed(
      (await coordinator.request(addOffsetsToTxn, VERSION, { ...this.#session, groupId })).errorCode,
    )
    this.#hasOffsets = true

    const partitions = [{ partitionIndex: 0, committedOffset: BigInt(offset), committedMetadata: null }]
    const request = { ...this.#session, groupId, topics: [{ name: this.#topic, partitions }] }
    let groupCoordinator = await this.#cluster.findCoordinator('group', groupId)
    const attempt = async (): Promise<void> => {
      const { topics } = await groupCoordinator.request(txnOffsetCommit, VERSION, request)
      for (const { errorCode } of topics[0]?.partitions ?? []) throwIfFailed(errorCode)
    }
    await this.#cluster.retrying(attempt, async (error) => {
      if (!isConnectionRefused(error)) return hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')
      groupCoordinator = await this.#cluster.findCoordinator('group', groupId)
      return true
    })
  }

  /** Sends no EndTxn unless the coordinator has confirmed a partition or a group, although it may have added one. */
  async end(committed: boolean): Promise<void> {
    this.#require('open')
    this.#state = 'ending'
    if (this.#partitions.size > 0 || this.#hasOffsets) {
      const coordinator = await this.#findCoordinator()
      throwIfFailed((await coordinator.request(endTxn, VERSION, { ...this.#session, committed })).errorCode)
    }

    this.#state = 'ready'
    this.#partitions.clear()
    this.#hasOffsets = false
  }

  async #init(): Promise<void> {
    const { transactionalId } = this.#session
    const coordinator = await this.#findCoordinator()
    const request = { transactionalId, transactionTimeoutMs: this.#transactionTimeoutMs }
    const { errorCode, producerId, producerEpoch } = await coordinator.request(
      initProducerId,
      VERSION,
      request,
    )
    throwIfFailed(errorCode)
    this.#session = { transactionalId, producerId, producerEpoch }
    this.#state = 'ready'
  }

  #findCoordinator(): Promise<KafkajsConnection> {
    return this.#cluster.findCoordinator('transaction', this.#session.transactionalId)
  }

  #require(state: State): void {
    if (this.#state !== state) throw new KafkajsError('fatal', `The transaction's state is ${this.#state}`)
  }
}
