/**
 * Admin operations on transactions: list, describe, find hanging ones and abort them (KIP-664).
 *
 * A transaction hangs if a partition has it open but no coordinator will write its marker. It then holds back
 * the last stable offset, and with it every read_committed consumer and compaction.
 */
import { describeProducers } from '../../protocol/messages/describe-producers.ts'
import { describeTransactions } from '../../protocol/messages/describe-transactions.ts'
import { listTransactions } from '../../protocol/messages/list-transactions.ts'
import { writeTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { AssignedPartition } from '../group-member.ts'

export interface TransactionFilter {
  readonly states?: readonly string[]
  readonly producerIds?: readonly bigint[]
  /** Only transactions that have been running for longer. */
  readonly durationMs?: number
  /** A regular expression that the whole transactional id must match. */
  readonly pattern?: string
}

export interface TransactionListing {
  readonly transactionalId: string
  readonly coordinator: number
  readonly producerId: bigint
  readonly state: string
}

export interface TransactionDescription extends TransactionListing {
  readonly producerEpoch: number
  readonly timeoutMs: number
  /** Null if no transaction has started. */
  readonly startTimeMs: number | null
  /** While the transaction is ending, only the partitions that have no marker yet. */
  readonly partitions: readonly AssignedPartition[]
}

/** A producer's state in one partition. */
export interface ActiveProducer extends AssignedPartition {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** -1 before the producer's first marker. */
  readonly coordinatorEpoch: number
  readonly lastSequence: number
  readonly lastTimestampMs: number
  /** The first offset of the open transaction, or null. */
  readonly startOffset: number | null
}

/** Lists the transactional ids of all coordinators, sorted. */
export function listAllTransactions(
  cluster: Cluster,
  filter: TransactionFilter = {},
): Promise<TransactionListing[]> {
  const body = {
    stateFilters: filter.states ?? [],
    producerIdFilters: filter.producerIds ?? [],
    durationFilter: BigInt(filter.durationMs ?? -1),
    transactionalIdPattern: filter.pattern ?? null,
  }
  const listAt = async (coordinator: number): Promise<TransactionListing[]> => {
    const response = await cluster.request(coordinator, listTransactions, body)
    if (response.errorCode !== 0)
      throw brokerError(response.errorCode, `transactions of broker ${coordinator}`)
    const [unknown] = response.unknownStateFilters
    if (unknown !== undefined)
      throw new ClientError('INVALID_REQUEST', `"${unknown}" is not a transaction state`, false)
    return response.transactionStates.map(({ transactionalId, producerId, transactionState }) => ({
      transactionalId,
      coordinator,
      producerId,
      state: transactionState,
    }))
  }
  return cluster.retrying(async () => {
    await cluster.refresh([])
    const listings = await Promise.all(cluster.nodes.map(({ nodeId }) => listAt(nodeId)))
    return listings.flat().sort((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1))
  })
}

/** Throws TRANSACTIONAL_ID_NOT_FOUND for an unknown id. */
export function describeTransaction(
  cluster: Cluster,
  transactionalId: string,
): Promise<TransactionDescription> {
  const send = async (coordinator: number): Promise<TransactionDescription> => {
    const response = await cluster.request(coordinator, describeTransactions, {
      transactionalIds: [transactionalId],
    })
    const [found] = response.transactionStates
    if (found === undefined)
      throw new ClientError('BAD_ANSWER', 'the DescribeTransactions response contains no transaction', false)
    if (found.errorCode !== 0) throw brokerError(found.errorCode, `transaction ${transactionalId}`)
    return {
      transactionalId,
      coordinator,
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      state: found.transactionState,
      timeoutMs: found.transactionTimeoutMs,
      startTimeMs: found.transactionStartTimeMs < 0n ? null : Number(found.transactionStartTimeMs),
      partitions: found.topics.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      ),
    }
  }
  return cluster.retrying(() => cluster.atCoordinator(transactionalId, send, 'transaction'))
}

/** Describes the producers of a partition on its leader, or on the replica on `brokerId`. */
export function activeProducers(
  cluster: Cluster,
  { topic, partition }: AssignedPartition,
  brokerId?: number,
): Promise<ActiveProducer[]> {
  const send = async (node: number): Promise<ActiveProducer[]> => {
    const body = { topics: [{ name: topic, partitionIndexes: [partition] }] }
    const found = (await cluster.request(node, describeProducers, body)).topics[0]?.partitions[0]
    if (found === undefined)
      throw new ClientError('BAD_ANSWER', 'the DescribeProducers response contains no partition', false)
    if (found.errorCode !== 0) throw brokerError(found.errorCode, `${topic}-${partition}`, found.errorMessage)
    return found.activeProducers.map(({ lastTimestamp, currentTxnStartOffset, ...producer }) => ({
      topic,
      partition,
      ...producer,
      lastTimestampMs: Number(lastTimestamp),
      startOffset: currentTxnStartOffset < 0n ? null : Number(currentTxnStartOffset),
    }))
  }
  return cluster.retrying(() =>
    brokerId === undefined ? cluster.atLeader(topic, partition, send) : send(brokerId),
  )
}

/**
 * Returns the open transactions that have not been written to for more than `idleMs` and that no coordinator
 * will end. With `brokerId`, it inspects that broker's replicas instead of the leaders.
 */
export async function findHangingTransactions(
  cluster: Cluster,
  partitions: readonly AssignedPartition[],
  { idleMs, brokerId }: { readonly idleMs: number; readonly brokerId?: number | undefined },
): Promise<ActiveProducer[]> {
  const candidates: ActiveProducer[] = []
  for (const partition of partitions)
    for (const producer of await activeProducers(cluster, partition, brokerId))
      if (producer.startOffset !== null && cluster.world.clock.wallMs() - producer.lastTimestampMs > idleMs)
        candidates.push(producer)
  if (candidates.length === 0) return []
  const producerIds = [...new Set(candidates.map(({ producerId }) => producerId))]
  const tracked = new Set<string>()
  for (const { transactionalId, producerId } of await listAllTransactions(cluster, { producerIds }))
    for (const { topic, partition } of await partitionsOf(cluster, transactionalId))
      tracked.add(`${producerId} ${topic}-${partition}`)
  return candidates.filter(
    ({ producerId, topic, partition }) => !tracked.has(`${producerId} ${topic}-${partition}`),
  )
}

/** Returns no partitions if the id has expired since it was listed. */
async function partitionsOf(
  cluster: Cluster,
  transactionalId: string,
): Promise<readonly AssignedPartition[]> {
  try {
    return (await describeTransaction(cluster, transactionalId)).partitions
  } catch (error) {
    if (error instanceof ClientError && error.code === 'TRANSACTIONAL_ID_NOT_FOUND') return []
    throw error
  }
}

/**
 * Writes an abort marker to one partition, without involving the coordinator. If the transaction is not
 * hanging, it can still commit in its other partitions.
 */
export function abortTransaction(
  cluster: Cluster,
  producer: Pick<ActiveProducer, 'topic' | 'partition' | 'producerId' | 'producerEpoch' | 'coordinatorEpoch'>,
): Promise<void> {
  const { topic, partition, producerId, producerEpoch } = producer
  const marker = {
    producerId,
    producerEpoch,
    transactionResult: false,
    topics: [{ name: topic, partitionIndexes: [partition] }],
    // Epoch 0 cannot fence any coordinator.
    coordinatorEpoch: Math.max(0, producer.coordinatorEpoch),
  }
  const send = async (leader: number): Promise<void> => {
    const response = await cluster.request(leader, writeTxnMarkers, { markers: [marker] })
    const result = response.markers[0]?.topics[0]?.partitions[0]
    if (result === undefined)
      throw new ClientError('BAD_ANSWER', 'the WriteTxnMarkers response contains no partition', false)
    if (result.errorCode !== 0) throw brokerError(result.errorCode, `${topic}-${partition}`)
  }
  return cluster.retrying(() => cluster.atLeader(topic, partition, send))
}
