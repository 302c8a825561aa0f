/**
 * The commands of the transaction coordinator and the decisions that they produce.
 *
 * The host is the coordinator runtime, in `broker/coordinators/runtime`. It appends `records`, applies `changes` and
 * updates the timers. Once everything appended so far has committed, it sends `replies` and starts to write the markers
 * in `effects`.
 */
import type { TransactionRecord } from '../../protocol/stored/transaction-log.ts'
import { noPartitions, type PartitionSet } from './partition-set.ts'
import type { TransactionRequest } from './request.ts'
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, type TransactionMetadata } from './state.ts'

export type TransactionEvent =
  | { readonly type: 'transaction-timed-out'; readonly transactionalId: string }
  /** A load found the transaction prepared. */
  | { readonly type: 'resume-markers'; readonly transactionalId: string }
  /** The markers have committed in all partitions. */
  | { readonly type: 'markers-written'; readonly transactionalId: string }
  | { readonly type: 'parked-requests-expired'; readonly transactionalId: string }
  /** Checks a bounded number of ids, starting at `from`. */
  | { readonly type: 'expire-ids'; readonly from: string }

export type TransactionCommand = TransactionRequest | TransactionEvent

export interface TransactionReply {
  readonly token: number
  readonly errorCode: number
  /** The id and epoch that the producer continues with, or -1. */
  readonly producerId: bigint
  readonly producerEpoch: number
  /** For `verifyOnly`: the requested partitions that the transaction does not include. */
  readonly unverified: PartitionSet
}

export function errorReply({ token }: { readonly token: number }, errorCode: number): TransactionReply {
  return {
    token,
    errorCode,
    producerId: NO_PRODUCER_ID,
    producerEpoch: NO_PRODUCER_EPOCH,
    unverified: noPartitions,
  }
}

/** The host writes a marker to each partition, and then sends `markers-written`. */
export interface WriteMarkers {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly committed: boolean
  readonly transactionVersion: number
  readonly partitions: PartitionSet
}

/** Setting a timer replaces the timer with the same key. */
export type TimerChange =
  | {
      readonly type: 'set'
      readonly key: string
      readonly delayMs: number
      readonly command: TransactionEvent
    }
  | { readonly type: 'cancel'; readonly key: string }

/** The new state of a transactional id. An undefined `transaction` deletes the id. */
export interface TransactionChange {
  readonly transactionalId: string
  readonly transaction: TransactionMetadata | undefined
  readonly parked: readonly TransactionRequest[]
}

export interface TransactionsDecision {
  readonly records: readonly TransactionRecord[]
  readonly changes: readonly TransactionChange[]
  readonly replies: readonly TransactionReply[]
  readonly timers: readonly TimerChange[]
  readonly effects: readonly WriteMarkers[]
}

export interface TransactionsContext {
  readonly nowMs: number
  /** The finalized `transaction.version`. At 0, open transactions can end but no new one can begin. */
  readonly featureLevel: number
  /** `transaction.max.timeout.ms` */
  readonly timeoutMsMax: number
  /** `transactional.id.expiration.ms` */
  readonly idExpirationMs: number
}

export const timerKey = {
  /** The timeout of an ongoing transaction, or the resumption of a prepared one. */
  transaction: (transactionalId: string) => `transaction/${transactionalId}`,
  parked: (transactionalId: string) => `parked/${transactionalId}`,
  expiry: 'expiry',
} as const
