/** The part of the history that the transaction invariants check. Labels are unique across all topics. */
import type { TransactionProtocol } from '../client/internal.ts'

/** A successful InitProducerId request of a new process. */
export interface ProducerInit {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly endedMs: number
}

export interface TransactionalWrite {
  readonly topic: string
  readonly partition: number
  readonly label: string
  /** Null unless the topic is compacted. */
  readonly key: string | null
  readonly invokedMs: number
  /** -1 unless the write was acknowledged with an offset. */
  offset: number
}

/** The consumer offset that a transaction commits for a partition of the pipeline's input. */
export interface TransactionalOffset {
  readonly partition: number
  readonly offset: number
  readonly invokedMs: number
  isAcknowledged: boolean
}

/** A call of `commit` or `abort`, including its retries. */
export interface TransactionEnd {
  readonly isCommit: boolean
  readonly invokedMs: number
  isAcknowledged: boolean
}

/** An EndTxn request for a transaction whose end was already acknowledged. */
export interface RepeatedEnd {
  readonly isCommit: boolean
  /** Null if it succeeded. */
  readonly error: string | null
}

export interface RecordedTransaction {
  readonly name: string
  readonly process: string
  readonly transactionalId: string
  readonly protocol: TransactionProtocol
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly writes: TransactionalWrite[]
  readonly offsets: TransactionalOffset[]
  /** The labels that the process read with read_committed while the transaction was open. */
  readonly reads: string[]
  readonly ends: TransactionEnd[]
  readonly repeatedEnds: RepeatedEnd[]
}

/** A record that a read_committed fetch returned. */
export interface CommittedRead {
  readonly reader: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly label: string
  readonly atMs: number
}

/** A transactional record or a marker in a final log. */
export interface TransactionLogEntry {
  readonly offset: number
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly kind: 'record' | 'commit' | 'abort'
  /** Empty for a marker. */
  readonly label: string
}

/** One replica of a partition that transactions write to, after they have all ended. */
export interface TransactionalLog {
  readonly topic: string
  readonly partition: number
  readonly node: number
  readonly entries: readonly TransactionLogEntry[]
}

/** A transaction that a partition still had open long after its timeout. */
export interface OpenTransaction {
  readonly topic: string
  readonly partition: number
  readonly lastStableOffset: number
  readonly highWatermark: number
}

/** The reader that follows the logs during the run. */
export const TAIL_READER = 'tail reader'
/** The reader that reads every log from the start, after all transactions have ended. */
export const FINAL_READER = 'final reader'

export class TransactionHistory {
  readonly inits: ProducerInit[] = []
  /** In the order in which they began. */
  readonly transactions: RecordedTransaction[] = []
  readonly reads: CommittedRead[] = []
  readonly logs: TransactionalLog[] = []
  readonly stillOpen: OpenTransaction[] = []
  /** The pipeline's final committed offsets, by input partition. */
  readonly finalOffsets = new Map<number, number>()
}

/** The pipeline's output label for an input. The suffix keeps the labels of two attempts apart. */
export function outputLabel(input: string, transaction: string): string {
  return `${input}>${transaction}`
}

export function inputLabel(output: string): string {
  return output.slice(0, output.indexOf('>'))
}
