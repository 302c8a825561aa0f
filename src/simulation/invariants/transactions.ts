/** The atomicity, isolation and fencing of transactions. */

import type { History } from '../history.ts'
import {
  inputLabel,
  type RecordedTransaction,
  TAIL_READER,
  type TransactionalLog,
  type TransactionHistory,
} from '../transaction-history.ts'
import { LEDGER, OUTPUTS } from '../workload/topics.ts'
import {
  clientOutcome,
  commitInvokedMs,
  committedTransactions,
  finalReads,
  markedRecords,
  replicaName,
  writersByLabel,
} from './transaction-outcomes.ts'

/**
 * A transaction takes effect completely or not at all, and completely if its commit was acknowledged. This covers its
 * records and its consumer offsets. Compaction may replace a record with a later committed one of the same key.
 */
function atomicTransactions({ transactional }: History): string[] {
  // A hanging transaction hides the committed ones behind it, and has its own invariant.
  if (transactional.stillOpen.length > 0) return []
  const committed = committedTransactions(transactional)
  return [
    ...missingRecords(transactional, committed),
    ...skippedRecords(transactional, committed),
    ...wrongOffsets(transactional, committed),
  ]
}

function missingRecords(history: TransactionHistory, committed: readonly RecordedTransaction[]): string[] {
  const visible = new Map(finalReads(history).map(({ label, offset }) => [label, offset]))
  const latestByKey = new Map<string | null, number>()
  for (const { key, label } of committed.flatMap(({ writes }) => writes))
    if (key !== null) latestByKey.set(key, Math.max(latestByKey.get(key) ?? -1, visible.get(label) ?? -1))
  return committed.flatMap(({ name, writes }) =>
    writes
      .filter(({ label, key, offset }) => !visible.has(label) && (latestByKey.get(key) ?? -1) <= offset)
      .map(
        ({ label, topic, partition }) =>
          `${name} committed, but ${label} is missing from ${topic}-${partition}`,
      ),
  )
}

/** The tail reader must not have passed a committed record without receiving it. */
function skippedRecords({ reads }: TransactionHistory, committed: readonly RecordedTransaction[]): string[] {
  const tail = reads.filter(({ reader }) => reader === TAIL_READER)
  const received = new Set(tail.map(({ label }) => label))
  const reached = new Map(tail.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]))
  return committed
    .flatMap(({ writes }) => writes)
    .filter(({ key, offset, label }) => key === null && offset >= 0 && !received.has(label))
    .filter(({ topic, partition, offset }) => offset < (reached.get(`${topic}-${partition}`) ?? -1))
    .map(
      ({ label, topic, partition, offset }) =>
        `${TAIL_READER} skipped ${label} at ${topic}-${partition}@${offset}`,
    )
}

function wrongOffsets(
  { finalOffsets }: TransactionHistory,
  committed: readonly RecordedTransaction[],
): string[] {
  const offsets = committed.flatMap((transaction) => transaction.offsets)
  return [...finalOffsets].flatMap(([partition, found]) => {
    const expected = Math.max(
      0,
      ...offsets.filter((one) => one.partition === partition).map(({ offset }) => offset),
    )
    return found === expected
      ? []
      : [
          `the committed offset of partition ${partition} is ${found}, but the transactions committed ${expected}`,
        ]
  })
}

/** The consume-transform-produce pipeline writes exactly one committed output for each committed input. */
function exactlyOnceProcessing({ transactional }: History): string[] {
  // The pipeline cannot read past a hanging transaction, which has its own invariant.
  if (transactional.stillOpen.length > 0) return []
  const labelsOf = (name: string): string[] =>
    finalReads(transactional)
      .filter(({ topic }) => topic === name)
      .map(({ label }) => label)
  const inputs = new Set(labelsOf(LEDGER))
  const outputs = Map.groupBy(labelsOf(OUTPUTS), inputLabel)
  return [
    ...[...inputs].filter((input) => !outputs.has(input)).map((input) => `${input} has no output`),
    ...[...outputs].flatMap(([input, labels]) => {
      if (!inputs.has(input)) return [`${labels[0]} has no committed input`]
      return labels.length > 1 ? [`${input} has ${labels.length} outputs: ${labels.join(', ')}`] : []
    }),
  ]
}

/** A read_committed consumer never receives a record of an aborted transaction (Adya's G1a). */
function noAbortedTransactionReads({ transactional }: History): string[] {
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

/**
 * Committed transactions never read from each other in a cycle (Adya's G1c). Only write-read dependencies count: Kafka
 * interleaves the writes of concurrent transactions, so write-write cycles (G0) are legal.
 */
function noCircularInformationFlow({ transactional }: History): string[] {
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

/**
 * Once the cluster has healed, every transaction ends within its timeout and one abort cycle. The leader's last stable
 * offset then reaches the high watermark, and every replica has a marker after every record.
 */
function noHangingTransactions({ transactional }: History): string[] {
  const blocked = transactional.stillOpen.map(
    ({ topic, partition, lastStableOffset, highWatermark }) =>
      `the last stable offset of ${topic}-${partition} stays at ${lastStableOffset}, below the high watermark ${highWatermark}`,
  )
  const unmarked = transactional.logs.flatMap((log) =>
    markedRecords(log)
      .filter(({ marker }) => marker === null)
      .map(
        ({ records: [first] }) =>
          `${replicaName(log)} has no marker after ${first?.label} at ${first?.offset}`,
      ),
  )
  return [...blocked, ...unmarked]
}

/**
 * A read_committed consumer never receives a record before its producer has requested the commit, not even in the
 * producer's own process (Jepsen's precommitted read).
 */
function noPrecommittedReads({ transactional }: History): string[] {
  const writers = writersByLabel(transactional)
  return transactional.reads.flatMap(({ reader, label, atMs }) => {
    // A transaction that never requested its end, or requested an abort, is checked as an aborted one.
    const [end] = writers.get(label)?.ends ?? []
    return end?.isCommit === true && atMs < end.invokedMs
      ? [`${reader} read ${label} at ${atMs} ms, but its commit was requested at ${end.invokedMs} ms`]
      : []
  })
}

/**
 * In each partition, one marker ends all records of a transaction and no others, and no record follows a marker with a
 * higher epoch. With KIP-890 the marker's epoch is higher than the records', so no record of the transaction can follow
 * it. A new coordinator may repeat a marker, which then ends no records.
 */
function oneMarkerPerTransaction({ transactional }: History): string[] {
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

/**
 * The outcome of a transaction never changes. All its markers agree with each other and with the acknowledged EndTxn. A
 * repeated EndTxn succeeds unless the producer is fenced, and one with the opposite result fails.
 */
function outcomesAreFinal({ transactional }: History): string[] {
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

/**
 * After InitProducerId has returned an epoch, no write, offset commit or commit that a producer starts with an older
 * epoch takes effect.
 */
function zombiesAreFenced({ transactional }: History): string[] {
  const committed = new Set(committedTransactions(transactional))
  const logged = new Set(transactional.logs.flatMap(({ entries }) => entries.map(({ label }) => label)))
  return transactional.transactions.flatMap((transaction) => {
    const { name, producerId, producerEpoch, writes, offsets } = transaction
    const successor = transactional.inits.find(
      (init) => init.producerId === producerId && init.producerEpoch > producerEpoch,
    )
    if (successor === undefined) return []
    const fencedMs = successor.endedMs
    const effects = [
      ...writes
        .filter(({ invokedMs, offset, label }) => invokedMs > fencedMs && (offset >= 0 || logged.has(label)))
        .map(({ label }) => `wrote ${label}`),
      ...offsets
        .filter(({ invokedMs, isAcknowledged }) => invokedMs > fencedMs && isAcknowledged)
        .map(({ offset }) => `sent offset ${offset}`),
      ...(committed.has(transaction) && commitInvokedMs(transaction) > fencedMs ? ['committed'] : []),
    ]
    return effects.map(
      (effect) =>
        `${name} ${effect} with epoch ${producerEpoch} after epoch ${successor.producerEpoch} was granted`,
    )
  })
}

export const transactionInvariants: Readonly<Record<string, (history: History) => string[]>> = {
  'no reads of aborted transactions': noAbortedTransactionReads,
  'no precommitted reads': noPrecommittedReads,
  'transactions are atomic': atomicTransactions,
  'no circular information flow': noCircularInformationFlow,
  'one marker per transaction': oneMarkerPerTransaction,
  'no hanging transactions': noHangingTransactions,
  'zombies are fenced': zombiesAreFenced,
  'transaction outcomes are final': outcomesAreFinal,
  'exactly-once processing': exactlyOnceProcessing,
}
