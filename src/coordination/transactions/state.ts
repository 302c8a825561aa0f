/**
 * The immutable state of a transaction coordinator: the transactional ids of one `__transaction_state` partition.
 *
 * Parked requests exist only in memory. Everything else is rebuilt from the log. `record.ts` says in which states
 * that includes `lastProducerEpoch`.
 */
import { OrderedMap } from '../ordered-map.ts'
import type { PartitionSet } from './partition-set.ts'
import type { TransactionRequest } from './request.ts'

/** Kafka's state names. The index of a name is its id in the log. */
export const transactionStatuses = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence',
] as const

/** Kafka never writes Dead or PrepareEpochFence to the log. It uses them only in memory, during a transition. */
export type TransactionStatus = Exclude<(typeof transactionStatuses)[number], 'Dead' | 'PrepareEpochFence'>

export const NO_PRODUCER_ID = -1n
export const NO_PRODUCER_EPOCH = -1

/** No producer receives this epoch. It is reserved for the markers that end a transaction of the epoch before. */
export const PRODUCER_EPOCH_MAX = 32_767

/** From this transaction version, every transaction ends with an epoch bump (KIP-890). */
export const EPOCH_BUMP_VERSION = 2

export interface TransactionMetadata {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** The producer id before the latest transition. It differs from `producerId` only right after a rotation. */
  readonly previousProducerId: bigint
  /**
   * -1 unless the epochs of `producerId` are exhausted. This id then replaces it when the prepared transaction
   * completes (a rotation).
   */
  readonly nextProducerId: bigint
  /** The epoch that the current producer may still hold if it missed a bump, or -1 (KIP-360). */
  readonly lastProducerEpoch: number
  readonly timeoutMs: number
  readonly status: TransactionStatus
  readonly partitions: PartitionSet
  /** -1 before the producer's first transaction. */
  readonly startMs: number
  readonly updatedMs: number
  /** The protocol of the latest transition: 2 with the epoch bump, and 0 without. */
  readonly transactionVersion: number
}

export interface TransactionsState {
  readonly transactions: OrderedMap<string, TransactionMetadata>
  /** Requests that wait for the markers of their id's previous transaction, oldest first. */
  readonly parked: OrderedMap<string, readonly TransactionRequest[]>
}

export const emptyTransactions: TransactionsState = {
  transactions: OrderedMap.empty(),
  parked: OrderedMap.empty(),
}

/** The outcome is decided, but some markers may be missing. */
export function isPrepared({ status }: TransactionMetadata): boolean {
  return status === 'PrepareCommit' || status === 'PrepareAbort'
}

export function isEpochExhausted(producerEpoch: number): boolean {
  return producerEpoch >= PRODUCER_EPOCH_MAX - 1
}

/**
 * Whether InitProducerId or EndTxn may need a new producer id. Errs on the safe side, because a parked request can see
 * further epoch bumps before it is decided.
 */
export function mayNeedProducerId(state: TransactionsState, transactionalId: string): boolean {
  const transaction = state.transactions.get(transactionalId)
  return transaction === undefined || isEpochExhausted(transaction.producerEpoch + 2)
}
