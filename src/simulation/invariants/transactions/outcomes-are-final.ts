/**
 * The outcome of a transaction never changes. All its markers agree with each other and with the acknowledged
 * EndTxn. A repeated EndTxn succeeds unless the producer is fenced, and one with the opposite result fails.
 */
import type { History } from '../../history.ts'
import type { RecordedTransaction, TransactionHistory } from '../../transaction-history.ts'
import { clientOutcome, markedRecords, writersByLabel } from './outcomes.ts'

export function outcomesAreFinal({ transactional }: History): string[] {
  const markers = markersByTransaction(transactional)
  return transactional.transactions.flatMap((transaction, index) => {
    const outcomes = new Set([clientOutcome(transaction), ...(markers.get(transaction) ?? [])])
    const flips = outcomes.has('committed') && outcomes.has('aborted')
    const violations = [
      ...(flips ? [`has both outcomes (${clientOutcome(transaction)} for its producer)`] : []),
      ...wrongRepeats(transaction, () => transactional.transactions.slice(index + 1)),
    ]
    return violations.map((violation) => `${transaction.name} ${violation}`)
  })
}

function markersByTransaction(history: TransactionHistory): Map<RecordedTransaction, Set<string>> {
  const writers = writersByLabel(history)
  const outcomes = new Map<RecordedTransaction, Set<string>>()
  for (const { records, marker } of history.logs.flatMap(markedRecords)) {
    if (marker === null) continue
    for (const writer of records.flatMap(({ label }) => writers.get(label) ?? []))
      outcomes.set(
        writer,
        (outcomes.get(writer) ?? new Set<string>()).add(marker.kind === 'commit' ? 'committed' : 'aborted'),
      )
  }
  return outcomes
}

function wrongRepeats(
  transaction: RecordedTransaction,
  later: () => readonly RecordedTransaction[],
): string[] {
  const outcome = clientOutcome(transaction)
  // A later commit by the same process shows that it was not fenced.
  const wasCurrent = (): boolean =>
    later().some((one) => one.process === transaction.process && clientOutcome(one) === 'committed')
  return transaction.repeatedEnds.flatMap(({ isCommit, error }) => {
    if (isCommit !== (outcome === 'committed'))
      return error === null ? [`${outcome}, but the opposite EndTxn succeeded afterwards`] : []
    return error !== null && wasCurrent() ? [`${outcome}, but the same EndTxn then failed with ${error}`] : []
  })
}
