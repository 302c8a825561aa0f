/**
 * In each partition, one marker ends all records of a transaction and no others, and no record follows a marker
 * with a higher epoch. With KIP-890 the marker's epoch is higher than the records', so no record of the transaction
 * can follow it. A new coordinator may repeat a marker, which then ends no records.
 */
import type { History } from '../../history.ts'
import type { RecordedTransaction, TransactionalLog } from '../../transaction-history.ts'
import { markedRecords, replicaName, writersByLabel } from './outcomes.ts'

export function oneMarkerPerTransaction({ transactional }: History): string[] {
  const writers = writersByLabel(transactional)
  return transactional.logs.flatMap((log) =>
    [...wrongMarkers(log, writers), ...lateRecords(log)].map(
      (violation) => `${replicaName(log)}: ${violation}`,
    ),
  )
}

function wrongMarkers(log: TransactionalLog, writers: ReadonlyMap<string, RecordedTransaction>): string[] {
  const violations: string[] = []
  const ended = new Set<RecordedTransaction>()
  for (const { records, marker } of markedRecords(log)) {
    const transactions = [...new Set(records.flatMap(({ label }) => writers.get(label) ?? []))]
    if (marker !== null && transactions.length > 1)
      violations.push(
        `the marker at ${marker.offset} ends ${transactions.map(({ name }) => name).join(' and ')}`,
      )
    for (const transaction of transactions) {
      const { name, protocol, producerEpoch } = transaction
      if (ended.has(transaction)) violations.push(`${name} has records after its marker`)
      ended.add(transaction)
      if (marker !== null && protocol === 'epoch-bump' && marker.producerEpoch <= producerEpoch)
        violations.push(`the marker at ${marker.offset} does not bump epoch ${producerEpoch} of ${name}`)
    }
  }
  return violations
}

function lateRecords({ entries }: TransactionalLog): string[] {
  const epochs = new Map<bigint, number>()
  return entries.flatMap(({ kind, producerId, producerEpoch, label, offset }) => {
    const newest = Math.max(epochs.get(producerId) ?? -1, producerEpoch)
    epochs.set(producerId, newest)
    return kind === 'record' && producerEpoch < newest
      ? [`${label} at ${offset} has epoch ${producerEpoch} but follows epoch ${newest}`]
      : []
  })
}
