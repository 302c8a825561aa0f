/** A read_committed consumer never receives a record of an aborted transaction (Adya's G1a). */
import type { History } from '../../history.ts'
import { clientOutcome, markedRecords, writersByLabel } from './outcomes.ts'

export function noAbortedTransactionReads({ transactional }: History): string[] {
  const writers = writersByLabel(transactional)
  const abortedInLog = new Set(
    transactional.logs
      .flatMap(markedRecords)
      .flatMap(({ records, marker }) => (marker?.kind === 'abort' ? records.map(({ label }) => label) : [])),
  )
  return transactional.reads.flatMap(({ reader, topic, partition, offset, label }) => {
    const writer = writers.get(label)
    const read = `${reader} read ${label} at ${topic}-${partition}@${offset}`
    if (writer === undefined) return [`${read}, which no transaction wrote`]
    return clientOutcome(writer) === 'aborted' || abortedInLog.has(label)
      ? [`${read}, but ${writer.name} aborted`]
      : []
  })
}
