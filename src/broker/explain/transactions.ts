/** The two sides of an open transaction: the partition that waits for it, and the coordinator that will end it. */
import { type MetadataImage, topicByName } from '../../coordination/metadata/image/image.ts'
import { isPrepared } from '../../coordination/transactions/state.ts'
import type { ExplainRequest, ExplainResponse } from '../../protocol/extensions/explain.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { TRANSACTIONS_TOPIC } from '../coordinators/transactions/add-partitions.ts'
import type { TransactionCoordinators } from '../coordinators/transactions/transaction-coordinators.ts'

export function openProducerOf(
  log: PartitionLog,
  nowMs: number,
): { readonly openProducerId: bigint; readonly openProducerIdleMs: bigint } {
  const producer =
    log.lastStableOffset < log.highWatermark
      ? log.openTransactions().find((one) => one.currentTransactionStartOffset === log.lastStableOffset)
      : undefined
  return {
    openProducerId: producer?.producerId ?? -1n,
    openProducerIdleMs: BigInt(Math.max(0, nowMs - (producer?.lastTimestampMs ?? nowMs))),
  }
}

export function openTransactions(
  broker: {
    readonly transactions: TransactionCoordinators
    readonly image: MetadataImage
    readonly nowMs: number
  },
  topics: ExplainRequest['topics'],
  mayDescribe: (transactionalId: string) => boolean,
): Pick<ExplainResponse, 'transactions' | 'hasAllTransactions'> {
  const requested = new Map(topics.map(({ name, partitions }) => [name, new Set(partitions)]))
  const coordinators = [...broker.transactions.all()]
  const transactions = coordinators
    .flatMap(({ state }) => [...state.transactions])
    .map(([transactionalId, transaction]) => ({
      producerId: transaction.producerId,
      transactionalId,
      isEnding: isPrepared(transaction),
      ageMs: BigInt(Math.max(0, broker.nowMs - transaction.startMs)),
      timeoutMs: transaction.timeoutMs,
      partitions: transaction.partitions.flatMap(({ topic, partitionIds }) =>
        partitionIds.filter((id) => requested.get(topic)?.has(id)).map((partition) => ({ topic, partition })),
      ),
    }))
    .filter(({ partitions }) => partitions.length > 0)
    .map((one) => ({
      ...one,
      transactionalId: mayDescribe(one.transactionalId) ? one.transactionalId : null,
    }))
  const statePartitions = topicByName(broker.image, TRANSACTIONS_TOPIC)?.partitions.values() ?? []
  const hasAllTransactions =
    coordinators.every(({ phase }) => phase === 'serving') &&
    [...statePartitions].every(({ leader }) => leader >= 0)
  return { transactions, hasAllTransactions }
}
