/**
 * A transaction takes effect completely or not at all, and completely if its commit was acknowledged. This covers
 * its records and its consumer offsets. Compaction may replace a record with a later committed one of the same key.
 */
import type { History } from '../../history.ts'
import { type RecordedTransaction, TAIL_READER, type TransactionHistory } from '../../transaction-history.ts'
import { committedTransactions, finalReads } from './outcomes.ts'

export function atomicTransactions({ transactional }: History): string[] {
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
