/**
 * Admin operations on transactions: list, describe, find hanging ones and abort them (KIP-664).
 *
 * A transaction hangs if a partition has it open but no coordinator will write its marker. It then holds back
 * the last stable offset, and with it every read_committed consumer and compaction.
 */
import { partitionName } from '../../common/partitions.ts'
import { describeProducers as describeProducersApi } from '../../protocol/messages/describe-producers.ts'
import { describeTransactions as describeTransactionsApi } from '../../protocol/messages/describe-transactions.ts'
import { initProducerId } from '../../protocol/messages/init-producer-id.ts'
import { listTransactions } from '../../protocol/messages/list-transactions.ts'
import { writeTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { TopicPartition } from '../types.ts'
import {
  type BatchOptions,
  checked,
  nestByTopic,
  numberOrNull,
  resultsByName,
  resultsByPartition,
  runBatch,
  TIMEOUT_MS,
} from './batch.ts'
import { toBroker, toCoordinator, toLeader } from './routes.ts'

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
  readonly partitions: readonly TopicPartition[]
}

/** A producer's state in one partition. */
export interface ActiveProducer extends TopicPartition {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** -1 before the producer's first marker. */
  readonly coordinatorEpoch: number
  readonly lastSequence: number
  readonly lastTimestampMs: number
  /** The first offset of the open transaction, or null. */
  readonly startOffset: number | null
}

const toTransactionCoordinator = toCoordinator('transaction', (transactionalId: string) => transactionalId)

/** Lists the transactional ids of all coordinators, sorted. */
export function listAllTransactions(
  cluster: Cluster,
  filter: TransactionFilter = {},
  { retryMs, signal }: BatchOptions = {},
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
  return cluster.retrying(
    async () => {
      await cluster.refresh([])
      const listings = await Promise.all(cluster.nodes.map(({ nodeId }) => listAt(nodeId)))
      return listings.flat().sort((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1))
    },
    retryMs,
    signal,
  )
}

/** An unknown id fails with TRANSACTIONAL_ID_NOT_FOUND. */
export function describeTransactions(
  cluster: Cluster,
  ids: readonly string[],
  options: BatchOptions = {},
): Promise<TransactionDescription[]> {
  return runBatch(cluster, ids, options, {
    route: toTransactionCoordinator,
    async send(coordinator, transactionalIds) {
      const response = await cluster.request(coordinator, describeTransactionsApi, { transactionalIds })
      const resultOf = resultsByName('transaction', response.transactionStates, (one) => one.transactionalId)
      return (transactionalId) => {
        const found = resultOf(transactionalId)
        return {
          transactionalId,
          coordinator: coordinator ?? -1,
          producerId: found.producerId,
          producerEpoch: found.producerEpoch,
          state: found.transactionState,
          timeoutMs: found.transactionTimeoutMs,
          startTimeMs: numberOrNull(found.transactionStartTimeMs),
          partitions: found.topics.flatMap(({ topic, partitions }) =>
            partitions.map((partition) => ({ topic, partition })),
          ),
        }
      }
    },
  })
}

/** Describes the producers of partitions on their leaders, or on the replicas on `brokerId`. */
export async function describeProducers(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  options: BatchOptions & { readonly brokerId?: number | undefined } = {},
): Promise<ActiveProducer[]> {
  const { brokerId } = options
  const perPartition = await runBatch(cluster, partitions, options, {
    route: brokerId === undefined ? toLeader : toBroker(() => brokerId),
    async send(node, items) {
      const topics = nestByTopic(items, ({ partition }) => partition).map(
        ({ name, partitions: partitionIndexes }) => ({ name, partitionIndexes }),
      )
      const resultOf = resultsByPartition(
        (await cluster.request(node, describeProducersApi, { topics })).topics,
      )
      return ({ topic, partition }) =>
        resultOf({ topic, partition }).activeProducers.map(
          ({ lastTimestamp, currentTxnStartOffset, ...producer }) => ({
            topic,
            partition,
            ...producer,
            lastTimestampMs: Number(lastTimestamp),
            startOffset: numberOrNull(currentTxnStartOffset),
          }),
        )
    },
  })
  return perPartition.flat()
}

/** Bumps the epoch of each id, which aborts its open transaction and fences its producer. */
export async function fenceProducers(
  cluster: Cluster,
  ids: readonly string[],
  options: BatchOptions = {},
): Promise<void> {
  await runBatch(cluster, ids, options, {
    route: toTransactionCoordinator,
    async send(coordinator, items) {
      const responses = await Promise.all(
        items.map((transactionalId) =>
          cluster.request(coordinator, initProducerId, { transactionalId, transactionTimeoutMs: TIMEOUT_MS }),
        ),
      )
      return (transactionalId, index) => void checked(responses[index], `transaction ${transactionalId}`)
    },
  })
}

/**
 * Returns the open transactions that have not been written to for more than `idleMs` and that no coordinator
 * will end. With `brokerId`, it inspects that broker's replicas instead of the leaders.
 */
export async function findHangingTransactions(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  { idleMs, brokerId }: { readonly idleMs: number; readonly brokerId?: number | undefined },
): Promise<ActiveProducer[]> {
  const candidates = (await describeProducers(cluster, partitions, { brokerId })).filter(
    ({ startOffset, lastTimestampMs }) =>
      startOffset !== null && cluster.world.clock.wallMs() - lastTimestampMs > idleMs,
  )
  if (candidates.length === 0) return []
  const producerIds = [...new Set(candidates.map(({ producerId }) => producerId))]
  const tracked = new Set<string>()
  for (const { transactionalId, producerId } of await listAllTransactions(cluster, { producerIds }))
    for (const { topic, partition } of await fetchPartitions(cluster, transactionalId))
      tracked.add(`${producerId} ${topic}-${partition}`)
  return candidates.filter(
    ({ producerId, topic, partition }) => !tracked.has(`${producerId} ${topic}-${partition}`),
  )
}

/** Returns no partitions if the id has expired since it was listed. */
async function fetchPartitions(
  cluster: Cluster,
  transactionalId: string,
): Promise<readonly TopicPartition[]> {
  try {
    return (await describeTransactions(cluster, [transactionalId])).flatMap(({ partitions }) => partitions)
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
  { retryMs, signal }: BatchOptions = {},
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
    if (result.errorCode !== 0) throw brokerError(result.errorCode, partitionName({ topic, partition }))
  }
  return cluster.retrying(() => cluster.atLeader(topic, partition, send), retryMs, signal)
}
