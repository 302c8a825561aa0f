/** What holds while faults alter stored bytes. */

import type { CorruptionReport, ServedBatch } from '../corruption-history.ts'
import type { History, ReplicaObservation } from '../history.ts'
import { parseTopicPartition } from '../nemesis/partition-copies.ts'
import { isSameBatch } from '../observers/replica-tracker.ts'
import { committedAt, committedByPartition } from './committed.ts'
import { afterLoss } from './exemptions.ts'
import { batchAt } from './lookups.ts'

/**
 * A committed record with one intact copy is never lost.
 *
 * Faults leave each batch one intact copy. From a partition's first alteration on, some disk must always have an intact
 * copy of each altered batch, and of the latest committed one. Compaction removes batches by design, so
 * `compaction-keeps-latest.ts` and `same-committed-state.ts` judge compacted partitions.
 */
function lastCopySurvives({ corruption, observations, sends, reads, highWatermarks }: History): string[] {
  const committed = committedByPartition(sends, reads, [], highWatermarks)
  const byPartition = Map.groupBy(corruption.alterations, ({ topicPartition }) => topicPartition)
  return [...byPartition].flatMap(([name, alterations]) => {
    /** Retention, DeleteRecords or tiering has removed the records below this offset. */
    let startOffset = 0
    for (const { atMs, replicas } of observations) {
      const copies = replicas.filter(({ topic, partition }) => `${topic}-${partition}` === name)
      if (copies.length === 0 || copies.some(({ purgedOffset }) => purgedOffset !== undefined)) return []
      startOffset = Math.max(startOffset, ...copies.map((copy) => copy.startOffset))
      const altered = alterations.filter((one) => one.atMs <= atMs)
      if (altered.length === 0) continue

      const latest = { lastOffset: committedAt(committed.get(name) ?? [], atMs) - 1, checksum: null }
      const lost = [...altered, latest].find(
        ({ lastOffset, checksum }) =>
          lastOffset >= startOffset && !copies.some((copy) => mayHoldIntact(copy, lastOffset, checksum)),
      )
      if (lost !== undefined) return [`${name} had no intact copy of offset ${lost.lastOffset} at ${atMs} ms`]
    }
    return []
  })
}

function mayHoldIntact(
  { batches, count, altered = [], isIntact }: ReplicaObservation,
  offset: number,
  checksum: number | null,
): boolean {
  if (altered.some(({ baseOffset, lastOffset }) => baseOffset <= offset && offset <= lastOffset)) return false
  const found = batchAt(batches, offset, count)
  // The observer does not see beyond a torn write.
  return found === undefined ? !isIntact : checksum === null || found.checksum === checksum
}

/**
 * No consumer receives altered bytes, even if it checks no checksums.
 *
 * The CRC does not cover a whole batch, so each one is also compared with what the faults wrote, and with the final
 * log.
 */
function noAlteredReads({ corruption, finalLogs }: History): string[] {
  const alteredDigests = new Set(corruption.alterations.map(({ digest }) => digest))
  const finals = new Map(finalLogs.map(({ topic, partition, batches }) => [`${topic}-${partition}`, batches]))
  const isAltered = (served: ServedBatch): boolean => {
    if (!served.isValid || alteredDigests.has(served.digest)) return true
    const committed = batchAt(finals.get(served.topicPartition) ?? [], served.baseOffset)
    return committed !== undefined && !isSameBatch(committed, served)
  }
  return corruption.served
    .filter(isAltered)
    .map(
      ({ topicPartition, baseOffset, atMs }) =>
        `${topicPartition}@${baseOffset} was served altered at ${atMs} ms`,
    )
}

/** A broker may report damage that it read this long ago, on a slow disk or before a pause. */
const REPORT_DELAY_MS_MAX = 10_000

/**
 * A broker reports a corrupt range only while a fault has left its replica damaged. A torn write is not corruption. Replicas are
 * reported as different only after a fault has altered one.
 */
function noFalseReports(history: History): string[] {
  const { corruption, observations } = history
  const hasLoss = afterLoss(history)
  const faults = [
    ...corruption.alterations,
    ...corruption.metadataAlterations,
    ...corruption.staleReads,
    ...corruption.shortenedLogs,
  ]
  const isExplained = ({ atMs, node, topicPartition, isAltered }: CorruptionReport): boolean => {
    const replica = { ...parseTopicPartition(topicPartition), node }
    if (isAltered === true || hasLoss(replica, atMs)) return true

    const earlier = faults.filter(
      (one) => one.node === node && one.topicPartition === topicPartition && one.atMs <= atMs,
    )
    const isRecent = (event: { atMs: number }): boolean =>
      event.atMs <= atMs && atMs - event.atMs <= REPORT_DELAY_MS_MAX
    const isDamaged = (seen: ReplicaObservation): boolean =>
      seen.node === node &&
      `${seen.topic}-${seen.partition}` === topicPartition &&
      (!seen.isIntact || (seen.altered ?? []).length > 0)
    return (
      earlier.some(isRecent) ||
      (earlier.length > 0 && observations.some((one) => isRecent(one) && one.replicas.some(isDamaged)))
    )
  }

  return [
    ...corruption.reports
      .filter((report) => !isExplained(report))
      .map(
        ({ atMs, node, topicPartition, reason }) =>
          `node ${node} reported ${topicPartition} as corrupt at ${atMs} ms: ${reason}`,
      ),
    ...corruption.differences
      .filter((name) => !corruption.alterations.some(({ topicPartition }) => topicPartition === name))
      .map((name) => `the replicas of ${name} were reported as different`),
  ]
}

export const corruptionInvariants = {
  'a committed record with one intact copy is never lost': lastCopySurvives,
  'no consumer receives altered bytes': noAlteredReads,
  'no false reports of corruption': noFalseReports,
}
