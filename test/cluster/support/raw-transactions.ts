/** A transactional producer on raw connections, for tests that send each request of the protocol themselves. */
import { addOffsetsToTxn } from '../../../src/protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../src/protocol/messages/add-partitions-to-txn.ts'
import { describeTransactions } from '../../../src/protocol/messages/describe-transactions.ts'
import { endTxn } from '../../../src/protocol/messages/end-txn.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../../src/protocol/messages/txn-offset-commit.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import type { RawConnection } from './raw-connection.ts'

const COORDINATOR_LOAD_IN_PROGRESS = 14

/** The methods return error codes. Each takes the API version last. */
export class RawProducer {
  readonly transactionalId: string
  /** To the transaction coordinator. Writes use it too, unless they name another. */
  connection: RawConnection
  producerId = -1n
  producerEpoch = -1

  constructor(connection: RawConnection, transactionalId: string) {
    this.connection = connection
    this.transactionalId = transactionalId
  }

  /** Creates `__transaction_state` if necessary. The connection must lead to the coordinator. */
  static async start(
    connection: RawConnection,
    transactionalId: string,
    timeoutMs = 60_000,
  ): Promise<RawProducer> {
    await connection.request(findCoordinator, 4, { keyType: 1, coordinatorKeys: [transactionalId] })
    const producer = new RawProducer(connection, transactionalId)
    let code = await producer.init(timeoutMs)
    while (code === COORDINATOR_LOAD_IN_PROGRESS) code = await producer.init(timeoutMs)
    if (code !== 0) throw new Error(`InitProducerId failed with error ${code}`)
    return producer
  }

  get identity() {
    const { transactionalId, producerId, producerEpoch } = this
    return { transactionalId, producerId, producerEpoch }
  }

  /** A copy that keeps the current epoch. */
  clone(): RawProducer {
    return Object.assign(new RawProducer(this.connection, this.transactionalId), this.identity)
  }

  async init(transactionTimeoutMs = 60_000, version = 5): Promise<number> {
    return this.#adopt(
      await this.connection.request(initProducerId, version, { ...this.identity, transactionTimeoutMs }),
    )
  }

  /** Returns the code of each partition. */
  async add(name: string, partitions: readonly number[] = [0], version = 3): Promise<number[]> {
    const response = await this.connection.request(addPartitionsToTxn, version, {
      v3AndBelowTransactionalId: this.transactionalId,
      v3AndBelowProducerId: this.producerId,
      v3AndBelowProducerEpoch: this.producerEpoch,
      v3AndBelowTopics: [{ name, partitions }],
    })
    return response.resultsByTopicV3AndBelow.flatMap(({ resultsByPartition }) =>
      resultsByPartition.map(({ partitionErrorCode }) => partitionErrorCode),
    )
  }

  /** Writes to partition 0. Every record has the same key. */
  async send(
    name: string,
    value: string,
    baseSequence: number,
    version = 11,
    leader = this.connection,
  ): Promise<number> {
    const record = { key: Buffer.from('key'), value: Buffer.from(value), timestampMs: Date.now() }
    const records = buildBatch([record], { ...this.identity, baseSequence, isTransactional: true })
    const { responses } = await leader.request(produce, version, {
      transactionalId: this.transactionalId,
      acks: -1,
      timeoutMs: 5_000,
      topicData: [{ name, partitionData: [{ index: 0, records }] }],
    })
    return responses[0]?.partitionResponses[0]?.errorCode ?? -1
  }

  async addOffsets(groupId: string, version = 4): Promise<number> {
    return (await this.connection.request(addOffsetsToTxn, version, { ...this.identity, groupId })).errorCode
  }

  /** Commits an offset of partition 0. */
  async commitOffset(groupId: string, name: string, committedOffset: bigint, version = 4): Promise<number> {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
    const response = await this.connection.request(txnOffsetCommit, version, {
      ...this.identity,
      groupId,
      topics,
    })
    return response.topics[0]?.partitions[0]?.errorCode ?? -1
  }

  async end(committed: boolean, version = 4): Promise<number> {
    const response = await this.connection.request(endTxn, version, { ...this.identity, committed })
    return version >= 5 ? this.#adopt(response) : response.errorCode
  }

  /** The state's name, or the error code. */
  async state(): Promise<string | number | undefined> {
    const response = await this.connection.request(describeTransactions, 0, {
      transactionalIds: [this.transactionalId],
    })
    const [described] = response.transactionStates
    return described?.errorCode || described?.transactionState
  }

  #adopt({
    errorCode,
    producerId,
    producerEpoch,
  }: {
    errorCode: number
    producerId: bigint
    producerEpoch: number
  }): number {
    if (errorCode === 0) Object.assign(this, { producerId, producerEpoch })
    return errorCode
  }
}
