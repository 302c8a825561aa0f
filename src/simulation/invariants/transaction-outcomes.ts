/** The outcome of each transaction: as its producer saw it, as the markers record it, and as readers see it. */
import {
  type CommittedRead,
  FINAL_READER,
  type RecordedTransaction,
  type TransactionalLog,
  type TransactionHistory,
  type TransactionLogEntry,
} from '../transaction-history.ts'

export type ClientOutcome = 'committed' | 'aborted' | 'unknown'

/** The records of one producer in one log, and the marker that follows them. */
export interface MarkedRecords {
  readonly records: readonly TransactionLogEntry[]
  /** Null if the transaction is still open. */
  readonly marker: TransactionLogEntry | null
}

/** A transaction whose producer never requested a commit can only abort. */
export function clientOutcome({ ends }: RecordedTransaction): ClientOutcome {
  const acknowledged = ends.find(({ isAcknowledged }) => isAcknowledged)
  if (acknowledged !== undefined) return acknowledged.isCommit ? 'committed' : 'aborted'
  return commitInvokedMs({ ends }) === Number.POSITIVE_INFINITY ? 'aborted' : 'unknown'
}

/** Infinity if the producer never requested a commit. */
export function commitInvokedMs({ ends }: Pick<RecordedTransaction, 'ends'>): number {
  return ends.find(({ isCommit }) => isCommit)?.invokedMs ?? Number.POSITIVE_INFINITY
}

export function writersByLabel({ transactions }: TransactionHistory): Map<string, RecordedTransaction> {
  return new Map(
    transactions.flatMap((transaction) =>
      transaction.writes.map(({ label }) => [label, transaction] as const),
    ),
  )
}

export function finalReads({ reads }: TransactionHistory): CommittedRead[] {
  return reads.filter(({ reader }) => reader === FINAL_READER)
}

/** The transactions whose commit was acknowledged, or of which the final reader saw a record. */
export function committedTransactions(history: TransactionHistory): RecordedTransaction[] {
  const visible = new Set(finalReads(history).map(({ label }) => label))
  return history.transactions.filter(
    (transaction) =>
      clientOutcome(transaction) === 'committed' ||
      transaction.writes.some(({ label }) => visible.has(label)),
  )
}

/** Splits a log at each producer's markers. A repeated marker has no records. */
export function markedRecords({ entries }: TransactionalLog): MarkedRecords[] {
  const open = new Map<bigint, TransactionLogEntry[]>()
  const marked: MarkedRecords[] = []
  for (const entry of entries) {
    const records = open.get(entry.producerId) ?? []
    if (entry.kind === 'record') open.set(entry.producerId, [...records, entry])
    else {
      marked.push({ records, marker: entry })
      open.delete(entry.producerId)
    }
  }
  return [...marked, ...[...open.values()].map((records) => ({ records, marker: null }))]
}

export function replicaName({ topic, partition, node }: TransactionalLog): string {
  return `${topic}-${partition} on node ${node}`
}
