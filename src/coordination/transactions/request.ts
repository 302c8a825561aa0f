/** The commands that a client request waits on. They are independent of API versions. */
import type { PartitionSet } from './partition-set.ts'

interface ProducerRequest {
  /** Assigned by the host. */
  readonly token: number
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** A new producer instance sends -1 as its id and epoch. A running one sends its own, to bump its epoch (KIP-360). */
export interface InitProducerIdCommand extends ProducerRequest {
  readonly type: 'init-producer-id'
  readonly timeoutMs: number
  /** An unused id if `mayNeedProducerId`, and otherwise -1. */
  readonly newProducerId: bigint
}

export interface AddPartitionsCommand extends ProducerRequest {
  readonly type: 'add-partitions'
  readonly partitions: PartitionSet
  /** Only checks that the transaction includes the partitions. */
  readonly verifyOnly: boolean
  readonly transactionVersion: number
}

export interface EndTransactionCommand extends ProducerRequest {
  readonly type: 'end-transaction'
  readonly committed: boolean
  readonly transactionVersion: number
  /** An unused id if `mayNeedProducerId`, and otherwise -1. */
  readonly newProducerId: bigint
}

export type TransactionRequest = InitProducerIdCommand | AddPartitionsCommand | EndTransactionCommand
