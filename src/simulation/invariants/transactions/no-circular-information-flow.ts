/**
 * Committed transactions never read from each other in a cycle (Adya's G1c). Only write-read dependencies count:
 * Kafka interleaves the writes of concurrent transactions, so write-write cycles (G0) are legal.
 */
import type { History } from '../../history.ts'
import type { RecordedTransaction } from '../../transaction-history.ts'
import { committedTransactions, writersByLabel } from './outcomes.ts'

export function noCircularInformationFlow({ transactional }: History): string[] {
  const writers = writersByLabel(transactional)
  const unvisited = new Set(committedTransactions(transactional))
  const path: RecordedTransaction[] = []
  const cycles: string[] = []
  const visit = (reader: RecordedTransaction): void => {
    unvisited.delete(reader)
    path.push(reader)
    for (const writer of new Set(reader.reads.map((label) => writers.get(label)))) {
      // Reading its own write is a precommitted read, which has its own invariant.
      if (writer === undefined || writer === reader) continue
      const start = path.indexOf(writer)
      if (start >= 0) cycles.push([...path.slice(start), writer].map(({ name }) => name).join(' read from '))
      else if (unvisited.has(writer)) visit(writer)
    }
    path.pop()
  }
  for (const transaction of unvisited) visit(transaction)
  return cycles
}
